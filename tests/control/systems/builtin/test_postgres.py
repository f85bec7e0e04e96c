"""What errors mean when they come before, at and after a commit, and what a real server does."""

import json
import shlex
import socket
import threading
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest
from pg8000.exceptions import DatabaseError, InterfaceError
from tests.control.environments.inside import run_inside
from tests.control.run.loopback import LoopbackEnvironment
from tests.control.systems.needs import needs_package_of

from labrys.control.errors import UsageError
from labrys.control.scenario.resolve import resolve
from labrys.control.systems.builtin import postgres, postgres_client
from labrys.control.systems.builtin.postgres import Postgres
from labrys.control.systems.builtin.postgres_client import APPEND, CAS, GET, PostgresClient
from labrys.workloads.client import DefiniteError, IndefiniteError, UnavailableError

SERIALIZATION = DatabaseError({"S": "ERROR", "C": "40001", "M": "could not serialize access"})


def broken(cause: OSError | None = None) -> InterfaceError:
    """What the driver raises when the connection fails."""
    error = InterfaceError("network error")
    error.__cause__ = cause
    return error


class Server:
    """Plays the driver's connection: answers statements, and raises what it is told to."""

    def __init__(self) -> None:
        self.asked: list[str] = []
        self.answers: dict[str, Any] = {}
        self.refusal: Exception | None = None
        """What a new connection meets."""
        self.startup: dict[str, str] = {}

    def connect(self, user: str, startup_params: dict[str, str], **_: Any) -> "Server":
        self.asked.append("connect")
        self.startup = startup_params
        if self.refusal is not None:
            raise self.refusal
        return self

    def prepare(self, statement: str) -> "Prepared":
        return Prepared(lambda: self.run(statement))

    def run(self, statement: str) -> Any:
        self.asked.append(statement)
        answer = self.answers.get(statement, [])
        if isinstance(answer, Exception):
            raise answer
        return answer


class Prepared:
    def __init__(self, run: Callable[[], Any]) -> None:
        self._run = run

    def run(self, **values: str) -> Any:
        return self._run()


@pytest.fixture
def server(monkeypatch: pytest.MonkeyPatch) -> Server:
    made = Server()
    monkeypatch.setattr(postgres_client, "Connection", made.connect)
    return made


@pytest.fixture
def client(server: Server) -> Iterator[PostgresClient]:
    with socket.create_server(("127.0.0.1", 0)) as listener:
        made = PostgresClient("127.0.0.1", listener.getsockname()[1], 2.0, "serializable")
        made.open()
        yield made
        made.close()


TXN: list[list[Any]] = [["append", "x", 1], ["r", "x", None]]


def test_transaction_is_one_and_returns_what_it_read(
    server: Server, client: PostgresClient
) -> None:
    server.answers[GET] = [[[1]]]
    assert client.txn(TXN) == [["append", "x", 1], ["r", "x", [1]]]
    assert server.asked == ["connect", "BEGIN", APPEND, GET, "COMMIT"]
    assert server.startup == {"default_transaction_isolation": "serializable"}


@pytest.mark.parametrize("at", ["BEGIN", APPEND, GET], ids=["begin", "append", "read"])
@pytest.mark.parametrize(
    ("error", "code"),
    [
        (SERIALIZATION, "serialization-failure"),
        (DatabaseError({"C": "40P01", "M": "deadlock detected"}), "deadlock"),
        (DatabaseError({"C": "57014", "M": "canceling statement"}), "57014"),
        (broken(), "broken-connection"),
        (broken(TimeoutError("timed out")), "broken-connection"),
    ],
)
def test_nothing_that_goes_wrong_before_the_commit_has_an_effect(
    server: Server, client: PostgresClient, at: str, error: Exception, code: str
) -> None:
    server.answers[at] = error
    with pytest.raises(DefiniteError) as caught:
        client.txn(TXN)
    assert caught.value.code == code
    assert "COMMIT" not in server.asked
    server.answers.clear()
    server.asked.clear()
    client.txn(TXN)
    is_new = isinstance(error, InterfaceError)
    assert (server.asked[0] == "connect") is is_new, "which connection goes on"


def test_failed_transaction_is_rolled_back_before_the_next_one(
    server: Server, client: PostgresClient
) -> None:
    server.answers[APPEND] = SERIALIZATION
    with pytest.raises(DefiniteError):
        client.txn(TXN)
    assert server.asked[-1] == "ROLLBACK"


@pytest.mark.parametrize(
    ("error", "kind", "code"),
    [
        (SERIALIZATION, DefiniteError, "serialization-failure"),
        (DatabaseError({"C": "53100", "M": "disk full"}), DefiniteError, "53100"),
        (DatabaseError({"C": "40003", "M": "unknown"}), IndefiniteError, "40003"),
        (DatabaseError({"C": "57014", "M": "canceling statement"}), IndefiniteError, "57014"),
        (DatabaseError({"C": "XX000", "M": "internal error"}), IndefiniteError, "XX000"),
        (broken(), IndefiniteError, "broken-connection"),
        (broken(ConnectionResetError()), IndefiniteError, "broken-connection"),
        (broken(TimeoutError("timed out")), IndefiniteError, "timeout"),
    ],
)
def test_what_goes_wrong_at_the_commit_is_definite_only_if_the_server_says_so(
    server: Server, client: PostgresClient, error: Exception, kind: type[Exception], code: str
) -> None:
    server.answers |= {"COMMIT": error, APPEND: error}
    for change in (lambda: client.append("x", 1), lambda: client.txn([["r", "x", None]])):
        server.asked.clear()
        with pytest.raises(kind) as caught:
            change()
        assert caught.value.code == code  # type: ignore[attr-defined]
        assert len(set(server.asked)) == len(server.asked), "it was tried again"


@pytest.mark.parametrize(
    "refusal",
    [DatabaseError({"C": "57P03", "M": "the database system is starting up"}), broken()],
)
def test_who_is_not_let_in_did_nothing(
    server: Server, client: PostgresClient, refusal: Exception
) -> None:
    server.refusal = refusal
    with pytest.raises(UnavailableError):
        client.put("x", 1)
    assert server.asked == ["connect"]


def test_server_that_is_not_there_did_nothing(server: Server) -> None:
    with socket.create_server(("127.0.0.1", 0)) as gone:
        port = gone.getsockname()[1]
    client = PostgresClient("127.0.0.1", port, 1.0, "serializable")
    with pytest.raises(UnavailableError, match="no-connection"):
        client.txn(TXN)
    client.close()


@pytest.mark.parametrize(("found", "code"), [([[0, 1]], "mismatch"), ([[0, 0]], "not-found")])
def test_cas_that_does_not_match_certainly_did_nothing(
    server: Server, client: PostgresClient, found: Any, code: str
) -> None:
    server.answers[CAS] = found
    with pytest.raises(DefiniteError, match=code):
        client.cas("x", 1, 2)


# ---- the system ----------------------------------------------------------------------------------


def test_connection_that_is_closed_by_another_thread_ends_the_wait_for_an_answer() -> None:
    with socket.create_server(("127.0.0.1", 0)) as listener:
        wire = postgres_client._Wire(listener.getsockname(), timeout_s=60)
        stream = wire.makefile("rwb")
        reader = threading.Thread(target=stream.read, args=(1,), daemon=True)
        reader.start()
        wire.close()
        reader.join(timeout=30)
        assert not reader.is_alive()


def test_there_is_one_node_unless_somebody_asks_for_more() -> None:
    assert resolve({"system": "postgres"}).nodes == 1
    with pytest.raises(UsageError, match=r"--nodes 3: postgres runs on one node; use --nodes 1"):
        resolve({"system": "postgres", "nodes": 3})
    with pytest.raises(UsageError, match=r"--hosts: 2 hosts: postgres runs on one node; name 1"):
        resolve({"system": "postgres", "env": "ssh", "hosts": ["a", "b"]})


def test_faults_between_nodes_are_refused_by_name_and_left_out_of_all() -> None:
    with pytest.raises(
        UsageError,
        match="partition: not supported with --system postgres: this fault needs 2 nodes",
    ):
        resolve({"system": "postgres", "faults": ["partition"]})
    assert resolve({"system": "postgres", "faults": ["all"], "time_limit": 300}).nodes == 1


def test_isolation_that_there_is_not_is_refused() -> None:
    with pytest.raises(UsageError, match="unknown level 'snapshot'; known: read-committed"):
        Postgres.parse_options({"isolation": "snapshot"})


def test_installed_program_is_found_though_it_is_not_on_the_path(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("PATH", str(tmp_path))
    monkeypatch.setattr(postgres, "INSTALLED", tmp_path)
    assert Postgres.installed() is None
    for version in ("9", "15", "common"):
        program = tmp_path / version / "bin/postgres"
        program.parent.mkdir(parents=True)
        program.touch(0o755)
    assert Postgres.installed() == str(tmp_path / "15/bin/postgres")


@pytest.mark.parametrize("version", [15, 17])
def test_server_runs_as_nobody_where_its_files_were_put_for_it(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, version: int
) -> None:
    files = [f"lib/postgresql/{version}/bin/initdb", f"share/postgresql/{version}/postgres.bki"]
    for name in (*files, f"lib/postgresql/{version}/bin/postgres"):
        (tmp_path / "usr" / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / "usr" / name).touch()
    monkeypatch.setattr(Postgres, "_fetched", lambda: tmp_path)
    assert list(Postgres.more_files(tmp_path)) == files
    system = Postgres(LoopbackEnvironment(("n1",), tmp_path, print))
    script = system.command("n1")[-1]
    assert "setpriv --reuid=65534 --regid=65534 --clear-groups" in script
    assert f"{system.home('n1')}/lib/postgresql/{version}/bin/postgres" in shlex.split(script)


# ---- a real server -------------------------------------------------------------------------------

REAL = """
import json
from labrys.control.systems.builtin.postgres import Postgres
from labrys.control.systems.process_system import Access
from labrys.workloads.client import DefiniteError

env = environment(1)
env.provision()
system = Postgres(env)
system.install_all()
system.start("n1")
system.await_healthy(30, give_up=lambda: False)
kv = system.client("n1", Access(5.0))

def refused(change):
    try:
        change()
    except DefiniteError as error:
        return error.code

said = [kv.get("x")]
for value in 5, "5", [1, {"x": None}], "ä":
    kv.put("x", value)
    said.append(kv.get("x"))
said += [refused(lambda: kv.cas("x", 1, 2)), refused(lambda: kv.cas("y", 1, 2))]
kv.cas("x", "ä", 2)
said += [kv.add("x", 3), kv.add("y", 4)]
kv.delete("x")
said += [refused(lambda: kv.delete("x"))]
for value in 1, [2], "a":
    kv.append("x", value)
said += [kv.get("x"), refused(lambda: kv.add("x", 1))]

system.kill("n1")
system.start("n1")
system.await_healthy(30, give_up=lambda: False)
kv.close()
said += [kv.txn([["append", "z", 1], ["r", "z", None], ["r", "y", None], ["r", "x", None]])]
system.stop_all()
env.destroy()
say(json.dumps(said))
"""


@pytest.mark.integration(needs="netns")
def test_operations_on_a_real_server_which_is_killed_and_has_them_still(tmp_path: Path) -> None:
    needs_package_of("postgres")
    said = json.loads(run_inside(tmp_path, REAL))
    assert said == [
        *(None, 5, "5", [1, {"x": None}], "ä"),
        *("mismatch", "not-found", 5, 4, "not-found"),
        *([1, [2], "a"], "22023"),
        [["append", "z", 1], ["r", "z", [1]], ["r", "y", 4], ["r", "x", [1, [2], "a"]]],
    ]
