"""What a run writes into its history about its own waits and doubts.

A remark is a `log` mark whose value has one of the fields of `Remark`. The history alone is
therefore enough to judge the run again.
"""

from collections.abc import Iterable, Iterator
from contextlib import suppress
from enum import StrEnum
from typing import Any, Final

import msgspec

from labrys.checkers.op import NEMESIS, Op
from labrys.checkers.text import counted

LOG: Final = "log"
"""The `f` of a remark."""


class Awaited(StrEnum):
    """What labrys can wait for."""

    START_UP = "start-up"
    RECOVERY = "recovery"
    WORK = "background work"


LIMIT_NAMES: Final = {
    Awaited.START_UP: "healthy_within_s",
    Awaited.RECOVERY: "healthy_within_s",
    Awaited.WORK: "eventually_within_s",
}


class EndOfWait(StrEnum):
    """How a wait ended."""

    IN_TIME = "in-time"
    AFTER_SKIPPING = "after-skipping"
    """A recovery ended within the limit, but only after labrys had skipped periodic timers."""
    TOO_LATE = "too-late"
    NEVER = "never"
    INTERRUPTED = "interrupted"


class Wait(msgspec.Struct, frozen=True):
    """A wait that went beyond the usual time limit."""

    awaited: Awaited
    ending: EndOfWait
    waited_s: float
    """Includes skipped time."""
    limit_s: float


class Creations(msgspec.Struct, frozen=True):
    """What became of the objects whose creation got no response."""

    checked: int
    absent: int
    unchecked: dict[str, int]
    """By reason."""


class Remark(msgspec.Struct, frozen=True, omit_defaults=True):
    """One remark."""

    skipped_ns: int = 0
    """The clocks of all machines were just put ahead by this much."""
    wait: Wait | None = None
    creations: Creations | None = None
    rounds: tuple[int, int] | None = None
    """How many rounds or moves had begun at the time limit, and how many were asked for."""

    def as_value(self) -> Any:
        """Return the value of its mark."""
        return msgspec.to_builtins(self)


def remarks_in(ops: Iterable[Op]) -> Iterator[tuple[int, Remark]]:
    """Yield the remarks of a history, each after its time."""
    for op in ops:
        if op.f == LOG and op.process == NEMESIS and isinstance(op.value, dict):
            with suppress(msgspec.ValidationError):  # a user's generator may log anything
                yield op.time, msgspec.convert(op.value, Remark)


def duration_text(seconds: float) -> str:
    """Return a duration in a fitting unit."""
    if seconds < 120:
        return counted(max(1, round(seconds)), "second")
    if seconds < 7200:
        return f"{seconds / 60:.0f} minutes"
    return f"{seconds / 3600:.1f}".removesuffix(".0") + " hours"
