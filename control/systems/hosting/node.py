"""The program of a node that hosts clients: one in its own thread for each connection.

    python -m labrys.control.systems.hosting.node SETTINGS

See `proxy` for the protocol, and `Hosted.command` for the settings.
"""

import json
import os
import random
import signal
import socket
import sys
import threading
from collections.abc import Mapping, Sequence
from contextlib import suppress
from types import FrameType
from typing import Any, Final, NoReturn, cast

import msgspec

from labrys.checkers.logs.marks import BY_SIGNAL
from labrys.control.systems.clients.marked import as_called
from labrys.control.systems.clients.operation import operation
from labrys.control.systems.clients.relayed import RETURNED, described_error
from labrys.control.systems.hosting.proxy import DOOM
from labrys.control.systems.hosting.system import Hosted
from labrys.control.systems.process_system import Access
from labrys.control.systems.registry import find_system
from labrys.control.systems.roles.stack import as_written
from labrys.workloads.promises.client import CONNECT, DISCONNECT

_BACKLOG: Final = 128
_STEPS_MAX: Final = 300


class _Place:
    """What a system may ask of its environment from inside a node."""

    def __init__(self, name: str, hosts: Mapping[str, str], homes: Mapping[str, str]) -> None:
        self.name = name
        self.nodes = tuple(hosts)
        self.address = hosts.__getitem__
        self.home = homes.__getitem__


class _Process:
    """Serves the connections of one port."""

    def __init__(self, system: Hosted, node: str) -> None:
        self._system = system
        self._node = node
        self._steps_left: int | None = None
        """How many more built-in functions the clients may call before the process is killed."""

    def serve(self, listener: socket.socket) -> NoReturn:
        while True:
            connected, _ = listener.accept()
            threading.Thread(target=self._converse, args=(connected,), daemon=True).start()

    def _converse(self, connected: socket.socket) -> None:
        client, access = None, Access(0.0)
        with connected, connected.makefile("rb") as requests, suppress(OSError):
            for line in requests:
                method, arguments, named = msgspec.json.decode(line)
                try:
                    if method == DOOM:
                        result: Any = self._doom(*arguments)
                    elif method == CONNECT:
                        access = Access(*arguments)
                        client, result = self._opened(access), None
                    else:
                        access.begin()
                        result = self._call(getattr(client, method), arguments, named)
                    response: Sequence[Any] = RETURNED, result
                except BaseException as error:
                    response = described_error(error, has_short_places=True)
                connected.sendall(msgspec.json.encode(response) + b"\n")
        if client is not None:
            with suppress(Exception):  # Nobody is left to be told.
                getattr(client, DISCONNECT)()

    def _opened(self, access: Access) -> Any:
        access.begin()
        client = as_called(self._system._hosted_client(self._node, access), access)
        getattr(client, CONNECT)()
        return client

    def _call(self, method: Any, arguments: Sequence[Any], named: Mapping[str, Any]) -> Any:
        if is_doomed := self._steps_left is not None:
            sys.setprofile(self._step)
        try:
            with operation.running():
                return method(*arguments, **named)
        finally:
            if is_doomed:
                sys.setprofile(None)

    def _doom(self, seed: str | None) -> int:
        self._steps_left = None if seed is None else random.Random(seed).randint(1, _STEPS_MAX)
        return os.getpid()

    def _step(self, frame: FrameType, event: str, function: object) -> None:
        if event == "c_return" and self._steps_left is not None:
            self._steps_left -= 1
            if self._steps_left <= 0:
                os.kill(os.getpid(), signal.SIGKILL)


def _supervise(process: _Process, listeners: Sequence[socket.socket]) -> NoReturn:
    """Run a process for each listener. Replace one that is killed, and end if one crashes."""

    def start(listener: socket.socket) -> int:
        return os.fork() or process.serve(listener)

    running = {start(listener): listener for listener in listeners}
    while True:
        pid, status = os.wait()
        code = os.waitstatus_to_exitcode(status)
        if code != -signal.SIGKILL:
            sys.exit(code if code >= 0 else BY_SIGNAL - code)
        listener = running.pop(pid)
        running[start(listener)] = listener


def _main(settings: Mapping[str, Any]) -> NoReturn:
    env: Any = _Place(settings["env"], settings["hosts"], settings["homes"])
    given = {name: settings[name] for name in ("seed", "bug", "options")}
    system = cast(Hosted, as_written(find_system(settings["system"])(env, **given)))
    ports = range(system.port, system.port + system._hosted_processes)
    listeners = [socket.create_server(("", port), backlog=_BACKLOG) for port in reversed(ports)]
    process = _Process(system, settings["node"])
    if len(listeners) == 1:
        process.serve(listeners[0])
    _supervise(process, listeners)


if __name__ == "__main__":
    _main(json.loads(sys.argv[1]))
