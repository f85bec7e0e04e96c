"""Masks the long or random-looking values of the environment variables that a test reads.

labrys sees the lookups of the test's Python code. It cannot see lookups by a script or another
program, so a variable also counts as read if a command or a file of the test names it.
"""

import os
import re
from collections.abc import Iterable
from contextlib import suppress
from functools import lru_cache
from pathlib import Path
from typing import Final

from labrys.control.base.secrets import lookups, masking
from labrys.control.base.secrets.credentials import URL_PASSWORD, random_parts
from labrys.control.base.secrets.files import is_program

_UNLIKE_WORDS: Final = re.compile(r"(?=.*\d)(?=.*[a-zA-Z]).{8,}|.{20,}", re.DOTALL)
"""Values that are masked under any name. Others may be words such as `lost-write`."""
_ADDRESS: Final = re.compile(r"[\w+]+://[^/?\s]*")
_NO_SECRET: Final = re.compile(
    r"(LANG(UAGE)?|LC_\w+|TERM|TZ|HOSTNAME|USER|LOGNAME|PYTEST_\w+)=.*|\w*PATH=[^:]*/.*:.*"
    r"|\w*(COMMIT|SHA1?|REV|REVISION)=[0-9a-f]{7,40}"
    r"|\w+=([a-z/._-]+[:-]|v|python)?\d{1,4}(\.\d{1,4})+(-[a-z]+[\d.]*)?"
)
"""A reader of a report needs the machine's settings, commits and versions."""
_OF_TOOLS: Final = re.compile(r"(CI|GITHUB|GITLAB|LABRYS|RUNNER|SSH|XDG)_|PYTHON")
_FILE_BYTES_MAX: Final = 64 << 20

read_by_clients: dict[str, str] = {}
"""The variables that simulated clients have read."""
named: set[str] = set()
"""The variables that a test of this process has read or named. Its nodes may get them."""


def watch_lookups() -> None:
    """From now on, learn each variable at the moment that the user's code reads it."""
    lookups.listeners().add(learn_read)


def learn_read(name: str, is_listed: bool = False) -> None:
    """Learn a variable. If the test has merely listed it, it must look random to be masked."""
    if not is_listed:
        named.add(name)
    masking.learn({name: (value := os.environ.get(name, ""))})
    if masking.is_known(value):
        return
    if not is_listed or (random_parts(value) and not _OF_TOOLS.match(name)):
        for secret in _secrets_in(name, value):
            if not URL_PASSWORD.search(secret):  # A URL stays readable around its password.
                masking.learn_value(name, secret)


def learn_inherited() -> None:
    """Learn what looks random among all variables, because some program gets all of them."""
    for name in [*os.environ]:
        learn_read(name, is_listed=True)


def learn_named(text: str = "", files: Iterable[Path] = ()) -> None:
    """Learn the variables whose names are in a text, or in one of these files."""
    names = tuple(sorted(name for name in os.environ if name != "_"))
    for name in named_in(names, text, filter(_is_searchable, files)):
        learn_read(name)


def named_in(names: tuple[str, ...], text: str, files: Iterable[Path]) -> list[str]:
    """Return the names that appear in a text, or in one of these files."""
    words = {*re.findall(r"\w+", text)}
    for file in files:
        with suppress(OSError):  # Whoever uses the file will report that.
            words |= _names_in(file, file.stat().st_mtime_ns, names)
    return [name for name in names if name in words]


def given_to_client(names: Iterable[str]) -> dict[str, str]:
    """Return those of these variables that are set, and mask them from now on."""
    given = {name: os.environ[name] for name in names if name in os.environ}
    read_by_clients.update(given)
    for name in given:
        learn_read(name)
    return given


@lru_cache(maxsize=1024)
def _secrets_in(name: str, value: str) -> tuple[str, ...]:
    """Return a value that could be a secret, and the parts that the test may use separately."""
    if _NO_SECRET.fullmatch(f"{name}={value}") or _is_path(value):
        return ()
    parts = random_parts(value)
    is_unusual = parts or _UNLIKE_WORDS.fullmatch(_ADDRESS.sub("", value))
    return (value.strip(), *parts) if is_unusual else ()


def _is_path(value: str) -> bool:
    """Whether a value names a place on this machine, which the test may still have to create."""
    top = re.match(r"/?[^/]+/", value)
    return os.path.isdir(top[0]) if top else "/" in value and os.path.exists(value)


def _is_searchable(file: Path) -> bool:
    is_own = "-packages/" not in str(file) and not file.is_relative_to(Path(os.__file__).parent)
    # The files of /proc have no size, and one of them names every variable.
    return is_own and os.path.isfile(file) and 0 < os.path.getsize(file) <= _FILE_BYTES_MAX


@lru_cache(maxsize=4096)
def _names_in(file: Path, _modified_ns: int, names: tuple[str, ...]) -> frozenset[str]:
    content = file.read_bytes()
    found = [name for name in names if os.fsencode(name) in content]
    if is_program(file) and not content.startswith(b"#!"):
        # Compilers put strings side by side, where only a long name is unlikely to be an accident.
        return frozenset(name for name in found if "_" in name)
    return frozenset(n for n in found if re.search(rb"\b%b\b" % re.escape(os.fsencode(n)), content))
