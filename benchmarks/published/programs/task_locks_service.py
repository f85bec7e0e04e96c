"""Serves the files in the current folder."""

import time
from collections.abc import Iterator
from contextlib import contextmanager

from huey import FileHuey
from huey.exceptions import TaskLockedException
from locked_files import serve_files

huey = FileHuey(path="huey", use_thread_lock=True)
huey.storage.flush_results()  # the locks of a process that was killed


@contextmanager
def lock(key: str) -> Iterator[None]:
    while True:
        try:
            with huey.lock_task(key):
                yield
            return
        except TaskLockedException:
            time.sleep(0.01)


serve_files(lock)
