"""The sockets that wait for connections, or for datagrams, on one machine."""


def is_loopback(host: str) -> bool:
    """Whether an address means the machine that uses it."""
    return host.startswith("127.") or host == "::1"


class Bound:
    """Links by port and address."""

    def __init__(self) -> None:
        self.by_port: dict[int, dict[int, str]] = {}
        """For each link the address to which it is bound."""

    def add(self, link: int, port: int, host: str) -> None:
        """Let a link have a port; `0.0.0.0` stands for all addresses of IPv4, `::` for all."""
        self.by_port.setdefault(port, {})[link] = host

    def remove(self, link: int) -> None:
        """Forget a link, if it has a port."""
        for port in [port for port, links in self.by_port.items() if link in links]:
            del self.by_port[port][link]
            if not self.by_port[port]:
                del self.by_port[port]

    def find(self, host: str, port: int, from_port: int) -> int | None:
        """Return the link that gets a packet; among equals the port of the sender chooses."""
        links = self.by_port.get(port, {})
        for wanted in (host, "::") if ":" in host else (host, "0.0.0.0", "::"):
            if found := [link for link, bound in links.items() if bound == wanted]:
                return found[from_port % len(found)]
        return None

    def firsts(self) -> dict[int, int]:
        """Return the first link of each port."""
        return {port: next(iter(links)) for port, links in self.by_port.items()}
