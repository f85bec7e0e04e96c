"""Judges a history file in pieces: one that does not fit into memory, or one that still grows."""

import time
from collections import deque
from collections.abc import Callable, Iterator
from itertools import islice
from pathlib import Path
from typing import Any, Final

import msgspec

from labrys.checkers.catalogue import Kind, checker_for
from labrys.checkers.history import History
from labrys.checkers.linearizability.object_history import Reading, Subject
from labrys.checkers.live.register import Violated
from labrys.checkers.live.stream import Stream, stream_for
from labrys.checkers.models import MODELS
from labrys.checkers.op import Op, OpDecoder
from labrys.checkers.verdict import CheckResult, Finding, Verdict, vacuous
from labrys.control.judging import judge
from labrys.control.judging.event_lines import decoded, opened, whole_lines, with_invocations

_EXPLAINED_MAX: Final = 200_000
"""A violation of a register with more events is told without a search for the best explanation."""
_EXPLAINING_S: Final = 60.0
_EXPLAINING_MIB: Final = 1024


class HowRead(msgspec.Struct, frozen=True):
    """What the events of a file mean."""

    model: Kind
    initial: Any
    nil_read: str | None
    failed_cas: str | None


def judge_in_pieces(
    path: Path, how: HowRead, seconds: float, more: Callable[[], bool] = lambda: False
) -> CheckResult:
    """Judge the registers of a file of JSON lines, which are not kept.

    At the end of the file, `more` says whether to look for further events. Raises Unfit if this
    history can only be judged as a whole, and OSError.
    """
    stream = stream_for(**msgspec.structs.asdict(how))
    deadline = time.monotonic() + seconds
    for op in _events(path, more):
        try:
            stream.see(op)
        except Violated as violated:
            result = _explained(path, how, violated, stream, op.value)
            return msgspec.structs.replace(result, summary=_summary(stream, "not linearizable"))
        if stream.operations % 4096 == 0 and time.monotonic() > deadline:
            return CheckResult(
                Verdict.UNKNOWN,
                f"reached the time limit after {stream.operations:,} operations",
                hint="raise --check-timeout",
            )
    if not stream.observed:
        return vacuous("nothing was ever observed: no read succeeded")
    return CheckResult(Verdict.VALID, _summary(stream, "linearizable"))


def _events(path: Path, more: Callable[[], bool]) -> Iterator[Op]:
    """Yield the events of a file of JSON lines. Raises Unfit for another format."""
    decode = OpDecoder().decode_lines
    with opened(path) as file:
        for lines in whole_lines(file, more):
            yield from decoded(lines, decode)


def _explained(
    path: Path, how: HowRead, violated: Violated, stream: Stream, value: Any
) -> CheckResult:
    """Read the file again for the events of the wrong register, and explain them as usual.

    Of a register with very many, only those that show the violation are told, and who wrote the
    `value` that was found.
    """
    events: deque[Op] = deque(maxlen=_EXPLAINED_MAX + 1)
    named: list[Op] = []
    for op, invoke in with_invocations(islice(_events(path, lambda: False), stream.events)):
        if invoke.key == stream.key:
            events.append(op)
            is_writer = invoke.value is not None and invoke.value == value
            if is_writer or invoke.index in violated.ops:
                named.append(op)
    if len(events) <= _EXPLAINED_MAX:
        checker = checker_for(**msgspec.structs.asdict(how))
        budget = judge.limits(_EXPLAINING_S, _EXPLAINING_MIB)
        return judge.judge_history(checker, History(events), budget)[checker.name]
    assert isinstance(how.model, str), "only those can be judged in pieces"
    subject = Subject(Reading(MODELS[how.model]()), History(named).operations, stream.key)
    message = "\n".join(
        [
            f"{subject.name()} is not linearizable: {violated}",
            *(f"  {subject.told(number)}" for number in range(len(subject.kept))),
        ]
    )
    finding = Finding(message, ops=violated.ops, key=stream.key)
    return CheckResult(Verdict.INVALID, "not linearizable", findings=(finding,))


def _summary(stream: Stream, what: str) -> str:
    keys = f"{stream.keys:,} keys, " if stream.keys > 1 else ""
    return f"{what}: {keys}{stream.operations:,} operations"
