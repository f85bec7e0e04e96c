"""How much nodes may write. Beyond that a run would take all memory, or never end."""

from typing import Final

from labrys.control.sim.simulator import SECOND_NS

MIB: Final = 1 << 20
LINE_BYTES_MAX: Final = 256 * MIB
UNREAD_BYTES_MAX: Final = 512 * MIB
"""In the inputs of all real nodes together."""
BAD_LINES_MAX: Final = 10_000
"""Of one node."""
LINES_PER_S_MAX: Final = 200_000
BYTES_PER_S_MAX: Final = 2048 * MIB
"""Of all nodes together. Only simulated nodes get there: their messages take almost no time."""


def log_bytes_max(now_ns: int) -> int:
    """Return how long the log of a real node may be at this time."""
    return (64 + 16 * now_ns // SECOND_NS) * MIB


class Gauge:
    """Measures the output of all nodes, second by second."""

    def __init__(self) -> None:
        self._second = self._lines = self._bytes = 0

    def excess(self, now_ns: int, lines: int, size_bytes: int) -> str | None:
        """Add some output, and return what is too much of it."""
        if now_ns // SECOND_NS != self._second:
            self._second, self._lines, self._bytes = now_ns // SECOND_NS, 0, 0
        self._lines += lines
        self._bytes += size_bytes
        if self._lines > LINES_PER_S_MAX:
            return f"the nodes have written more than {LINES_PER_S_MAX} lines in one second"
        if self._bytes > BYTES_PER_S_MAX:
            return f"the nodes have written more than {BYTES_PER_S_MAX // MIB} MiB in one second"
        return None
