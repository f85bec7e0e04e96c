"""The unique-ids workload: every node makes ids, which may be any JSON values."""

from collections.abc import Iterable
from typing import Any

from labrys.checkers.op import Op
from labrys.workloads._lines.envelope import Messenger
from labrys.workloads._maelstrom.client import NEEDS, ask, client_of
from labrys.workloads._maelstrom.workload import NoOptions, assert_no_key, form_of_answers
from labrys.workloads.generator import Source, relay, repeat, template
from labrys.workloads.keyed_workload import FINAL_RETRY_S
from labrys.workloads.workload import Workload


def _perform(messenger: Messenger, op: Op) -> Any:
    return ask(messenger, "generate").field("id", "other than null", lambda one: one is not None)


def _final_ops(options: NoOptions, concurrency: int, recorded: Iterable[Op]) -> Source:
    return relay([template("generate")], concurrency, by_all=1, pause_s=FINAL_RETRY_S)


GENERATED_IDS = Workload(
    name="maelstrom-unique-ids",
    description="the nodes generate ids; none may be given out twice",
    model="unique-ids",
    reads=frozenset(),
    writes=frozenset({"generate"}),
    options=NoOptions,
    validate=lambda options, concurrency: None,
    generator=lambda options, concurrency: repeat(template("generate")),
    final_generator=_final_ops,
    client=client_of(_perform),
    needs=NEEDS,
    also_checked=form_of_answers,
    check_operation=assert_no_key,
)
