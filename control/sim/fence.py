"""Keeps simulated addresses off the real network, where other machines may have them.

Workloads, tests and some methods of a system run in labrys itself, with real sockets. While a
simulation runs, a socket or another program that is aimed at one of its nodes is refused. Sockets
that C code opens by itself do not pass here.
"""

import os
import re
import socket
import subprocess
import sys
import threading
import traceback
from collections.abc import Callable, Iterator, Mapping
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Any, Final, NoReturn

from labrys.control.errors import ClusterError
from labrys.control.sim.simulator import World

_WAYS_OUT: Final[tuple[tuple[Any, str, int], ...]] = (
    (socket.socket, "connect", 1),
    (socket.socket, "connect_ex", 1),
    (socket.socket, "sendto", -1),
    (socket.socket, "sendmsg", 4),
    (socket, "getaddrinfo", 0),
    (socket, "gethostbyname", 0),
    (subprocess.Popen, "__init__", 1),
    (os, "system", 0),
)
"""Owner and name of a function, and which of its arguments says where it goes."""
_ADDRESS: Final = re.compile(r"(?<![\d.])\d+(?:\.\d+){3}")
_OFFLINE: Final = {"unshare", "--net"}
"""The words of a command that runs without a network."""


class _Fence:
    def __init__(self, world: World, hosts: Mapping[str, str]) -> None:
        self._world = world
        self._nodes = {address: node for node, address in hosts.items()}
        # Such as those of a Dask worker, whose scheduler may really have one of the addresses.
        self._bystanders = {*threading.enumerate()} - {threading.current_thread()}
        self._has_refused = False

    def check(self, target: Any) -> None:
        """Raise ClusterError if a host, an endpoint or a command names a node."""
        words = [*map(str, target if isinstance(target, tuple | list) else [target])]
        found = (self._nodes.get(address) for address in _ADDRESS.findall(" ".join(words)))
        node = next((name for name in (*words[:1], *found) if name in self._nodes.values()), None)
        if node is None or _OFFLINE.issubset(words):
            return
        if threading.current_thread() in self._bystanders:
            return
        error = ClusterError(
            f"{_users_line()}: this code tries to reach the simulated node {node} over the real "
            "network; use the system's client, or test it with --env netns"
        )
        if not self._has_refused:  # the caller may take it for a node that is down
            self._has_refused = True
            self._world.call_soon(_raise, error)
        raise error


_fences: list[_Fence] = []
"""Of the simulations that are running; tests may have several, which end in any order."""
_patches = ExitStack()


@contextmanager
def fenced(world: World, hosts: Mapping[str, str]) -> Iterator[None]:
    """Refuse real connections to `hosts`, the addresses by node; the first one fails the run."""
    if not _fences:
        for owner, name, place in _WAYS_OUT:
            real = getattr(owner, name)
            _patches.callback(setattr, owner, name, real)
            setattr(owner, name, _checked(real, place))
    fence = _Fence(world, hosts)
    _fences.append(fence)
    try:
        yield
    finally:
        _fences.remove(fence)
        if not _fences:
            _patches.close()


def _checked(real: Callable[..., Any], place: int) -> Callable[..., Any]:
    def call(*args: Any, **more: Any) -> Any:
        for fence in _fences:
            fence.check(args[place] if place < len(args) else [*more.values()])
        return real(*args, **more)

    return call


def _raise(error: Exception) -> NoReturn:
    raise error


def _users_line() -> str:
    """Return FILE:LINE of the innermost call that is neither of labrys nor of a library."""
    for frame, line in traceback.walk_stack(sys._getframe()):
        package = str(frame.f_globals.get("__name__")).partition(".")[0]
        file = Path(frame.f_code.co_filename)
        is_installed = any(part.endswith("-packages") for part in file.parts)
        if package != "labrys" and package not in sys.stdlib_module_names and not is_installed:
            return f"{file.name}:{line}"
    return "a library"
