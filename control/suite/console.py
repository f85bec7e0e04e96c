"""The output of a running suite: for people, for programs and for a CI system."""

import os
import sys
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Final

import click
import msgspec

from labrys.checkers.text import counted
from labrys.checkers.verdict import Verdict
from labrys.control.suite.annotations import annotations
from labrys.control.suite.bugs import bugs_of, facts_of
from labrys.control.suite.cells import Cell
from labrys.control.suite.expectation import table_lines
from labrys.control.suite.markdown import BYTES_MAX, markdown
from labrys.control.suite.news import news
from labrys.control.suite.plan import Shard
from labrys.control.suite.summary import Result, Summary
from labrys.control.suite.trends.table import main_figures
from labrys.control.suite.writing import INDEX

CHANGES_TOLD_MAX: Final = 20
_BUGS_TOLD_MAX: Final = 20
_SKIPPED_TOLD_MAX: Final = 5
_FIGURES_TOLD_MAX: Final = 8


class Teller:
    """Prints the events: as lines for people, or as JSON for programs with the lines on stderr."""

    def __init__(self, *, as_json: bool) -> None:
        self._as_json = as_json
        self._is_terminal = sys.stderr.isatty() and not as_json

    def say(self, line: str) -> None:
        """Print a line for people."""
        self._print(line, err=self._as_json)

    def started(self, name: str) -> None:
        """Show what is running now, on a terminal, until the next line."""
        if self._is_terminal:
            self._print(f"running {name} ...", err=True, nl=False)

    def begin(
        self, name: str, seed: int, shard: Shard, cells: Sequence[Cell], count: int | None
    ) -> None:
        """The first line."""
        runs = sum(cell.weight for cell in cells)
        often = "" if count == 1 else " until one fails" if count is None else f" {count} times"
        part = f"  shard {shard.number}/{shard.of}" if shard.of > 1 else ""
        size = f"{counted(len(cells), 'test')}, {counted(runs, 'run')}{often}{part}"
        self.say(f"labrys: suite {name}  seed {seed}  {size}")

    def result(self, result: Result, folder: Path) -> None:
        """Print the result of one run."""
        if self._as_json:
            self._print(msgspec.json.encode(result).decode())
            return
        word = "known" if result.is_accepted else result.verdict.shown
        facts = f"seed {result.seed}  {result.seconds:.1f} s"
        why = "" if result.is_accepted else result.why  # the notes have that
        self.say(f"{word:<8} {result.id}  {facts}  {why}".rstrip())
        for note in result.notes:
            self.say(f"  {note}")
        if result.verdict is Verdict.VALID or result.is_accepted:
            return
        self.say(f"  re-run     {result.rerun}")
        if result.report:
            self.say(f"  report     {os.path.relpath(folder.resolve() / result.report)}")

    def end(self, summary: Summary, folder: Path) -> None:
        """The last lines."""
        if summary.commit:
            self.say(f"commit     {summary.commit_text}")
        heads, rows = main_figures(summary.nights)
        for test, entries in rows[:_FIGURES_TOLD_MAX]:
            said = (f"{head} {it.text}" for head, it in zip(heads, entries, strict=True) if it.text)
            self.say(f"figures    {test}: {', '.join(said)}")
        if more := len(rows[_FIGURES_TOLD_MAX:]):
            self.say(f"figures    {counted(more, 'more test')}, see {INDEX}")
        remarks = news(summary)
        for word, line in remarks[:CHANGES_TOLD_MAX]:
            self.say(f"{word:<11}{line}")
        if more := len(remarks[CHANGES_TOLD_MAX:]):
            self.say(f"remarks    {more} more, see {INDEX}")
        if summary.expectations:
            for line in table_lines(summary.outcomes):
                self.say(line)
        for change in summary.changes[:CHANGES_TOLD_MAX]:
            self.say(f"changed    {change.told}")
            if change.compare is not None:
                self.say(f"  compare    {change.compare}")
        if (more := len(summary.changes) - CHANGES_TOLD_MAX) > 0:
            self.say(f"changed    {more} more, see {INDEX}")
        self._bugs(summary, folder)
        if names := [each.id for each in summary.skipped[:_SKIPPED_TOLD_MAX]]:
            more = len(summary.skipped) - len(names)
            self.say(f"skipped    {', '.join(names)}{f' and {more} more' if more else ''}")
        why = f": {summary.stopped}" if summary.stopped else ""
        asked = f" of {summary.passes_asked}" if summary.passes_asked else ""
        passes = "" if summary.passes_asked == 1 else f", in pass {summary.passes}{asked}"
        self.say(f"{summary.counted} in {summary.seconds:.1f} s{passes}{why}")
        self.say(f"re-run     {summary.rerun}")
        self.say(f"index      {folder / INDEX}")
        self.say(
            f"labrys: suite {summary.suite}  seed {summary.seed}  {summary.verdict.value.upper()}"
            f"{'  interrupted' if summary.interrupted else ''}  exit {summary.exit_code}"
        )
        if self._as_json:
            facts = {**facts_of(summary), "path": str(folder)}
            self._print(msgspec.json.encode(facts).decode())

    def _bugs(self, summary: Summary, folder: Path) -> None:
        bugs = [bug for bug in bugs_of(summary) if bug.verdict is Verdict.INVALID]
        for number, bug in enumerate(bugs[:_BUGS_TOLD_MAX], start=1):
            self.say(f"{f'bug {number}':<11}{bug.headline}")
            for line in (*bug.remarks, *bug.story):
                self.say(f"  {line}".rstrip())
            self.say(f"  re-run     {bug.command}")
            if bug.bisect:
                self.say(f"  bisect     {bug.bisect}")
            for entry in bug.known_entries:
                self.say(f"  known_bugs {entry}")
            if bug.bug_report:
                self.say(f"  bug report {os.path.relpath(folder.resolve() / bug.bug_report)}")
        if (more := len(bugs) - _BUGS_TOLD_MAX) > 0:
            self.say(f"bugs       {more} more, see {INDEX}")

    def _print(self, line: str, *, err: bool = False, nl: bool = True) -> None:
        with suppress(OSError):  # a closed pipe or terminal must not end the suite
            if self._is_terminal:
                click.echo("\r\x1b[K", nl=False, err=True)
            click.echo(line, nl=nl, err=err)


def tell_github(
    summary: Summary, folder: Path, environ: Mapping[str, str], say: Callable[[str], None]
) -> None:
    """Write the summary and annotations for a GitHub job, if this is one."""
    if environ.get("GITHUB_ACTIONS") == "true":
        for line in annotations(summary):
            with suppress(OSError):  # as for all that a suite prints
                # What else is printed is no command, whatever it says.
                getattr(sys.stdout, "write_command", print)(line)
    target = environ.get("GITHUB_STEP_SUMMARY")
    if not target:
        return
    try:
        with open(target, "ab") as file:
            file.write(markdown(summary, BYTES_MAX - file.tell()).encode())
    except OSError as error:
        say(f"{target}: cannot write the job summary: {error.strerror}; see {folder}")
