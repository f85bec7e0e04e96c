"""The coverage checker: a fault without any effect is no evidence of anything."""

from collections import Counter
from collections.abc import Collection, Mapping, Sequence
from typing import Any, Final, NamedTuple

from labrys.checkers.checker import Evidence
from labrys.checkers.fault import REFUSED, FaultEvent, FaultStage
from labrys.checkers.history import Operation, Phases
from labrys.checkers.run.errors import is_mistake
from labrys.checkers.run.measure import Measure, Measuring
from labrys.checkers.run.messages import are_nodes_silent
from labrys.checkers.run.reach import Reach
from labrys.checkers.support.reads import reads_run
from labrys.checkers.text import counted
from labrys.checkers.verdict import Cause, CheckResult, Finding, Verdict

_OF_LEADER: Final = frozenset({"leader", "minority-with-leader", "minority-without-leader"})
GUESSED: Final = "fastest acknowledgements"
"""The `leader_by` of a plan whose leader is only a guess."""
_MISSED_MAX: Final = 3
"""If so many faults found no leader, and none ever did, the system does not name its leaders."""
_NO_EFFECT: Final = "no-effect"
_LIBRARY_HINT: Final = (
    "to test a library, remove `command` and `health` from the system's class; labrys then runs "
    'the marked class inside the nodes (see "A library" in `labrys docs roles`)'
)


class Repetition(NamedTuple):
    """The faults of a regression test. A run has failed with them, so they need no other effect."""

    faults: Mapping[str, int]
    """How often each kind must be applied."""
    needs_places: bool = False
    """Whether each fault that waits for an event must meet it."""
    crashes: Mapping[str, int] = {}
    """By event: how many crashes of its moves must meet it."""


class Demands(NamedTuple):
    """How a test differs from the rule that each planned kind of fault must take effect."""

    optional: Collection[str] = ()
    """Kinds that need no effect if another kind has one."""
    between_nodes: Collection[str] = ()
    """Kinds that can have no effect on nodes that send each other nothing."""
    events: Mapping[tuple[str, str], str | None] = {}
    """Each kind and event at which it must fall at least once, with the event's pattern."""
    needed_nodes: Collection[str] = ()
    """The operations must depend on these nodes. Empty if they need not."""
    repetition: Repetition | None = None


@reads_run
class FaultCoverage(Measuring):
    """Checks that every requested kind of fault took effect. If not, the verdict is unknown."""

    name = "coverage"
    _can_convict = False

    def __init__(self, demands: Demands | None = None) -> None:
        self._demands = demands or Demands()

    def measure(self, evidence: Evidence, phases: Phases) -> Measure:
        """Compare the planned kinds with the ledger in `evidence`."""
        return _Coverage(self._demands, evidence)


class _Coverage:
    def __init__(self, demands: Demands, evidence: Evidence) -> None:
        self._demands, self._evidence = demands, evidence
        self._reach = Reach(demands.needed_nodes, evidence)
        faults, planned = evidence.faults, evidence.planned_faults
        self._aims = _Aims(faults)
        self._without_data = {event.id: event.kind for event in faults if _met_no_data(event)}
        self._errors = {event.kind: event.error for event in faults if event.error}
        self._kinds = self._counted_kinds()
        self._idle = [kind for kind in planned if not self._kinds[kind]["bit"]]
        self._waited = [event for event in faults if event.at]
        self._waits = Counter((one.kind, one.at["event"]) for one in self._waited)
        self._came = Counter(
            (one.kind, one.at["event"]) for one in self._waited if "place" in one.at
        )

    def see(self, operation: Operation, phase: str) -> None:
        self._reach.see(operation)

    def result(self) -> CheckResult:
        if (
            self._demands.needed_nodes
            and self._evidence.planned_faults
            and (reason := self._reach.why_none())
        ):
            summary = f"no fault can reach the tested code: {reason}"
            return CheckResult(
                Verdict.UNKNOWN, summary, _LIBRARY_HINT, data=self._data(), cause=Cause.UNSUITABLE
            )
        excuse = self._excuse()
        lack = (None if excuse else self._without_effect()) or self._without_event()
        if lack is not None and not self._is_repeated():
            return lack
        if (missed := self._without_place()) is not None:
            return missed
        if lack is not None:
            applied = counted(sum(each["applied"] for each in self._kinds.values()), "fault")
            return CheckResult(Verdict.VALID, f"applied {applied}, as planned", data=self._data())
        summary, hint = (excuse, None) if excuse else self._effects()
        if triggered := [
            f"{kind} by {counted(count, f'{event} event')}"
            for (kind, event), count in self._came.items()
        ]:
            summary += f"; triggered: {', '.join(triggered)}"
        return CheckResult(Verdict.VALID, summary, hint, data=self._data())

    def _counted_kinds(self) -> dict[str, dict[str, int]]:
        planned, faults = self._evidence.planned_faults, self._evidence.faults
        kinds = {kind: {"applied": 0, "bit": 0, "failed": 0} for kind in planned}
        in_vain = {*self._aims.missed, *self._without_data}
        # Evidence may be read more than once for one fault: count faults, not readings.
        for kind, fault, stage, took_effect in {
            (e.kind, e.id, e.stage, e.took_effect) for e in faults
        }:
            counts = kinds.setdefault(kind, {"applied": 0, "bit": 0, "failed": 0})
            counts["applied"] += stage is FaultStage.APPLIED
            counts["bit"] += (
                stage is FaultStage.EVIDENCE and took_effect is True and fault not in in_vain
            )
            counts["failed"] += stage is FaultStage.FAILED
        return kinds

    def _data(self) -> dict[str, Any]:
        data: dict[str, Any] = {"kinds": self._kinds}
        if self._aims.missed:
            data["without_leader"] = len(self._aims.missed)
        if events := dict.fromkeys([*self._demands.events, *self._waits]):
            data["events"] = [
                {"kind": at[0], "event": at[1], "waited": self._waits[at], "came": self._came[at]}
                for at in events
            ]
        return data

    def _excuse(self) -> str | None:
        """Return a summary if some kinds had no effect, and did not have to."""
        if not self._idle:
            return None
        demands, idle = self._demands, ", ".join(self._idle)
        others = ", ".join(kind for kind, counts in self._kinds.items() if counts["bit"])
        need_messages = all(
            kind in demands.between_nodes and self._kinds[kind]["applied"] for kind in self._idle
        )
        if need_messages and are_nodes_silent(self._evidence.logs):
            summary = f"{idle} had no effect, because the nodes sent no messages to each other"
            return f"{summary}; took effect: {others}" if others else summary
        if others and all(kind in demands.optional for kind in self._idle):
            return f"took effect: {others}; optional and without effect: {idle}"
        return None

    def _without_effect(self) -> CheckResult | None:
        kinds, aims, errors = self._kinds, self._aims, self._errors
        if not (self._idle or aims.is_blind):
            return None
        refusals = {
            event.kind: f"the store refused it: {event.observed[REFUSED]}"
            for event in self._evidence.faults
            if REFUSED in event.observed and not kinds[event.kind]["bit"]
        }

        def finding(kind: str) -> Finding:
            why = refusals.get(kind) or aims.why_not(kind)
            why = why or _why_not(kinds[kind], kind in self._without_data.values())
            why += f"; last error: {errors[kind]}" if kind in errors else ""
            return Finding(f"{kind}: {why}", data={"kind": kind, **kinds[kind]}, kind=_NO_EFFECT)

        longer = "raise --time-limit or lower --fault-interval; faults.jsonl has the details"
        refused = f"remove the cause of the refusal, or leave out {', '.join(refusals)}"
        return self._inconclusive(
            f"{', '.join(self._idle) or 'faults aimed at the leader'} never took effect",
            aims.hint() or (refused if refusals else longer),
            *map(finding, self._idle),
        )

    def _without_event(self) -> CheckResult | None:
        missing = [each for each in self._demands.events if not self._came[each]]
        if not missing:
            return None

        def finding(kind: str, event: str) -> Finding:
            waits, pattern = self._waits[kind, event], self._demands.events[kind, event]
            why = f"{counted(waits, 'fault')} waited for it" if waits else "the run ended too early"
            what = f"matched {pattern!r}" if pattern else "was seen"
            data = {"kind": kind, "event": event}
            return Finding(f"{kind}: no {event} event {what}; {why}", data=data, kind=_NO_EFFECT)

        return self._inconclusive(
            ", ".join(f"no {kind} fault was triggered by the event {at}" for kind, at in missing),
            "raise the fault's within_s option or the time limit, or choose other targets; "
            "`at` in faults.jsonl shows which event each fault waited for",
            *(finding(*each) for each in missing),
        )

    def _is_repeated(self) -> bool:
        """Whether it is a regression test, and all its faults were applied."""
        repetition = self._demands.repetition
        return repetition is not None and all(
            self._kinds[kind]["applied"] >= count for kind, count in repetition.faults.items()
        )

    def _without_place(self) -> CheckResult | None:
        """A regression test shows nothing if a fault has missed the place at which it once hit."""
        if (repetition := self._demands.repetition) is None:
            return None
        hits = Counter(one.at["event"] for one in self._waited if "role" in one.at)
        missed = ["crash" for event, count in repetition.crashes.items() if count > hits[event]]
        if repetition.needs_places:
            missed += [one.kind for one in self._waited if "place" not in one.at]
        if not missed:
            return None
        return self._inconclusive(
            f"the {missed[0]} never met its place",
            "the program has changed since this test was shrunk; run it with labrys test --env "
            "sim, which searches around its steps, or hunt and shrink the bug again",
        )

    def _inconclusive(self, what: str, hint: str, *findings: Finding) -> CheckResult:
        return CheckResult(
            Verdict.UNKNOWN,
            f"inconclusive: {what}",
            hint,
            findings,
            self._data(),
            saw_too_little=True,
            cause=Cause.FAULT_WITHOUT_EFFECT,
        )

    def _effects(self) -> tuple[str, str | None]:
        """Return the summary and the hint if every planned kind took effect."""
        planned, aims = self._evidence.planned_faults, self._aims
        if not planned:
            return "no faults were planned", None
        told = ", ".join(f"{kind} {_times(self._kinds[kind]['bit'])}" for kind in planned)
        if aims.missed:
            told += f"; the leader was unknown {_times(len(aims.missed))} when a fault targeted it"
        if aims.guessed:
            told += (
                f"; the leader had to be guessed {_times(aims.guessed)}, since several nodes "
                "accept writes"
            )
        failed = (f"a {kind} fault had an error: {error}" for kind, error in self._errors.items())
        return f"took effect: {told}", aims.hint() or next(failed, None)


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
