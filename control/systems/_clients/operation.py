"""What the operation of the current thread has sent, through any number of clients.

A refused connection proves that one request had no effect. It proves the same of the operation
only if that request was the first.
"""

import threading
from collections.abc import Iterator
from contextlib import contextmanager


class _Operation(threading.local):
    sent: int | None = None
    """How many of its requests may have had an effect; None outside an operation."""

    @contextmanager
    def running(self) -> Iterator[None]:
        """Treat the requests of this block as one operation."""
        self.sent = 0
        try:
            yield
        finally:
            self.sent = None

    def count(self, requests: int) -> None:
        """Add to that number, if there is an operation."""
        if self.sent is not None:
            self.sent += requests


operation = _Operation()
