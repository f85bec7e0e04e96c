"""Names and addresses of machines. A node has one address of IPv4; of IPv6 it has only `::1`."""

import _socket as real
from collections.abc import Mapping
from typing import Any, Final

from labrys.control.sim.programs.guest.escapes import refuse

EVERYWHERE: Final = "0.0.0.0"
EVERYWHERE_6: Final = "::"
LOOPBACK: Final = "127.0.0.1"
LOOPBACK_6: Final = "::1"
_MAPPED: Final = "::ffff:"
"""Before an address of IPv4 on a socket of IPv6."""
_PORT_MAX: Final = 65535


class Host:
    """The machine of this process."""

    name = "?"
    address = LOOPBACK
    by_name: Mapping[str, str] = {}
    """The addresses of all machines."""


def is_loopback(host: str) -> bool:
    """Whether only this machine can reach an address."""
    return host.startswith("127.") or host == LOOPBACK_6


def route(host: str) -> tuple[str, str]:
    """Return the address from which packets for a host leave, and that to which they go."""
    target = {EVERYWHERE: LOOPBACK, EVERYWHERE_6: LOOPBACK_6}.get(host, host)
    if target == LOOPBACK_6:
        return target, target
    return LOOPBACK if is_loopback(target) else Host.address, target


def address_of(name: str | bytes | None, family: int = real.AF_INET) -> str:
    """Return the address for a name; raises `socket.gaierror`."""
    name = name.decode() if isinstance(name, bytes) else name or ""
    is_6 = family == real.AF_INET6
    if not name:
        return EVERYWHERE_6 if is_6 else EVERYWHERE
    if name == "localhost":
        return LOOPBACK_6 if is_6 else LOOPBACK
    if name in (EVERYWHERE_6, LOOPBACK_6) and family != real.AF_INET:
        return name
    if name in ("<broadcast>", "255.255.255.255"):
        refuse("sends a broadcast")()
    address = Host.by_name.get(name, name.removeprefix(_MAPPED))
    if address.count(".") != 3 or not address.replace(".", "").isdigit():
        raise real.gaierror(real.EAI_NONAME, "Name or service not known")
    return address


def resolved(address: tuple[Any, ...], family: int) -> tuple[str, int]:
    """Return host and port of what a program gives as an address."""
    host, port = address[:2]
    if not 0 <= port <= _PORT_MAX:
        raise OverflowError(f"port must be 0-{_PORT_MAX}.")
    return address_of(host, family), int(port)


def shown(address: tuple[str, int], family: int) -> Any:
    """Return host and port as a socket of this family tells them."""
    if family != real.AF_INET6:
        return "" if family == real.AF_UNIX else address
    host = EVERYWHERE_6 if address[0] == EVERYWHERE else address[0]
    return host if ":" in host else _MAPPED + host, address[1], 0, 0


def getaddrinfo(
    host: str | bytes | None, port: Any, family: int = 0, type: int = 0, proto: int = 0,
    flags: int = 0,
) -> list[tuple[int, int, int, str, Any]]:  # fmt: skip
    """See `socket.getaddrinfo`."""
    name = "localhost" if host is None and not flags & real.AI_PASSIVE else host
    address = address_of(name, family)
    family = real.AF_INET6 if ":" in address or family == real.AF_INET6 else real.AF_INET
    kinds = ((real.SOCK_STREAM, real.IPPROTO_TCP), (real.SOCK_DGRAM, real.IPPROTO_UDP))
    return [
        (family, int(kind), number, "", shown((address, int(port or 0)), family))
        for kind, number in kinds
        if type in (0, kind)
    ]
