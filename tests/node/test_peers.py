"""The peer port against strangers, noise and broken links."""

import asyncio
import contextlib
import socket
from collections.abc import Callable, Iterator

import pytest
from tests.node.servers import Server, cluster, free_ports

from labrys.node import peers
from labrys.node.peers import FRAME_BYTES_MAX, PeerNetwork
from labrys.node.raft.messages import (
    PROTOCOL,
    AppendRequest,
    ForwardRequest,
    Hello,
    Message,
    VoteRequest,
    encode_message,
)


def frame(message: Message) -> bytes:
    data = encode_message(message)
    return len(data).to_bytes(4, "big") + data


@pytest.fixture(scope="module")
def server(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Server]:
    with cluster(tmp_path_factory.mktemp("alone"), 1) as servers:
        yield servers[0]


@pytest.mark.integration
@pytest.mark.parametrize(
    "data",
    [
        b"GET / HTTP/1.1\r\n\r\n",
        (FRAME_BYTES_MAX + 1).to_bytes(4, "big"),
        b"\x00\x00\x00\x00",
        b"\x00\x00\x00\x03\xc1\xc1\xc1",
        frame(VoteRequest(99, 0, 0, pre=False)),
        frame(Hello("n2", "n1", "other", "127.0.0.1:1")) + frame(VoteRequest(99, 0, 0, pre=False)),
        frame(Hello("n2", "n1")),
        frame(Hello("n2", "n1", address="127.0.0.1:99999")),
        frame(Hello("n1", "n2")),
        frame(Hello("n1", "n1", address="127.0.0.1:1")),
        frame(Hello("n2", "n1", address="127.0.0.1:1", protocol=PROTOCOL + 1)),
    ],
    ids=[
        "http",
        "huge",
        "empty",
        "noise",
        "no-hello",
        "other-cluster",
        "no-address",
        "bad-address",
        "wrong-target",
        "itself",
        "other-protocol",
    ],
)
def test_noise_ends_the_link_and_changes_nothing(server: Server, data: bytes) -> None:
    before = server.status()
    host, port = before["members"]["n1"].split(":")
    with socket.create_connection((host, int(port)), timeout=10) as link:
        link.sendall(data)
        with contextlib.suppress(ConnectionResetError):
            assert link.recv(1) == b""
    after = server.status()
    assert (after["term"], after["role"]) == (before["term"], before["role"])


class Pair:
    """Two networks in one event loop, and what they noticed."""

    def __init__(self) -> None:
        first, second = free_ports(2)
        self.addresses = {"a": ("127.0.0.1", first), "b": ("127.0.0.1", second)}
        self.got: list[tuple[str, str, Message]] = []
        self.lost: list[tuple[str, str]] = []
        self.said: list[dict[str, object]] = []

    def network(self, name: str, cluster: str = "labrys") -> PeerNetwork:
        return PeerNetwork(
            name,
            lambda peer, message: self.got.append((name, peer, message)),
            lambda peer: self.lost.append((name, peer)),
            lambda **facts: self.said.append(facts),
            cluster=cluster,
            address=self.addresses[name],
        )


async def until(condition: Callable[[], bool]) -> None:
    """Poll with a deadline."""
    async with asyncio.timeout(10):
        while not condition():  # noqa: ASYNC110 - what is awaited is not ours to signal
            await asyncio.sleep(0.01)


def test_a_link_comes_back_after_its_peer_did() -> None:
    async def script() -> None:
        pair = Pair()
        a, b = pair.network("a"), pair.network("b")
        b.update({"a": ("127.0.0.1", 1)})
        message = AppendRequest(1, 0, 0, (), 0, 1)
        assert a.send("b", message) is False, "nobody has dialled yet"
        a.update(pair.addresses)
        server = await b.listen(pair.addresses["b"])
        await until(lambda: a.send("b", message))
        await until(lambda: ("b", "a", message) in pair.got)
        server.close()
        b.abort()
        await until(lambda: ("a", "b") in pair.lost)
        assert ("b", "a") in pair.lost
        assert a.send("b", message) is False
        pair.got.clear()
        server = await b.listen(pair.addresses["b"])
        await until(lambda: a.send("b", message))
        await until(lambda: ("b", "a", message) in pair.got)
        await a.close()
        server.close()
        b.abort()
        await until(lambda: pair.lost.count(("b", "a")) == 2)

    asyncio.run(script())


def test_a_new_link_replaces_an_older_one_of_the_same_peer() -> None:
    async def script() -> None:
        pair = Pair()
        b = pair.network("b")
        b.update({"a": ("127.0.0.1", 1)})
        server = await b.listen(pair.addresses["b"])
        old_reader, old_writer = await asyncio.open_connection(*pair.addresses["b"])
        old_writer.write(frame(Hello("a", "b")) + frame(VoteRequest(1, 0, 0, pre=True)))
        await until(lambda: len(pair.got) == 1)
        _, new_writer = await asyncio.open_connection(*pair.addresses["b"])
        new_writer.write(frame(Hello("a", "b")) + frame(VoteRequest(2, 0, 0, pre=True)))
        await until(lambda: len(pair.got) == 2)
        with pytest.raises((ConnectionResetError, asyncio.IncompleteReadError)):
            await old_reader.readexactly(1)
        assert pair.lost == [], "the peer is still linked"
        server.close()
        for writer in (old_writer, new_writer):
            writer.close()
        await until(lambda: pair.lost == [("b", "a")])

    asyncio.run(script())


def test_messages_to_a_peer_that_does_not_read_are_dropped_at_a_bound() -> None:
    async def script() -> None:
        pair = Pair()
        a = pair.network("a")
        silent = socket.create_server(pair.addresses["b"])
        a.update(pair.addresses)
        await until(lambda: a.send("b", AppendRequest(1, 0, 0, (), 0, 1)))
        flood = ForwardRequest(1, b"x" * (1 << 20))
        sent = 0
        while a.send("b", flood):
            sent += 1
            assert sent < 100, "the queue has no bound"
        assert sent >= 8
        await a.close()
        silent.close()

    asyncio.run(script())


def test_a_peer_that_is_no_member_any_more_is_answered_as_long_as_it_speaks(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """Found by the simulation: who caught up read of a time when its leader was no member."""
    monkeypatch.setattr(peers, "LAST_WORD_S", 0.05)

    async def script() -> None:
        pair = Pair()
        a, b = pair.network("a"), pair.network("b")
        servers = [await each.listen(pair.addresses[each.node]) for each in (a, b)]
        message = AppendRequest(1, 0, 0, (), 0, 1)
        for each in (a, b):
            each.update(pair.addresses)
        await until(lambda: a.send("b", message) and b.send("a", message))
        await until(lambda: len(pair.got) >= 2)
        b.update({})
        await asyncio.sleep(4 * peers.LAST_WORD_S)
        assert b.send("a", message)
        await a.close()
        await until(lambda: not b.send("a", message))
        for server in servers:
            server.close()
        await b.close()

    asyncio.run(script())
