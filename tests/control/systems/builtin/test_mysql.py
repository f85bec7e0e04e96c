"""MySQL Group Replication: who joins or founds the group, and what answers mean."""

from pathlib import Path
from typing import Any

import pymysql
import pytest
from tests.control.nemesis.nemesis_fakes import FakeEnvironment
from tests.control.systems.builtin.mysql_connection import Connection

from labrys.control.errors import UsageError
from labrys.control.systems.builtin import mysql_membership
from labrys.control.systems.builtin.mysql import MySql
from labrys.control.systems.builtin.mysql_client import GroupClient, MySqlClient
from labrys.control.systems.builtin.mysql_membership import Server, Step, count, next_step
from labrys.control.systems.install import packages
from labrys.workloads.client import DefiniteError, IndefiniteError, UnavailableError

OUT = Server("OFFLINE", transactions=7)
EXPELLED = Server("ERROR", transactions=7)
MEMBER = Server("ONLINE", has_majority=True, transactions=9, refuses_clients=False)
CUT_OFF = MEMBER._replace(has_majority=False)


@pytest.mark.parametrize(
    ("own", "others", "step"),
    [
        (OUT, (MEMBER, None), Step.JOIN),
        (EXPELLED, (MEMBER, MEMBER), Step.RESTART),
        (MEMBER, (OUT, OUT), None),
        (MEMBER._replace(refuses_clients=True), (OUT, OUT), Step.SERVE),
        (Server("RECOVERING"), (MEMBER, MEMBER), None),
        (None, (MEMBER, MEMBER), None),
        # Nobody is a member: the one with most transactions founds the group, or the first one.
        (OUT, (EXPELLED, OUT), Step.FOUND),
        (OUT, (OUT, OUT._replace(transactions=8)), None),
        (OUT._replace(transactions=8), (OUT, OUT), Step.FOUND),
        # There may still be a group.
        (OUT, (OUT, None), None),
        (OUT, (OUT, CUT_OFF), None),
        (OUT, (OUT, Server("RECOVERING")), None),
    ],
)
def test_a_server_joins_its_group_or_founds_it_if_there_is_certainly_none(
    own: Server | None, others: tuple[Server | None, ...], step: Step | None
) -> None:
    assert next_step("n1", dict(zip(("n1", "n2", "n3"), (own, *others), strict=True))) is step


def test_only_one_of_equal_servers_founds_the_group() -> None:
    servers = dict.fromkeys(("n1", "n2", "n3"), OUT)
    assert [next_step(name, servers) for name in servers] == [Step.FOUND, None, None]


def test_a_failed_attempt_to_found_a_group_does_not_make_a_second_one() -> None:
    assert Step.JOIN.value[0] == Step.FOUND.value[-1]


@pytest.mark.parametrize(
    ("transactions", "size"),
    [("", 0), ("6c616272-7973-4000-8000-000000000000:1-5:7", 6), ("a-1:1-2,\nb-2:tag:4:6-9", 7)],
)
def test_transactions_are_counted(transactions: str, size: int) -> None:
    assert count(transactions) == size


@pytest.mark.integration
def test_a_server_that_hangs_while_it_joins_is_started_again(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    asked = []

    def call(name: str, user: str, statements: tuple[str, ...], timeout_s: float) -> Any:
        if statements[0].startswith("SELECT"):
            state = "OFFLINE" if name == "n1:1" else "ONLINE"
            return state, 1, "", "", 0
        asked.append((name, statements))
        raise pymysql.OperationalError(2013, "timed out")

    monkeypatch.setattr(mysql_membership, "_call", call)
    monkeypatch.setattr(mysql_membership, "_JOINED_WITHIN_S", 0.0)
    monkeypatch.setattr(mysql_membership, "_POLL_S", 0.0)
    # The second start ends by itself.
    script = f"test -e {tmp_path}/again && exit 3; touch {tmp_path}/again; exec sleep 60"
    with pytest.raises(SystemExit) as ended:
        mysql_membership.main("admin", "n1:1,n2:1", "/bin/sh", "-c", script)
    assert ended.value.code == 3
    assert asked[0] == ("n1:1", Step.JOIN.value)


class Group(GroupClient):
    """Its node's server names the `named` primary."""

    named: tuple[tuple[str, int], ...] = (("10.0.0.2", 3306),)

    def __init__(self, **more: Any) -> None:
        super().__init__(("10.0.0.1", 3306), 1.0, **more)
        self._own._connection = Connection("never", OSError())
        self._own._connection.rows = [*self.named]


@pytest.fixture
def connected(monkeypatch: pytest.MonkeyPatch) -> list[str]:
    """The hosts that clients connect to."""
    hosts: list[str] = []

    def connect(*, host: str, **_: Any) -> Connection:
        hosts.append(host)
        made = Connection("never", OSError())
        made.rows = [("5",)]
        return made

    monkeypatch.setattr(pymysql, "connect", connect)
    return hosts


def test_operations_go_to_the_primary_that_the_own_server_names(connected: list[str]) -> None:
    client = Group()
    client.node_at = {"10.0.0.2": "n2", "10.0.0.3": "n3"}.get
    assert [client.get("k"), client.get("k")] == [5, 5]
    assert (connected, client.answered_by) == (["10.0.0.2"], "n2")
    client._own._connection.rows = [("10.0.0.3", 3306)]
    client.put("k", 1)
    assert (connected, client.answered_by) == (["10.0.0.2", "10.0.0.3"], "n3")


def test_stale_reads_go_to_the_own_server(connected: list[str]) -> None:
    client = Group(reads_own=True)
    client._own._connection.rows = [("7",)]
    assert client.get("k") == 7
    assert (connected, client.answered_by) == ([], None)


def test_without_a_primary_nothing_is_sent(connected: list[str]) -> None:
    client = Group()
    client._own._connection.rows = []
    with pytest.raises(UnavailableError, match="no-primary"):
        client.put("k", 1)
    client._own._connection = Connection("SELECT", pymysql.OperationalError(2013, "gone"))
    with pytest.raises(UnavailableError, match="no-answer"):
        client.put("k", 1)
    assert connected == []


@pytest.mark.parametrize(
    ("code", "outcome"),
    [
        (1290, UnavailableError),  # read-only
        (3797, UnavailableError),  # it could not wait for earlier transactions
        (1205, DefiniteError),
        # It left the group while it waited for the others, who may have the transaction.
        (3101, IndefiniteError),
        (2013, IndefiniteError),
    ],
)
def test_outcome_of_a_write_depends_on_the_error(code: int, outcome: type[Exception]) -> None:
    client = MySqlClient(("10.0.0.1", 3306), 1.0)
    client._connection = Connection("INSERT", pymysql.OperationalError(code, "said"))
    with pytest.raises(outcome) as caught:
        client.put("k", 1)
    assert type(caught.value) is outcome


def test_a_sum_is_read_in_the_transaction_that_adds(monkeypatch: pytest.MonkeyPatch) -> None:
    ran: list[tuple[Any, ...]] = []

    def run(statement: str, *values: Any) -> tuple[Any, int]:
        ran.append((statement.split()[0], *values))
        return [("8",)], 1

    client = MySqlClient(("10.0.0.1", 3306), 1.0)
    client._connection = Connection("never", OSError())
    monkeypatch.setattr(client, "_run", run)
    assert client.add("k", 3) == 8
    # MySQL takes JSON as text, and no number.
    assert ran == [("START",), ("INSERT", "k", "3"), ("SELECT", "k"), ("COMMIT",)]


@pytest.mark.parametrize(
    "option",
    [{"version": "9"}, {"version": "9.6.0; rm"}, {"group-consistency": "always"}, {"isolation": 1}],
)
def test_wrong_options_are_refused(option: dict[str, str]) -> None:
    with pytest.raises(UsageError, match="--system-option"):
        MySql.parse_options(option)


def test_servers_get_the_consistency_and_each_other(monkeypatch: pytest.MonkeyPatch) -> None:
    class Netns(FakeEnvironment):
        name = "netns"

    monkeypatch.setattr(packages, "conda", lambda requirement, otherwise: Path("/", requirement))
    system = MySql(Netns(("n1", "n2")), options={"group-consistency": "before-and-after"})
    script = system.command("n2")[-1]
    assert "/mysql-server=9.6.0/bin/mysqld" in script
    assert "--group-replication-consistency=BEFORE_AND_AFTER" in script
    assert "mysql_membership.py admin 10.213.0.2:3306,10.213.0.1:3306 " in script


def test_primary_of_the_newest_view_comes_first(monkeypatch: pytest.MonkeyPatch) -> None:
    views = {"n1": (5, 9), "n2": None, "n3": (5, 10)}
    monkeypatch.setattr(MySql, "_view_as_primary", lambda self, node: views[node])
    assert MySql(FakeEnvironment(tuple(views))).leaders() == ("n3", "n1")
