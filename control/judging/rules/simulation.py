"""What the simulation has noticed or could not do, beside the verdict."""

from collections.abc import Mapping
from typing import Final

import msgspec

from labrys.checkers.logs.checker import LogPatterns
from labrys.checkers.logs.marks import (
    INEXACT,
    SHARED_FILE,
    TOO_EARLY,
    UNKNOWN_CALL,
    without_time,
)
from labrys.checkers.logs.tally import AFTER_UNKNOWN_CALLS
from labrys.checkers.run import liveness as _liveness
from labrys.checkers.run.availability import Availability
from labrys.checkers.run.messages import FLOOD, FLOOD_HINT, Messages
from labrys.checkers.verdict import Cause, CheckResult, Verdict
from labrys.control.environments.backends import backend_of
from labrys.control.judging.rules.facts import Facts, Results

NAME: Final = "simulation"
FLOODED: Final = "flood"
_FLUSHES: Final = "flushes"
_OURS: Final = "labrys: "
_SHARED_FILE_HINT: Final = (
    "keep each node's files below self.home(node); if the nodes are meant to share this one, "
    "put it in the system's shared_folder"
)


def excuse_unknown_calls(results: Results, facts: Facts) -> Results:
    """Do not blame a cluster for its liveness if a node crashed after an unknown system call."""
    crashes, liveness = results.get(LogPatterns.name), results.get(_liveness.NAME)
    is_excused = crashes is not None and AFTER_UNKNOWN_CALLS in crashes.data
    if not is_excused or liveness is None or liveness.verdict is not Verdict.INVALID:
        return results
    summary = (
        f"{liveness.summary}; however, a node had crashed after a system call that the simulator "
        "does not support"
    )
    excused = msgspec.structs.replace(
        liveness, verdict=Verdict.UNKNOWN, summary=summary, findings=(), cause=Cause.UNSUPPORTED
    )
    return results | {_liveness.NAME: excused}


def doubt_shared_files(results: Results, facts: Facts) -> Results:
    """Convict no cluster whose nodes have mixed their data in one file outside their homes."""
    invalid = {name: each for name, each in results.items() if each.verdict is Verdict.INVALID}
    if not invalid or not backend_of(facts.spec.env).is_simulated:
        return results
    for node, log in facts.evidence.logs.items():
        for line in (without_time(line).strip() for line in log if SHARED_FILE in line):
            says, hint = f"however, {node} {line.removeprefix(_OURS)}", _SHARED_FILE_HINT
            return results | {
                name: CheckResult(
                    Verdict.UNKNOWN, f"{each.reason} ({says})", hint, cause=Cause.SHARED_FILE
                )
                for name, each in invalid.items()
            }
    return results


def name_flood(results: Results, facts: Facts) -> Results:
    """Make a run unknown that a flood has ended. labrys killed that node, so requests may fail."""
    if not backend_of(facts.spec.env).is_simulated:
        return results
    lines = (line for log in facts.evidence.logs.values() for line in log if FLOOD in line)
    if (line := next(lines, None)) is None:
        return results
    says = f"the run was stopped: {line.partition(FLOOD)[2].strip()}"
    flood = CheckResult(Verdict.UNKNOWN, says, FLOOD_HINT, cause=Cause.FLOOD)
    if Availability.name in results and results[Availability.name].verdict is Verdict.INVALID:
        results = results | {Availability.name: flood}
    return results if Messages.name in results else results | {FLOODED: flood}


def add_notes(results: Results, facts: Facts) -> Results:
    """Add unknown system calls, shared files, what the seed did not decide, and early sends."""
    notes: dict[str, dict[str, None]] = {}
    habits: dict[str, list[str]] = {}
    for node, lines in facts.evidence.logs.items():
        for line in (without_time(line) for line in lines if _OURS in line):
            if line.startswith((UNKNOWN_CALL, INEXACT, SHARED_FILE)):
                notes.setdefault(line.removeprefix(_OURS).strip(), {})[node] = None
            elif line.startswith(TOO_EARLY):
                habits.setdefault(line.removeprefix(TOO_EARLY).strip(), []).append(node)
    if habits:
        results = {**results, _FLUSHES: _of_flushes(habits)}
    if not notes:
        return results
    data = {"notes": {note: [*nodes] for note, nodes in notes.items()}}
    return {**results, NAME: CheckResult(Verdict.VALID, "; ".join(notes), data=data)}


def _of_flushes(habits: Mapping[str, list[str]]) -> CheckResult:
    """A hint, never a verdict: only a write that is lost shows a bug."""
    habit = min(habits)
    return CheckResult(
        Verdict.VALID,
        f"{', '.join(habits[habit])} nearly always {habit}",
        hint="a power failure can lose writes that are acknowledged before they are flushed; "
        "to test this, use --faults '{power: {at: [unflushed], targets: [all]}}'",
        data={"unflushed": dict(habits)},
    )
