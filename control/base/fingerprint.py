"""A checksum of the code: a seed gives the same run only with exactly the same code."""

import functools
import hashlib
from importlib import import_module
from pathlib import Path


@functools.cache
def fingerprint() -> str:
    """Return a checksum of all source files of labrys, as they are at the first call."""
    digest = hashlib.sha256()
    for name in ("node", "checkers", "workloads", "control"):
        package = import_module(f"labrys.{name}")
        folder = Path(package.__path__[0])
        for path in sorted(folder.rglob("*.py")):
            digest.update(f"{package.__name__}/{path.relative_to(folder)}\n".encode())
            digest.update(path.read_bytes())
    return digest.hexdigest()[:16]
