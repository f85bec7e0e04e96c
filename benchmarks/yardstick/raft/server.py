"""A node of a key-value store on Raft. Clients and peers send lines of JSON over TCP."""

import argparse
import asyncio
import json
import os
import socket
import traceback
from collections.abc import Callable
from pathlib import Path
from typing import Any

from raft import Answer, Message, Raft
from storage import Storage

CLIENT_PORT = 8000
PEER_PORT = 8001
CONNECT_S = 0.5
UNACKNOWLEDGED_MS = 1000


class Lines(asyncio.Protocol):
    """Gives each message that arrives to `take`, with a function that answers it."""

    def __init__(self, take: Callable[[Message, Answer], None]) -> None:
        self._take = take
        self._rest = b""

    def connection_made(self, transport: Any) -> None:
        self._transport = transport

    def data_received(self, data: bytes) -> None:
        *lines, self._rest = (self._rest + data).split(b"\n")
        for line in lines:
            self._take(json.loads(line), lambda answer: write(self._transport, answer))


class Link:
    """The connection to a peer, made when there is something to send. Messages may get lost."""

    def __init__(self, address: str) -> None:
        self._address = address
        self._transport: asyncio.Transport | None = None
        self._waiting: list[Message] = []

    def send(self, message: Message) -> None:
        if self._transport is not None and not self._transport.is_closing():
            write(self._transport, message)
            return
        if not self._waiting:
            self._connecting = asyncio.create_task(self._connect())
        self._waiting.append(message)

    async def _connect(self) -> None:
        loop = asyncio.get_running_loop()
        try:
            async with asyncio.timeout(CONNECT_S):
                made, _ = await loop.create_connection(asyncio.Protocol, self._address, PEER_PORT)
        except OSError:
            pass  # Raft sends again what still matters
        else:
            self._transport = made
            if not made.is_closing():
                option = (socket.IPPROTO_TCP, socket.TCP_USER_TIMEOUT, UNACKNOWLEDGED_MS)
                made.get_extra_info("socket").setsockopt(*option)
            for message in self._waiting:
                write(made, message)
        self._waiting = []


def write(transport: asyncio.Transport, message: Message) -> None:
    if not transport.is_closing():
        transport.write(json.dumps(message).encode() + b"\n")


def stop(loop: asyncio.AbstractEventLoop, context: dict[str, Any]) -> None:
    """End the process at any error that nobody expects, such as one of the disk."""
    traceback.print_exception(context.get("exception") or RuntimeError(context["message"]))
    os._exit(1)


async def serve(name: str, addresses: dict[str, str], data: Path, flaw: str | None) -> None:
    loop = asyncio.get_running_loop()
    loop.set_exception_handler(stop)
    links = {peer: Link(address) for peer, address in addresses.items() if peer != name}
    raft = Raft(name, [*links], Storage(data, flaw), lambda to, what: links[to].send(what), flaw)

    # asyncio would take an OSError in `data_received` for one of the connection, and go on.
    def from_client(request: Message, answer: Answer) -> None:
        loop.call_soon(raft.request, request, answer)

    def from_peer(message: Message, answer: Answer) -> None:
        loop.call_soon(raft.receive, message)

    await loop.create_server(lambda: Lines(from_peer), addresses[name], PEER_PORT)
    await loop.create_server(lambda: Lines(from_client), addresses[name], CLIENT_PORT)
    while True:
        due_s = raft.tick()
        await asyncio.sleep(due_s)


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--name", required=True)
    parser.add_argument("--nodes", required=True, nargs="+", metavar="NAME=ADDRESS")
    parser.add_argument("--data", required=True, type=Path)
    parser.add_argument("--flaw")
    given = parser.parse_args()
    nodes = dict(node.split("=") for node in given.nodes)
    asyncio.run(serve(given.name, nodes, given.data, given.flaw))
