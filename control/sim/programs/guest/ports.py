"""Which socket has which port, and what labrys has to know of it."""

import errno
from typing import Final

from labrys.control.sim.programs.guest import kernel, threads
from labrys.control.sim.programs.guest import options as _options
from labrys.control.sim.programs.guest.addresses import (
    EVERYWHERE,
    EVERYWHERE_6,
    LOOPBACK_6,
    Host,
    is_loopback,
)
from labrys.control.sim.programs.guest.clock import facts
from labrys.control.sim.programs.guest.endpoints import Endpoint, bound, fail, free_port

_NO_THREAD: Final = 0


def bind(end: Endpoint, host: str, port: int) -> None:
    """Give an endpoint its address; port 0 stands for a free one."""
    if end.local[1]:
        fail(errno.EINVAL)
    if host not in (EVERYWHERE, EVERYWHERE_6, Host.address) and not is_loopback(host):
        fail(errno.EADDRNOTAVAIL)
    if port and not end.takes_datagrams and facts.kernel >= 0:
        _check_no_connection_has(end, host, port)
    port = port or free_port()
    _check_free(end, host, port)
    end.local = host, port
    bound.setdefault(port, []).append(end)
    if end.takes_datagrams:
        kernel.requests.append(("take", end.connect_to_labrys(), port, _reached_at(end, host)))


def listen(end: Endpoint, backlog: int) -> None:
    """Let an endpoint accept connections."""
    if end.takes_datagrams:
        fail(errno.EOPNOTSUPP)
    if end.state not in ("new", "listening"):
        fail(errno.EINVAL)
    if not end.local[1]:
        bind(end, EVERYWHERE, 0)
    host, port = end.local
    if end.state == "new":
        _check_free(end, host, port)
        end.state = "listening"
        end.connect_to_labrys()
    reuse = _options.reuse(end.options)
    kernel.requests.append(("listen", end.link, port, _reached_at(end, host), backlog, reuse))


def _check_no_connection_has(end: Endpoint, host: str, port: int) -> None:
    """Ask labrys, which knows those of earlier lives too. No other thread runs meanwhile."""
    kernel.requests.append(
        ("bind", _NO_THREAD, port, _reached_at(end, host), _options.reuse(end.options))
    )
    error = None
    while error is None:
        for event in kernel.exchange(-1):
            if event[:2] == ("operated", _NO_THREAD):
                error = -event[2]
            else:
                threads.handle([event])
    if error:
        fail(error)


def _reached_at(end: Endpoint, host: str) -> str:
    return LOOPBACK_6 if host == EVERYWHERE_6 and end.options.get(_options.ONLY_6) else host


def _check_free(end: Endpoint, host: str, port: int) -> None:
    for other in bound.get(port, ()):
        if other is end or other.takes_datagrams != end.takes_datagrams:
            continue
        both = {key for key, value in end.options.items() if value and other.options.get(key)}
        shares = _options.REUSE_PORT in both or (
            _options.REUSE_ADDRESS in both and other.state != "listening"
        )
        hosts = {_reached_at(end, host), _reached_at(other, other.local[0])}
        overlap = (
            len(hosts) == 1
            or EVERYWHERE_6 in hosts
            or (EVERYWHERE in hosts and LOOPBACK_6 not in hosts)
        )
        if overlap and not shares:
            fail(errno.EADDRINUSE)
