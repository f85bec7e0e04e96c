"""What a failing connection means for an op, for every client that is built on `Wire`."""

import itertools
import socket
import struct
import threading
import time
from collections.abc import Callable
from contextlib import closing, contextmanager, suppress
from typing import NamedTuple

import bson
import pytest

from labrys.control.systems.builtin import dqlite_wire, mongodb_wire
from labrys.control.systems.builtin.nats_client import NatsClient
from labrys.control.systems.builtin.redis_wire import Resp
from labrys.control.systems.clients.wire import Wire
from labrys.workloads.client import IndefiniteError, UnavailableError

LONG_S = 60.0
"""A timeout that no test reaches."""
TEXT = "the-request"


class Protocol(NamedTuple):
    connect: Callable
    ask: Callable
    """Sends a text, and returns the number in the answer."""
    answer: Callable
    """From what the server received to the answer 7."""
    nonsense: bytes
    greeting: bytes = b""
    timeout: str = "timeout"
    closed: str = "broken-connection"


def open_nats(host, port, timeout_s):
    client = NatsClient((host, port), timeout_s)
    client.open()
    return client


DOCUMENT = bson.encode({"ok": 7})
PROTOCOLS = {
    "redis": Protocol(
        Resp,
        lambda client, text: int(client.call("GET", text)),
        lambda _: b"$4\r\n0007\r\n",
        b":seven\r\n",
    ),
    "mongodb": Protocol(
        mongodb_wire.Connection,
        lambda client, text: client.call({"find": text})["ok"],
        lambda _: struct.pack("<iiiiIB", 21 + len(DOCUMENT), 0, 1, 2013, 0, 0) + DOCUMENT,
        bytes(21),
    ),
    "dqlite": Protocol(
        dqlite_wire.Connection,
        lambda client, text: client.execute(text),
        lambda _: struct.pack("<IBBHQQ", 2, 6, 0, 0, 0, 7),
        b"\xff" * 8,
    ),
    "nats": Protocol(
        open_nats,
        lambda client, text: client.send("k", text),
        lambda asked: b'MSG %s 1 9\r\n{"seq":7}\r\n' % asked.partition(b"PUB")[2].split()[1],
        b"MSG inbox 1 nine\r\n",
        greeting=b"INFO {}\r\n",
        timeout="broken",
        closed="closed",
    ),
}


@pytest.fixture(params=PROTOCOLS)
def protocol(request):
    return PROTOCOLS[request.param]


@contextmanager
def server(serve):
    """Yield the endpoint at which `serve` gets one connection."""

    def accept():
        with listener.accept()[0] as link, suppress(ConnectionError):  # the client has gone
            link.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            serve(link)

    with socket.create_server(("127.0.0.1", 0)) as listener:
        thread = threading.Thread(target=accept, daemon=True)
        thread.start()
        yield listener.getsockname()
        thread.join()


@contextmanager
def connected(protocol, respond, timeout_s=LONG_S):
    """Yield a client whose server calls `respond(link, answer)` when a request has begun."""

    def serve(link):
        link.sendall(protocol.greeting)
        asked = b""
        while chunk := link.recv(4096):
            asked += chunk
            if TEXT.encode() in asked:
                respond(link, protocol.answer(asked))
                return

    with server(serve) as endpoint, closing(protocol.connect(*endpoint, LONG_S)) as client:
        client._wire._timeout_s = timeout_s  # only now: a busy machine may be late to greet
        yield client


def code_of_failure(protocol, client, text=TEXT):
    with pytest.raises(IndefiniteError) as caught:
        protocol.ask(client, text)
    return caught.value.code


def trickle(link, pieces, pause_s):
    for piece in pieces:
        link.sendall(piece)
        time.sleep(pause_s)


def byte_by_byte(pause_s):
    return lambda link, answer: trickle(link, (bytes([byte]) for byte in answer), pause_s)


def test_refused_connection_is_unavailable(protocol):
    with socket.socket() as deaf:
        deaf.bind(("127.0.0.1", 0))
        with pytest.raises(UnavailableError, match=r"no-connection: 127\.0\.0\.1:\d+"):
            protocol.connect(*deaf.getsockname(), LONG_S)


def test_late_answer_is_indefinite_and_not_taken_for_the_next(protocol):
    def respond(link, answer):
        link.recv(1)
        link.sendall(answer)

    with connected(protocol, respond, timeout_s=0.02) as client:
        assert code_of_failure(protocol, client) == protocol.timeout
        assert code_of_failure(protocol, client)


@pytest.mark.parametrize("end", [0, 2, -3, -1])
def test_answer_that_is_cut_off_is_indefinite(protocol, end):
    with connected(protocol, lambda link, answer: link.sendall(answer[:end])) as client:
        assert code_of_failure(protocol, client) == protocol.closed


def test_request_that_was_sent_in_part_is_indefinite(protocol):
    with connected(protocol, lambda link, answer: None) as client:
        client._wire._socket.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 4096)
        assert code_of_failure(protocol, client, TEXT * 100_000).startswith("broken")


def test_answer_in_pieces_is_put_together(protocol):
    with connected(protocol, byte_by_byte(0.001)) as client:
        assert protocol.ask(client, TEXT) == 7


def test_trickling_answer_does_not_prolong_the_timeout(protocol):
    with connected(protocol, byte_by_byte(0.02), timeout_s=0.06) as client:
        assert code_of_failure(protocol, client) == protocol.timeout


def test_malformed_answer_is_indefinite(protocol):
    with connected(protocol, lambda link, _: link.sendall(protocol.nonsense)) as client:
        assert code_of_failure(protocol, client).startswith("broken")


def test_close_from_another_thread_ends_the_wait(protocol):
    has_returned = threading.Event()

    def respond(link, answer):
        client.close()
        has_returned.wait(2 * LONG_S)

    with connected(protocol, respond) as client:
        with pytest.raises(IndefiniteError) as caught:
            protocol.ask(client, TEXT)
        has_returned.set()
    assert not isinstance(caught.value.__cause__, TimeoutError)


def test_server_that_closes_instead_of_greeting_is_unavailable():
    with server(lambda link: None) as endpoint, pytest.raises(UnavailableError):
        open_nats(*endpoint, LONG_S)


def test_pings_do_not_prolong_the_timeout():
    def respond(link, answer):
        trickle(link, [*itertools.repeat(b"PING\r\n", 20), answer], 0.02)

    nats = PROTOCOLS["nats"]
    with connected(nats, respond, timeout_s=0.06) as client:
        assert code_of_failure(nats, client) == nats.timeout


@pytest.mark.parametrize(
    ("size", "problem"), [(3, "unexpected line ending"), (100_000, "more than 65536")]
)
def test_line_must_end_with_cr_lf_and_soon(size, problem):
    with (
        server(lambda link: link.sendall(b"x" * size + b"\n")) as endpoint,
        pytest.raises(IndefiniteError, match=problem),
    ):
        Wire(endpoint, LONG_S).read_line()
