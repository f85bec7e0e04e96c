"""Checks a history file without a run: as columns, as a whole, or event by event."""

from collections.abc import Callable
from pathlib import Path
from typing import Any, Final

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
from labrys.checkers.checker import DataChecker, Limits
from labrys.checkers.formats.read import AUTO, INITIAL, detect, read_any, with_line
from labrys.checkers.history import History, HistoryError
from labrys.checkers.linearizability.checker import Linearizable
from labrys.checkers.live.register import Unfit
from labrys.checkers.verdict import CheckResult, Verdict
from labrys.checkers.wording import UNWRITTEN
from labrys.control.errors import UsageError
from labrys.control.judging import judge, memory
from labrys.control.judging.in_columns import judge_in_columns
from labrys.control.judging.in_pieces import HowRead, judge_in_pieces

_IN_PIECES: Final = "jsonl"
"""The format of histories that need not be read as a whole."""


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


def check_file(path: str, reading: Reading) -> Checked:
    """Check a file. Raises UsageError if it is no history of this kind."""
    try:
        file_format = detect(path) if reading.file_format == AUTO else reading.file_format
        if reading.model is None:
            raise UsageError(
                f"{path}: the model of this history is not known: "
                f"add --workload, or --model with one of {', '.join(names())}"
            )
        how = msgspec.structs.replace(
            reading,
            file_format=file_format,
            nil_read=reading.nil_read or default_nil_read(reading.model, file_format),
            failed_cas=reading.failed_cas or default_failed_cas(reading.model),
        )
        return _in_columns(path, how) or _as_a_whole(path, how)
    except HistoryError as error:
        raise UsageError(str(error)) from error
    except OSError as error:
        raise UsageError(f"{path}: cannot be read: {error.strerror}") from error


def _in_columns(path: str, how: Reading) -> Checked | None:
    """Check a file without keeping its operations; None if it is no plain history of registers."""
    main = _checker(how)
    if how.file_format != _IN_PIECES or how.keyed or how.nil_read == "any":
        return None  # what a read of null does not say is told with its operations
    if not isinstance(main, Linearizable):
        return None
    try:
        with judge.no_collection():
            found = judge_in_columns(Path(path), main, _budget(how))
    except Unfit:
        return None
    return _checked(path, how, {"torn": found.torn}, {main.name: found.result})


def _as_a_whole(path: str, how: Reading) -> Checked:
    memory.assert_fits(Path(path))
    history = read_any(path, how.file_format, keyed=how.keyed)
    if how.initial is None and how.model == "kv" and not _reads_null(history):
        how = msgspec.structs.replace(how, initial=INITIAL.get(how.file_format))
    main = _checker(how)
    try:
        main.assert_fits(history)
    except HistoryError as error:
        raise with_line(path, how.file_format, history, error) from error
    except RecursionError as error:
        raise HistoryError(f"{path}: a value is nested too deeply") from error
    except Exception as error:
        if isinstance(how.model, str):
            raise
        from labrys.control.systems.own_file import in_words

        raise UsageError(f"{in_words(error)}, of {path}") from error
    checkers = judge.judge_history(main, history, _budget(how))
    return _checked(path, how, {"torn": history.torn, **history.readings}, checkers)


def check_in_pieces(
    path: str, reading: Reading, more: Callable[[], bool] = lambda: False
) -> Checked:
    """Check a file event by event. Raises Unfit if that is impossible."""
    if reading.model is None or reading.keyed:
        raise Unfit("only registers can be, with the key of each event in its field")
    how = HowRead(
        reading.model,
        reading.initial,
        reading.nil_read or default_nil_read(reading.model, _IN_PIECES),
        reading.failed_cas,
    )
    try:
        with judge.no_collection():
            result = judge_in_pieces(Path(path), how, reading.seconds, more)
    except HistoryError as error:
        raise UsageError(f"{path}: {error}") from error
    except OSError as error:
        raise UsageError(f"{path}: cannot be read: {error.strerror}") from error
    readings = {
        "format": _IN_PIECES,
        "model": name_of(reading.model),
        "initial": reading.initial,
        "nil_read": how.nil_read,
        "in_pieces": True,
    }
    return Checked(path, result.verdict, readings, {Linearizable.name: result})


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


def _budget(how: Reading) -> Limits:
    return judge.limits(how.seconds, how.memory_mib, how.moves)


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
    if not any(finding.message.startswith(UNWRITTEN) for finding in result.findings):
        return result
    hint = "if that value was there before the history began, set it with --initial JSON"
    return msgspec.structs.replace(result, hint=hint)


def _reads_null(history: History) -> bool:
    """Whether a client found no value under a key: then the initial value was not an empty
    string."""
    return any(one.is_ok and one.value is None and one.f == "get" for one in history.operations)
