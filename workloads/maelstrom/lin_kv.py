"""The lin-kv workload: our register workload, with whole numbers as keys.

A read of a key that does not exist is an observation, so a store that forgets a key is found.
Maelstrom also sends a cas to such keys, and writes the value 0. Each key begins with both, and its
values are still distinct.
"""

from typing import Any, Final

from msgspec.structs import replace

from labrys.checkers.op import Op, OpType
from labrys.workloads.builtin.register import RegisterOps
from labrys.workloads.client import RefusedError
from labrys.workloads.generator import PENDING, Generator, Source, Step, template
from labrys.workloads.generator.context import Context, Thread
from labrys.workloads.keyed_workload import KeyedOptions, final_reads, keyed_ops, validate
from labrys.workloads.lines.envelope import Messenger
from labrys.workloads.maelstrom.client import NEEDS, ask, client_of
from labrys.workloads.maelstrom.workload import form_of_answers, number_of
from labrys.workloads.workload import Workload

_OPENING: Final = (template("cas", [0, 1]), template("write", 0), template("read"))
"""A program that takes a missing key for 0 accepts this cas."""
_LATER: Final = RegisterOps(fresh=2)


class LinKvOptions(KeyedOptions, frozen=True, forbid_unknown_fields=True):
    """Options of the lin-kv workload."""

    threads_per_key: int | None = None
    """How many workers share a key; must divide the concurrency. The default is all of them, so
    that every key is used at every node."""


class _Opening(Generator, frozen=True):
    """The first ops of a key, one after the other, and then those of the register workload.

    The other workers read meanwhile. Each op is sent once, so that a node which is down or cut off
    does not hold up the key for long.
    """

    done: int = 0
    running: Thread | None = None
    """The thread that performs the current op."""
    later: Generator = _LATER

    def op(self, ctx: Context) -> Step | None:
        process = ctx.free_process()
        if not isinstance(process, int):
            return PENDING, self
        if self.running is not None:
            return replace(template("read"), process=process, time=ctx.time), self
        op = replace(_OPENING[self.done], process=process, time=ctx.time)
        return op, replace(self, running=ctx.thread_of(process))

    def update(self, ctx: Context, event: Op) -> Generator:
        later = self.later.update(ctx, event)
        if event.type is OpType.INVOKE or ctx.thread_of(event.process) != self.running:
            return replace(self, later=later)
        return later if self.done + 1 == len(_OPENING) else _Opening(self.done + 1, None, later)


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
    return keyed_ops(shared, concurrency, lambda key: _Opening())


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
