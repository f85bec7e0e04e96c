"""What the workloads of one eventually consistent object share: its final reads."""

import math
from collections.abc import Iterable

import msgspec

from labrys.checkers.eventual.final_reads import ANNOUNCEMENT
from labrys.checkers.op import Op
from labrys.workloads.eventual.converging import quiet_reads
from labrys.workloads.generator import Source, mark


class EventualOptions(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """Options of every such workload."""

    converge_s: float = 10.0
    """The number of seconds without requests before each node gets its final read."""


def validate(options: EventualOptions, concurrency: int) -> None:
    """Raise ValueError for an option that is out of range."""
    if not 0 <= options.converge_s * 1e9 < math.inf:
        raise ValueError(f"converge_s must be 0 or more seconds, not {options.converge_s:g}")


def announced(ops: Source) -> Source:
    """Return the ops of the main phase, after a remark that none of their reads is a final one."""
    return [mark("log", ANNOUNCEMENT), ops]


def final_reads(options: EventualOptions, concurrency: int, recorded: Iterable[Op]) -> Source:
    """Return one read at every node after a quiet time, as in Maelstrom.

    Repeated reads would help a node to catch up: each read of `seq-kv` shows it a newer state.
    """
    return quiet_reads(options.converge_s)
