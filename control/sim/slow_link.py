"""A slow link to a simulated node."""

from typing import Final

from labrys.control.sim.simulator import SECOND_NS

HEADERS_BYTES: Final = 70
"""The size of the headers that Ethernet, IP, TCP and the framing add to a message."""
WAIT_NS: Final = SECOND_NS
"""Packets that would have to wait longer are dropped."""


class Line:
    """A slow link: it sends packets one after the other, and drops them when its queue is full.

    The real one is described in `labrys.control.nemesis.faults.bandwidth`.
    """

    def __init__(self, bits_s: float) -> None:
        self._bits_s = bits_s
        self._free_ns = 0
        """When the link will have sent all packets so far."""
        self._busy_ns = self._bytes = 0
        self.packets = self.queued = self.dropped = 0

    def drops(self, now_ns: int) -> bool:
        """Whether the queue is too full for a packet; counts it if so."""
        is_full = self._free_ns - now_ns > WAIT_NS
        self.dropped += is_full
        return is_full

    def take(self, now_ns: int, size_bytes: int) -> int | None:
        """Send a packet; return when it arrives, or None if it is dropped."""
        if self.drops(now_ns):
            return None
        self.packets += 1
        self.queued += self._free_ns > now_ns
        taken_ns = round(size_bytes * 8 / self._bits_s * SECOND_NS)
        self._free_ns = max(now_ns, self._free_ns) + taken_ns
        self._busy_ns += taken_ns
        self._bytes += size_bytes
        return self._free_ns

    def facts(self) -> dict[str, float]:
        """Return the statistics of the packets."""
        return {
            "packets": self.packets,
            "queued": self.queued,
            "dropped": self.dropped,
            "kbit_s": round(8e6 * self._bytes / self._busy_ns, 1),
            "asked_kbit_s": round(self._bits_s / 1e3, 3),
        }
