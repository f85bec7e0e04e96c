"""Recognizes the runs that this user has made, which nothing in a run can prove by itself.

`tested.json` has a signature with a key that stays on this machine. It covers the code that the run
names and stores, and the folder in which the run was made.
"""

import hmac
import os
from collections.abc import Collection
from contextlib import suppress
from pathlib import Path
from secrets import token_bytes, token_hex
from typing import Final

import msgspec

from labrys.control.base.stored_file import read_stored
from labrys.control.spec.project.sources import SOURCES
from labrys.control.spec.project.tested import Tested
from labrys.control.systems.install.packages import cache

_STORED_CODE: Final = ("system.py", "workload.py", SOURCES)
_STATE: Final = ".local/state"
_KEY: Final = "labrys/run-key"
_KEY_BYTES: Final = 32
_KEY_OF_PROCESS: Final = token_bytes(_KEY_BYTES)
"""Replaces a key that cannot be stored, so that a command still knows the runs that it makes."""


def sealed(tested: Tested, run_dir: Path, code: Collection[str]) -> Tested:
    """Return the record of a new run with a seal. `code` is what its spec names. Raises OSError."""
    inode = str(run_dir.stat().st_ino)
    signature = _signature(_own_key(), _content(tested, run_dir, code, inode))
    return msgspec.structs.replace(tested, seal=f"{inode}:{signature}")


def is_sealed(tested: Tested, run_dir: Path, code: Collection[str]) -> bool:
    """Whether this user has made a run, and its code is unchanged."""
    inode, _, signature = tested.seal.partition(":")
    content = _content(tested, run_dir, code, inode)
    # The control container has a home of its own.
    stored = (_key_in(each) for each in (key_file(), cache().parent / "container" / _STATE / _KEY))
    return any(
        hmac.compare_digest(_signature(key, content).encode(), signature.encode())
        for key in (*filter(None, stored), _KEY_OF_PROCESS)
    )


def is_original(tested: Tested, run_dir: Path) -> bool:
    """Whether a sealed run is the folder that labrys made, perhaps moved, and not a copy of it."""
    is_moved = tested.seal.startswith(f"{run_dir.stat().st_ino}:")
    return is_moved or run_dir.resolve() == Path(tested.run)


def _content(tested: Tested, run_dir: Path, code: Collection[str], inode: str) -> bytes:
    stored = {}
    for name in _STORED_CODE:
        with suppress(OSError):  # a run has only the files that its test needs
            stored[name] = read_stored(run_dir / name)
    return msgspec.msgpack.encode([inode, tested.run, sorted(code), stored])


def _signature(key: bytes, content: bytes) -> str:
    return hmac.new(key, content, "sha256").hexdigest()


def _own_key() -> bytes:
    file = key_file()
    if not os.path.exists(file):
        fresh = file.with_name(f".{file.name}-{token_hex(4)}")
        with suppress(OSError):  # the home is read-only, or another process was faster
            file.parent.mkdir(parents=True, exist_ok=True)
            fresh.touch(mode=0o600)
            try:
                fresh.write_bytes(token_bytes(_KEY_BYTES))
                file.hardlink_to(fresh)
            finally:
                fresh.unlink()
    return _key_in(file) or _KEY_OF_PROCESS


def _key_in(file: Path) -> bytes | None:
    with suppress(OSError):
        return key if len(key := file.read_bytes()) == _KEY_BYTES else None
    return None


def key_file() -> Path:
    """Not in the cache, which CI systems upload."""
    return Path(os.environ.get("XDG_STATE_HOME") or Path.home() / _STATE, _KEY)
