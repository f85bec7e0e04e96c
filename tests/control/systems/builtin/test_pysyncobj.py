"""What the service on PySyncObj does with operations, and what its answers mean to a client."""

import importlib
import sys
import types
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from tests.control.run.loopback import LoopbackEnvironment
from tests.control.systems.answering import Answering, answering

from labrys.control.errors import UsageError
from labrys.control.systems.builtin.pysyncobj import PySyncObj, PySyncObjClient
from labrys.control.systems.process_system import Access
from labrys.workloads.client import DefiniteError, IndefiniteError, UnavailableError
from labrys.workloads.store import Consistency


@pytest.fixture
def server() -> Iterator[Answering]:
    with answering() as made:
        yield made


@pytest.fixture
def client(server: Answering) -> Iterator[PySyncObjClient]:
    made = PySyncObjClient(server.url, 2.0)
    made.open()
    yield made
    made.close()


@pytest.fixture
def system(tmp_path: Path) -> PySyncObj:
    return PySyncObj(LoopbackEnvironment(("n1", "n2", "n3"), tmp_path, print))


# ---- the client ----------------------------------------------------------------------------------


def test_only_stale_reads_are_local(server: Answering, system: PySyncObj) -> None:
    server.answers = [(200, {"results": [5]})]
    system.endpoint = lambda node: ("127.0.0.1", server.server_port)  # type: ignore[method-assign]
    for consistency in (Consistency.LINEARIZABLE, Consistency.STALE):
        client = system.client("n1", Access(2.0, consistency))
        client.open()
        assert client.get("k") == 5
        client.put("k", 5)
        client.close()
    assert [body["local"] for _, body in server.asked] == [False, False, True, False]


def test_transaction_is_one_request(server: Answering, client: PySyncObjClient) -> None:
    server.answers = [(200, {"results": [None, [1], 5]})]
    ops: list[list[Any]] = [["r", "y", None], ["append", "x", 1], ["w", "y", 5]]
    assert client.txn(ops) == ops
    assert server.asked == [("/ops", {"ops": ops, "local": False})]


@pytest.mark.parametrize(
    ("answer", "kind"),
    [
        ({"error": "no-leader", "definite": True}, UnavailableError),
        ({"error": "mismatch", "definite": True}, DefiniteError),
        ({"error": "timeout", "definite": False}, IndefiniteError),
        ({"error": "reason-5", "definite": False}, IndefiniteError),
        ({"error": "mismatch"}, IndefiniteError),
        ({"results": []}, IndefiniteError),
        ({}, IndefiniteError),
        (b"nonsense", IndefiniteError),
    ],
)
def test_what_answers_mean(
    server: Answering, client: PySyncObjClient, answer: Any, kind: type[Exception]
) -> None:
    server.answers = [(200, answer)]
    with pytest.raises(kind) as caught:
        client.put("k", 1)
    assert type(caught.value) is kind


# ---- the system ----------------------------------------------------------------------------------


def test_leaders_are_those_that_say_so_the_newest_term_first(
    system: PySyncObj, monkeypatch: pytest.MonkeyPatch
) -> None:
    said: dict[str, dict[str, Any]] = {
        "n1": {"leader": True, "term": 3},
        "n2": {"leader": True, "term": 4},
        "n3": {"error": "ConnectTimeout"},
    }
    monkeypatch.setattr(system, "_ask", lambda node, *_: said[node])
    assert system.leaders() == ("n2", "n1")
    assert system.health("n3") == "no write: ConnectTimeout"


def test_journal_can_be_left_out(system: PySyncObj, tmp_path: Path) -> None:
    assert "--journal" in system.command("n1")
    options = {"journal": False}
    without = PySyncObj(LoopbackEnvironment(("n1",), tmp_path, print), options=options)
    assert "--journal" not in without.command("n1")


def test_version_that_is_none_is_refused() -> None:
    with pytest.raises(
        UsageError, match=r"--system-option version: expected a version such as 0\.3\.17, not '>1'"
    ):
        PySyncObj.parse_options({"version": ">1"})


# ---- the service ---------------------------------------------------------------------------------


@pytest.fixture
def service(monkeypatch: pytest.MonkeyPatch) -> types.ModuleType:
    """The service's code on a PySyncObj that does nothing but call."""

    class Reason:
        SUCCESS, QUEUE_FULL, MISSING_LEADER, REQUEST_DENIED = 0, 1, 2, 6

    library: Any = types.ModuleType("pysyncobj")
    library.FAIL_REASON, library.SyncObj, library.SyncObjConf = Reason, object, object
    library.replicated = lambda function: function
    monkeypatch.setitem(sys.modules, "pysyncobj", library)
    name = "labrys.control.systems.builtin.pysyncobj_service"
    monkeypatch.delitem(sys.modules, name, raising=False)
    made = importlib.import_module(name)
    monkeypatch.delitem(sys.modules, name)
    return made


def test_operations_of_a_request_happen_together_or_not_at_all(service: types.ModuleType) -> None:
    store = service.Store.__new__(service.Store)
    store.values = {"x": 1}
    done = [["r", "x", None], ["append", "l", 7], ["add", "x", 2], ["cas", "x", [3, 4]]]
    assert store.do(done) == [1, [7], 3, 4]
    assert store.do([["w", "x", 9], ["cas", "l", [None, 1]]]) == "mismatch"
    assert store.do([["w", "x", 9], ["cas", "y", [1, 1]]]) == "not-found"
    assert store.values == {"x": 4, "l": [7]}


@pytest.mark.parametrize(
    ("result", "reason", "answer"),
    [
        ([1], 0, {"results": [1]}),
        ("mismatch", 0, {"error": "mismatch", "definite": True}),
        (None, 2, {"error": "no-leader", "definite": True}),
        (None, 5, {"error": "reason-5", "definite": False}),
        (None, None, {"error": "timeout", "definite": False}),
    ],
)
def test_only_what_never_got_into_a_log_is_definite(
    service: types.ModuleType, result: Any, reason: int | None, answer: dict[str, Any]
) -> None:
    class Store:
        def do(self, ops: Any, callback: Any) -> None:
            if reason is not None:
                callback(result, reason)

    handler = service.Handler.__new__(service.Handler)
    handler.server = types.SimpleNamespace(store=Store(), patience_s=0.01)
    assert handler.through_the_log([["r", "x", None]]) == answer
