"""The unique-ids workload: every node makes ids, which may be any JSON values."""

from typing import Any

from msgspec.structs import replace

from labrys.checkers.op import Op
from labrys.workloads.builtin.unique_ids import UNIQUE_IDS
from labrys.workloads.lines.envelope import Messenger
from labrys.workloads.maelstrom.client import NEEDS, ask, client_of
from labrys.workloads.maelstrom.workload import NoOptions, assert_no_key, form_of_answers


def _perform(messenger: Messenger, op: Op) -> Any:
    return ask(messenger, "generate").field("id", "other than null", lambda one: one is not None)


GENERATED_IDS = replace(
    UNIQUE_IDS,
    name="maelstrom-unique-ids",
    description="the nodes generate ids; none may be given out twice",
    options=NoOptions,
    sessions=lambda options: False,
    client=client_of(_perform),
    needs=NEEDS,
    also_checked=form_of_answers,
    check_operation=assert_no_key,
)
