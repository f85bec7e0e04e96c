"""Keeps the unmasked files of a run in a private folder, until the run is judged.

A run directory only ever gets masked files, so a run that is killed leaks nothing through it. The
private folder is laid out like the run directory. Logs begin there, and the history and the ledger
are copied there before masking first changes them. The checkers read whatever it has.
"""

import json
import shutil
import threading
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path
from typing import Final

import msgspec

from labrys.checkers.formats.packed import stored_path
from labrys.checkers.verdict import CheckResult
from labrys.control.base.secrets import masking
from labrys.control.base.secrets.found import Found
from labrys.control.base.temporary import on_disk, temporary_folder
from labrys.control.errors import MachineError

_LABELS: Final = "labels.jsonl"
"""The found values with their labels. It is a file, because a forked process may mask the logs."""
_CHANGED: Final = "changed"


class _Private:
    """The private folder of one run, and the credentials that the run has revealed."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self._found = Found()
        self._found.listeners.append(self._note)
        self._read_bytes = 0
        self._lock = threading.Lock()

    def found(self) -> Found:
        """Return the values, including those that other processes have noted."""
        with self._lock, suppress(FileNotFoundError), (self.folder / _LABELS).open("rb") as file:
            file.seek(self._read_bytes)
            lines = [line for line in file if line.endswith(b"\n")]
            self._read_bytes += sum(map(len, lines))
            for line in lines:
                with suppress(ValueError):  # The disk was full.
                    self._found.add(*json.loads(line))
        return self._found

    def _note(self, value: str, label: str) -> None:
        with suppress(OSError), (self.folder / _LABELS).open("a") as file:
            file.write(json.dumps([value, label]) + "\n")


_runs: dict[Path, _Private] = {}
"""By the directory of each run that is in progress in this process."""


@contextmanager
def kept(run_dir: Path) -> Iterator[None]:
    """Give a run a private folder until the block ends. Raises MachineError."""
    with ExitStack() as cleanup:
        try:
            folder = cleanup.enter_context(temporary_folder("unmasked", on_disk()))
        except OSError as error:
            raise MachineError(
                f"cannot create a temporary folder for the logs: {error}; set TMPDIR to a folder "
                "that you can write to"
            ) from error
        _runs[run_dir] = _Private(folder)
        cleanup.callback(_runs.pop, run_dir)
        yield


@contextmanager
def sharing_known(run_dir: Path) -> Iterator[None]:
    """Count the credentials that become known as found, which forked processes learn too."""
    masking.listeners.append(add := found(run_dir).add)
    try:
        yield
    finally:
        masking.listeners.remove(add)


def folder_of(run_dir: Path) -> Path:
    """Return the private folder of a run. Outside of `kept`, that is its own directory."""
    return _runs[run_dir].folder if run_dir in _runs else run_dir


def found(run_dir: Path) -> Found:
    """Return the credentials that a run has revealed so far, to which the caller may add."""
    return _runs[run_dir].found() if run_dir in _runs else Found()


def new_place(file: Path) -> Path | None:
    """Return where to keep the original of a run's file, or None outside of `kept`."""
    if file.parent not in _runs:
        return None
    note_change(file.parent)
    return folder_of(file.parent) / file.name


def original(run_dir: Path, file: Path) -> Path:
    """Return the unmasked form of a run's file if it is kept, or else the file itself."""
    if run_dir not in _runs:
        return file
    place = folder_of(run_dir) / file.relative_to(run_dir)
    return place if stored_path(place).exists() else file


def files_in(run_dir: Path, folder: Path) -> list[Path]:
    """Return the files in a folder of a run by name, each in its unmasked form if that is kept."""
    stored = (file for file in folder.glob("*") if masking.MARK not in file.name)
    files = {file.name: file for file in (*stored, *original(run_dir, folder).glob("*"))}
    return [files[name] for name in sorted(files) if files[name].is_file()]


def note_change(run_dir: Path) -> None:
    """Note that masking has changed a file that the checkers read. Raises OSError."""
    if run_dir in _runs:
        (folder_of(run_dir) / _CHANGED).touch()


def has_any(run_dir: Path) -> bool:
    """Whether masking has changed a file that the checkers read."""
    return run_dir in _runs and (folder_of(run_dir) / _CHANGED).exists()


def forget(run_dir: Path) -> None:
    """Remove the originals of a run that begins again. Raises OSError."""
    if run_dir not in _runs:
        return
    _runs[run_dir] = _Private(folder := folder_of(run_dir))
    for each in [*folder.iterdir()]:
        if each.is_dir():
            shutil.rmtree(each)
        else:
            each.unlink()


def with_labels(run_dir: Path, checkers: dict[str, CheckResult]) -> dict[str, CheckResult]:
    """Return the results of a run without the values that are masked in its files.

    A finding may quote such a value in part, or without the context that gave it away.
    """
    values = found(run_dir)
    if not values.labels:
        return checkers
    text = (encoded := msgspec.json.encode(checkers)).decode()
    quoted = masking.quoted_in(text, values.labels)
    if not quoted and not values.candidates(text):
        return checkers
    data = masking.with_strings(
        msgspec.json.decode(encoded), lambda each: masking.without(values.hide(each), quoted)
    )
    for result, shown in zip(checkers.values(), data.values(), strict=True):
        for finding, its in zip(result.findings, shown.get("findings", ()), strict=True):
            its["key"] = finding.key  # the history has it so, although a log may not
    return msgspec.convert(data, dict[str, CheckResult])
