"""Serves the files in the current folder."""

from locked_files import serve_files
from portalocker import TemporaryFileLock


def lock(key: str) -> TemporaryFileLock:
    return TemporaryFileLock(f"{key}.lock", check_interval=0.01, fail_when_locked=False)


serve_files(lock)
