"""Checks a history file without a run, and says how it was read."""

import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager, suppress
from typing import Any

import msgspec

from labrys.checkers.catalogue import (
    Kind,
    checker_for,
    default_failed_cas,
    default_nil_read,
    has_start,
    levels_of,
    name_of,
    names,
)
from labrys.checkers.checker import DataChecker, Evidence, Limits
from labrys.checkers.formats.event_lines import EventFile
from labrys.checkers.formats.read import AUTO, INITIAL, detect_all
from labrys.checkers.formats.records.layout import USUAL, Layout
from labrys.checkers.history import History, HistoryError
from labrys.checkers.kinds import UNWRITTEN
from labrys.checkers.long.register import Unfit
from labrys.checkers.support.nil_reads import under_both_readings
from labrys.checkers.support.supplements import is_needless
from labrys.checkers.verdict import CheckResult, Verdict
from labrys.control.base.forking import spread
from labrys.control.errors import UsageError
from labrys.control.judging import judge
from labrys.control.judging.long import memory
from labrys.control.judging.long.strategies import judge_events


class Checked(msgspec.Struct, frozen=True):
    """The result for one path."""

    path: str
    verdict: Verdict
    readings: dict[str, Any]
    """How it was read: format, model and the choices that can change a verdict."""
    checkers: dict[str, CheckResult]
    errors: tuple[str, ...] = ()
    """Errors of labrys or the machine during the run, which checking again does not fix."""


class Reading(msgspec.Struct, frozen=True):
    """How to read files without a spec, and the limits of a check: the flags of the command."""

    model: Kind | None
    file_format: str
    initial: Any
    keyed: bool | None
    nil_read: str | None
    seconds: float
    memory_mib: int
    failed_cas: str | None = None
    level: str | None = None
    all_keys: bool = False
    moves: int = Limits().moves
    layout: Layout = USUAL
    starts_with_null: bool = False
    """Whether `--initial null` was given, which `initial` cannot tell from no flag."""
    supplements: tuple[DataChecker, ...] = ()
    """What else the workload checks in a file of labrys' own format."""
    assertions: DataChecker | None = None
    """Reports the assertions of a client that failed, if a workload is given."""
    _main: DataChecker | None = None
    """The workload's main checker, if `model` does not determine it."""
    has_default_level: bool = False
    """Whether the user has not chosen `level`, so that an exported run may."""
    has_default_time: bool = False
    """Whether the user has not chosen `seconds`, so that a long run may take longer."""

    def limits(self) -> Limits:
        """Return the limits of a check that begins now."""
        limits = judge.limits(self.seconds, self.memory_mib, self.moves)
        return msgspec.structs.replace(limits, started_at=time.monotonic())


def check_file(
    path: str, reading: Reading, joined: Sequence[str] = (), *, history: History | None = None
) -> Checked:
    """Check a file, and those `joined` with it. `history` is their content, if already read.

    Raises UsageError if it is no history of this kind, and OutOfMemory.
    """
    limits = reading.limits()
    with refusing(path):
        is_auto = reading.file_format == AUTO
        file_format = detect_all((path, *joined)) if is_auto else reading.file_format
        if reading.model is None:
            raise UsageError(
                f"{path}: the model of this history is not known: "
                f"add --workload, or --model with one of {', '.join(names())}"
            )
        events = EventFile(
            path,
            file_format,
            keyed=reading.keyed,
            layout=reading.layout,
            joined=joined,
            history=history,
        )
        has_initial = reading.initial is not None or reading.starts_with_null
        if not has_initial and reading.model == "kv" and file_format in INITIAL:
            with memory.limited(reading.memory_mib):
                if history is None:
                    memory.assert_fits(events.path)
                if not _reads_null(events.whole(keep=True)):
                    reading = msgspec.structs.replace(reading, initial=INITIAL[file_format])
        return _check(events, reading, limits)


def check_in_pieces(
    path: str, reading: Reading, more: Callable[[], bool] = lambda: False
) -> Checked:
    """Check a file event by event; the time limit is for an explanation.

    Raises Unfit if that is impossible, and OutOfMemory.
    """
    if reading.model is None:
        raise Unfit("its model is not known")
    with refusing(path):
        form = "jsonl" if reading.file_format == AUTO else reading.file_format
        events = EventFile(path, form, keyed=reading.keyed, more=more, layout=reading.layout)
        limits = judge.limits(reading.seconds, reading.memory_mib, reading.moves)
        return _check(events, reading, limits)


@contextmanager
def refusing(path: str) -> Iterator[None]:
    """Raise UsageError for what is wrong with the file."""
    try:
        yield
    except HistoryError as error:
        raise UsageError(str(error)) from error
    except OSError as error:
        raise UsageError(f"{error.filename or path}: cannot be read: {error.strerror}") from error


def _check(events: EventFile, reading: Reading, limits: Limits) -> Checked:
    assert reading.model is not None, "the caller has looked"
    level = _level_of_export(events)
    is_ours = events.form == "jsonl" or level is not None
    if level is not None:
        reading = _as_exported(reading, level)
    assert reading.model is not None, "it is the same"
    how = msgspec.structs.replace(
        reading,
        file_format=events.form,
        nil_read=reading.nil_read or default_nil_read(reading.model, events.form),
        failed_cas=reading.failed_cas or default_failed_cas(reading.model),
    )
    main = how._main or _checker(how)
    evidence = Evidence(limits=limits, spread=spread)

    def with_nil_read(nil_read: str) -> CheckResult:
        checker = _checker(msgspec.structs.replace(how, nil_read=nil_read))
        return judge_events(checker, events, evidence)

    is_nil_open = how.nil_read == "any" and reading.nil_read is None and how.initial is None
    with judge.no_collection():
        if is_nil_open and events.more is None:
            results = {main.name: under_both_readings(with_nil_read)}
        else:
            results = {main.name: judge_events(main, events, evidence)}
        readings, events.more = dict(events.readings), None
        supplements = how.supplements if is_ours else ()
        # A run would check the refusals that make a claim about the register.
        has_claims = how.model in ("register", "cas-register") and how.level != "eventual"
        has_claims &= reading.failed_cas is None
        has_claims &= how.nil_read == "absent" or is_nil_open
        if not supplements and has_claims and results[main.name].verdict is Verdict.VALID:
            supplements = _of_refusals(events, how.initial)
        for other in supplements:
            if not is_needless(other, results.values()):
                result = judge_events(other, events, evidence)
                if result.verdict is not Verdict.VALID or result.data:  # else it has nothing to say
                    results[other.name] = result
        if how.assertions and is_ours and _has_failed_assert(events):
            results[how.assertions.name] = judge_events(how.assertions, events, evidence)
    return _checked(events.name, how, readings, results)


def _level_of_export(events: EventFile) -> str | None:
    """Return None unless the file is an exported run; see `level_of_run`."""
    if events.form != "jepsen-edn" or events.more is not None:
        return None
    from labrys.checkers.formats.jepsen_edn import level_of_run

    with suppress(Unfit):
        return level_of_run(next(events.pieces(), b"").partition(b"\n")[0])
    return None


def _as_exported(reading: Reading, level: str) -> Reading:
    """Return the reading of the run that was exported, except for what the user has chosen."""
    assert reading.model is not None, "the caller has looked"
    levels = levels_of(reading.model)
    if reading.nil_read is None and default_nil_read(reading.model, "jsonl"):
        reading = msgspec.structs.replace(reading, nil_read="absent")
    if reading.has_default_level and level in levels and level != (reading.level or levels[0]):
        return msgspec.structs.replace(reading, level=level, supplements=())
    return reading


def _of_refusals(events: EventFile, initial: Any) -> tuple[DataChecker, ...]:
    if not _contains(events, "mismatch", "not-found"):
        return ()
    from labrys.checkers.responses.checker import Responses

    return (Responses(of_registers=True, initial=initial),)


def _has_failed_assert(events: EventFile) -> bool:
    from labrys.checkers.run.errors import FAILED_ASSERT

    return _contains(events, FAILED_ASSERT)


def _contains(events: EventFile, *codes: str) -> bool:
    """Look for error codes in the bytes, which is much faster than to read the events."""
    if events.history is not None:
        errors = {repr(op.error) for op in events.history.ops if op.error is not None}
        return any(code in error for error in errors for code in codes)
    pieces = (lines for name in (events.name, *events.joined) for lines in EventFile(name).pieces())
    texts = [code.encode() for code in codes]
    try:  # A single byte is found ten times as fast, and mostly one is missing.
        return any(
            all(map(lines.__contains__, text)) and text in lines
            for lines in pieces
            for text in texts
        )
    except Unfit:
        return True


def _checker(how: Reading) -> DataChecker:
    assert how.model is not None, "check_file has looked"
    return checker_for(
        how.model,
        initial=how.initial,
        nil_read=how.nil_read,
        failed_cas=how.failed_cas,
        level=how.level,
        all_keys=how.all_keys,
    )


def _checked(
    path: str, how: Reading, seen: dict[str, Any], checkers: dict[str, CheckResult]
) -> Checked:
    """Return the results with how the file was read, of which some was `seen` there."""
    assert how.model is not None, "check_file has looked"
    readings = {
        "format": how.file_format,
        "model": name_of(how.model),
        "initial": how.initial,
        "level": how.level or next(iter(levels_of(how.model)), None),
        "nil_read": how.nil_read,
        "failed_cas": how.failed_cas,
        **how.layout.readings(),
        **seen,
    }
    keeps_null = {"initial"} if has_start(how.model) else set()
    readings = {
        name: value for name, value in readings.items() if value is not None or name in keeps_null
    }
    if "initial" in readings and how.initial is None:
        checkers = {name: _with_initial(result) for name, result in checkers.items()}
    return Checked(path, judge.conclude_verdict(checkers, failed=False), readings, checkers)


def _with_initial(result: CheckResult) -> CheckResult:
    """Add a hint if a read found a value that may be from before the history."""
    is_unwritten = any(finding.kind == UNWRITTEN for finding in result.findings)
    if not is_unwritten or (result.verdict is Verdict.UNKNOWN and result.hint):
        return result
    hint = (
        "if the value that was read existed before the history began, declare it with --initial "
        "JSON"
    )
    return msgspec.structs.replace(result, hint=hint)


def _reads_null(history: History) -> bool:
    """Whether a client found no value under a key: then the initial value was not an empty
    string."""
    return any(one.is_ok and one.value is None and one.f == "get" for one in history.operations)
