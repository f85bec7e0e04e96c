"""Finds the credentials that are to be masked: in the environment, and in the project's files."""

import os
import re
from collections.abc import Iterable, Sequence
from contextlib import suppress
from functools import cache
from importlib.util import source_from_cache
from pathlib import Path
from typing import Final

from labrys.control.base.secrets import env_file, masking, variables
from labrys.control.base.secrets.code import UNSURE, credentials_of
from labrys.control.base.secrets.credentials import credentials_in, is_setting, random_parts
from labrys.control.base.secrets.files import (
    PACKAGES,
    has_secret_name,
    is_private_key,
    is_secret_code,
)
from labrys.control.base.secrets.settings import READERS, fields_of

_BYTES_MAX: Final = 64 << 10
_CODE_BYTES_MAX: Final = 4 << 20
_FILES_MAX: Final = 2000
"""How many files of a mounted folder are looked at, those near its top first."""
_SKIPPED: Final = frozenset({".git", ".venv", "node_modules", "site-packages", "runs"})
_DATA: Final = frozenset(
    {".cfg", ".conf", ".csv", ".ini", ".json", ".properties", ".toml", ".txt", ".yaml", ".yml"}
)
_JSON_FIELD: Final = re.compile(r'"([\w.-]+)"\s*:\s*"([^"\\]+)"')
_KEY_LINE: Final = re.compile(r"[A-Za-z0-9+/=]{20,}")

mounted: set[Path] = set()
"""The files and folders of this machine that the containers of a test get."""


def learn_environment(*folders: Path) -> None:
    """Learn the environment variables, and the `.env` files here and in these folders.

    Raises UsageError for such a file that is not valid text.
    """
    with suppress(OSError):  # the current directory was removed
        masking.keep_visible(os.getcwd())
    masking.learn(os.environ)
    variables.watch_lookups()
    for pattern in env_file.NAMES:  # `.env` comes first, so its labels get no suffix.
        for folder in dict.fromkeys((Path(), *folders)):
            with suppress(OSError):  # it is another user's
                for file in sorted(folder.glob(pattern)):
                    _learn_variables(file)


def learn_own_code(code: Sequence[Path], read: Iterable[str]) -> None:
    """Learn the credentials in a test's Python files, and in what they `read` while loading.

    The rest of their text stays visible, because the test needs its values on every machine.
    """
    paths = [path for path in sorted(read) if "/site-packages/" not in path]
    versions = tuple(map(_version_of, (*map(str, code), *paths)))
    if not masking.is_new((tuple(code), versions, tuple(os.environb.items()))):
        return  # A hunt resolves its spec many times for each seed.
    files = [*map(Path, paths)]
    imported = [_source_of(file) for file in files if file.suffix in (".py", ".pyc")]
    tops = {file.parent for file in code}
    for file in (*code, *(file for file in imported if not tops.isdisjoint(file.parents))):
        learn_code(file, is_private=file not in code and is_secret_code(file, file.parent))
    given = [it for name in os.environ for it in credentials_in(name, os.environ[name])]
    for file in code:
        text = _content(file).decode(errors="replace")
        written = (value for _, value in credentials_of(_content(file, _CODE_BYTES_MAX)))
        for value in (*written, *(it for it in given if it in text and random_parts(it))):
            text = text.replace(value, "\0")
        masking.keep_visible(text)
    _learn_secret_files(files)
    variables.learn_named(files=[*code, *files])
    for file in (file for file in files if file.suffix in _DATA):
        finder = masking.Masker()
        finder.value(_content(file).decode(errors="replace"))
        for value in finder.guessed():
            masking.learn_value(file.name, value)
    for file in files:  # Stored runs have the labels from above, so those come first.
        learn_settings(file)


def learn_code(file: Path, *, is_private: bool = False) -> None:
    """Learn the credentials in a Python file, and the variables that it names."""
    for name, value in credentials_of(_content(file, _CODE_BYTES_MAX), is_private=is_private):
        if name != UNSURE or is_private:
            masking.learn_value(name, value)
    variables.learn_named(files=[file])


def stored_form(source: bytes) -> bytes:
    """Return a Python file as a run stores it, without credentials."""
    text = masking.without_known(source.decode(errors="surrogateescape"))
    for name, value in credentials_of(source):  # Some are not masked elsewhere.
        text = text.replace(value, f"{masking.MARK}{name}]")
    return text.encode(errors="surrogateescape")


def learn_files(files: Iterable[str | Path]) -> None:
    """Learn the contents of the files that have secret names, and the credentials in settings."""
    _learn_secret_files(paths := [*map(Path, files)])
    for file in paths:
        learn_settings(file)


def _learn_secret_files(files: Iterable[Path]) -> None:
    for file in files:
        if has_secret_name(file.name) or has_secret_name(file.parent.name):
            learn_file(file)


def learn_settings(file: Path) -> None:
    """Learn the fields of a configuration file that are named like credentials."""
    is_own = file.suffix in READERS and PACKAGES.isdisjoint(file.parts)
    if is_own and masking.is_new(("settings", _version_of(str(file)))):
        for name, value in fields_of(file.suffix, _content(file)):
            if not is_setting(name, value):
                masking.learn({name: value})


def learn_file(file: Path) -> None:
    """Learn a private key, a file with a single secret, or the credentials among settings."""
    if file.suffix == ".py" or not (content := _content(file)):
        return
    text = env_file.decoded(content).strip()
    settings = env_file.read(file) | dict(_JSON_FIELD.findall(text))
    masking.learn(settings)
    _learn_variables(file)
    if is_private_key(content):
        for line in _KEY_LINE.findall(text.replace("\\n", "\n")):
            masking.learn_value(file.name, line)
    elif len(text.split()) == 1 and not any(value.strip("=") for value in settings.values()):
        masking.learn_value(file.name, text)


@cache
def learn_mounted(path: str) -> None:
    """Learn the secret files that a container gets from a file or folder of this machine."""
    mounted.add(Path(path))
    found = [Path(path)]
    for each in found:  # which grows
        if each.name not in _SKIPPED and len(found) < _FILES_MAX and not each.is_symlink():
            with suppress(OSError):  # it is a file, or another user's
                found += sorted(each.iterdir())
    learn_files(found)


def _learn_variables(file: Path) -> None:
    masking.learn(env_file.read(file))
    for name, value in env_file.every_reading(file):
        masking.learn({name: value})


def _version_of(file: str) -> tuple[object, ...]:
    with suppress(OSError, ValueError):
        facts = os.stat(file)
        return file, facts.st_mtime_ns, facts.st_size
    return (file,)


def _source_of(file: Path) -> Path:
    with suppress(ValueError):
        return Path(source_from_cache(str(file)))
    return file


def _content(file: Path, bytes_max: int = _BYTES_MAX) -> bytes:
    """Return the content of a small file; nothing if it is large or cannot be read."""
    with suppress(OSError):
        if file.is_file() and file.stat().st_size <= bytes_max:
            return file.read_bytes()
    return b""
