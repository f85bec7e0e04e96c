"""Ends the runs of a worker that cannot be killed, because it belongs to a Dask cluster."""

from labrys.control.interruption import Interruption


class Stop(Interruption):
    """A request from another thread, for the current run and all later ones."""

    def ask(self) -> None:
        """End the runs in order, as the first Ctrl-C does."""
        self.count = 1
        self.asked.set()

    @property
    def is_asked(self) -> bool:
        """Whether that was requested."""
        return self.count > 0
