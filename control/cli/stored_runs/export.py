"""`labrys export`: a run in the formats of other tools, as its report, or as a bug report."""

import re
import shlex
import sys
from collections.abc import Callable, Iterable, Iterator
from functools import partial
from itertools import chain, islice
from pathlib import Path
from typing import Final

import click
import msgspec

from labrys.checkers.formats.jepsen_edn import jepsen_lines, run_comment
from labrys.checkers.formats.streaming.spool import in_batches
from labrys.checkers.history import HistoryError
from labrys.checkers.long.events import Events, events_of
from labrys.checkers.long.search import of_keys
from labrys.control.base.stored_file import assert_no_file_of_run, assert_no_link_in_run
from labrys.control.cli.stored_runs.history import filter_of
from labrys.control.cli.stored_runs.subject import Subject
from labrys.control.errors import MachineError, UsageError
from labrys.control.judging.offline.file_run import HistoryFile
from labrys.control.report.bug_report.document import bug_report, report_of
from labrys.control.report.page import file_page, report_page
from labrys.control.report.table.export import WRITERS
from labrys.control.report.table.query import selected
from labrys.control.report.trace import trace
from labrys.control.scenario.stored import unchecked_spec_of
from labrys.control.store.run_directory import RunDirectory, find_run, is_stream, write_pieces
from labrys.control.store.run_files import read_run

_PIECE_LINES: Final = 1_000


def export_run(
    reference: str,
    runs_dir: Path,
    *,
    form: str,
    key: str | None,
    output: Path | None,
    as_json: bool,
    file: HistoryFile | None = None,
    query: str | None = None,
) -> None:
    """Write a run or file in one of `FORMATS` to `output`, or to standard output without one."""
    if as_json and output is None:
        raise UsageError("--json: its output would mix with the exported run; add --output FILE")
    if key is not None and form != "edn":
        raise UsageError("--key: requires --format edn; the other formats show all keys")
    if query is not None and form not in WRITERS:
        raise UsageError(f"--filter: requires one of the formats {', '.join(WRITERS)}")
    if form == "sqlite" and output is None and sys.stdout.isatty():
        raise UsageError("--format sqlite: a database is not text; add --output FILE")
    run = None if file else find_run(reference, runs_dir)
    names = file.names if file else []
    source = run.path if run else Path(names[0])
    if output is not None and output.resolve() in {Path(one).resolve() for one in names}:
        raise UsageError(f"--output {output}: this would overwrite the history file itself")
    if output is not None:
        assert_no_file_of_run(output, "--output")
    content: Iterable[bytes]
    if form in WRITERS:
        rows = selected(Subject(reference, runs_dir, file).source, filter_of(query))
        first = [*islice(rows, 1)]  # An unreadable history leaves no partial output.
        content = WRITERS[form](chain(first, rows))
    elif run is not None:
        content = _edn(run, key) if form == "edn" else _CONTENT[form](run)
    else:
        assert file is not None, "it is no run"
        content = _file_content(file, form, key)
    if output is None:
        for piece in content:
            click.echo(piece, nl=False)
        return
    if not output.parent.is_dir():
        raise MachineError(f"cannot write {output}: there is no folder {output.parent}")
    assert_no_link_in_run(output.parent, "--output")
    size_bytes = 0

    def counted() -> Iterator[bytes]:
        nonlocal size_bytes
        for piece in content:
            size_bytes += len(piece)
            yield piece

    write_pieces(output, counted())
    say = partial(click.echo, err=is_stream(output))  # which may be standard output
    recheck = _recheck(run, output, key) if run is not None and form == "edn" else None
    if as_json:
        facts = {"run": str(source), "path": str(output), "format": form, "bytes": size_bytes}
        say(msgspec.json.encode({**facts, "recheck": recheck}))
        return
    say(f"{output}: {size_bytes} bytes")
    if recheck is not None:
        say(f"re-check   {recheck}")


def _file_content(file: HistoryFile, form: str, key: str | None) -> Iterable[bytes]:
    if form == "edn":
        return [*_as_edn(events_of(file.history()), file.name, key)]
    if form == "trace":
        return trace(file.as_run())
    if form == "markdown":
        return [report_of(file.as_run()).encode()]
    return [file_page(file.as_run()).encode()]


def _edn(run: RunDirectory, key: str | None) -> Iterable[bytes]:
    """A short history is converted at once, so that an error in it leaves no partial output."""
    comment = run_comment(_level_of(run))
    pieces = run.from_events(lambda events: _as_edn(events, run.history, key, comment))
    return pieces if run.is_long() else [*pieces]


def _level_of(run: RunDirectory) -> str | None:
    """Return the level that the run has recorded. The system's file may not be run for it."""
    try:
        checkers = run.stored_results().checkers
        stated = unchecked_spec_of(run).workload_options.get("level") if run.has_spec else None
    except UsageError:  # The history of a damaged run can still be exported.
        return None
    if "convergence" in checkers:
        return "eventual"
    level = next((one.data["level"] for one in checkers.values() if "level" in one.data), stated)
    return level if isinstance(level, str) and re.fullmatch(r"[\w-]+", level) else None


def _as_edn(
    events: Events, path: Path | str, key: str | None, comment: str = ""
) -> Iterator[bytes]:
    try:
        if key is not None and not any(op.is_client for op in of_keys(events.batches, [key])):
            raise UsageError(f"--key {key}: {path} has no operation on this key")
        every = chain.from_iterable(events.batches())
        ops = every if key is None else of_keys(events.batches, [key], with_nemesis=True)
        for lines in in_batches(jepsen_lines(ops, key=key), _PIECE_LINES):
            text, comment = (
                "".join(f"{line}\n" for line in lines).replace("\n", f"{comment}\n", 1),
                "",
            )
            yield text.encode()
    except HistoryError as error:
        raise UsageError(f"{path}: {error}") from error
    except RecursionError as error:
        raise UsageError(f"{path}: a value is nested too deeply") from error


_CONTENT: Final[dict[str, Callable[[RunDirectory], Iterable[bytes]]]] = {
    "trace": lambda run: trace(read_run(run.path)),
    "html": lambda run: [report_page(run.path).encode()],
    "markdown": lambda run: [bug_report(run.path).encode()],
}


def _recheck(run: RunDirectory, output: Path, key: str | None) -> str:
    """Return the command that checks the exported file like the run."""
    words = ["labrys", "check", str(output), "--format", "jepsen-edn"]
    if run.has_spec:
        words += ["--workload", unchecked_spec_of(run).workload]
    # The export has refused a history in which only some operations have a key.
    first = run.from_events(lambda events: next((op for op in events if op.is_client), None))
    if key is None and (first is None or first.key is not None):
        words.append("--keyed")
    return shlex.join(words)
