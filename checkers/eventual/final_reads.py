"""Which reads of a key are its final ones: those that eventual consistency is judged by.

Any other read may be old. Three kinds of histories tell them in three ways:

- A run at the level `eventual` repeats its final reads. Each is invoked with a `Round` as its
  value, which names the nodes that have to answer and says whether the waiting is over.
- In other runs they are the reads after the mark of the final phase.
- In a history without that mark they are the last reads after the last write.
"""

from collections.abc import Sequence
from typing import Final, NamedTuple

import msgspec

from labrys.checkers.history import FINAL, FOREVER, HEAL, History, Operation

EVENTUAL: Final = "eventual"
LINEARIZABLE: Final = "linearizable"
ANNOUNCEMENT: Final = {"level": EVENTUAL}
"""The value of the remark with which a run begins whose final reads will be repeated."""


class Round(msgspec.Struct, frozen=True):
    """The value with which a repeated final read is invoked."""

    nodes: tuple[str, ...]
    """All that are asked."""
    last: bool
    """Whether the limit has passed, so that what the answer lacks is missing for good."""


class FinalReads(NamedTuple):
    """The end of one key."""

    reads: Sequence[Operation]
    """The last answer of each node."""
    binding: Sequence[Operation]
    """Those of them after which nobody would have waited any longer."""
    asked: Sequence[str] | None = None
    """The nodes that had to answer; None if the reads were not repeated."""


def final_phase(history: History) -> int | None:
    """Return the index from which reads are final: FOREVER if the run ended before that.

    None if the history does not say.
    """
    marks = {str(mark.value): mark.index for mark in history.phases.marks}
    if FINAL in marks:
        return marks[FINAL]
    is_announced = any(not op.is_client and op.value == ANNOUNCEMENT for op in history.ops)
    return FOREVER if is_announced or HEAL in marks else None


def final_reads(operations: Sequence[Operation], since: int | None) -> FinalReads:
    """Return the final reads among the operations of a key; `since` is the `final_phase`."""
    reads = [one for one in operations if one.f == "read"]
    rounds = {read.call: found for read in reads if (found := _round_of(read)) is not None}
    if rounds:
        last = last_of_each([read for read in reads if read.call in rounds])
        asked = next(iter(rounds.values())).nodes
        return FinalReads(last, [read for read in last if rounds[read.call].last], asked)
    if since is not None:
        last = last_of_each([read for read in reads if read.call > since])
        return FinalReads(last, last)
    writes = [one for one in operations if one.f != "read" and not one.is_fail]
    quiet = max((one.ret or one.call for one in writes), default=-1)
    last = last_of_each([read for read in reads if read.call > quiet])
    if not _is_everybody(last, operations):
        # A process that stopped reading may have talked to the same node as a later one.
        last = [read for read in last if (read.ret or 0) > last[-1].call]
    return FinalReads(last, last)


def _round_of(read: Operation) -> Round | None:
    if not isinstance(read.invoke.value, dict):
        return None
    try:
        return msgspec.convert(read.invoke.value, Round)
    except msgspec.ValidationError:
        return None  # a value of somebody else's


def last_of_each(reads: Sequence[Operation]) -> list[Operation]:
    """Return the last successful read of each node, or else process, in order of invocation."""
    last = {read.invoke.node or read.process: read for read in reads if read.is_ok}
    return sorted(last.values(), key=lambda read: read.call)


def _is_everybody(last: Sequence[Operation], operations: Sequence[Operation]) -> bool:
    """Whether the `last` reads stand for nodes: they name them, or no client is without one."""
    if all(read.invoke.node is not None for read in last):
        return True
    latest = {one.process: one for one in operations}
    living = {process for process, one in latest.items() if not one.is_info}
    return living == {read.process for read in last}
