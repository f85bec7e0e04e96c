"""The client of dqlite, against a server that a test plays, with SQLite behind it."""

import socketserver
import sqlite3
import struct
import threading
from collections.abc import Iterator
from typing import Any

import pytest
from tests.control.systems.answering import serving

from labrys.control.systems.builtin.dqlite_client import DqliteClient
from labrys.workloads.client import DefiniteError, IndefiniteError, UnavailableError

BUSY, LOST, NOT_LEADER = 5, 10 | 41 << 8, 10 | 40 << 8


def word(number: int) -> bytes:
    return struct.pack("<q", number)


def text(value: str) -> bytes:
    content = value.encode() + b"\0"
    return content + bytes(-len(content) % 8)


def rows(found: list[tuple[Any, ...]], columns: int, end: bytes) -> bytes:
    body = word(columns) + text("name") * columns
    for row in found:
        kinds = [5 if value is None else 1 if isinstance(value, int) else 3 for value in row]
        packed = sum(kind << 4 * place for place, kind in enumerate(kinds))
        body += packed.to_bytes(-(-columns // 16) * 8, "little")
        body += b"".join(text(one) if isinstance(one, str) else word(one or 0) for one in row)
    return body + end * 8


class Server(socketserver.ThreadingTCPServer):
    """Is the leader. It answers with the `refusals` first; None closes the connection."""

    daemon_threads = True

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), _Handler)
        self.endpoint = ("127.0.0.1", int(self.server_address[1]))
        self.leader = f"127.0.0.1:{self.endpoint[1]}"
        self.refusals: list[int | None] = []
        self.statements: list[str] = []
        self.runs = threading.Event()
        """Until then it is as if paused: no database is opened."""
        self.runs.set()
        self.database = sqlite3.connect(":memory:", check_same_thread=False, isolation_level=None)


class _Handler(socketserver.StreamRequestHandler):
    server: Server

    def handle(self) -> None:
        assert self.rfile.read(8) == word(1)
        while head := self.rfile.read(8):
            words, kind, _, _ = struct.unpack("<IBBH", head)
            body = self.rfile.read(8 * words)
            if kind in (8, 9):
                self.server.statements.append(body[8:].rstrip(b"\0").decode())
                if self.server.refusals:
                    code = self.server.refusals.pop(0)
                    if code is None:
                        return
                    self._send(0, word(code) + text("refused"))
                    continue
            self._answer(kind)

    def _answer(self, kind: int) -> None:
        if kind == 0:
            self._send(1, word(1) + text(self.server.leader))
        elif kind == 3:
            self.server.runs.wait()
            self._send(4, word(0))
        else:
            done = self.server.database.execute(self.server.statements[-1])
            if kind == 8:
                self._send(6, word(0) + word(done.rowcount))
            else:
                found, columns = done.fetchall(), len(done.description)
                self._send(7, rows(found[:1], columns, b"\xee"))  # as if there were too many
                self._send(7, rows(found[1:], columns, b"\xff"))

    def _send(self, kind: int, body: bytes) -> None:
        self.wfile.write(struct.pack("<IBBH", len(body) // 8, kind, 0, 0) + body)


@pytest.fixture
def server() -> Iterator[Server]:
    with serving(Server()) as made:
        yield made
        made.database.close()


@pytest.fixture
def client(server: Server) -> Iterator[DqliteClient]:
    made = DqliteClient([server.endpoint], 2.0)
    made.make_table()
    yield made
    made.close()


def test_values_are_read_as_they_were_written(client: DqliteClient) -> None:
    for value in (5, "it's", None, [1, {"a": "ü"}]):
        client.put("k", value)
        assert client.get("k") == value
    assert client.get("other") is None
    client.delete("k")
    with pytest.raises(DefiniteError, match="not-found"):
        client.delete("k")


def test_the_node_of_the_leader_is_told(client: DqliteClient) -> None:
    client.node_at = {"127.0.0.1": "n2"}.get
    client.put("k", 1)
    assert client.answered_by == "n2"


def test_updates_change_the_value_that_is_there(client: DqliteClient) -> None:
    client.append("list", "a")
    client.append("list", [2])
    assert client.get("list") == ["a", [2]]
    assert [client.add("sum", delta) for delta in (3, -1)] == [3, 2]
    client.cas("sum", 2, 7)
    with pytest.raises(DefiniteError, match="mismatch"):
        client.cas("sum", 2, 8)
    assert client.get("sum") == 7


def test_a_transaction_reads_and_writes(server: Server, client: DqliteClient) -> None:
    done = client.txn([["w", "a", 1], ["r", "a", None], ["append", "b", 2], ["r", "c", None]])
    assert done == [["w", "a", 1], ["r", "a", 1], ["append", "b", 2], ["r", "c", None]]
    assert server.statements[-6] == "BEGIN"
    assert server.statements[-1] == "COMMIT"


def test_sql_returns_rows_of_all_types(client: DqliteClient) -> None:
    assert client.sql("INSERT INTO kv VALUES ('a', 'x'), ('b', 'y')") == []
    found = client.sql("SELECT k, v, NULL, 7 FROM kv ORDER BY k")
    assert found == [["a", "x", None, 7], ["b", "y", None, 7]]


def test_insert_with_returning_has_a_row_only_if_it_inserted_one(client):
    insert = "INSERT INTO kv SELECT 'a', 'x' WHERE NOT EXISTS (SELECT 1 FROM kv) RETURNING k"
    assert [len(client.sql(insert)) for _ in range(2)] == [1, 0]


@pytest.mark.parametrize(
    ("refusal", "expected"),
    [(BUSY, DefiniteError), (LOST, IndefiniteError), (NOT_LEADER, UnavailableError),
     (None, IndefiniteError)],
)  # fmt: skip
def test_the_outcome_of_a_write_depends_on_the_refusal(
    server: Server, client: DqliteClient, refusal: int | None, expected: type[Exception]
) -> None:
    server.refusals.append(refusal)
    with pytest.raises(expected):
        client.put("k", 1)
    client.put("k", 2)
    assert client.get("k") == 2


@pytest.mark.parametrize(
    ("refusals", "expected"),
    [([None], DefiniteError), ([BUSY], DefiniteError), ([LOST], DefiniteError)],
)
def test_a_transaction_without_a_commit_has_no_effect(
    server: Server, client: DqliteClient, refusals: list[int | None], expected: type[Exception]
) -> None:
    server.refusals += refusals
    with pytest.raises(expected):
        client.txn([["w", "k", 1]])
    assert "COMMIT" not in server.statements


def test_the_leader_is_asked_for_until_a_node_knows_it(server: Server) -> None:
    with serving(Server()) as spare:
        spare.leader = ""
        client = DqliteClient([("127.0.0.1", 1), spare.endpoint, server.endpoint], 2.0)
        assert client.leader() == server.leader
        client.close()
        alone = DqliteClient([spare.endpoint], 2.0)
        with pytest.raises(UnavailableError, match="no-leader"):
            alone.put("k", 1)
        alone.close()
        spare.database.close()


def test_a_late_answer_is_not_taken_for_that_of_the_next_operation(server: Server) -> None:
    client = DqliteClient([server.endpoint], 0.2)
    server.runs.clear()
    with pytest.raises(UnavailableError):
        client.make_table()
    server.runs.set()
    client.make_table()
    client.put("k", 1)
    assert client.get("k") == 1
    client.close()


def test_a_write_is_definite_if_the_leader_never_opened_the_database(server: Server) -> None:
    with serving(Server()) as paused:
        paused.runs.clear()
        server.leader = paused.leader
        client = DqliteClient([server.endpoint], 0.2)
        with pytest.raises(UnavailableError, match="no-connection"):
            client.put("k", 1)
        client.close()
        paused.runs.set()
        paused.database.close()
    assert not paused.statements
