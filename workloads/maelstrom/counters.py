"""The g-counter and pn-counter workloads: one counter, whose sum all nodes have in the end."""

from functools import partial
from typing import Any

from labrys.checkers.eventual.final_reads import EVENTUAL
from labrys.checkers.op import Op
from labrys.workloads.generator import mix, repeat, template
from labrys.workloads.lines.envelope import Messenger
from labrys.workloads.maelstrom import eventual
from labrys.workloads.maelstrom.client import NEEDS, ask, client_of, is_whole
from labrys.workloads.maelstrom.workload import assert_no_key, form_of_answers
from labrys.workloads.workload import Workload


def _perform(messenger: Messenger, op: Op) -> Any:
    if op.f == "read":
        return ask(messenger, "read").field("value", "a whole number", is_whole)
    ask(messenger, "add", delta=op.value)
    return op.value


def _check_operation(may_fall: bool, op: Op) -> None:
    assert_no_key(op)
    if op.f == "add" and not (is_whole(op.value) and (may_fall or op.value >= 0)):
        raise ValueError(
            f"value {op.value!r}: must be a whole number{', 0 or more' * (not may_fall)}"
        )


def _counter(name: str, description: str, deltas: range) -> Workload[eventual.EventualOptions]:
    adds = mix(*(repeat(template("add", delta)) for delta in deltas))
    ops = eventual.announced(mix(adds, repeat(template("read"))))
    return Workload(
        name=name,
        description=description,
        model="counter",
        reads=frozenset({"read"}),
        writes=frozenset({"add"}),
        options=eventual.EventualOptions,
        validate=eventual.validate,
        generator=lambda options, concurrency: ops,
        final_generator=eventual.final_reads,
        client=client_of(_perform),
        needs=NEEDS,
        level=lambda options: EVENTUAL,
        also_checked=form_of_answers,
        check_operation=partial(_check_operation, deltas.start < 0),
    )


G_COUNTER = _counter(
    "maelstrom-g-counter",
    "adds values from 0 to 4 to one counter; in the end every node must have the sum",
    range(5),
)
PN_COUNTER = _counter(
    "maelstrom-pn-counter",
    "adds values from -5 to 4 to one counter; in the end every node must have the sum",
    range(-5, 5),
)
