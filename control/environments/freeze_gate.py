"""Keeps scripts off frozen nodes: they get none, and are frozen only when none is running.

A script on a frozen node would freeze too, and block its caller.
"""

import threading
from collections import Counter
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Final

from labrys.control.errors import ClusterError

_CLOSED_WITHIN_S: Final = 30.0
"""Longer than scripts take, except for those that are meant to hang."""


class Gate:
    """Lets scripts run on nodes; may be used from several threads."""

    def __init__(self) -> None:
        """At first no node is frozen."""
        self._changed = threading.Condition()
        self._closed: set[str] = set()
        self._inside: Counter[str] = Counter()

    @contextmanager
    def passed(self, node: str) -> Iterator[None]:
        """Run a script in this block. Raises ClusterError if the node is frozen."""
        with self._changed:
            if node in self._closed:
                raise ClusterError(f"{node}: frozen; nothing can run on it until it is thawed")
            self._inside[node] += 1
        try:
            yield
        finally:
            with self._changed:
                self._inside[node] -= 1
                self._changed.notify_all()

    def close(self, node: str) -> None:
        """Refuse new scripts, and wait for the running ones; raises ClusterError if they do not
        end."""
        with self._changed:
            self._closed.add(node)
            if not self._changed.wait_for(lambda: not self._inside[node], _CLOSED_WITHIN_S):
                self._closed.discard(node)
                raise ClusterError(
                    f"{node}: cannot freeze the node, because a script is still running on it "
                    f"after {_CLOSED_WITHIN_S:g} s"
                )

    def open(self, node: str) -> None:
        """Allow scripts again."""
        with self._changed:
            self._closed.discard(node)
