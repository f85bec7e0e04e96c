"""A script of faults in rounds, at the pace of the cluster; see `pace`.

A round is one fault and then a few acknowledged writes, which give the next fault something to
lose. Some faults are undone after a moment; the others last until those writes have come, and may
stay while the next fault strikes. If the writes do not come, everything is undone.
"""

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from itertools import count
from typing import Any, Final

from labrys.checkers.fault_kinds import FaultKind, fault_kind
from labrys.control.base.node_names import by_role
from labrys.control.nemesis.events.events import PLAN_FIELDS, without_event
from labrys.control.nemesis.faults.own import OwnFault
from labrys.control.nemesis.package import FaultPackage
from labrys.control.nemesis.targets.nodes import LEADER
from labrys.control.nemesis.timing.pace import SECOND_NS, Pace, Steps
from labrys.control.nemesis.timing.schedule import Rounds, Timetable

_WRITES: Final = (1, 2, 4, 8)
"""How many acknowledged writes end a round."""
_WRITES_AFTER_ERRORS: Final = (0, 1, 4)
_AT_ONCE: Final = 2
"""How many faults may be in force together, unless the timetable says."""
_BRIEF: Final = 0.5
"""How often a fault that stops processes is undone without waiting for writes."""
_AT_LEADER: Final = 0.7
"""How often a fault is aimed at the leader if it can be, besides its turn for that."""
_KEPT: Final = 0.85
"""How often the faults in force stay for the next round."""
_HOLD: Final = (0.0, 0.7)
"""In election times: how long a fault lasts at least, and two together that stop the writes."""
_PAUSE: Final = (0.0, 0.1)
"""In election times: from the end of a round to the next fault."""
_DRAWS: Final = 8
"""Among so many plans of a kind, each group of its targets comes up."""
EXTRA_ROUNDS: Final = 4
"""How many more rounds a kind of fault gets, if it has not shown all that was asked for."""


class TakingTurns:
    """The base of scripts in which the kinds of faults take turns, one in each round."""

    def __init__(
        self, packages: Sequence[FaultPackage], timetable: Timetable, seed: str, pace: Pace
    ) -> None:
        self._packages = {package.kind: package for package in packages}
        self._timetable = timetable
        self._seed = seed
        self._pace = pace
        self._turns: Counter[str] = Counter()

    def _kinds(self) -> Iterator[FaultPackage]:
        """Yield the kind of fault of each round. Without a number of rounds it never ends.

        A kind that has not taken effect gets extra rounds: at the end, or after the first turns.
        """
        if not self._packages:
            return
        weights = {kind: package.weight for kind, package in self._packages.items()}
        rounds, turns = Rounds(weights, 1, self._seed), Counter[str]()
        last = self._timetable.rounds
        for number in count() if last is None else range(last):
            kind = next(kind for kind in weights if rounds.of_turn(kind, turns[kind]) == number)
            turns[kind] += 1
            yield self._packages[kind]
            if number + 1 == (last or len(weights)):
                for package in list(self._packages.values()) * EXTRA_ROUNDS:
                    if not (package.is_optional or self._pace.has_shown(package)):
                        yield package

    def _possible_plans(self, package: FaultPackage) -> list[dict[str, Any]]:
        """Return plans for the next fault of a kind, among which each group of targets comes up."""
        seed = f"{self._seed}/{package.kind}/{self._turns[package.kind]}"
        roles = len(by_role(package.env.nodes))
        return [package.plan(number, seed) for number in range(_DRAWS * roles)]

    def _crash_after_disk_errors(self, package: FaultPackage) -> Steps:
        """Kill the nodes whose disks have just returned errors, if the test has kills for them.

        A program that survives a failed write may go on from memory. Only a restart shows what it
        has lost.
        """
        pace, kill = self._pace, self._packages.get("kill")
        observed = pace.done.get("observed", {}) if package.kind == "disk" else {}
        nodes = {node for node, facts in observed.items() if facts["failed"] or facts["short"]}
        if kill is None or not nodes:
            return
        plans = [plan for plan in self._possible_plans(kill) if nodes <= {*plan.get("nodes", ())}]
        if plans:
            yield from pace.await_writes(pace.rng.choice(_WRITES_AFTER_ERRORS), SECOND_NS)
            yield from pace.strike(kill, without_event(min(plans, key=lambda p: len(p["nodes"]))))
            yield from pace.undo([kill])


class MixedRounds(TakingTurns):
    """Rounds whose faults may overlap."""

    def steps(self) -> Steps:
        """Yield the whole script."""
        pace = self._pace
        yield from pace.begin()
        for package in self._kinds():
            yield from self._round(package)
        yield from pace.end(pace.rng.choice(_WRITES))

    def _round(self, package: FaultPackage) -> Steps:
        pace, progress = self._pace, self._pace.progress
        progress.rounds += 1
        owed = pace.rng.choice(_WRITES)
        yield from self._strike(package)
        began_ns = pace.now_ns
        is_failover = pace.in_force == [package] and loses_minority(package, pace.done)
        if (brief_ns := self._brief_ns(package)) is not None:
            is_failover = False
            yield from pace.sleep(brief_ns)
            yield from pace.undo([package])
        elif len(pace.in_force) > 1:
            yield from pace.await_writes(1, pace.span_ns(_HOLD))
            if not progress.writes:
                yield from pace.undo(pace.in_force[:-1])
        is_patient = not pace.in_force or (is_failover and pace.awaits_failover)
        yield from pace.await_writes(owed, pace.long_wait_ns if is_patient else pace.patience_ns)
        if is_failover:
            pace.note_failover(began_ns, was_leader=pace.done.get("targets") == LEADER)
        if len(progress.writes) < owed and pace.in_force:
            yield from pace.undo(pace.in_force)
            yield from pace.await_writes(owed, pace.long_wait_ns)
        elif pace.in_force:
            yield from pace.sleep(began_ns + pace.span_ns(_HOLD) - pace.now_ns)
            if pace.rng.random() >= _KEPT:
                yield from pace.undo(pace.in_force)
        yield from pace.sleep(pace.span_ns(_PAUSE))

    def _strike(self, package: FaultPackage) -> Steps:
        """Apply the next fault of a kind, in place of its last one and of those too many."""
        pace = self._pace
        others = [each for each in reversed(pace.in_force) if each is not package]
        kept = others[: (self._timetable.at_once or _AT_ONCE) - 1]
        yield from pace.undo([each for each in pace.in_force if each not in kept])
        plan = self._plan(package)
        self._turns[package.kind] += 1
        yield from pace.strike(package, plan)

    def _plan(self, package: FaultPackage) -> dict[str, Any]:
        """Return the next plan of a kind, or one at the leader. Either way events take turns."""
        seed, turn = f"{self._seed}/{package.kind}", self._turns[package.kind]
        plan = package.plan(turn, seed)
        if self._pace.rng.random() >= _AT_LEADER:
            return plan
        drawn = (package.plan(number, f"{seed}/{turn}") for number in range(_DRAWS))
        aimed = next((each for each in drawn if each.get("targets") == LEADER), plan)
        if not fault_kind(package.kind).can_wait:
            return aimed
        event = {name: plan[name] for name in PLAN_FIELDS if name in plan}
        return without_event(aimed) | event

    def _brief_ns(self, package: FaultPackage) -> int | None:
        """Return how long the fault that has just struck lasts, unless it waits for writes."""
        if (own_s := package.hold_s or package.interval_s) is not None:
            return round(own_s * SECOND_NS)
        if not effects_of_package(package).halts_node:
            return None
        if loses_minority(package, self._pace.done) and self._pace.rng.random() >= _BRIEF:
            return None
        return self._pace.span_ns(_HOLD)


def loses_minority(package: FaultPackage, done: Mapping[str, Any]) -> bool:
    """Whether a fault takes some nodes away altogether, and leaves a majority of each role."""
    is_loss = effects_of_package(package).halts_node
    is_loss |= done.get("shape", "").endswith("isolate-leader")
    lost, roles = by_role(done.get("nodes", ())), by_role(package.env.nodes)
    return is_loss and bool(lost) and all(2 * len(lost[role]) < len(roles[role]) for role in lost)


def effects_of_package(package: FaultPackage) -> FaultKind:
    """Return what the faults of a kind do to their targets."""
    return fault_kind(package.kind, is_own=isinstance(package, OwnFault))
