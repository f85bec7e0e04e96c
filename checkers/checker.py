"""The checker: what it is given and what it must answer."""

import os
import traceback
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from datetime import datetime
from typing import Any, Protocol, TypeVar, runtime_checkable

import msgspec

from labrys.checkers.fault import FaultEvent
from labrys.checkers.history import ORDER, UNTIMED, Doubt, History, Operation
from labrys.checkers.status import Status
from labrys.checkers.verdict import Cause, CheckResult, Finding, Verdict
from labrys.checkers.wording import with_op_numbers

T = TypeVar("T")


class Spread(Protocol):
    """Calls a function with 0 to `count` - 1, on all cores, and yields the results in order."""

    def __call__(self, function: Callable[[int], T], count: int) -> Iterator[T]:
        """Spread the calls. Arguments stay in memory; only results travel between processes."""


class Limits(msgspec.Struct, frozen=True):
    """Budgets of a check. Reaching one ends in `unknown` and names it; it never ends in `valid`."""

    seconds: float = 300.0
    memory_mib: int = 4096
    moves: int = 50_000_000
    """Of the search for one key: unlike time and memory, the same on every machine."""
    clock: Callable[[], float] | None = None
    """Monotonic seconds, passed in so that checkers read no clock themselves; None: no deadline."""
    memory_used_mib: Callable[[], float] | None = None
    """Resident memory of this process; None: no memory bound."""
    started_at: float | None = None
    """From when the seconds count, by `clock`; None: each checker and each portion has them all."""


class Evidence(msgspec.Struct, frozen=True):
    """What a run left behind besides its history. All is optional: a bare history file has none."""

    faults: Sequence[FaultEvent] = ()
    """The lines of `faults.jsonl`, in order, with their fields as attributes."""
    planned_faults: tuple[str, ...] = ()
    """The fault kinds that the spec asked for: each must be seen to bite."""
    logs: Mapping[str, Sequence[str]] = {}
    """The lines of each node's log."""
    end_states: Mapping[str, Mapping[str, Any] | None] = {}
    """What each node said of itself at the end, after recovery; None: it did not answer."""
    limits: Limits = Limits()
    spread: Spread | None = None
    """How to use all cores; None: one after the other."""
    started_at: datetime | None = None
    """The wall clock time at time 0 of the history."""
    service_logs: Mapping[str, Sequence[str]] = {}
    """The logs of the compose services that are not nodes."""
    log_files: Mapping[str, Mapping[str, Sequence[str]]] = {}
    """The lines of a system's `log_files`, by node and by their path in the run."""
    leaders: Mapping[int, str] = {}
    """By the id of a fault: the node that was the leader when it began, if that is known."""
    standstills: Sequence[tuple[int, int]] = ()
    """The times in which labrys itself did not run, on the clock of the history."""
    operations: Callable[[], Iterable[Operation]] | None = None
    """Yields all operations, for a checker of the run that gets only the history's beginning."""
    statuses: Mapping[str, Sequence[Status]] = {}
    """By node: what `poll_raft_status` has returned, in order."""
    slow_files: Sequence[tuple[int, int]] = ()
    """The times in which a move slowed down the file operations of the nodes."""
    voters: Sequence[tuple[int, Sequence[str]]] = ()
    """Each new result of the system's `members`, with its time."""


class Checker(Protocol):
    """Judges a run. It does no I/O and uses no clock or randomness; see docs/checkers.md."""

    @property
    def name(self) -> str:
        """The name under `checkers` in results.json."""

    def check(self, history: History, evidence: Evidence) -> CheckResult:
        """Judge `history`. May raise: the caller turns an exception into `error`."""


class DataChecker(Checker, Protocol):
    """A checker of one kind of data, which can say beforehand whether a history is of that kind."""

    def assert_fits(self, history: History) -> None:
        """Raise `HistoryError` naming the first operation that is none of that kind."""

    def is_final(self, finding: Finding) -> bool:
        """Whether a history with this finding stays invalid, whatever happens later."""


@runtime_checkable
class KeyChecker(DataChecker, Protocol):
    """A checker that judges each key by itself."""

    def check_portions(self, portions: Iterable[History], evidence: Evidence) -> CheckResult:
        """Judge a history that comes in portions, each with all operations of some keys."""


def judged(checker: Checker, history: History, evidence: Evidence) -> CheckResult:
    """Judge `history`, and again as it can be read otherwise: a verdict has to stand both times."""
    result = checker.check(history, evidence)
    if result.verdict not in (Verdict.VALID, Verdict.INVALID):
        return result
    is_untimed = history.readings.get(ORDER) == UNTIMED
    doubts = history.doubts
    if is_untimed and not hasattr(checker, "needs_real_time"):  # it may go by the made-up order
        doubts += (_about_real_time(history),)
    for doubt in doubts:
        if doubt.only_invalid and result.verdict is Verdict.VALID:
            continue
        try:
            otherwise = doubt.other()
        except ValueError:
            continue  # it cannot be read so
        other = checker.check(otherwise, evidence)
        if other.verdict not in (result.verdict, Verdict.ERROR):  # an error: it does not fit so
            return CheckResult(
                Verdict.UNKNOWN,
                f"{result.verdict} or {other.verdict}: {doubt.reason}",
                hint=doubt.hint,
                findings=(*result.findings, *other.findings),
                cause=Cause.UNSUITABLE,
            )
    needs_time = getattr(checker, "needs_real_time", True)
    if result.verdict is Verdict.VALID and is_untimed and needs_time:
        return CheckResult(
            Verdict.UNKNOWN,
            f"{result.summary}; but the history has no invocations, so the real-time order is "
            "unknown",
            hint="choose a level that does not require real-time order, such as "
            "strong-session-serializable",
            cause=Cause.UNSUITABLE,
        )
    return result


def _about_real_time(history: History) -> Doubt:
    def at_once() -> History:
        events = [
            msgspec.structs.replace(op, process=number, index=-1)
            for is_end in (False, True)
            for number, operation in enumerate(history.operations)
            if (op := operation.completion if is_end else operation.invoke) is not None
        ]
        return History(events, monotonic=False)

    reason = "the history has no invocations, so the real-time order is unknown"
    return Doubt(reason, "record the invocations, or use list-append or rw-register", at_once, True)


def run_checker(checker: Checker, history: History, evidence: Evidence) -> CheckResult:
    """Run one checker; its own crash becomes its own `error` and leaves the others alone."""
    try:
        return run_within_memory(checker, history, evidence)
    except MemoryError:
        return CheckResult(
            verdict=Verdict.UNKNOWN,
            summary="reached the memory limit",
            hint="raise --check-memory (MiB), if the machine has more",
            cause=Cause.LIMIT,
        )


def run_within_memory(checker: Checker, history: History, evidence: Evidence) -> CheckResult:
    """Do the same, but raise MemoryError: the caller may know a way that needs less."""
    try:
        result = judged(checker, history, evidence)
        findings = tuple(map(with_op_numbers, result.findings))
        return msgspec.structs.replace(result, findings=findings) if findings else result
    except RecursionError:  # no bug: there is always a value that is nested too deeply
        return CheckResult(
            verdict=Verdict.ERROR,
            summary="a value is nested too deeply",
            hint="use less deeply nested values in the history",
        )
    except MemoryError:
        raise
    except Exception as crash:  # a checker's bug must not hide what its siblings found
        return CheckResult(
            verdict=Verdict.ERROR,
            summary=f"the {checker.name} checker failed: {type(crash).__name__}: {crash}",
            hint=_in_own_code(crash)
            or "this is a bug in labrys: please report it with the history file",
        )


def _in_own_code(crash: Exception) -> str | None:
    """Name the line of a user's model, checker or workload that a crash came from, if any."""
    standard_library = os.path.dirname(traceback.__file__)
    for frame, line in reversed(list(traceback.walk_tb(crash.__traceback__))):
        file, module = frame.f_code.co_filename, str(frame.f_globals.get("__name__"))
        is_library = file.startswith((standard_library, "<")) or "-packages/" in file
        if not is_library and not module.startswith("labrys."):
            return f"the mistake is in your code: {frame.f_code.co_qualname}, {file}:{line}"
    return None
