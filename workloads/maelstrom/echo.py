"""The echo workload: a node sends back the text that it gets."""

from collections.abc import Iterable
from typing import Any, Final

import msgspec
from msgspec.structs import replace

from labrys.checkers.op import Op
from labrys.workloads.builtin.set import DistinctOps
from labrys.workloads.generator import Source, map_ops, relay, template
from labrys.workloads.keyed_workload import FINAL_RETRY_S
from labrys.workloads.lines.envelope import Messenger
from labrys.workloads.maelstrom.client import NEEDS, ask, client_of
from labrys.workloads.maelstrom.workload import NoOptions, assert_no_key, form_of_answers
from labrys.workloads.workload import Workload

_WRONG_BYTES_MAX: Final = 10_000
"""A longer wrong echo is reported by the client, so that it does not fill the history."""


def _perform(messenger: Messenger, op: Op) -> Any:
    def can_be_recorded(echo: Any) -> bool:
        return echo == op.value or len(msgspec.json.encode(echo)) <= _WRONG_BYTES_MAX

    return ask(messenger, "echo", echo=op.value).field("echo", "what was sent", can_be_recorded)


def _main_ops(options: NoOptions, concurrency: int) -> Source:
    def as_text(op: Op) -> Op:
        return replace(op, value=f"Text number {op.value}")

    return map_ops(as_text, DistinctOps("echo", read_share=0))


def _final_ops(options: NoOptions, concurrency: int, recorded: Iterable[Op]) -> Source:
    last = template("echo", "The last text")
    return relay([last], concurrency, by_all=1, pause_s=FINAL_RETRY_S)


ECHO = Workload(
    name="maelstrom-echo",
    description="strings are sent to the nodes, which must send them back",
    model="echo",
    reads=frozenset(),
    writes=frozenset({"echo"}),
    options=NoOptions,
    validate=lambda options, concurrency: None,
    generator=_main_ops,
    final_generator=_final_ops,
    client=client_of(_perform),
    needs=NEEDS,
    also_checked=form_of_answers,
    check_operation=assert_no_key,
)
