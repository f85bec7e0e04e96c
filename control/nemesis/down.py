"""The nodes that faults in force keep down.

Several faults stop databases, and the undo of many starts what is dead. So that none of them ends
another fault early, a fault says here which nodes it keeps down, and starts nodes only through
here. If several faults keep a node down, the last undo starts it.
"""

import threading
from collections.abc import Callable

from labrys.control.nemesis.supervising import Supervising


class DownNodes:
    """By node: the kinds of faults that keep its database down. Shared by all kinds in a run."""

    def __init__(self) -> None:
        self._kinds: dict[str, set[str]] = {}
        self._locks: dict[str, threading.RLock] = {}
        self.supervisor: Supervising | None = None
        """The supervisor of the deployment, if the faults belong to one."""
        self.on_keep: Callable[[str, str], None] = lambda node, kind: None
        """Is called when a fault is about to end the process of a node."""

    def keep(self, node: str, kind: str) -> None:
        """Let nobody else start `node` from now on; a start that has begun ends first."""
        with self._lock(node):
            self._kinds.setdefault(node, set()).add(kind)
        self.on_keep(node, kind)

    def hand_over(self, kind: str, name: str) -> None:
        """Keep the nodes of this kind down under another name, so that its undo spares them."""
        for node in tuple(self._kinds):
            with self._lock(node):
                if kind in self._kinds[node]:
                    self._kinds[node] = self._kinds[node] - {kind} | {name}

    def release(self, kind: str) -> None:
        """Note that faults of this kind keep no node down any more."""
        for node in tuple(self._kinds):
            with self._lock(node):
                self._kinds[node].discard(kind)

    def is_kept(self, node: str, kind: str) -> bool:
        """Return whether faults of another kind keep `node` down."""
        return bool(self._kinds.get(node, set()) - {kind})

    def start(self, node: str, kind: str, start: Callable[[str], None]) -> bool:
        """Call `start` unless another kind keeps `node` down; return whether it was called.

        Never twice at once for a node: both calls would find it dead and start a process.
        """
        with self._lock(node):
            self._kinds.get(node, set()).discard(kind)
            if self.is_kept(node, kind):
                return False
            start(node)
            return True

    def _lock(self, node: str) -> threading.RLock:
        # Reentrant, because in the simulation all faults share one thread.
        return self._locks.setdefault(node, threading.RLock())
