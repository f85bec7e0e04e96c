"""What the seeds of a hunt have tested: strategies, faults, places and outcomes."""

from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Any, Final

import msgspec

from labrys.checkers.fault import FaultEvent, FaultStage
from labrys.checkers.run.stats import Stats
from labrys.checkers.support.fault_effects import COMMAND
from labrys.control.base.node_names import role_of
from labrys.control.nemesis.events import events
from labrys.control.nemesis.events.passed import name_of
from labrys.control.store.results import Results

_COUNTED_EVENTS: Final = (events.FILE, events.CALL, events.REPLY)
_PLACES_MAX: Final = 2000
"""The limit for each event in a whole hunt."""
_ANY_TIME: Final = "at a random time"
"""The only place of an activity that has no events."""

_Counts = dict[str, dict[str, int]]


class Covered(msgspec.Struct, frozen=True):
    """The coverage of one seed, or of several together."""

    strategies: dict[str, int] = {}
    """The number of seeds of each strategy."""
    faults: _Counts = {}
    """By kind and role: how many faults took effect."""
    places: _Counts = {}
    """In requests, by event and place: how many faults hit it; 0 if it was only passed."""
    operations: _Counts = {}
    """By function and outcome."""
    timers: dict[str, float] = {}
    """By role: the longest wait, in seconds, that was still pending when a run ended."""
    fired_timers: list[str] = []
    """The roles whose long waits have ended in some seed."""
    expired: list[str] = []
    """The question about old data that disappeared, if the system has stated no lifetime."""
    largest_value_bytes: int = 0
    """The size of the largest value that the system has acknowledged."""
    activities: _Counts = {}
    """The same as `places` for everything but requests, by activity and place."""
    pairs: list[str] = []
    """The kinds of faults that were in force together and both took effect, as `disk+power`."""
    snapshots: int = 0
    """The number of snapshots and compactions that the nodes have logged."""
    commands: _Counts = {}
    """By command and kind of fault: how many of the commands among the writes met such a fault."""
    confined: dict[str, str] = {}
    """Always empty. A field of `--json` is never removed."""

    @classmethod
    def of_run(
        cls, strategy: str | None, results: Results, ledger: Sequence[FaultEvent]
    ) -> "Covered":
        """Return the coverage of one seed."""
        phases = results.data_of(Stats.name).get("phases", {})
        expiry = results.checkers.get("expiry")
        exercised = results.data_of("exercise")
        timers = results.timers
        return cls(
            {strategy: 1} if strategy else {},
            _effective_faults(ledger),
            _places(ledger),
            _sum(phases.values()),
            {role: timer["longest_s"] for role, timer in timers.items()},
            [role for role, timer in timers.items() if timer["was_reached"]],
            [f"{expiry.summary}; {expiry.hint}"] if expiry else [],
            exercised.get("largest_value_bytes", 0),
            _activities(ledger),
            _pairs(ledger),
            exercised.get("snapshots") or 0,
            _commands(ledger),
        )

    def plus(self, other: "Covered") -> "Covered":
        """Return the coverage of both together, whichever of them came first."""
        roles = sorted({*self.timers, *other.timers})
        return Covered(
            dict(sorted((Counter(self.strategies) + Counter(other.strategies)).items())),
            _sum([self.faults, other.faults]),
            _limited(_sum([self.places, other.places])),
            _sum([self.operations, other.operations]),
            {role: max(self.timers.get(role, 0), other.timers.get(role, 0)) for role in roles},
            sorted({*self.fired_timers, *other.fired_timers}),
            sorted([*self.expired, *other.expired])[:1],
            max(self.largest_value_bytes, other.largest_value_bytes),
            _limited(_sum([self.activities, other.activities])),
            sorted({*self.pairs, *other.pairs}),
            self.snapshots + other.snapshots,
            _sum([self.commands, other.commands]),
        )


def _effective_faults(ledger: Sequence[FaultEvent]) -> _Counts:
    effective = {event.id for event in ledger if event.took_effect}
    return _sum(
        {event.kind: dict.fromkeys([*map(role_of, event.targets)] or [""], 1)}
        for event in ledger
        if event.stage is FaultStage.PLANNED and event.id in effective
    )


def pair_name(first: str, second: str) -> str:
    """Return the name under which two kinds of faults are counted."""
    return "+".join(sorted((first, second)))


def _pairs(ledger: Sequence[FaultEvent]) -> list[str]:
    return sorted({pair_name(older.kind, newer.kind) for older, newer in _meetings(ledger)})


def _commands(ledger: Sequence[FaultEvent]) -> _Counts:
    met = {
        (command.id, command.kind, fault.kind)
        for pair in _meetings(ledger)
        for command, fault in (pair, pair[::-1])
        if command.plan.get(COMMAND) and not fault.plan.get(COMMAND)
    }
    sent: _Counts = {event.kind: {} for event in ledger if event.plan.get(COMMAND)}
    return _sum([sent, *({command: {fault: 1}} for _, command, fault in met)])


def _meetings(ledger: Sequence[FaultEvent]) -> Iterator[tuple[FaultEvent, FaultEvent]]:
    """Yield the faults of different kinds that were active together, and both took effect.

    Go by the order of the ledger, because a crash and its undo can have the same time.
    """
    effective = {event.id for event in ledger if event.took_effect}
    active: dict[int, FaultEvent] = {}
    for event in ledger:
        if event.stage is FaultStage.UNDONE:
            active.pop(event.id, None)
        elif event.stage is FaultStage.PLANNED and event.id in effective:
            yield from ((older, event) for older in active.values() if older.kind != event.kind)
            active[event.id] = event


def _places(ledger: Sequence[FaultEvent]) -> _Counts:
    others = _during(ledger)
    waits = (event.at for event in ledger if event.id not in others)
    found = _sum(
        {at["event"]: _places_of(at)} for at in waits if at.get("event") in _COUNTED_EVENTS
    )
    return {event: places for event, places in found.items() if places}


def _activities(ledger: Sequence[FaultEvent]) -> _Counts:
    planned, found = _during(ledger), list[_Counts]()
    for event in ledger:
        if event.stage is FaultStage.APPLIED and (fault := planned.get(event.id)):
            activity = fault.plan[events.DURING]
            at_any_time = {name_of(events.FILE, node, _ANY_TIME): 1 for node in fault.targets}
            found.append({activity: _places_of(event.at) if event.at else at_any_time})
    return {activity: places for activity, places in _sum(found).items() if places}


def _during(ledger: Sequence[FaultEvent]) -> dict[int, FaultEvent]:
    """Return the faults that were aimed at another activity than a request, by id."""
    return {
        event.id: event
        for event in ledger
        if event.plan.get(events.DURING, events.REQUEST) != events.REQUEST
    }


def _places_of(at: Mapping[str, Any]) -> dict[str, int]:
    hit = {name_of(at["event"], at["node"], at["place"]): 1} if "place" in at else {}
    return dict.fromkeys(at.get("passed", ()), 0) | hit


def _limited(counts: _Counts) -> _Counts:
    return {name: dict([*its.items()][:_PLACES_MAX]) for name, its in counts.items()}


def _sum(tables: Iterable[Mapping[str, Mapping[str, int]]]) -> _Counts:
    """Add tables of counts, and sort the result. Counts of zero stay."""
    total: dict[str, Counter[str]] = {}
    for table in tables:
        for name, counts in table.items():
            total.setdefault(name, Counter()).update(counts)
    return {name: dict(sorted(total[name].items())) for name in sorted(total)}
