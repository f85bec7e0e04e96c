"""The client of MongoDB, against a server that a test plays."""

import socketserver
import struct
from collections.abc import Iterator
from typing import Any

import bson
import pytest
from tests.control.systems.answering import serving

from labrys.control.errors import UsageError
from labrys.control.systems.builtin.mongodb import MongoDb
from labrys.control.systems.builtin.mongodb_client import MongoDbClient
from labrys.workloads.client import DefiniteError, IndefiniteError, UnavailableError

HEAD = struct.Struct("<iiiiIB")


class Server(socketserver.ThreadingTCPServer):
    """Is the primary, and gives its answers in turn; None closes the connection."""

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), _Handler)
        self.host, self.port = self.server_address[:2]
        self.hello: dict[str, Any] = {"ok": 1, "primary": f"{self.host}:{self.port}"}
        self.answers: list[dict[str, Any] | None] = []
        self.asked: list[dict[str, Any]] = []


class _Handler(socketserver.StreamRequestHandler):
    server: Server

    def handle(self) -> None:
        while head := self.rfile.read(HEAD.size):
            length, number, *_ = HEAD.unpack(head)
            asked = bson.decode(self.rfile.read(length - HEAD.size))
            if "isMaster" in asked:
                answer = self.server.hello
            else:
                self.server.asked.append(asked)
                answer = self.server.answers.pop(0)
            if answer is None:
                return
            document = bson.encode(answer)
            size = HEAD.size + len(document)
            self.wfile.write(HEAD.pack(size, 7, number, 2013, 0, 0) + document)


@pytest.fixture
def server() -> Iterator[Server]:
    with serving(Server()) as made:
        yield made


@pytest.fixture
def client(server: Server) -> Iterator[MongoDbClient]:
    made = MongoDbClient(
        (server.host, server.port), 2.0, read_concern="linearizable", write_concern="majority"
    )
    yield made
    made.close()


def found(*values: Any) -> dict[str, Any]:
    return {"ok": 1, "cursor": {"firstBatch": [{"_id": "k", "v": value} for value in values]}}


def test_read_asks_the_primary_with_its_concern(server: Server, client: MongoDbClient) -> None:
    server.answers += [found(5), found()]
    assert client.get("k") == 5
    assert client.get("k") is None
    assert server.asked[0]["readConcern"] == {"level": "linearizable"}
    assert "$readPreference" not in server.asked[0]


def test_the_node_of_the_primary_is_told(server: Server, client: MongoDbClient) -> None:
    client.node_at = {server.host: "n2"}.get
    server.answers.append(found(5))
    client.get("k")
    assert client.answered_by == "n2"


def test_stale_read_asks_the_own_server_whatever_it_is(server: Server) -> None:
    server.hello = {"ok": 1}  # it knows no primary
    server.answers.append(found(5))
    client = MongoDbClient(
        (server.host, server.port),
        2.0,
        read_concern="linearizable",
        write_concern=1,
        reads_own=True,
    )
    assert client.get("k") == 5
    assert server.asked[0]["$readPreference"] == {"mode": "secondaryPreferred"}
    with pytest.raises(UnavailableError, match="no-primary"):
        client.put("k", 1)
    client.close()


def test_writes_say_what_they_found(server: Server, client: MongoDbClient) -> None:
    for documents in ([{"v": 3}], [], [{"v": 1}]):  # a read follows each write without effect
        server.answers += [{"ok": 1, "n": 0}, {"ok": 1, "cursor": {"firstBatch": documents}}]
    server.answers.append({"ok": 1, "value": {"v": 7}})
    with pytest.raises(DefiniteError, match="mismatch"):
        client.cas("k", 1, 2)
    with pytest.raises(DefiniteError, match="not-found"):
        client.delete("k")
    with pytest.raises(DefiniteError, match="conflict"):
        client.cas("k", 1, 2)
    assert client.add("k", 3) == 7


@pytest.mark.parametrize(
    ("answer", "error"),
    [
        ({"ok": 0, "code": 10107, "errmsg": "not primary"}, UnavailableError),
        ({"ok": 1, "writeErrors": [{"code": 10107, "errmsg": "not primary"}]}, UnavailableError),
        ({"ok": 0, "code": 11602, "errmsg": "interrupted"}, IndefiniteError),
        ({"ok": 1, "n": 1, "writeConcernError": {"errmsg": "stepped down"}}, IndefiniteError),
        (None, IndefiniteError),
    ],
)
def test_write_that_may_have_happened_is_not_called_refused(
    server: Server, client: MongoDbClient, answer: dict[str, Any] | None, error: type[Exception]
) -> None:
    server.answers.append(answer)
    with pytest.raises(error):
        client.put("k", 1)


def test_transaction_begins_once_and_is_committed_by_the_same_number(
    server: Server, client: MongoDbClient
) -> None:
    server.answers += [found([1]), {"ok": 1, "n": 1}, {"ok": 1}] * 2
    ops = [["r", "k", None], ["append", "k", 2]]
    assert client.txn(ops) == [["r", "k", [1]], ["append", "k", 2]]
    client.txn(ops)
    assert ["startTransaction" in asked for asked in server.asked] == [True, False, False] * 2
    assert [asked["txnNumber"] for asked in server.asked] == [1, 1, 1, 2, 2, 2]


@pytest.mark.parametrize(
    ("answers", "error"),
    [
        ([{"ok": 0, "code": 112, "errmsg": "conflict"}], DefiniteError),
        ([None], DefiniteError),
        ([{"ok": 1, "n": 1}, None], IndefiniteError),
        ([{"ok": 1, "n": 1}, {"ok": 0, "code": 11602}], IndefiniteError),
        (
            [{"ok": 1, "n": 1}, {"ok": 0, "errorLabels": ["TransientTransactionError"]}],
            DefiniteError,
        ),
    ],
)
def test_only_the_end_of_a_transaction_leaves_open_whether_it_happened(
    server: Server,
    client: MongoDbClient,
    answers: list[dict[str, Any] | None],
    error: type[Exception],
) -> None:
    server.answers += answers
    with pytest.raises(error):
        client.txn([["w", "k", 1]])


@pytest.mark.parametrize("answer", [b"HTTP/1.1 400 Bad Request\r\n\r\n", b"\x10\0\0\0", b""])
def test_answer_in_another_protocol_is_no_answer(answer: bytes) -> None:
    class Other(socketserver.StreamRequestHandler):
        def handle(self) -> None:
            self.connection.recv(1 << 16)
            self.wfile.write(answer)

    with serving(socketserver.TCPServer(("127.0.0.1", 0), Other)) as other:
        client = MongoDbClient(other.server_address, 2.0, read_concern="local", write_concern=1)
        with pytest.raises(UnavailableError, match="no-server"):
            client.put("k", 1)
        client.close()


@pytest.mark.parametrize(
    "option", [{"version": "8"}, {"version": "8.0; rm"}, {"read-concern": "exact"}]
)
def test_wrong_options_are_refused(option: dict[str, str]) -> None:
    with pytest.raises(UsageError, match="--system-option"):
        MongoDb.parse_options(option)


def test_newest_primary_comes_first(monkeypatch: pytest.MonkeyPatch) -> None:
    elections = {"n1": b"\1", "n2": None, "n3": b"\2"}

    def said(self: MongoDb, node: str, field: str, **command: int) -> Any:
        return elections[node]

    class Env:
        nodes = tuple(elections)

    monkeypatch.setattr(MongoDb, "_said", said)
    assert MongoDb(Env()).leaders() == ("n3", "n1")
