"""The short text that ends a run: the answer, its evidence, and the next command.

`labrys show` prints everything that is left out here.
"""

import shlex
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Final

from labrys.checkers.run.facts.notes import notes_of
from labrys.checkers.support.final_phases import CREATIONS
from labrys.checkers.text import counted
from labrys.checkers.verdict import EXIT_CODES, CheckResult, Finding, Verdict
from labrys.control.environments.backends import backend_of
from labrys.control.errors import EXIT_INTERRUPTED
from labrys.control.judging.failures.names import failures_of, findings_of
from labrys.control.report.labels import one_line
from labrys.control.report.terminal import text
from labrys.control.report.terminal.failed_set_up import worth_showing
from labrys.control.report.terminal.survived_errors import survived_lines
from labrys.control.store.results import Results
from labrys.control.store.run_directory import RunDirectory

_ROUTINE: Final = frozenset(
    {
        "agreement", "answers", "assertions", "errors", "evidence", "exercise", "liveness", "logs",
        "perf", "raft", "raft-status", "responses", "stats",
    }
)  # fmt: skip
"""Checkers that get a line in a valid run only if they limit what the verdict proves."""
_LABELS: Final = {"coverage": "faults", "exercise": "limits"}
_OTHER_FAILURES_MAX: Final = 3
_EVIDENCE_LINES_MAX: Final = 10
_LOG_CAVEATS: Final = ("crashed_on_bad_disks", "failed_services", "mentions")
_TO_THE_END: Final = " --to-the-end"


def conclusion(
    run: RunDirectory, ended: Results, *, rerun_said: str = "", color: bool = False
) -> str:
    """Return the verdict of a run with its reason, the commands to try next, and the last line.

    The re-run command is left out if it was printed at the start, as `rerun_said`.
    """
    verdict = ended.verdict_or_error
    word = text.styled(verdict, color)
    body = answer(ended)
    lines = [f"verdict {word}{'  (interrupted)' * ended.interrupted}", *body]
    where = from_current_folder(run.path)
    rerun = ended.rerun or rerun_said
    if rerun.removesuffix(_TO_THE_END) != rerun_said.removesuffix(_TO_THE_END):
        lines.append(f"re-run     {one_line(rerun.replace(str(run.path), where))}")
    if verdict is not Verdict.VALID:
        lines.append(f"details    labrys show {shlex.quote(where)}")
    if verdict is Verdict.INVALID and run.has_spec:
        lines += _next_commands(shlex.quote(where), ended)
    code = EXIT_INTERRUPTED if ended.interrupted else EXIT_CODES[verdict]
    lines.append(f"report     {where}/report.html")
    lines.append(f"labrys: seed {ended.seed}  {word}  exit {code}")
    return "\n".join(lines)


def answer(ended: Results, details: str = "labrys show") -> list[str]:
    """Return the reason for a run's verdict. `details` is the command or flag for the rest."""
    checkers = worth_showing(ended.checkers, ended.errors)
    errors, rest = text.rig_error_lines(ended.errors), f"see {details}"
    load = text.load_in_words(ended)
    if ended.verdict is Verdict.VALID:
        lines = _what_was_checked(checkers, load, details)
    elif ended.verdict is Verdict.INVALID:
        lines = [*_violation(checkers, ended, rest), *errors]
    else:
        verdict = ended.verdict_or_error
        lines = [*errors, *_why_undecided(checkers, verdict, rest)]
    if ended.ended_early and ended.verdict is not Verdict.UNKNOWN:  # Otherwise it is the reason.
        lines.append(f"  note: {one_line(ended.ended_early)}")
    return [*lines, *(f"  {line}" for line in survived_lines(checkers.values()))]


def rechecked(ended: Results) -> list[str]:
    """Return the answer of `labrys check`. Even for an unfinished run, it says what passed."""
    lines = answer(ended, "--json")
    if ended.verdict is Verdict.VALID:
        return lines
    if ended.verdict is not Verdict.INVALID:
        lines += [
            f"  {name} (valid): {one_line(check.summary)}"
            for name, check in worth_showing(ended.checkers, ended.errors).items()
            if check.verdict is Verdict.VALID and name not in _ROUTINE
        ]
    return [*lines, "  --json prints the result of every checker"]


def evidence_lines(results: Results, name: str | None) -> list[str]:
    """Return what follows the headline of a failure: its proof, and the evidence beside it."""
    named = (each for failure, each in failures_of(results).items() if failure.name == name)
    return next((_in_full(finding, "see labrys show")[1:] for finding in named), [])


def from_current_folder(path: Path | str) -> str:
    """Return a path relative to the current folder if it is below it, and otherwise unchanged."""
    try:
        return str(Path(path).relative_to(Path.cwd()))
    except (ValueError, OSError):
        return str(path)


def _what_was_checked(
    checkers: Mapping[str, CheckResult], load: str | None, details: str
) -> list[str]:
    shown = {
        _LABELS.get(name, name): check.summary
        for name, check in checkers.items()
        if name not in _ROUTINE or _limits_trust(name, check)
    }
    more = len(checkers) - len(shown)
    if load:
        shown["load"] = load
    if more:
        shown["other checks"] = f"{more} passed; {details} lists them"
    width = max(map(len, shown), default=0)
    lines = [f"  {label:<{width}}  {one_line(summary)}" for label, summary in shown.items()]
    return [*lines, *_hints(*checkers.values())]


def _limits_trust(name: str, check: CheckResult) -> bool:
    if name == "logs":
        has_excused_exit = any(end["explained"] for end in check.data.get("ends", ()))
        return has_excused_exit or any(map(check.data.get, _LOG_CAVEATS))
    if name == "evidence":
        nodes = check.data.get("nodes", {})
        return bool(nodes.get("silent") or nodes.get("refusing"))
    # The coverage line already says that there were no faults.
    return name == "exercise" and bool(
        {*check.data.get("not_exercised", ())} - {"faults"} or check.data.get("snapshots")
    )


def _in_full(finding: Finding, rest: str) -> list[str]:
    notes = text.note_lines(notes_of(finding), rest, _EVIDENCE_LINES_MAX)
    return [*text.finding_lines(finding, rest), *(f"  {line}" for line in notes)]


def _violation(checkers: Mapping[str, CheckResult], results: Results, rest: str) -> Iterator[str]:
    """Yield the first finding in full, and one line for each other way in which the run failed."""
    (failure, first), *others = failures_of(results).items()
    check, headline = checkers[failure.checker], _headline(first)
    yield from (f"  {line}" for line in _in_full(first, rest))
    yield from _hints(check, *(checkers[other.checker] for other, _ in others))
    summary = one_line(check.summary)
    if summary not in headline and headline.rstrip(".") not in summary:
        yield f"  {failure.checker}: {summary}"
    for other, finding in others[:_OTHER_FAILURES_MAX]:
        yield f"  also {other.checker}: {_headline(finding)}"
    for name, other_check in checkers.items():
        is_unknown = other_check.verdict is Verdict.UNKNOWN and not other_check.is_vacuous
        if is_unknown or other_check.verdict is Verdict.ERROR:
            yield f"  {name} ({other_check.verdict}): {one_line(other_check.summary)}"
    if CREATIONS in checkers:
        yield f"  {one_line(checkers[CREATIONS].summary)}"
    printed = 1 + len(others[:_OTHER_FAILURES_MAX])
    if more := len([*findings_of(results)]) - printed:
        yield f"  ... and {counted(more, 'more finding')}"


def _why_undecided(
    checkers: Mapping[str, CheckResult], verdict: Verdict, rest: str
) -> Iterator[str]:
    """Yield the reason and its hint, then one line for each other checker without a verdict.

    A mistake of the client comes first, because it often causes all the rest.
    """
    undecided = [name for name, check in checkers.items() if check.verdict is not Verdict.VALID]
    undecided.sort(key=lambda name: (checkers[name].verdict is not verdict, name != "errors"))
    said: set[str] = set()
    for place, name in enumerate(undecided):
        check = checkers[name]
        if place and name == "evidence" and _only_repeats_others(check):
            continue
        lines = [f"  {name}: {one_line(check.summary)}"]
        for finding in () if place else check.findings[: text.FINDINGS_PRINTED_MAX]:
            if finding.message not in check.summary:
                lines += [f"    {line}" for line in text.finding_lines(finding, rest)]
        yield from (line for line in [*lines, *_hints(check)] if line not in said)
        said.update(_hints(check))
    errors = checkers.get("errors")
    if errors is not None and errors.verdict is Verdict.VALID and errors.data.get("kinds"):
        yield f"  errors: {one_line(errors.summary)}"
    valid = (check for check in checkers.values() if check.verdict is Verdict.VALID)
    yield from (line for line in _hints(*valid) if line not in said)


def _only_repeats_others(evidence: CheckResult) -> bool:
    missing = {name for name, item in evidence.data.items() if item["holds"] is False}
    return bool(missing) and missing <= {"faults", "checkers", "ends"}


def _next_commands(where: str, ended: Results) -> Iterator[str]:
    backend = backend_of(ended.environment)
    yield f"shrink     labrys shrink {where}"
    if backend.can_draw_messages:
        stacks = "   # or --until violation, for stack traces" if backend.is_simulated else ""
        yield f"debug      labrys replay {where} --diagram{stacks}"


def _hints(*checks: CheckResult) -> list[str]:
    hints = dict.fromkeys(check.hint for check in checks if check.hint)
    return [f"  hint: {one_line(hint)}" for hint in hints]


def _headline(finding: Finding) -> str:
    return one_line(finding.headline)
