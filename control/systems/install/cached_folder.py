"""A folder in a cache, which is filled once, however many processes want it.

It is filled where it stays, because conda writes that place into the files. So only a mark tells a
whole folder from the remains of an interrupted attempt.
"""

import fcntl
import hashlib
import json
import re
import shutil
import time
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import IO, Final

COMPLETE_MARK: Final = ".labrys-whole"
_NAME_CHARS_MAX: Final = 60
_LOCKED_WITHIN_S: Final = 1800.0
_POLL_S: Final = 0.1
of_host: Callable[[], str] | None = None
"""Only in the simulated program of the clients, which has another home: asks labrys for the folder
in which it keeps packages."""


def folder_name(request: Sequence[str], made_for: str) -> str:
    """Return a name that people can read, and that no other request has."""
    readable = re.sub(r"[^\w.+-]", "-", "+".join(request), flags=re.ASCII)
    digest = hashlib.sha256(json.dumps([list(request), made_for]).encode()).hexdigest()
    return f"{readable[:_NAME_CHARS_MAX]}-{digest[:12]}"


def fill_once(folder: Path, lock: Path, fill: Callable[[int], None]) -> None:
    """Let `fill` create `folder`, unless it is whole. Raises OSError.

    `fill` gets the descriptor of the lock, for programs that may outlive this process.
    """
    if (folder / COMPLETE_MARK).exists():
        return
    for path in (folder, lock):
        path.parent.mkdir(parents=True, exist_ok=True)
    with lock.open("a") as locked:
        _lock(locked)
        if (folder / COMPLETE_MARK).exists():
            return
        if folder.exists():
            shutil.rmtree(folder)
        try:
            fill(locked.fileno())
            folder.mkdir(exist_ok=True)
            (folder / COMPLETE_MARK).touch()
        except BaseException:
            shutil.rmtree(folder, ignore_errors=True)
            raise


def _lock(file: IO[str]) -> None:
    deadline = time.monotonic() + _LOCKED_WITHIN_S
    while time.monotonic() < deadline:
        try:
            return fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            time.sleep(_POLL_S)
    raise TimeoutError(
        f"another process has held the lock {file.name} for {_LOCKED_WITHIN_S:g} s; stop that "
        "process"
    )
