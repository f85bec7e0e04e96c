"""The options `level=eventual` and `converge_s` of the workloads that have them."""

import math
from collections.abc import Iterable
from typing import Final

from labrys.checkers.eventual.final_reads import ANNOUNCEMENT, EVENTUAL
from labrys.checkers.op import Op
from labrys.workloads import keyed_workload
from labrys.workloads.eventual.converging import converging_reads
from labrys.workloads.eventual.owed import Owed
from labrys.workloads.generator import Source, mark
from labrys.workloads.keyed_workload import KeyedOptions

CONVERGE_S: Final = 30.0


def level(options: KeyedOptions) -> str | None:
    """Return `eventual` if reads may be old; None leaves the model its own level."""
    return EVENTUAL if getattr(options, "level", None) == EVENTUAL else None


def validate(options: KeyedOptions, concurrency: int) -> None:
    """Raise ValueError, with advice, for options that cannot be combined."""
    keyed_workload.validate(options, concurrency)
    limit_s = getattr(options, "converge_s", None)
    if limit_s is None:
        return
    if level(options) is None:
        raise ValueError(
            "converge_s has an effect only with level=eventual: set that level, or remove "
            "converge_s"
        )
    if not 0 <= limit_s * 1e9 < math.inf:
        raise ValueError(f"converge_s must be 0 or more seconds, not {limit_s:g}")


def announced(options: KeyedOptions, ops: Source) -> Source:
    """Return the ops of the main phase, after a remark that none of their reads is a final one."""
    return ops if level(options) is None else [mark("log", ANNOUNCEMENT), ops]


def final_reads(
    nothing: Owed, options: KeyedOptions, concurrency: int, recorded: Iterable[Op]
) -> Source:
    """Return the final reads that the level calls for. A new key is owed `nothing`."""
    if level(options) is None:
        return keyed_workload.final_reads(options, concurrency, recorded)
    limit_s = getattr(options, "converge_s", None)
    return converging_reads(nothing, recorded, CONVERGE_S if limit_s is None else limit_s)
