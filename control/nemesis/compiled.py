"""Keeps compiled C code in the cache, so that a machine compiles it only once."""

import fcntl
import hashlib
import os
from collections.abc import Callable
from pathlib import Path

from labrys.control.base.terminal import status
from labrys.control.systems.install import packages


def cached(name: str, inputs: bytes, build: Callable[[], bytes]) -> Path:
    """Return an executable file with the result of `build`, which depends only on `inputs`.

    Other processes that want the file wait for it, and never see a part of it. Raises OSError.
    """
    path = packages.cache() / f"{name}-{hashlib.sha256(inputs).hexdigest()[:16]}"
    if path.exists():
        return path
    path.parent.mkdir(parents=True, exist_ok=True)
    with path.with_name(f"{name}.lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not path.exists():
            fresh = path.with_suffix(f".{os.getpid()}")
            with status(f"compiling a part of labrys ({name}), which is needed only once"):
                fresh.write_bytes(build())
            fresh.chmod(0o755)
            fresh.rename(path)
    return path
