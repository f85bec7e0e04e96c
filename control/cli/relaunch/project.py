"""What a command needs of this machine: its project's folder, some variables and some packages.

No file of the user is executed here, because it may work only on Linux. Instead, a variable or a
package counts as needed if the command line or one of the test's files mentions its name.
"""

import glob
import os
import re
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any, Final

import yaml

from labrys.control.errors import LabrysError, UsageError
from labrys.control.store.run_directory import find_run
from labrys.control.store.run_state import SPEC

_WORD: Final = re.compile(r"\w+")
_PATH: Final = re.compile(r"[\w./*-]+")
_SPECS: Final = (".yaml", ".yml", ".json")
_READ: Final = (*_SPECS, ".py", ".toml", ".sh")
_CHARS_MAX: Final = 4 << 20
_FILES_MAX: Final = 5000
_ALWAYS: Final = re.compile(
    r"(LABRYS|COMPOSE)_\w+|NO_COLOR|TERM|COLORTERM|TZ|CI|GITHUB_ACTIONS|CI_JOB_URL|CI_PROJECT_DIR"
)
"""The variables that labrys and Compose read."""
_OF_MACHINE: Final = re.compile(
    r"_|PATH|HOME|PWD|TMPDIR|SHELL|USER|LOGNAME|LANG|CC|VIRTUAL_ENV|PYTHON(PATH|HOME)"
    r"|DOCKER_(HOST|CONTEXT|CONFIG|CERT_PATH|TLS_VERIFY)|(XDG|LD|DYLD|LC|SSL_CERT)_\w+"
)
"""The variables whose values would be wrong in a container."""


def folder_of(given: Mapping[str, Any]) -> Path:
    """Return the repository around the current folder, or else that folder.

    Raises UsageError if a parameter names a path outside of it.
    """
    here = Path.cwd()
    above = (each for each in (here, *here.parents[:-1]) if each != Path.home())
    folder = next((each for each in above if (each / ".git").exists()), here)
    if folder == folder.parent:
        raise UsageError(
            "/: the control container cannot mount this folder; change to your project"
        )
    for path in _paths(given):
        if not all(
            each.is_relative_to(folder) for each in (Path(os.path.abspath(path)), path.resolve())
        ):
            raise UsageError(
                f"{path}: labrys has to run in a container here, which sees only {folder}; use a "
                "path inside that folder, or start labrys in a folder that contains this path"
            )
    return folder


def mentioned(words: Sequence[str], given: Mapping[str, Any], folder: Path) -> frozenset[str]:
    """Return all words of the command line, of the files that it names, and of theirs in turn."""
    line = " ".join(words)
    found, seen = {*_WORD.findall(line)}, set[Path]()
    waiting = [*_spec_of_run(given), *_named_in(line, [Path.cwd(), folder], folder, is_spec=True)]
    while waiting and len(seen) < _FILES_MAX:
        if (file := waiting.pop().resolve()) in seen or not file.is_relative_to(folder):
            continue
        seen.add(file)
        with suppress(OSError):
            text = _text_of(file)
            found.update(_WORD.findall(text))
            places = {file.parent, Path.cwd(), folder, folder / "src"}
            waiting += _named_in(text, places, folder, is_spec=file.suffix in _SPECS)
    return frozenset(found)


def variables(names: frozenset[str]) -> list[str]:
    """Return the variables of this process that labrys reads, or that have one of these names."""
    return sorted(
        name
        for name in os.environ
        if _ALWAYS.fullmatch(name) or (name in names and not _OF_MACHINE.fullmatch(name))
    )


def _paths(given: Mapping[str, Any]) -> Iterator[Path]:
    for values in given.values():
        for value in values if isinstance(values, tuple | list) else [values]:
            if isinstance(value, Path) or (isinstance(value, str) and os.path.exists(value)):
                yield Path(value)


def _spec_of_run(given: Mapping[str, Any]) -> Iterator[Path]:
    if isinstance(run := given.get("run"), str):
        with suppress(LabrysError):  # The command itself will report that.
            yield find_run(run, given["runs_dir"]).path / SPEC


def _text_of(file: Path) -> str:
    """Return the text of a file. YAML may fold or escape a path, so its plain form is added."""
    with file.open(errors="replace") as content:
        text = content.read(_CHARS_MAX)
    with suppress(yaml.YAMLError):
        for token in yaml.scan(text) if file.suffix in _SPECS else ():
            text += f"\n{token.value}" if isinstance(token, yaml.ScalarToken) else ""
    return text


def _entries_in(text: str, folders: Iterable[Path], top: Path) -> Iterator[Path]:
    """Yield the files whose names, and the names of the folders on the way, are in a text.

    The search begins with the files, since a name may have spaces or any other character.
    """
    found = [*dict.fromkeys(folders)]
    for folder in found:  # which grows
        with suppress(OSError):
            more = [folder.parent] if "../" in text and folder.parent.is_relative_to(top) else []
            for entry in (each for each in folder.iterdir() if each.name in text):
                if re.search(rf"(?<![\w.-]){re.escape(entry.name)}(?![\w.-])", text):
                    if entry.is_file():
                        yield entry
                    elif not entry.is_symlink():
                        more.append(entry)
            found += (each for each in more if each not in found)


def _named_in(text: str, folders: Collection[Path], top: Path, *, is_spec: bool) -> list[Path]:
    """Return the files that a text names by their paths, or as Python modules.

    A command line or a spec can name a file of any kind.
    """
    paths = {*_PATH.findall(text)}
    modules = {word for path in paths for word in _WORD.findall(path)}
    found = [each for each in _entries_in(text, folders, top) if is_spec or each.suffix in _READ]
    for folder in folders:
        with suppress(OSError):
            for entry in folder.iterdir():
                if entry.suffix == ".py" and entry.stem in modules:
                    found.append(entry)
                elif entry.name in modules and os.path.isfile(entry / "__init__.py"):
                    found += entry.rglob("*.py")
        for path in paths:
            if path.endswith(_READ) and "*" in path:
                found += map(Path, glob.glob(os.path.join(glob.escape(str(folder)), path)))
    return found
