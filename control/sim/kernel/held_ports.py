"""The ports that accepted connections keep on one machine, also after their process has ended.

The end that closes first keeps its port for a minute (FIN_WAIT_2, TIME_WAIT), unless a reset ends
the connection. That is why a server needs SO_REUSEADDR to restart.
"""

from collections import deque
from dataclasses import dataclass
from typing import Final

from labrys.control.sim.simulator import SECOND_NS

TIME_WAIT_NS: Final = 60 * SECOND_NS


@dataclass(slots=True)
class HeldPort:
    """The address of one accepted connection."""

    host: str
    port: int
    reuse: int
    """A bit for SO_REUSEADDR and one for SO_REUSEPORT, as its listener had them."""
    until_ns: int = 0
    """Once the connection is closed."""

    def excludes(self, host: str, port: int, reuse: int) -> bool:
        """Whether it keeps a socket with these options from this address."""
        overlaps = host in (self.host, "::") or (host == "0.0.0.0" and ":" not in self.host)
        return port == self.port and overlaps and not reuse & self.reuse


class TimeWait:
    """The ports of closed connections."""

    def __init__(self) -> None:
        self._ports: deque[HeldPort] = deque()

    def add(self, port: HeldPort, now_ns: int) -> None:
        """Keep a port from now on."""
        while self._ports and self._ports[0].until_ns <= now_ns:
            self._ports.popleft()
        port.until_ns = now_ns + TIME_WAIT_NS
        self._ports.append(port)

    def ports(self, now_ns: int) -> list[HeldPort]:
        """Return those that are still kept."""
        return [port for port in self._ports if port.until_ns > now_ns]
