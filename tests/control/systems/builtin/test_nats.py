"""The client of NATS, against a server that a test plays."""

import json
import socket
import threading
from base64 import b64encode
from collections.abc import Callable, Iterator
from fnmatch import fnmatch
from pathlib import Path
from typing import Any

import pytest
from tests.control.nemesis.nemesis_fakes import FakeEnvironment

from labrys.control.errors import ClusterError, UsageError
from labrys.control.systems.builtin.nats import Nats
from labrys.control.systems.builtin.nats_client import STREAM, NatsClient
from labrys.control.systems.process_system import Access
from labrys.workloads.client import DefiniteError, IndefiniteError, UnavailableError
from labrys.workloads.store import Consistency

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


Stream = list[tuple[str, Any]]
"""Subjects and values; the first has the sequence number 1."""


def client_of(
    stream: Stream, lacking: list[int], consistency: Consistency, patch: pytest.MonkeyPatch
) -> NatsClient:
    """Return a client whose reads are answered by copies that lack so many messages, in turn."""

    def ask(subject: str, body: Any) -> dict[str, Any]:
        if "MSG.GET" not in subject:
            assert any(fnmatch(subject, each.replace(">", "*")) for each in STREAM["subjects"])
            stream.append((subject, body))
            return {"seq": len(stream)}
        copy = stream[: len(stream) - (lacking.pop(0) if lacking else 0)]
        for number, (name, value) in enumerate(copy, start=1):
            if number >= body["seq"] and fnmatch(name, body["next_by_subj"]):
                data = b64encode(json.dumps(value).encode()).decode()
                return {"message": {"seq": number, "subject": name, "data": data}}
        return {"error": {"err_code": 10037}}

    patch.setattr(Nats, "endpoint", lambda self, node: ("127.0.0.1", 0))
    client = Nats(FakeEnvironment()).client("n1", Access(0.5, consistency))
    patch.setattr(client, "_ask", ask)
    return client


@pytest.mark.parametrize(
    ("consistency", "values"), [(Consistency.LINEARIZABLE, [7, 8]), (Consistency.STALE, [7])]
)
def test_only_a_stale_read_ends_where_a_deposed_leader_does(
    consistency: Consistency, values: list[int], monkeypatch: pytest.MonkeyPatch
) -> None:
    stream: Stream = [("l.k", 7), ("m.k", None), ("l.other", 1), ("l.k", 8)]
    assert client_of(stream, [1, 1], consistency, monkeypatch).get("k") == values


def test_read_fails_if_it_does_not_reach_its_marker(monkeypatch: pytest.MonkeyPatch) -> None:
    client = client_of([("l.k", 7), ("l.k", 8)], [1, 1, 2], Consistency.LINEARIZABLE, monkeypatch)
    with pytest.raises(DefiniteError, match="behind"):
        client.read("k", 0)


def test_log_is_empty_beyond_the_end_of_the_stream(monkeypatch: pytest.MonkeyPatch) -> None:
    assert client_of([("l.k", 7)], [], Consistency.LINEARIZABLE, monkeypatch).read("k", 9) == []


def configuration(nodes: tuple[str, ...], tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> bytes:
    uploaded: dict[str, bytes] = {}
    (tmp_path / "server").touch()
    monkeypatch.setattr(Nats, "_server", lambda self, options: tmp_path / "server")
    monkeypatch.setattr(Nats, "upload", lambda self, node, files: uploaded.update(files))
    monkeypatch.setattr(Nats, "run", lambda self, node, script: "")
    monkeypatch.setattr(Nats, "nodes", nodes)
    Nats(FakeEnvironment()).install("n1")
    return uploaded["nats.conf"]


def test_minutes_between_flushes_are_not_taken_for_millions(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    assert b'sync_interval: "2m"' in configuration(("n1",), tmp_path, monkeypatch)


def test_one_server_is_no_cluster(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    assert b"cluster {" not in configuration(("n1",), tmp_path, monkeypatch)
    assert b"cluster {" in configuration(("n1", "n2"), tmp_path, monkeypatch)


def test_where_nobody_listens_nothing_happened() -> None:
    with socket.create_server(("127.0.0.1", 0)) as server:
        endpoint = server.getsockname()
    with pytest.raises(UnavailableError):
        NatsClient(endpoint, 0.5).open()


@pytest.mark.parametrize("option", [{"version": "2.12; rm"}, {"sync": "sometimes"}])
def test_wrong_options_are_refused(option: dict[str, str]) -> None:
    with pytest.raises(UsageError, match="write"):
        Nats.parse_options(option)


PLACES = (
    "$JS.ACK.labrys.k-g.1.%d.2.99.0",
    "$JS.ACK._.account.labrys.k-g.1.%d.2.99.0",
    "$JS.ACK.domain.account.labrys.k-g.1.%d.2.99.0.more",
)
"""Where a server may want the message with a sequence number acknowledged."""


def consumer(inbox: bytes, **counts: int) -> bytes:
    return message(inbox, {"num_pending": 0, "num_ack_pending": 0, **counts})


@pytest.mark.parametrize("place", PLACES)
def test_group_receives_messages_and_acknowledges_each(
    served: Callable[[Answer], NatsClient], place: str
) -> None:
    asked: list[str] = []

    def answer(subject: str, inbox: bytes) -> bytes:
        asked.append(subject)
        if "MSG.NEXT" not in subject:
            return consumer(inbox) if "CONSUMER" in subject else b"MSG %s 1 0\r\n\r\n" % inbox
        there = b"".join(
            b"MSG l.k 1 %s 1\r\n%d\r\n" % ((place % offset).encode(), value)
            for offset, value in ((4, 7), (9, 8))
        )
        return there + b"HMSG %s 1 16 16\r\nNATS/1.0 408\r\n\r\n\r\n" % inbox

    client = served(answer)
    assert client.poll("k", "g") == [[4, 7], [9, 8]]
    client.commit("k", "g", [4, 9])
    assert asked[2:] == [place % 4, place % 9]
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


def test_a_replica_that_cannot_move_is_refused_with_the_reason(monkeypatch):
    nats = Nats(FakeEnvironment())
    leader, *others = nats.nodes
    group = {"leader": leader, "replicas": [{"name": name} for name in others]}
    answer = {"cluster": group, "error": {"err_code": 10075, "description": "peer remap failed"}}
    monkeypatch.setattr(nats, "_administer", lambda *request: answer)
    with pytest.raises(ClusterError, match="peer remap failed, because no spare server"):
        nats.change_members(0, remove=[leader])
