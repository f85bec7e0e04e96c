"""Ends the runs of a worker that cannot be killed, because it belongs to a Dask cluster."""

import threading

from labrys.control.interruption import Interruption


class Stop:
    """A request from another thread, for the current run and all later ones."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._current = Interruption()

    def ask(self) -> None:
        """End the runs in order, as the first Ctrl-C does."""
        with self._lock:
            self._current.count = 1
            self._current.asked.set()

    @property
    def is_asked(self) -> bool:
        """Whether that was requested."""
        return self._current.count > 0

    def for_next_run(self) -> Interruption:
        """Return what a run that begins now has to look at."""
        with self._lock:
            if not self.is_asked:  # a run also sets `asked` itself, at its first violation
                self._current = Interruption()
            return self._current
