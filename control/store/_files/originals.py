"""Keeps the unmasked files of a run until the run is judged.

A run directory only ever gets masked files, so a run that is killed leaks nothing through it. When
masking changes a file, the original goes to a private temporary folder, and the checkers read it
there. Most runs have nothing to mask, and never create that folder.
"""

import json
import shutil
from collections.abc import Iterator, Mapping
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Final

import msgspec

from labrys.checkers.formats._packed import stored_path
from labrys.checkers.verdict import CheckResult
from labrys.control._secrets import masking
from labrys.control.temporary import temporary_folder

_LABELS: Final = "labels.jsonl"
"""The masked values with their labels. It is a file, because a forked process may mask the logs."""


class _Folder:
    """The temporary folder of one run."""

    def __init__(self, cleanup: ExitStack) -> None:
        self._cleanup = cleanup
        self.path: Path | None = None

    def created(self) -> Path:
        self.path = self.path or self._cleanup.enter_context(temporary_folder("unmasked"))
        return self.path


_folders: dict[Path, _Folder] = {}
"""By the directory of each run that is in progress in this process."""


@contextmanager
def kept(run_dir: Path, *, forks: bool = False) -> Iterator[None]:
    """Keep the originals of a run's masked files until the block ends.

    Set `forks` if a process that is forked in the block masks some of the files.
    """
    with ExitStack() as cleanup:
        _folders[run_dir] = folder = _Folder(cleanup)
        cleanup.callback(_folders.pop, run_dir)
        if forks:
            folder.created()
        yield


def folder_of(run_dir: Path) -> Path:
    """Return the private folder of a run. Outside of `kept`, that is its own directory."""
    return _folders[run_dir].created() if run_dir in _folders else run_dir


def new_place(run_dir: Path, file: Path) -> Path | None:
    """Return where to keep the original of a file, or None outside of `kept`. Raises OSError."""
    if run_dir not in _folders:
        return None
    place = _folders[run_dir].created() / file.relative_to(run_dir)
    place.parent.mkdir(parents=True, exist_ok=True)
    return place


def original(run_dir: Path, file: Path) -> Path:
    """Return the unmasked form of a run's file if it is kept, or else the file itself."""
    if (folder := _existing(run_dir)) is None:
        return file
    place = folder / file.relative_to(run_dir)
    return place if stored_path(place).exists() else file


def files_in(run_dir: Path, folder: Path) -> list[Path]:
    """Return the files in a folder of a run by name, each in its unmasked form if that is kept."""
    found = (*folder.glob("*"), *original(run_dir, folder).glob("*"))
    return [file for _, file in sorted({f.name: f for f in found}.items()) if file.is_file()]


def note_labels(run_dir: Path, labels: Mapping[str, str]) -> None:
    """Note the labels that have replaced these values in a file of a run. Raises OSError."""
    if labels and (place := new_place(run_dir, run_dir / _LABELS)):
        with place.open("a") as file:
            print(json.dumps(labels), file=file)


def has_any(run_dir: Path) -> bool:
    """Whether masking has changed a file that the checkers read."""
    folder = _existing(run_dir)
    return folder is not None and any(folder.iterdir())


def forget(run_dir: Path) -> None:
    """Remove the originals of a run that begins again. Raises OSError."""
    folder = _existing(run_dir)
    for each in [*folder.iterdir()] if folder else ():
        if each.is_dir():
            shutil.rmtree(each)
        else:
            each.unlink()


def with_labels(run_dir: Path, checkers: dict[str, CheckResult]) -> dict[str, CheckResult]:
    """Return the results of a run without the values that are masked in its files.

    A finding may quote such a value in part, or without the context that gave it away.
    """
    noted = original(run_dir, run_dir / _LABELS)
    if not noted.exists():
        return checkers
    labels: dict[str, str] = {}
    for line in noted.read_text().splitlines():
        labels = json.loads(line) | labels
    encoded = msgspec.json.encode(checkers)
    quoted = masking.quoted_in(encoded.decode(), labels)
    if not quoted:
        return checkers
    data = masking.with_strings(msgspec.json.decode(encoded), lambda t: masking.without(t, quoted))
    for result, shown in zip(checkers.values(), data.values(), strict=True):
        for finding, its in zip(result.findings, shown.get("findings", ()), strict=True):
            its["key"] = finding.key  # the history has it so, although a log may not
    return msgspec.convert(data, dict[str, CheckResult])


def _existing(run_dir: Path) -> Path | None:
    return _folders[run_dir].path if run_dir in _folders else None
