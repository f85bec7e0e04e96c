"""The terminal twin of the page: the same facts as stable, greppable plain text.

The first and the last line carry seed and verdict. Colour only ever adds to words. All of it is
pure, except for what is given a run directory; nothing knows whether there is a terminal.
"""

import shlex
from collections.abc import Iterable, Iterator, Mapping, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final, Protocol

import click
import msgspec

from labrys.checkers.op import Op
from labrys.checkers.run.errors import UnhandledErrors
from labrys.checkers.run.facts.notes import Note, notes_of
from labrys.checkers.support.ranking import ranked_findings
from labrys.checkers.text import counted
from labrys.checkers.verdict import EXIT_CODES, CheckResult, Finding, Verdict, reworded
from labrys.checkers.wording import date_text
from labrys.control.environments.backends import backend_of
from labrys.control.errors import EXIT_INTERRUPTED
from labrys.control.report.labels import error_text, one_line, planned_kinds, value_text
from labrys.control.report.terminal.failed_set_up import worth_showing
from labrys.control.report.terminal.survived_errors import survived_lines
from labrys.control.store.files.kept_data import DATA, data_lines
from labrys.control.store.results import Results
from labrys.control.store.run_state import SPEC
from labrys.control.systems.user_code.file_names import short_name

if TYPE_CHECKING:
    from labrys.control.report.schema import ReportData
    from labrys.control.store.run_files import RunFiles

# What reads whole runs is imported where it is used: `labrys check FILE` needs none of it.

FINDINGS_PRINTED_MAX: Final = 3
"""Findings printed for one checker."""
LINES_PRINTED_MAX: Final = 40
"""Lines printed of one finding."""
_NOTE_LINES_PRINTED_MAX: Final = 20
"""Lines printed of the evidence of one finding."""
_REST: Final = "all in results.json"

_COLOR: Final = {
    Verdict.VALID: "green",
    Verdict.INVALID: "red",
    Verdict.UNKNOWN: "yellow",
    Verdict.ERROR: "magenta",
}
_OP_ROW: Final = "{:>8} {:>13} {:>8} {:<4} {:<6} {:<8} {:<6} {:<24} {}"
_OP_COLUMNS: Final = ("index", "time", "process", "node", "type", "f", "key", "value", "error")
OP_HEADER: Final = _OP_ROW.format(*_OP_COLUMNS)
"""The names of the columns that `op_line` prints."""


def first_line(spec: Mapping[str, Any]) -> str:
    """Return the line that opens the output of a test, from its resolved spec or its results.

    `labrys: seed 8817  register  partition,kill  60 s  5 nodes  netns`

    The default system goes without saying.
    """
    from labrys.control.spec.spec import Spec

    faults = ",".join(planned_kinds(spec)) or "no faults"
    nodes = spec.get("nodes", "?")
    system = str(spec.get("system") or "")
    count = len(nodes) if isinstance(nodes, list | tuple) else nodes
    seconds = spec.get("time_limit", spec.get("duration_s"))
    words = [
        f"labrys: seed {spec.get('seed', '?')}",
        *([short_name(system)] if system not in ("", Spec().system) else []),
        short_name(str(spec.get("workload") or "?")),
        *([f"bug {spec['bug']}"] if spec.get("bug") else []),
        faults,
        *([f"{seconds:g} s"] if isinstance(seconds, int | float) else []),
        "1 node" if count == 1 else f"{count} nodes",
        str(spec.get("environment") or spec.get("env") or "?"),
    ]
    return one_line("  ".join(words))


def run_page(run_dir: Path, *, color: bool = False) -> str:
    """Return everything that `labrys show` prints about a run, with a newline at the end.

    Missing and damaged files become notices; nothing is raised for them.
    """
    from labrys.control.report.from_here import from_here
    from labrys.control.store.run_files import read_run

    run = from_here(read_run(run_dir))
    return page_text(run, _data_for_text(run), color=color) + "\n"


def run_json(run_dir: Path) -> dict[str, Any]:
    """Return what `labrys show --json` adds to the results: the anomalies, explained."""
    from labrys.control.report.terminal.anomaly_text import as_json
    from labrys.control.store.run_files import read_run

    data = _data_for_text(read_run(run_dir))
    return {"anomalies": [as_json(data, anomaly) for anomaly in data.anomalies]}


def _data_for_text(run: "RunFiles") -> "ReportData":
    """Return the report's data. Of a long history, only what explains its findings is read."""
    from labrys.control.report.data.anomalies import events_of_findings
    from labrys.control.report.data.build import report_data
    from labrys.control.report.data.resources import with_resources
    from labrys.control.store.files.resources import read_usage

    if not isinstance(run.ops, Sequence):
        run = msgspec.structs.replace(run, ops=events_of_findings(run.ops, run.results.checkers))
    return with_resources(report_data(run), read_usage(run.path))


def page_text(run: "RunFiles", data: "ReportData", *, color: bool = False) -> str:
    """Return the page of a run in words: notices, the windows of its anomalies, the verdict."""
    from labrys.control.report.data.resources import peaks_text
    from labrys.control.report.terminal.anomaly_text import explanations, stories

    if run.read_as is not None:
        lines = [one_line("  ".join(f"{name}={value}" for name, value in data.facts))]
        lines += [f"notice: {one_line(notice)}" for notice in data.notices]
        if run.results.verdict is None:
            return "\n".join([*lines, data.cause])
        explained = {anomaly.message for anomaly in data.anomalies}
        results = run.results.with_findings(lambda one: None if one.message in explained else one)
        lines += [*verdict_tree(results, color=color), *explanations(data)]
        return "\n".join([*lines, f"re-check   {one_line(run.results.recheck or '')}"])
    lines = [first_line({**run.results.as_dict(), **run.spec})]
    lines += [f"tested     {one_line(each)}" for each in run.what_was_tested]
    if peaks := peaks_text(run.results.peak_memory_bytes):
        lines.append(f"memory     peak: {one_line(peaks)}")
    lines += [f"notice: {one_line(notice)}" for notice in data.notices]
    in_tree = [
        finding
        for check in run.results.checkers.values()
        for finding in check.findings[:FINDINGS_PRINTED_MAX]
    ]
    told = stories(data, {finding.message for finding in in_tree})

    def shortened(finding: Finding) -> Finding:
        is_told = one_line(finding.headline) in told
        return reworded(finding, headline="(see above)") if is_told else finding

    results = run.results.with_findings(shortened)
    leading = [finding.message for _, finding in ranked_findings(run.results.checkers)[:1]]
    if told and leading != [data.anomalies[0].message]:  # it has no picture, but still comes first
        lines.append(one_line(data.cause))
    lines += told
    if told and data.set_up:
        lines.append(f"times include {data.set_up / 1e6:.3f} s of set-up")
    if run.goes_on:
        seed = "?" if data.seed is None else data.seed
        return "\n".join([*lines, data.cause, f"labrys: seed {seed}  RUNNING"])
    verdict = run.results.verdict_or_error
    code = EXIT_INTERRUPTED if run.results.interrupted else EXIT_CODES[verdict]
    lines.append(verdict_block(run.path, results, exit_code=code, color=color))
    return "\n".join(lines)


def verdict_block(run_dir: Path | str, run: Results, *, exit_code: int, color: bool = False) -> str:
    """Return what a run concluded and why, as several lines."""
    lines = verdict_tree(run, color=color)
    if load := load_in_words(run):
        lines.append(f"load       {load}")
    if run.rerun:
        lines.append(f"re-run     {one_line(run.rerun)}")
    if run.recheck:
        lines.append(f"re-check   {one_line(run.recheck)}")
    backend = backend_of(run.environment)
    if (
        run.verdict is Verdict.INVALID
        and backend.can_draw_messages
        and Path(run_dir, SPEC).exists()
    ):
        stacks = "   # or --until violation, for stack traces" if backend.is_simulated else ""
        lines.append(f"debug      labrys replay {shlex.quote(str(run_dir))} --diagram{stacks}")
    for place, line in enumerate(data_lines(Path(run_dir), f"{run_dir}/{DATA}")):
        lines.append(f"{'' if place else 'data':<11}{one_line(line)}")
    lines.append(f"report     {run_dir}/report.html")
    seed = "?" if run.seed is None else run.seed
    ending = f"labrys: seed {seed}  {styled(run.verdict, color)}  exit {exit_code}"
    return "\n".join([*lines, ending])


def load_in_words(run: Results) -> str | None:
    """Return how hard a run pushed. For a simulated run, only a slow store is worth a line."""
    if run.load is None or (backend_of(run.environment).is_simulated and not run.load.is_far_off):
        return None
    return run.load.in_words()


def verdict_tree(run: Results, *, color: bool = False) -> list[str]:
    """Return the verdict, what failed in the rig, and what each checker concluded, as lines."""
    return [
        f"verdict {styled(run.verdict, color)}{'  (interrupted)' * run.interrupted}",
        *([f"  note: {one_line(run.ended_early)}"] if run.ended_early else []),
        *rig_error_lines(run.errors),
        *checker_lines(worth_showing(run.checkers, run.errors), color=color),
    ]


class Said(Protocol):
    """What a reason needs to know of what a checker concluded."""

    @property
    def verdict(self) -> Verdict: ...

    @property
    def reason(self) -> str: ...


def reason(run: Results) -> str:
    """Return in a line why a run is not valid: what its checkers, or the rig, had to say.

    Of an unknown one a mistake of the client comes first: often it is the cause of all the rest.
    """
    checkers, first = run.checkers, []
    errors = checkers.get(UnhandledErrors.name)
    if run.verdict is Verdict.UNKNOWN and errors is not None and errors.hint:
        checkers = {UnhandledErrors.name: errors} | checkers
        first = [] if errors.verdict is Verdict.UNKNOWN else [one_line(errors.hint)]
    return "; ".join([*first, *reasons(run.verdict, checkers, run.errors)])


def reasons(
    verdict: Verdict | None, checkers: Mapping[str, Said], errors: Iterable[Any]
) -> list[str]:
    """Return what speaks for a verdict, a line each: what the rig said, and each checker."""
    said = [
        f"{name}: {check.reason}" for name, check in checkers.items() if check.verdict is verdict
    ]
    if verdict is Verdict.ERROR:
        said = [*map(error_text, errors), *said]
    return list(map(one_line, said))


def rig_error_lines(errors: Iterable[Any]) -> list[str]:
    """Return what kept the run from its end, a line each; what nodes logged stands below it."""
    lines: list[str] = []
    for error in errors:
        first, *rest = str(error).splitlines() or [""]
        lines.append(f"  error: {one_line(first)}")
        lines += [f"  {one_line(line)}" for line in rest]
    return lines


def checker_lines(
    checkers: Mapping[str, CheckResult], *, rest: str = _REST, color: bool = False
) -> list[str]:
    """Return what each checker concluded: a line, its hint, and its findings unless it is valid.

    A hint or a piece of evidence that several have is printed once.

    `rest` says where findings and lines stand that are too many to be printed.
    """
    width = max((len(name) for name in checkers), default=0)
    lines: list[str] = []
    hints: set[str] = set()
    printed: set[Note] = set()
    for name, check in checkers.items():
        word = styled(check.verdict, color, quiet=True, width=7)
        lines.append(f"  {name:<{width}}  {word}  {one_line(check.summary)}")
        if check.hint and check.hint not in hints:
            hints.add(check.hint)
            lines.append(f"    hint: {one_line(check.hint)}")
        findings = () if check.verdict is Verdict.VALID else check.findings
        for finding in findings[:FINDINGS_PRINTED_MAX]:
            lines += [f"    {line}" for line in finding_lines(finding, rest)]
            notes = [note for note in notes_of(finding) if note not in printed]
            printed.update(notes)
            lines += [f"      {line}" for line in note_lines(notes, rest)]
        if (more := len(findings) - FINDINGS_PRINTED_MAX) > 0:
            lines.append(f"    ... and {counted(more, 'more finding')}, {rest}")
        lines += [f"    {line}" for line in survived_lines([check])]
    return lines


def finding_lines(finding: Finding, rest: str = _REST) -> list[str]:
    """Return a finding as lines: its headline, then its details indented by two."""
    lines = [one_line(finding.headline), *(f"  {one_line(line)}" for line in finding.details)]
    if len(lines) > LINES_PRINTED_MAX:
        cut = len(lines) - LINES_PRINTED_MAX
        lines = [*lines[:LINES_PRINTED_MAX], f"  ... {cut} more lines, {rest}"]
    return lines


def note_lines(
    notes: Sequence[Note], rest: str, lines_max: int = _NOTE_LINES_PRINTED_MAX
) -> Iterator[str]:
    """Yield the first pieces of evidence of a finding, each as its title and its first lines."""
    left = lines_max
    for place, note in enumerate(notes):
        if place and left <= len(note.lines):
            yield f"... and {counted(len(notes) - place, 'more piece')} of evidence, {rest}"
            return
        left -= 1 + len(note.lines)
        yield f"{one_line(note.title)}{':' * bool(note.lines)}"
        yield from (f"  {one_line(line)}" for line in note.lines[:lines_max])
        if (more := len(note.lines) - lines_max) > 0:
            yield f"  ... {counted(more, 'more line')}, {rest}"


def op_line(op: Op) -> str:
    """Return one event of a history in aligned columns; what is absent is a dash."""
    cells = (
        str(op.index),
        "-" if op.time < 0 else date_text(op.time) or f"{op.time / 1e9:.6f}",
        str(op.process),
        "-" if op.node is None else str(op.node),
        op.type.value,
        op.f,
        "-" if op.key is None else str(op.key),
        value_text(op.value),
        "-" if op.error is None else error_text(op.error),
    )
    return one_line(_OP_ROW.format(*cells))


def verdict_word(verdict: Verdict | None) -> str:
    """Return a verdict in capitals; None is a run without results."""
    return "NO VERDICT" if verdict is None else verdict.value.upper()


def styled(verdict: Verdict | None, color: bool, *, quiet: bool = False, width: int = 0) -> str:
    """The verdict as a word: upper case, but `valid` stays small where many stand in a list."""
    word = "valid" if quiet and verdict is Verdict.VALID else verdict_word(verdict)
    padded = word.ljust(width)
    if not color or verdict is None:
        return padded
    return click.style(padded, fg=_COLOR[verdict], bold=verdict is not Verdict.VALID)
