"""The standard error of real nodes: a pipe, as in Maelstrom, which a thread copies to the log.

Programs notice the difference from a file. An event loop refuses to watch a file, and a shell's
`>/dev/stderr` would truncate it.
"""

import os
import select
import threading
from collections.abc import Mapping
from contextlib import ExitStack, suppress
from pathlib import Path
from typing import Final

_PIPE_BYTES_MAX: Final = 1 << 20
"""The largest capacity that a program can give a pipe, so one read empties it."""


class ErrorPipes:
    """Named pipes that stay open for the whole run, for all processes of their nodes."""

    def __init__(self, logs: Mapping[str, Path]) -> None:
        """Create the pipes; `logs` has the path of each one, with its log. Raises OSError."""
        self._lock = threading.Lock()
        self._logs: dict[int, Path] = {}
        self._poll = select.poll()
        with ExitStack() as files:
            for path, log in logs.items():
                os.mkfifo(path, 0o600)
                # It is also opened for writing, so that it does not end with a process.
                pipe = os.open(path, os.O_RDWR | os.O_NONBLOCK)
                files.callback(os.close, pipe)
                self._logs[pipe] = log
            self._closing = os.eventfd(0)
            files.callback(os.close, self._closing)
            self._files = files.pop_all()
        for file in (*self._logs, self._closing):
            self._poll.register(file, select.POLLIN)
        self._thread = threading.Thread(target=self._serve, name="logs", daemon=True)
        self._thread.start()

    def flush(self) -> None:
        """Return when the logs have everything that the nodes have written so far."""
        for pipe in [*self._logs]:
            self._copy(pipe)

    def close(self) -> None:
        """End the thread, and close the pipes."""
        os.eventfd_write(self._closing, 1)
        self._thread.join()
        self.flush()
        self._logs = {}
        self._files.close()

    def _serve(self) -> None:
        while self._closing not in (ready := dict(self._poll.poll())):
            for pipe in ready:
                self._copy(pipe)

    def _copy(self, pipe: int) -> None:
        with self._lock, suppress(OSError):  # the pipe is empty, or the disk is full
            data = os.read(pipe, _PIPE_BYTES_MAX)
            with self._logs[pipe].open("ab") as log:
                log.write(data)
