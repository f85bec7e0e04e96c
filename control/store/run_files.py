"""What a run left behind, read as leniently as possible.

Judging a run needs a sound history; looking at one does not. A report matters most for the runs
that went wrong, so nothing in here raises for a missing or damaged file: what can be read is
returned, and what cannot becomes a notice for the page.
"""

from collections.abc import Iterator, Sequence
from contextlib import suppress
from datetime import datetime
from pathlib import Path
from typing import Any, Final, TypeVar

import msgspec
import yaml

from labrys.checkers.fault import FaultEvent
from labrys.checkers.formats.packed import stored_path
from labrys.checkers.formats.text_file import pieces_of
from labrys.checkers.long.long_history import LongHistory, is_long
from labrys.checkers.long.pairing import numbered
from labrys.checkers.op import Op, OpDecoder
from labrys.checkers.verdict import Verdict
from labrys.control.base.stored_file import read_stored, versions
from labrys.control.spec.project.tested import TESTED, read_tested
from labrys.control.spec.yaml_file import load_yaml
from labrys.control.store import run_state
from labrys.control.store.files.log_times import wall_time
from labrys.control.store.results import Results, decode_results
from labrys.control.store.timed_logs import NodeLog, timed_logs

T = TypeVar("T")

SPEC_VALUES_MAX: Final = 2_000_000
LEDGER_BYTES_MAX: Final = 1 << 20
"""A longer ledger is not held in memory."""
LOG_LINES_MAX: Final = 2_000
"""Lines kept of each log file: the last ones."""


class RunFiles(msgspec.Struct, frozen=True):
    """One run directory in memory."""

    path: Path
    spec: dict[str, Any] = {}
    results: Results = Results()
    ops: Sequence[Op] | LongHistory = ()
    """Every event that could be read, numbered. Those of a long run are read whenever needed."""
    faults: "Sequence[FaultEvent] | LongLedger" = ()
    logs: tuple[NodeLog, ...] = ()
    zero: datetime | None = None
    """Wall time at time 0 of the history."""
    goes_on: bool = False
    """Whether the run is still being recorded, so that it has no results yet."""
    notices: tuple[str, ...] = ()
    """What is missing or damaged, one sentence each."""
    what_was_tested: tuple[str, ...] = ()
    """Commit, programs and images, one line each."""
    read_as: dict[str, Any] | None = None
    """If `path` is a history file instead of a run directory: how the file was read."""


def read_run(path: Path, *, with_logs: bool = True, with_ops: bool = True) -> RunFiles:
    """Read the run directory at `path`. Missing and damaged parts end up in `notices`."""
    notices: list[str] = []
    faults = _read_faults(path / "faults.jsonl", notices)
    goes_on = run_state.goes_on(path)
    results = _read_results(path / "results.json", goes_on, notices)
    zero = wall_time(results.started_at or "")
    run = RunFiles(
        path=path,
        spec=read_spec(path / "test.yaml", results.rerun, notices),
        results=results,
        ops=_read_ops(path / "history.jsonl", notices) if with_ops else (),
        faults=faults,
        zero=zero,
        goes_on=goes_on and results.verdict is None,
        what_was_tested=_what_was_tested(path, notices),
    )
    logs = _read_logs(run, notices) if with_logs else ()
    return msgspec.structs.replace(run, logs=logs, notices=tuple(notices))


def with_logs(run: RunFiles) -> RunFiles:
    """Add the logs to a run that was read without them."""
    logs = run.logs or _read_logs(run, [])
    return msgspec.structs.replace(run, logs=logs)


class LongLedger:
    """The faults of a long run, read whenever needed."""

    def __init__(self, path: Path) -> None:
        self._path = path

    def __iter__(self) -> Iterator[FaultEvent]:
        return _decoded_lines(self._path, FaultEvent, [])


def _read_faults(path: Path, notices: list[str]) -> Sequence[FaultEvent] | LongLedger:
    with suppress(OSError):
        if path.stat().st_size > LEDGER_BYTES_MAX:
            for _ in _decoded_lines(path, FaultEvent, notices):
                pass  # for its notices
            return LongLedger(path)
    return tuple(_decoded_lines(path, FaultEvent, notices))


def _read_ops(path: Path, notices: list[str]) -> Sequence[Op] | LongHistory:
    try:
        if stored_path(path).is_file() and is_long(path):
            return LongHistory(path, broken={})
    except OSError as error:
        notices.append(f"{path.name} cannot be read ({error.strerror}): no operation is known")
        return ()
    with suppress(OSError, msgspec.DecodeError, UnicodeDecodeError, RecursionError):
        text = read_stored(path)
        if text.endswith(b"\n"):
            decode = OpDecoder().decode_lines
            return tuple(numbered(op for piece in pieces_of(text) for op in decode(piece)))
    return tuple(numbered(_decoded_lines(path, Op, notices)))  # which tells what is wrong


def _read_results(path: Path, goes_on: bool, notices: list[str]) -> Results:
    why = (
        "the run is still in progress"
        if goes_on
        else "the run did not finish, so there is no verdict"
    )
    data = _read_bytes(path, notices, why)
    if data is None:
        return Results()
    try:
        return decode_results(data)
    except (msgspec.DecodeError, UnicodeDecodeError, RecursionError) as error:
        notices.append(
            f"results.json is damaged ({error}){_versions(path)}, so its contents are not shown"
        )
    try:
        # Save the one fact that matters most, if the rest is what is broken.
        verdict = msgspec.json.decode(data)["verdict"]
        return Results(verdict=Verdict(verdict))
    except (msgspec.DecodeError, KeyError, TypeError, ValueError, RecursionError):
        return Results()


def _what_was_tested(path: Path, notices: list[str]) -> tuple[str, ...]:
    tested = read_tested(path)
    if tested is None and (path / TESTED).exists():
        notices.append(f"{TESTED} is damaged{_versions(path / TESTED)}: what was tested is unknown")
    return () if tested is None else tuple(tested.in_words())


def read_spec(path: Path, rerun: str | None, notices: list[str]) -> dict[str, Any]:
    if rerun is not None and not rerun.startswith("labrys ") and not path.exists():
        return {}  # a test with a cluster is code, which runs in pytest or a script
    data = _read_bytes(path, notices, "the spec of the test is unknown")
    if data is None:
        return {}
    try:
        return spec_fields(data)
    except ValueError as error:
        notices.append(f"test.yaml is damaged: {error}{_versions(path)}")
        return {}


def spec_fields(content: bytes) -> dict[str, Any]:
    """Return what a test.yaml says, whether a test can be made of it or not. Raises ValueError."""
    try:
        spec = load_yaml(content.decode())
    except (yaml.YAMLError, ValueError, TypeError, RecursionError) as error:
        raise ValueError((str(error).splitlines() or [type(error).__name__])[0]) from error
    if not isinstance(spec, dict):
        raise ValueError("not a mapping")
    # Aliases can make a tree without end of a few lines, or one that fills the memory.
    left = [spec]
    for _ in range(SPEC_VALUES_MAX):
        if not left:
            return {str(key): value for key, value in spec.items()}
        value = left.pop()
        if isinstance(value, dict):
            left += value.values()
        elif isinstance(value, list | tuple | set):
            left += value
    raise ValueError("it is recursive or too large")


def _decoded_lines(path: Path, kind: type[T], notices: list[str]) -> Iterator[T]:
    """Yield one value a line. A torn last line is normal; other bad lines are counted."""
    otherwise = {"history.jsonl": "no operation is known", "faults.jsonl": "no fault is known"}
    data = _read_bytes(path, notices, otherwise[path.name])
    decoder = msgspec.json.Decoder(kind)
    bad: list[str] = []
    lines = (data or b"").split(b"\n")
    for number, line in enumerate(lines, 1):
        if not line.strip():
            continue
        try:
            value = decoder.decode(line)
        except (msgspec.DecodeError, UnicodeDecodeError, RecursionError) as error:
            if number == len(lines):
                notices.append(
                    f"{path.name} ends in an incomplete line, because the process that wrote it "
                    "was stopped"
                )
            else:
                bad.append(f"line {number}: {error}")
        else:
            yield value
    if bad:
        notices.append(broken_lines(path.name, len(bad), bad[0], _versions(path)))


def broken_lines(name: str, count: int, first: str, made_by: str = "") -> str:
    """Say that a file has lines that could not be read."""
    return f"{name} has {count} broken lines{made_by}, which were skipped; the first is {first}"


def _versions(path: Path) -> str:
    return versions(run_state.made_by(path.parent))


def _read_logs(run: RunFiles, notices: list[str]) -> tuple[NodeLog, ...]:
    logs: list[NodeLog] = []
    if not (files := timed_logs(run.path, run.zero, run.faults)):
        notices.append("there are no node logs in nodes/")
    for file in files:
        try:
            logs.append(file.excerpt(LOG_LINES_MAX))
        except OSError as error:
            notices.append(f"the log {file.name} cannot be read: {error.strerror}")
    return tuple(logs)


def _read_bytes(path: Path, notices: list[str], otherwise: str) -> bytes | None:
    try:
        return read_stored(path)
    except FileNotFoundError:
        notices.append(f"{path.name} is missing: {otherwise}")
    except OSError as error:
        notices.append(f"{path.name} cannot be read ({error.strerror}): {otherwise}")
    return None
