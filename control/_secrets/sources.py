"""Finds the credentials that are to be masked: in the environment, and in the project's files."""

import os
import re
from collections.abc import Iterable, Sequence
from contextlib import suppress
from functools import cache
from pathlib import Path
from typing import Final

from labrys.control._secrets import env_file, masking, variables
from labrys.control._secrets.files import has_secret_name, is_private_key

_BYTES_MAX: Final = 64 << 10
_FILES_MAX: Final = 2000
"""How many files of a mounted folder are looked at, those near its top first."""
_SKIPPED: Final = frozenset({".git", ".venv", "node_modules", "site-packages", "runs"})
_DATA: Final = frozenset(
    {".cfg", ".conf", ".csv", ".ini", ".json", ".properties", ".toml", ".txt", ".yaml", ".yml"}
)
_ENV_FILES: Final = (".env", ".env[._-]*", ".envrc", "*.env")
_JSON_FIELD: Final = re.compile(r'"([\w.-]+)"\s*:\s*"([^"\\]+)"')
_KEY_LINE: Final = re.compile(r"[A-Za-z0-9+/=]{20,}")


def learn_environment(*folders: Path) -> None:
    """Learn the environment variables, and the `.env` files here and in these folders."""
    with suppress(OSError):  # the current directory was removed
        masking.keep_visible(os.getcwd())
    masking.learn(os.environ)
    variables.watch_lookups()
    for pattern in _ENV_FILES:  # `.env` comes first, so its labels get no suffix.
        for folder in dict.fromkeys((Path(), *folders)):
            with suppress(OSError):  # it is another user's
                for file in sorted(folder.glob(pattern)):
                    _learn_variables(file)


def learn_own_code(code: Sequence[Path], read: Iterable[str]) -> None:
    """Learn what a test's Python files have `read` when they were loaded, but not their own text.

    A run stores that text anyway, and the test needs its values on every machine.
    """
    for file in code:
        masking.keep_visible(_content(file).decode(errors="replace"))
    files = [file for file in map(Path, sorted(read)) if "site-packages" not in file.parts]
    learn_files(files)
    variables.learn_named(files=[*code, *files])
    for file in (file for file in files if file.suffix in _DATA):
        finder = masking.Masker()
        finder.value(_content(file).decode(errors="replace"))
        for value in finder.guessed():
            masking.learn_value(file.name, value)


def learn_files(files: Iterable[str | Path]) -> None:
    """Learn the contents of those files that have secret names."""
    for file in map(Path, files):
        if has_secret_name(file.name) or has_secret_name(file.parent.name):
            learn_file(file)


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


def _content(file: Path) -> bytes:
    """Return the content of a small file; nothing if it is large or cannot be read."""
    with suppress(OSError):
        if file.is_file() and file.stat().st_size <= _BYTES_MAX:
            return file.read_bytes()
    return b""
