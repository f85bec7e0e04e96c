"""Serves the files in the current folder."""

from filelock import FileLock
from locked_files import serve_files

lock = FileLock("store.lock", timeout=1)
serve_files(lambda key: lock)
