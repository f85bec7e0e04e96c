"""The bodies with which a program is asked for the operations of workloads."""

import re
from collections.abc import Mapping
from pathlib import Path
from typing import Any

import pytest

from labrys.workloads.client import DefiniteError, IndefiniteError, UnavailableError
from labrys.workloads.lines.asked_store import OFFERS, AskedStore
from labrys.workloads.registry import WORKLOADS

PAGE = (Path(__file__).parents[2] / "docs" / "own-system.md").read_text()
STEPS = [["r", "k", None], ["append", "k", 1]]
DONE = [["r", "k", [7]], ["append", "k", 1]]
# By operation: its arguments, the request, the fields of the answer, its result.
EXCHANGES: dict[str, tuple[tuple[Any, ...], dict[str, Any], dict[str, Any], Any]] = {
    "get": (("k",), {"type": "read", "key": "k"}, {"value": [1]}, [1]),
    "put": (("k", 1), {"type": "write", "key": "k", "value": 1}, {}, None),
    "delete": (("k",), {"type": "delete", "key": "k"}, {}, None),
    "cas": (("k", 1, 2), {"type": "cas", "key": "k", "from": 1, "to": 2}, {}, None),
    "append": (("k", 1), {"type": "append", "key": "k", "value": 1}, {}, None),
    "add": (("k", 2), {"type": "add", "key": "k", "delta": 2}, {"value": 5}, 5),
    "txn": ((STEPS,), {"type": "txn", "txn": STEPS}, {"txn": DONE}, DONE),
    "sql": (("q",), {"type": "sql", "statement": "q"}, {"rows": [[1]]}, [[1]]),
    "enqueue": (("k", 1), {"type": "enqueue", "key": "k", "value": 1}, {}, None),
    "dequeue": (("k",), {"type": "dequeue", "key": "k"}, {"value": 1}, 1),
    "send": (("k", 1), {"type": "send", "key": "k", "msg": 1}, {"offset": 4}, 4),
    "read": (("k", 3), {"type": "poll", "offsets": {"k": 3}}, {"msgs": {"k": [[4, 1]]}}, [[4, 1]]),
    "poll": (
        ("k", "g"), {"type": "consume", "key": "k", "group": "g"}, {"msgs": [[4, 1]]}, [[4, 1]]
    ),
    "commit": (
        ("k", "g", [4]), {"type": "commit", "key": "k", "group": "g", "offsets": [4]}, {}, None
    ),
    "watch": (
        ("k/", 0),
        {"type": "watch", "prefix": "k/", "after": 0, "bookmark": True},
        {"changes": [[2, 1], [3]]},
        [[2, 1], [3]],
    ),
}  # fmt: skip


class Answering:
    """A `Messenger` with one answer to everything."""

    node, nodes = "n1", ("n1",)

    def __init__(self, **answer: Any) -> None:
        self.answer = answer
        self.asked: list[Mapping[str, Any]] = []

    def open(self) -> None: ...

    def close(self) -> None: ...

    def request(self, body: Mapping[str, Any]) -> dict[str, Any]:
        self.asked.append(body)
        return self.answer


def perform(name: str, messenger: Answering) -> Any:
    named = {"bookmark": True} if name == "watch" else {}
    return getattr(AskedStore(messenger), name)(*EXCHANGES[name][0], **named)


def ok(name: str, **fields: Any) -> Answering:
    return Answering(type=f"{EXCHANGES[name][1]['type']}_ok", **fields)


def test_a_program_can_be_asked_for_all_that_any_workload_needs():
    needs = {name for workload in WORKLOADS.values() for name in workload.needs}
    assert needs <= OFFERS
    assert needs == {*EXCHANGES, "attempt", "request"}


@pytest.mark.parametrize("name", EXCHANGES)
def test_an_operation_is_one_request_as_the_page_says(name):
    _, request, fields, result = EXCHANGES[name]
    messenger = ok(name, **fields)
    assert perform(name, messenger) == result
    assert messenger.asked == [request]
    (row,) = re.findall(rf"(?m)^\| `{name}` \| `{request['type']}` \|(.*)\|(.*)\|$", PAGE)
    named = [re.findall(r"`(\w+)`", cell) for cell in row]
    assert named == [[*request][1:], [*fields]]


@pytest.mark.parametrize(
    ("name", "messenger"),
    [
        *((name, Answering(type="done", **fields)) for name, (*_, fields, _) in EXCHANGES.items()),
        *((name, ok(name)) for name, (*_, fields, _) in EXCHANGES.items() if fields),
        ("add", ok("add", value=True)),
        ("add", ok("add", value="5")),
        ("txn", ok("txn", txn=DONE[:1])),
        ("txn", ok("txn", txn=[["append", "k", 7], DONE[1]])),
        ("txn", ok("txn", txn=[["r", "other", [7]], DONE[1]])),
        ("txn", ok("txn", txn=[DONE[0], ["append", "k", True]])),
        ("txn", ok("txn", txn=[["r", "k"], DONE[1]])),
        ("sql", ok("sql", rows=[1])),
        ("send", ok("send", offset=1.5)),
        ("read", ok("read", msgs={"other": []})),
        ("poll", ok("poll", msgs=[4])),
        ("watch", ok("watch", changes=[[]])),
    ],
)
def test_an_answer_of_the_wrong_shape_leaves_the_outcome_unknown(name, messenger):
    with pytest.raises(IndefiniteError, match=r"bad-completion: invalid response, .*: \{"):
        perform(name, messenger)


@pytest.mark.parametrize(
    ("code", "kind"),
    [(11, UnavailableError), (22, DefiniteError), (13, IndefiniteError), ("22", IndefiniteError)],
)
def test_the_code_of_an_error_decides_the_outcome(code, kind):
    with pytest.raises(kind):
        perform("cas", Answering(type="error", code=code))


def test_nothing_to_read_is_no_error():
    missing = Answering(type="error", code=20)
    assert perform("get", missing) is None
    assert perform("dequeue", missing) is None
    assert perform("read", ok("read", msgs={})) == []
    with pytest.raises(DefiniteError, match="not-found"):
        perform("delete", missing)


def test_an_attempt_tells_what_stood_in_the_way():
    refusing = AskedStore(Answering(type="error", code=22, value=[3]))
    assert refusing.attempt("cas", "k", 1, 2) == {"mismatch": [3]}
    assert refusing.attempt("add", "k", 1) == {"wrong-type": [3]}
    missing = AskedStore(Answering(type="error", code=20))
    assert missing.attempt("delete", "k") == {"not-found": None}
    assert missing.attempt("get", "k") == {"ok": None}
    with pytest.raises(IndefiniteError, match="lacks `value`"):
        AskedStore(Answering(type="error", code=22)).attempt("cas", "k", 1, 2)


def test_a_request_and_its_answer_pass_unchanged():
    messenger = Answering(type="error", code=22, more=1)
    assert AskedStore(messenger).request({"type": "x", "y": 1}) == messenger.answer
    assert messenger.asked == [{"type": "x", "y": 1}]
