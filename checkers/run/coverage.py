"""The coverage checker: a fault without any effect is no evidence of anything."""

from collections.abc import Sequence
from typing import Any, Final

from labrys.checkers.checker import Evidence
from labrys.checkers.fault import REFUSED, FaultEvent, FaultStage
from labrys.checkers.history import History
from labrys.checkers.run.errors import is_mistake
from labrys.checkers.support.reads import reads_run
from labrys.checkers.verdict import Cause, CheckResult, Finding, Verdict

_OF_LEADER: Final = frozenset({"leader", "minority-with-leader", "minority-without-leader"})
GUESSED: Final = "fastest acknowledgements"
"""The `leader_by` of a plan whose leader is only a guess."""
_MISSED_MAX: Final = 3
"""If so many faults found no leader, and none ever did, the system does not name its leaders."""


@reads_run
class FaultCoverage:
    """Checks that every requested kind of fault took effect. If not, the verdict is unknown."""

    name = "coverage"
    _can_convict = False

    def check(self, history: History, evidence: Evidence) -> CheckResult:
        """Compare the planned kinds with the ledger in `evidence`."""
        kinds: dict[str, dict[str, Any]] = {
            kind: {"applied": 0, "bit": 0, "failed": 0} for kind in evidence.planned_faults
        }
        aims = _Aims(evidence.faults)
        idle = {event.id: event.kind for event in evidence.faults if _met_no_data(event)}
        # Evidence may be read more than once for one fault: count faults, not readings.
        stages = {(event.kind, event.id, event.stage, event.bit) for event in evidence.faults}
        for kind, fault, stage, bit in stages:
            counts = kinds.setdefault(kind, {"applied": 0, "bit": 0, "failed": 0})
            has_hit = bit is True and fault not in aims.missed and fault not in idle
            counts["applied"] += stage is FaultStage.APPLIED
            counts["bit"] += stage is FaultStage.EVIDENCE and has_hit
            counts["failed"] += stage is FaultStage.FAILED
        errors = {event.kind: event.error for event in evidence.faults if event.error}
        refusals = {
            event.kind: f"the store refused it: {event.observed[REFUSED]}"
            for event in evidence.faults
            if REFUSED in event.observed and not kinds[event.kind]["bit"]
        }
        reasons = {kind: refusals.get(kind) or aims.why_not(kind) for kind in kinds}
        missing = tuple(
            Finding(
                f"{kind}: {reasons[kind] or _why_not(kinds[kind], kind in idle.values())}"
                + (f"; last error: {errors[kind]}" if kind in errors else ""),
                data={"kind": kind, **kinds[kind]},
                kind="no-effect",
            )
            for kind in evidence.planned_faults
            if kinds[kind]["bit"] == 0
        )
        data = {"kinds": kinds, **({"without_leader": len(aims.missed)} if aims.missed else {})}
        if missing or aims.is_blind:
            names = ", ".join(str(finding.data["kind"]) for finding in missing)
            longer = "raise --time-limit or lower --fault-interval; faults.jsonl has the details"
            refused = f"remove the cause of the refusal, or leave out {', '.join(refusals)}"
            return CheckResult(
                Verdict.UNKNOWN,
                f"inconclusive: {names or 'faults aimed at the leader'} never took effect",
                hint=aims.hint() or (refused if refusals else longer),
                findings=missing,
                data=data,
                saw_too_little=True,
                cause=Cause.FAULT_WITHOUT_EFFECT,
            )
        if not evidence.planned_faults:
            return CheckResult(Verdict.VALID, "no faults were planned", data=data)
        told = ", ".join(f"{kind} {_times(kinds[kind]['bit'])}" for kind in evidence.planned_faults)
        if aims.missed:
            told += f"; the leader was unknown {_times(len(aims.missed))} when a fault targeted it"
        if aims.guessed:
            told += (
                f"; the leader had to be guessed {_times(aims.guessed)}, since several nodes "
                "accept writes"
            )
        failed = next((f"a {kind} fault had an error: {errors[kind]}" for kind in errors), None)
        hint = aims.hint() or failed
        return CheckResult(Verdict.VALID, f"took effect: {told}", hint=hint, data=data)


class _Aims:
    """The faults that were aimed at the leader. If none was known, they hit some other node."""

    def __init__(self, faults: Sequence[FaultEvent]) -> None:
        aimed = [event for event in faults if str(event.plan.get("targets")) in _OF_LEADER]
        self.missed = {event.id: event for event in aimed if event.plan.get("no_leader")}
        hit = [event for event in aimed if event.id not in self.missed]
        self.guessed = sum(event.plan.get("leader_by") == GUESSED for event in hit)
        self._is_observed = any("leader_by" in event.plan for event in aimed)
        raised = [event.plan["raised"] for event in faults if "raised" in event.plan]
        mistakes = [text for name, text in raised if is_mistake(name)]
        self._error = next(iter(mistakes or [text for _, text in raised]), None)
        is_chance = len(self.missed) < _MISSED_MAX and not mistakes
        self.is_blind = 0 < len(self.missed) == len(aimed) and not is_chance
        """Whether no leader was ever known, and not only because there was an election."""

    def why_not(self, kind: str) -> str | None:
        count = sum(event.kind == kind for event in self.missed.values())
        return f"aimed at the leader {_times(count)}, but no leader was known" if count else None

    def hint(self) -> str | None:
        if self._error is not None:
            return f"leaders() raised an error: {self._error}"
        if self.is_blind and self._is_observed:
            return (
                "no write was acknowledged before these faults, so the leader could not be "
                "inferred; try --fault-rounds, or define leaders()"
            )
        return "check that the system's leaders() returns the leader" if self.is_blind else None


def _met_no_data(event: FaultEvent) -> bool:
    """Whether it is the evidence of a power failure that was no more than a kill."""
    seen = [facts for facts in event.observed.values() if isinstance(facts, dict)]
    return bool(seen) and all(facts.get("never_written") for facts in seen)


def _why_not(counts: dict[str, Any], met_no_data: bool) -> str:
    if met_no_data:
        return (
            "the fault's disks never saw a write; check that data_dir is the directory that the "
            "database writes to"
        )
    if counts["applied"]:
        return f"applied {_times(counts['applied'])}, without an observable effect on any node"
    if counts["failed"]:
        return f"could not be applied ({counts['failed']} attempts)"
    return "planned, but never applied"


def _times(count: int) -> str:
    return "once" if count == 1 else f"{count} times"
