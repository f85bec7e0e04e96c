"""What the operation of the current thread has sent, through any number of clients.

A refused connection proves that one request had no effect. It proves the same of the operation
only if that request was the first.
"""

import threading


class _Operation(threading.local):
    sent: int | None = None
    """How many of its requests may have had an effect; None outside an operation."""

    def running(self) -> "_Operation":
        """Treat the requests of a `with` block as one operation."""
        return self

    def __enter__(self) -> None:
        self.sent = 0

    def __exit__(self, *error: object) -> None:
        self.sent = None

    def count(self, requests: int) -> None:
        """Add to that number, if there is an operation."""
        if self.sent is not None:
            self.sent += requests


operation = _Operation()
