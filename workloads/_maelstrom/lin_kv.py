"""The lin-kv workload: our register workload, with whole numbers as keys.

A read of a key that does not exist is an observation, so a store that forgets a key is found. A cas
expects a value that was seen, so it never goes to a key that does not exist yet: whether it would
create one does not matter.
"""

from typing import Any

from labrys.checkers.op import Op
from labrys.workloads._lines.envelope import Messenger
from labrys.workloads._maelstrom.client import NEEDS, ask, client_of
from labrys.workloads._maelstrom.workload import form_of_answers, number_of
from labrys.workloads.client import RefusedError
from labrys.workloads.generator import Source
from labrys.workloads.keyed_workload import KeyedOptions, final_reads, keyed_ops, validate
from labrys.workloads.register import RegisterOps
from labrys.workloads.workload import Workload


class LinKvOptions(KeyedOptions, frozen=True, forbid_unknown_fields=True):
    """Options of the lin-kv workload."""

    threads_per_key: int | None = None
    """How many workers share a key; must divide the concurrency. The default is all of them, so
    that every key is used at every node."""


def _perform(messenger: Messenger, op: Op) -> Any:
    key = number_of(op.key, "k")
    match op.f:
        case "read":
            return _read(messenger, key)
        case "write":
            ask(messenger, "write", key=key, value=op.value)
        case _:
            ask(messenger, "cas", key=key, **{"from": op.value[0], "to": op.value[1]})
    return op.value


def _read(messenger: Messenger, key: int) -> Any:
    try:
        return ask(messenger, "read", key=key).field("value")
    except RefusedError as error:
        if error.code != "not-found":
            raise
        return None


def _main_ops(options: LinKvOptions, concurrency: int) -> Source:
    shared = KeyedOptions(options.ops_per_key, options.threads_per_key or concurrency)
    return keyed_ops(shared, concurrency, lambda key: RegisterOps())


def _check_operation(op: Op) -> None:
    number_of(op.key, "k")
    if op.f == "cas" and not (isinstance(op.value, list) and len(op.value) == 2):
        raise ValueError(f"value {op.value!r}: must be [expected, new]")


LIN_KV: Workload[LinKvOptions] = Workload(
    name="maelstrom-lin-kv",
    description="reads, writes and cas on many registers; linearizable per key",
    model="cas-register",
    reads=frozenset({"read"}),
    writes=frozenset({"write", "cas"}),
    options=LinKvOptions,
    validate=validate,
    generator=_main_ops,
    final_generator=final_reads,
    client=client_of(_perform),
    needs=NEEDS,
    also_checked=form_of_answers,
    check_operation=_check_operation,
)
