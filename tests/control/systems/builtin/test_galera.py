"""What the client of MariaDB with Galera makes of the server's errors."""

import socket
from decimal import Decimal
from typing import Any

import pymysql
import pytest
from pymysql.constants import CLIENT
from tests.control.systems.builtin.mysql_connection import Connection

from labrys.control.errors import UsageError
from labrys.control.systems.builtin.galera import Galera
from labrys.control.systems.builtin.galera_client import GaleraClient
from labrys.workloads.client import DefiniteError, IndefiniteError, UnavailableError


def client(at: str, code: int) -> tuple[GaleraClient, Connection]:
    made = GaleraClient(("127.0.0.1", 1), 1.0)
    made._connection = Connection(at, pymysql.OperationalError(code, "said"))
    return made, made._connection


def test_deadlock_at_the_commit_is_definite_and_a_lost_connection_is_not() -> None:
    for code, outcome in ((1213, DefiniteError), (2013, IndefiniteError), (1180, IndefiniteError)):
        made, connection = client("COMMIT", code)
        with pytest.raises(outcome):
            made.txn([["r", "k", None], ["append", "k", 1]])
        assert not connection.is_open, "the server may still have the transaction"


def test_before_the_commit_nothing_has_happened() -> None:
    with pytest.raises(DefiniteError, match="error-2013"):
        client("INSERT", 2013)[0].txn([["append", "k", 1]])
    with pytest.raises(IndefiniteError, match="error-2013"):
        client("INSERT", 2013)[0].append("k", 1)


def test_node_without_a_majority_is_unavailable() -> None:
    with pytest.raises(UnavailableError, match="not-ready"):
        client("SELECT", 1047)[0].get("k")


def test_server_that_does_not_greet_is_unavailable() -> None:
    with socket.create_server(("127.0.0.1", 0)) as silent:
        client = GaleraClient(silent.getsockname(), 0.1)
        with pytest.raises(UnavailableError, match="no-connection"):
            client.put("k", 1)


def test_cas_to_the_same_value_counts_its_row(monkeypatch: pytest.MonkeyPatch) -> None:
    def connect(client_flag: int = 0, **_: Any) -> Connection:
        connection = Connection("never", OSError())
        found, changed = 1, 0
        count = found if client_flag & CLIENT.FOUND_ROWS else changed
        monkeypatch.setattr(connection, "_execute", lambda *_: count)
        return connection

    monkeypatch.setattr(pymysql, "connect", connect)
    assert GaleraClient(("127.0.0.1", 1), 1.0).cas("k", 4, 4) is None


@pytest.mark.parametrize(
    ("rows", "of_cas", "of_delete"),
    [([("3",)], "mismatch", "conflict"), ([], "not-found", "not-found")],
)
def test_update_that_finds_nothing_claims_only_what_a_read_confirms(rows, of_cas, of_delete):
    made, connection = client("never", 0)
    connection.rows = rows
    with pytest.raises(DefiniteError, match=of_cas):
        made.cas("k", 1, 2)
    with pytest.raises(DefiniteError, match=of_delete):
        made.delete("k")


def test_refusal_that_cannot_be_confirmed_is_definite_and_claims_nothing():
    with pytest.raises(DefiniteError, match="conflict"):
        client("SELECT", 2013)[0].cas("k", 1, 2)


def test_sql_has_the_upserts_and_whole_numbers_of_other_databases() -> None:
    made, connection = client("never", 0)
    connection.rows = [(Decimal(6), None, "a%")]
    upsert = "INSERT INTO t VALUES (1, 'a%') ON CONFLICT (id) DO UPDATE SET word = excluded.word"
    assert made.sql(upsert) == [[6, None, "a%"]]
    assert connection.said == [
        "INSERT INTO t VALUES (1, 'a%') ON DUPLICATE KEY UPDATE word = VALUES(word)"
    ]


@pytest.mark.parametrize("option", [{"flush": 3}, {"sync-wait": 16}, {"isolation": "none"}])
def test_wrong_options_are_refused(option: dict[str, Any]) -> None:
    with pytest.raises(UsageError, match="--system-option"):
        Galera.parse_options(option)
