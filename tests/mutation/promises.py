"""What each workload promises to find, stated as the lies that it allows and the reason for each.

A workload that is not listed here allows no lie.
"""

from collections.abc import Callable, Mapping, Sequence
from typing import Any, NamedTuple

from tests.mutation import marked
from tests.mutation.model import BUILT_IN, Model
from tests.mutation.oracle import Exchange
from tests.mutation.services import SERVICE, fits_assertions, fits_model
from tests.mutation.store import Connection, Store

from labrys.control.systems.clients.marked import as_called
from labrys.control.systems.process_system import Access
from labrys.workloads.registry import WORKLOADS
from labrys.workloads.workload import Workload


class Promise(NamedTuple):
    workload: Workload[Any]
    allows: Mapping[str, str] = {}
    """The reason for each allowed lie. `LIE:CALL` allows a lie for one kind of call only."""
    options: Mapping[str, Any] = {}
    is_eventual: bool = False
    """Whether only the final reads have to be up to date."""
    nodes: tuple[str, ...] = ("n1", "n2", "n3")
    renamed: Mapping[str, str] = {}
    """The calls of the model that stand for some methods of the connection."""
    atomic_parts: Callable[[Exchange], list[Exchange]] = lambda exchange: [exchange]
    """Splits a call whose parts need not take effect at the same moment."""
    model: Model = BUILT_IN
    connection: Callable[[Store, Workload[Any], Mapping[str, str]], Any] = Connection
    oracle: Callable[[Sequence[Exchange], str | None], bool | None] | None = None
    """Decides whether the calls on a key keep a promise that is not just linearizability."""


def _because(reason: str, *lies: str) -> dict[str, str]:
    return dict.fromkeys(lies, reason)


def _of(name: str, allows: Mapping[str, str], **more: Any) -> Promise:
    return Promise(WORKLOADS[name], allows, **more)


def _eventual(name: str, allows: Mapping[str, str], **more: Any) -> Promise:
    options = {"converge_s": 2} | ({} if name.startswith("maelstrom") else {"level": "eventual"})
    return _of(name, _BEHIND | allows, options=options, is_eventual=True, **more)


def _marked(workload: Any, allows: Mapping[str, str]) -> Promise:
    return Promise(
        workload,
        _because("Results are compared with ==, for which 1 is true.", "boolean") | allows,
        options={"ops_per_key": 20},
        model=SERVICE,
        connection=lambda store, *_: as_called(workload.marked(store), Access(1.0)),
        oracle=fits_model if workload.promise.model else fits_assertions,
    )


def _for_each_log(exchange: Exchange) -> list[Exchange]:
    """Split a request of the kafka workload, in which each log is served by itself."""
    (f, subjects, *_), (code, value), op = exchange
    if f == "send":
        return [exchange]
    parts = []
    for place, subject in enumerate(subjects):
        log = subject if f == "marks" else subject[0]
        answer = value and tuple(part for part in value if part[0] == log)
        parts.append(
            Exchange((f, (subject,)), (code, answer), op._replace(index=(op.index, place)))
        )
    return parts


_UNORDERED = _because("The elements have no order.", "reordered")
_LATE = _because("Nothing says how soon a write can be read.", "stale", "empty")
_BEHIND = _because(
    "A replica may lack any write until the nodes have converged.",
    *("stale", "empty", "hole", "reordered", "untrue-not-found"),
)
_NO_TYPES = _because(
    "Maelstrom has no error for a wrong type, so the node only reports a failure.",
    "untrue-wrong-type",
)
_AS_SET = _NO_TYPES | _because("Maelstrom reads the list as a set.", "duplicated", "write-twice")
_NO_ID = _because(
    "The client may have dropped the id, so the run is an error.", "empty:create", "empty:sell"
)
_CRASHES = _because("The invariant cannot add a text, so the run is unknown.", "garbled:audit")

PROMISES = {name: Promise(workload) for name, workload in WORKLOADS.items()} | {
    "set": _of("set", _UNORDERED, renamed={"append": "insert"}),
    "bank": _of("bank", _because("A balance is a sum, in any order.", "reordered")),
    "bookings": _of("bookings", _UNORDERED),
    "messages": _of(
        "messages",
        _UNORDERED
        | _because("A broker may have nothing to deliver at the moment.", "empty")
        | _because("Delivery is at least once.", "write-lost:dequeue", "write-twice:enqueue"),
    ),
    "log": _of(
        "log",
        _LATE
        | _because(
            "The members of a group get its messages in any order, and at least once.",
            *("hole:poll", "duplicated:poll", "reordered:poll"),
        )
        | _because("The group did receive these messages.", "failed-but-done:commit"),
    ),
    "watch": _of("watch", _LATE),
    "set/eventual": _eventual("set", {}, renamed={"append": "insert"}),
    "counter/eventual": _eventual("counter", {}, renamed={"add": "increase"}),
    # With several nodes, any write may win. With one node, the last write has to.
    "read-write/eventual": _eventual("read-write", {}, nodes=("n1",)),
    "maelstrom-broadcast": _eventual("maelstrom-broadcast", _AS_SET),
    "maelstrom-g-set": _eventual("maelstrom-g-set", _AS_SET),
    "maelstrom-g-counter": _eventual("maelstrom-g-counter", _NO_TYPES),
    "maelstrom-pn-counter": _eventual("maelstrom-pn-counter", _NO_TYPES),
    "maelstrom-txn-list-append": _of("maelstrom-txn-list-append", _NO_TYPES),
    "maelstrom-unique-ids": _of(
        "maelstrom-unique-ids",
        _NO_TYPES
        | _because(
            "An id may be any value that is not given out twice.",
            *("invented", "too-high", "too-low", "garbled", "boolean"),
            *("write-twice", "failed-but-done"),
        ),
    ),
    "maelstrom-kafka": _of(
        "maelstrom-kafka",
        _LATE
        | _because(
            "A node may list an older committed offset.", "write-lost:mark", "too-low:marks"
        ),
        atomic_parts=_for_each_log,
    ),
    "marked/cards": _marked(marked.CARDS, _CRASHES),
    "marked/products": _marked(marked.PRODUCTS, _NO_ID),
    "marked/pools": _marked(marked.POOLS, {}),
    "marked/vouchers": _marked(marked.VOUCHERS, _NO_ID | _CRASHES),
}
