"""The client of NATS, against a server that a test plays."""

import json
import socket
import threading
from base64 import b64encode
from collections.abc import Callable, Iterator

import pytest

from labrys.control.errors import UsageError
from labrys.control.systems.builtin.nats import Nats
from labrys.control.systems.builtin.nats_client import NatsClient
from labrys.workloads.client import DefiniteError, IndefiniteError, UnavailableError

Answer = Callable[[str, bytes], bytes]
"""From the subject and the inbox of a request to the lines of the server."""


@pytest.fixture
def served() -> Iterator[Callable[[Answer], NatsClient]]:
    """Return a function that starts a server for one client."""
    listener = socket.create_server(("127.0.0.1", 0))
    threads = []

    def serve(answer: Answer) -> None:
        link, _ = listener.accept()
        with link, link.makefile("rb") as lines:
            link.sendall(b"INFO {}\r\n")
            while line := lines.readline():
                words = line.split()
                if words[0] == b"PUB":
                    lines.read(int(words[3]) + 2)
                    link.sendall(answer(words[1].decode(), words[2]))

    def start(answer: Answer) -> NatsClient:
        threads.append(threading.Thread(target=serve, args=(answer,)))
        threads[-1].start()
        client = NatsClient(listener.getsockname(), 0.5)
        client.open()
        return client

    yield start
    for thread in threads:
        thread.join()
    listener.close()


def message(inbox: bytes, body: object) -> bytes:
    data = json.dumps(body).encode()
    return b"MSG %s 1 %d\r\n%s\r\n" % (inbox, len(data), data)


def test_list_is_read_message_by_message(served: Callable[[Answer], NatsClient]) -> None:
    stored = {1: 7, 4: 8}
    asked = iter([1, 4, None])

    def answer(subject: str, inbox: bytes) -> bytes:
        late = message(b"_LABRYS_old.1", {"error": {}})  # of a request that was given up
        number = next(asked)
        if number is None:
            return b"PING\r\n" + message(inbox, {"error": {"err_code": 10037}})
        data = b64encode(json.dumps(stored[number]).encode()).decode()
        return late + message(inbox, {"message": {"seq": number, "data": data}})

    client = served(answer)
    assert client.get("k") == [7, 8]
    client.close()


@pytest.mark.parametrize(
    ("said", "code"),
    [
        (lambda inbox: message(inbox, {"error": {"description": "full"}}), "refused"),
        (lambda inbox: b"HMSG %s 1 16 16\r\nNATS/1.0 503\r\n\r\n\r\n" % inbox, "no-responders"),
        (lambda inbox: b"-ERR 'Permissions Violation'\r\n", "error"),
        (lambda inbox: b"", "broken"),
    ],
)
def test_publication_without_acknowledgement_may_have_happened(
    served: Callable[[Answer], NatsClient], said: Callable[[bytes], bytes], code: str
) -> None:
    client = served(lambda subject, inbox: said(inbox))
    with pytest.raises(IndefiniteError) as caught:
        client.append("k", 1)
    assert caught.value.code == code
    client.close()


def test_refused_read_has_no_effect(served: Callable[[Answer], NatsClient]) -> None:
    client = served(lambda subject, inbox: message(inbox, {"error": {"err_code": 10008}}))
    with pytest.raises(DefiniteError):
        client.get("k")
    client.close()


def test_where_nobody_listens_nothing_happened() -> None:
    with socket.create_server(("127.0.0.1", 0)) as server:
        endpoint = server.getsockname()
    with pytest.raises(UnavailableError):
        NatsClient(endpoint, 0.5).open()


@pytest.mark.parametrize("option", [{"version": "2.12; rm"}, {"sync": "sometimes"}])
def test_wrong_options_are_refused(option: dict[str, str]) -> None:
    with pytest.raises(UsageError, match="write"):
        Nats.parse_options(option)


PLACE = "$JS.ACK.labrys.k-g.1.%d.2.99.0"
"""Where the server wants a message acknowledged: its sequence number is the fifth part."""


def consumer(inbox: bytes, **counts: int) -> bytes:
    return message(inbox, {"num_pending": 0, "num_ack_pending": 0, **counts})


def test_group_receives_messages_and_acknowledges_each(
    served: Callable[[Answer], NatsClient],
) -> None:
    asked: list[str] = []

    def answer(subject: str, inbox: bytes) -> bytes:
        asked.append(subject)
        if "MSG.NEXT" not in subject:
            return consumer(inbox) if "CONSUMER" in subject else b"MSG %s 1 0\r\n\r\n" % inbox
        there = b"".join(
            b"MSG l.k 1 %s 1\r\n%d\r\n" % ((PLACE % offset).encode(), value)
            for offset, value in ((4, 7), (9, 8))
        )
        return there + b"HMSG %s 1 16 16\r\nNATS/1.0 408\r\n\r\n\r\n" % inbox

    client = served(answer)
    assert client.poll("k", "g") == [[4, 7], [9, 8]]
    client.commit("k", "g", [4, 9])
    assert asked[2:] == [PLACE % 4, PLACE % 9]
    with pytest.raises(DefiniteError, match="not-received"):
        client.commit("k", "g", [4])
    client.close()


@pytest.mark.parametrize(
    ("status", "counts", "code"),
    [
        (404, {}, None),
        (404, {"num_ack_pending": 1}, "held"),
        (404, {"num_pending": 1}, "held"),
        (503, {}, "no-consumer"),
    ],
)
def test_empty_answer_means_that_nothing_is_left(
    served: Callable[[Answer], NatsClient], status: int, counts: dict[str, int], code: str | None
) -> None:
    def answer(subject: str, inbox: bytes) -> bytes:
        if "MSG.NEXT" in subject:
            return b"HMSG %s 1 16 16\r\nNATS/1.0 %d\r\n\r\n\r\n" % (inbox, status)
        return consumer(inbox, **counts)

    client = served(answer)
    if code is None:
        assert client.poll("k", "g") == []
    else:
        with pytest.raises(DefiniteError, match=code):
            client.poll("k", "g")
    client.close()
