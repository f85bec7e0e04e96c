"""When one end of a TCP connection gives up on a silent peer: keep-alive and TCP_USER_TIMEOUT."""

from typing import NamedTuple


class Timeouts(NamedTuple):
    """The options of a socket."""

    idle_ns: int = 0
    """After how much silence the first probe is sent; 0: never."""
    interval_ns: int = 0
    """Between probes without an answer."""
    probes: int = 0
    """How many may stay without an answer."""
    user_timeout_ns: int = 0
    """How long data may wait for its acknowledgement or for room; 0: no limit of its own."""

    def are_over(self, probes: int, silent_ns: int) -> bool:
        """Whether to give up after so many probes; as in Linux, a user timeout overrules them."""
        if self.user_timeout_ns:
            return probes > 0 and silent_ns >= self.user_timeout_ns
        return probes >= self.probes
