"""What the remarks of a run mean for its results: waits, rounds and interrupted creations."""

from collections.abc import Iterator
from typing import Any, Final

import msgspec

from labrys.checkers import kinds
from labrys.checkers.history import DEAD, HEAL
from labrys.checkers.promises.kept import NEVER_HELD, Promises
from labrys.checkers.run import evidence as _evidence
from labrys.checkers.run import liveness as _liveness
from labrys.checkers.run.stats import Stats
from labrys.checkers.support.final_phases import CREATIONS
from labrys.checkers.text import counted
from labrys.checkers.verdict import Cause, CheckResult, Finding, Verdict, reworded
from labrys.control.environments.backends import backend_of
from labrys.control.judging.rules.facts import Facts, Results
from labrys.control.judging.rules.remarks import (
    LIMIT_NAMES,
    Awaited,
    Creations,
    EndOfWait,
    Wait,
    duration_text,
)

WAITS: Final = "waits"
ROUNDS: Final = "rounds"
_SLOW_S: Final = 30.0
"""A recovery that takes longer than this gets a note."""
_AT_ONCE_S: Final = 1.0
_FINDINGS: Final = {
    Awaited.RECOVERY: (_liveness.NAME, kinds.NOT_RECOVERED),
    Awaited.WORK: (Promises.name, NEVER_HELD),
}
"""The checker and the kind of finding that report a wait that was in vain."""


def accept_slow_recovery(results: Results, facts: Facts) -> Results:
    """Accept a main phase that saw little because the system recovered only slowly.

    If the system served at once after the heal, something other than time may have cured it. A
    limit that it has stated is strict.
    """
    recovery_s = _recovery_s(results, facts)
    if recovery_s is None or facts.has_recovery_limit:
        return results
    amended, found = {}, results[_evidence.NAME]
    if (whole := found.data.get("whole", {})).get("was_given_up"):
        says = "the main phase ended early, because the recovery was slow"
        items = {"whole": {"holds": True, "says": says, "operations": whole["operations"]}}
        # The last rule works out the verdict of the evidence from its items.
        amended[_evidence.NAME] = msgspec.structs.replace(found, data={**found.data, **items})
    stats = results.get(Stats.name)
    if stats and stats.data.get("only_lacks_success_after_fault") and recovery_s >= _SLOW_S:
        says = "operations succeeded before the first fault, and after the slow recovery"
        amended[Stats.name] = CheckResult(Verdict.VALID, says, data=stats.data)
    return results | amended


def doubt_interrupted_wait(results: Results, facts: Facts) -> Results:
    """Do not blame background work for which the run was interrupted before its time was up."""
    wait, found = _waits(facts).get(Awaited.WORK), results.get(Promises.name)
    if wait is None or found is None or wait.ending is not EndOfWait.INTERRUPTED:
        return results
    if {finding.kind for finding in found.findings} != {NEVER_HELD}:
        return results
    says = "the run ended while it was waiting for background work"
    unknown = CheckResult(Verdict.UNKNOWN, says, "let the run finish", cause=Cause.FOLLOWS_OTHERS)
    return results | {Promises.name: unknown}


def doubt_skipped_recovery(results: Results, facts: Facts) -> Results:
    """Do not pass a recovery that missed heartbeats may have caused, as by expiring a session."""
    wait = _waits(facts).get(Awaited.RECOVERY)
    if wait is None or wait.ending is not EndOfWait.AFTER_SKIPPING:
        return results
    says = (
        f"it recovered after {duration_text(wait.waited_s)}, but only once labrys had skipped "
        "time, which may itself have cured it"
    )
    hint = "if the recovery may take so long, state healthy_within_s; no time is skipped then"
    return results | {WAITS: CheckResult(Verdict.UNKNOWN, says, hint, cause=Cause.EXCUSED)}


def add_notes(results: Results, facts: Facts) -> Results:
    """Say how long slow things took, and whether those that took too long would ever have ended."""
    waits, amended = _waits(facts), dict(results)
    for awaited, (name, kind) in _FINDINGS.items():
        wait, found = waits.get(awaited), results.get(name)
        if (
            wait
            and found
            and _is_simulated(facts)
            and wait.ending in (EndOfWait.TOO_LATE, EndOfWait.NEVER)
        ):
            findings = (_with_end(one, wait) if one.kind == kind else one for one in found.findings)
            amended[name] = msgspec.structs.replace(found, findings=tuple(findings))
    if WAITS not in results and (slow := dict(_slow(waits, results, facts))):
        says = "; ".join(f"the {what} took up to {duration_text(s)}" for what, s in slow.items())
        names = " and ".join(dict.fromkeys(LIMIT_NAMES[what] for what in slow))
        data = {str(what): round(seconds) for what, seconds in slow.items()}
        hint = f"if that is too slow, state the limit with {names}"
        amended[WAITS] = CheckResult(Verdict.VALID, says, hint, data={"took_s": data})
    for _, remark in facts.overview.remarks:
        if remark.creations is not None:
            amended[CREATIONS] = _account(remark.creations)
        if remark.rounds is not None:
            amended[ROUNDS] = _few_rounds(*remark.rounds, facts)
    return amended


def _waits(facts: Facts) -> dict[Awaited, Wait]:
    """Return, for each thing, the wait that was in vain, or else the longest one."""
    waits = [remark.wait for _, remark in facts.overview.remarks if remark.wait]
    waits.sort(key=lambda wait: (wait.ending is not EndOfWait.IN_TIME, wait.waited_s))
    return {wait.awaited: wait for wait in waits}


def _recovery_s(results: Results, facts: Facts) -> float | None:
    """Return how long the system took to recover, if it needed time after the heal."""
    healed_ns = facts.overview.phases.began_ns.get(HEAL)
    if healed_ns is None or "not_recovered" in _data(results, _liveness.NAME):
        return None
    undone_ns = max((event.time for event in facts.evidence.faults), default=healed_ns)
    if DEAD not in facts.overview.phases.began_ns:  # otherwise only the writes may have failed
        undone_ns = max(undone_ns, facts.overview.served_before_heal_ns)
    before_s = max(0, healed_ns - undone_ns) / 1e9
    if wait := _waits(facts).get(Awaited.RECOVERY):
        return before_s + wait.waited_s if wait.ending is EndOfWait.IN_TIME else None
    if not _is_simulated(facts):  # A busy machine may explain a short delay.
        return None
    after_s = (facts.overview.served_after_heal_ns - healed_ns) / 1e9
    return before_s + after_s if after_s >= _AT_ONCE_S else None


def _slow(
    waits: dict[Awaited, Wait], results: Results, facts: Facts
) -> Iterator[tuple[Awaited, float]]:
    for awaited in (Awaited.START_UP, Awaited.WORK):
        if (wait := waits.get(awaited)) and wait.ending is EndOfWait.IN_TIME:
            yield awaited, wait.waited_s
    stall = _data(results, _liveness.NAME).get("stall", {})
    has_ended = "not_recovered" not in _data(results, _liveness.NAME)
    stall_s = stall.get("seconds", 0) if _is_simulated(facts) else 0
    longest_s = max(_recovery_s(results, facts) or 0, stall_s)
    if has_ended and longest_s >= _SLOW_S:
        yield Awaited.RECOVERY, longest_s


def _is_simulated(facts: Facts) -> bool:
    return backend_of(facts.spec.env).is_simulated


def _data(results: Results, name: str) -> dict[str, Any]:
    return dict(results[name].data) if name in results else {}


def _with_end(finding: Finding, wait: Wait) -> Finding:
    after, limit = duration_text(wait.waited_s), duration_text(wait.limit_s)
    is_late = wait.ending is EndOfWait.TOO_LATE
    if wait.awaited is Awaited.WORK:
        end = f"It held only after about {after}" if is_late else f"It never held within {after}"
    else:
        end = f"It recovered after about {after}" if is_late else f"It never recovered in {after}"
    cure = " Skipped time may have cured it." * (is_late and wait.awaited is Awaited.RECOVERY)
    details = [f"{end} of simulated time; the limit is {limit}.{cure}", *finding.details]
    return reworded(
        finding, details=details, ended_after_s=round(wait.waited_s) if is_late else None
    )


def _few_rounds(played: int, asked: int, facts: Facts) -> CheckResult:
    what = "rounds" if facts.spec.moves is None else "moves"
    says = f"only {played} of {asked} {what} began within {facts.spec.time_limit:g} s"
    hint = f"to play all {what}, raise --time-limit"
    return CheckResult(Verdict.VALID, says, hint, data={"played": played, "asked": asked})


def _account(creations: Creations) -> CheckResult:
    checked, absent, unchecked = creations.checked, creations.absent, creations.unchecked
    parts = [f"{absent} taken to be absent"] * bool(absent)
    parts += [f"{checked} found and checked"] * bool(checked)
    parts += [f"{count} not checked, because {why}" for why, count in unchecked.items()]
    total = counted(checked + absent + sum(unchecked.values()), "interrupted creation")
    data = {"checked": checked, "absent": absent, "unchecked": sum(unchecked.values())}
    return CheckResult(Verdict.VALID, f"{total}: {'; '.join(parts)}", data=data)
