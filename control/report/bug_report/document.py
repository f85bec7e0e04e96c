"""Puts the sections of a bug report together."""

import re
from collections.abc import Iterator
from pathlib import Path, PurePath
from typing import Final

import msgspec

from labrys.checkers.fault_kinds import KINDS
from labrys.checkers.run.facts.notes import notes_of
from labrys.checkers.verdict import Verdict
from labrys.control.base.secrets.masking import MARK, masked, masked_json, without, without_known
from labrys.control.base.secrets.requests import Secrets
from labrys.control.base.secrets.variables import learn_named
from labrys.control.environments.backends import backend_of
from labrys.control.errors import UsageError
from labrys.control.report.bug_report.case import SMALL_CASE, Case, case_of
from labrys.control.report.bug_report.machines import machines_of
from labrys.control.report.bug_report.markup import code, fenced, names
from labrys.control.report.bug_report.power import power_failures
from labrys.control.report.bug_report.promise import expected, promise, symptom
from labrys.control.report.bug_report.selection import distinct_findings, sent_by
from labrys.control.report.bug_report.set_up import set_up
from labrys.control.report.bug_report.shell import Shell
from labrys.control.report.bug_report.steps import Steps
from labrys.control.report.bug_report.versions import versions
from labrys.control.spec.project.sources import members
from labrys.control.store.files.real_tries import read_real_tries
from labrys.control.store.files.transcript import read_optional
from labrys.control.store.run_directory import RunDirectory
from labrys.control.store.run_files import RunFiles, read_run

_PLACES: Final = {
    "sim": "in a deterministic simulation, which runs the program's own code with a simulated "
    "network, clock and disk",
    "netns": "on real processes in Linux network namespaces",
    "docker": "on real processes in Docker containers",
    "ssh": "on real processes on separate hosts",
    "local": "on real processes that exchange messages through pipes",
}
_OTHER_FINDINGS_MAX: Final = 4
_LINES_MAX: Final = 40
_LINE_CHARS_MAX: Final = 1_000


def bug_report(path: Path) -> str:
    """Return the report of a run, from its small test if it has one. Raises UsageError."""
    RunDirectory(path).read_results()  # It explains what to do about a damaged file.
    return report_of(read_run(path, with_logs=False), read_optional(path / SMALL_CASE, Case))


def report_of(run: RunFiles, chosen: Case | None = None) -> str:
    """Return the report of a run or a checked history file. Raises UsageError."""
    verdict, findings = run.results.verdict, distinct_findings(run.results)
    if verdict is not Verdict.INVALID or not findings:
        state = "there is no verdict" if verdict is None else f"the verdict is {verdict}"
        is_unchecked = verdict is None and run.read_as is not None
        advice = "add --model or --workload" if is_unchecked else "use --format html instead"
        raise UsageError(f"{run.path}: a bug report needs a violation, but {state}; {advice}")
    sources = {name: text.decode(errors="replace") for name, text, _ in members(run.path)}
    # Earlier releases masked less. Masking comes before quoting, which would hide a secret.
    learn_named("\n".join(sources.values()))
    case = chosen or case_of(run, *findings[0])
    secrets = Secrets(sent := sent_by(case.operations))
    case = msgspec.convert(masked_json(msgspec.json.encode(case), sent), Case, str_keys=True)
    text = "\n\n".join(_blocks(run, case, sources, secrets))
    return without(without_known(text), secrets.found()) + "\n"


def where_observed(run: RunFiles) -> str:
    """Return the sentences that say where the failure was observed."""
    place = _PLACES.get(run.results.environment or "", "in a recorded history of operations")
    tried = read_real_tries(run.path).sentence(code) if run.path.is_dir() else None
    if tried is None and backend_of(run.results.environment).is_simulated:
        tried = "It has not been tried on real processes."
    return " ".join(filter(None, [f"The failure was observed {place}.", tried]))


def _blocks(run: RunFiles, case: Case, sources: dict[str, str], secrets: Secrets) -> Iterator[str]:
    shell = Shell(case.transcript.nodes, machines_of(run, case))
    steps = Steps(case, shell)
    headline = _with_steps(case.finding.headline, steps)
    details = _with_steps("\n".join(case.finding.details), steps)
    instructions = [
        "## Set-up",
        *set_up(run, case, sources, secrets, shell),
        "## Steps to reproduce",
        *steps.blocks(),
    ]
    yield f"# {_title(run, case)}"
    yield (
        "This was found by labrys, a tool that sends concurrent requests, injects faults and "
        f"checks the responses. You do not need it for the steps below. {where_observed(run)}"
    )
    if any(MARK in block for block in instructions):
        yield "Credentials are masked. Replace each label in square brackets with your own value."
    yield "## Versions"
    lines = versions(run, case, sources, secrets)
    yield "\n".join(f"- {line}" for line in lines)
    yield "## Promise"
    yield from promise(run, case, sources, secrets)
    yield from instructions
    yield "## Expected result"
    yield expected(case, steps.numbers.get(case.finding.moment or -1))
    yield "## Actual result"
    yield _excerpt([headline])
    yield "## Evidence"
    yield from [*_evidence(run, case, details, steps)] or ["The steps show all that was recorded."]


def _title(run: RunFiles, case: Case) -> str:
    system = str(run.results.system or run.spec.get("system") or run.path.name)
    title = f"{names([PurePath(system).name.partition('.py')[0]])}: {symptom(case)}"
    kinds = dict.fromkeys(fault.planned.kind for fault in case.faults)
    if 0 < len(kinds) <= 2 and kinds.keys() <= KINDS.keys() and not case.omitted_faults:
        return f"{title} after {' and '.join(KINDS[kind].noun for kind in kinds)}"
    may_have_faults = kinds or run.notices or run.read_as is not None
    return title if may_have_faults else f"{title} without any fault"


def _evidence(run: RunFiles, case: Case, details: str, steps: Steps) -> Iterator[str]:
    if shown := sorted({steps.numbers[op] for op in case.finding.ops if op in steps.numbers}):
        yield f"The finding rests on step{'s' * (len(shown) > 1)} {', '.join(map(str, shown))}."
    if details:
        yield _excerpt(details.split("\n"))
    if case.cause:
        yield "Repeating the test with other steps showed:"
        yield fenced(case.cause)
    if case.log:
        yield f"The log of {names([case.finding.data.get('node')])} has these lines:"
        yield _excerpt(case.log)
    lost = {file.in_words() for loss in case.losses for file in loss.files}
    for note in notes_of(case.finding):
        if lost.isdisjoint(note.lines):
            yield _excerpt([note.title, *note.lines])
    others = [
        masked(each.headline)
        for checker, each in distinct_findings(run.results)
        if (checker, each.kind) != (case.checker, case.finding.kind)
    ]
    if others:
        yield "The full test also had these findings, which may have the same cause:"
        yield _excerpt(others[:_OTHER_FINDINGS_MAX])
    yield from (f"The record of the test is incomplete: {code(each)}." for each in run.notices)
    yield from power_failures(case)


def _with_steps(message: str, steps: Steps) -> str:
    """Replace the indices of the history, which the reader does not have, by step numbers."""
    words = {f"op {index}": f"step {number}" for index, number in steps.numbers.items()}
    return re.sub(r"\bop \d+\b", lambda found: words.get(found[0], found[0]), message)


def _excerpt(lines: list[str]) -> str:
    shown = [line[:_LINE_CHARS_MAX] + "…" * (len(line) > _LINE_CHARS_MAX) for line in lines]
    return fenced("\n".join(shown[:_LINES_MAX] + ["…"] * (len(shown) > _LINES_MAX)))
