"""Aims each fault of an episode where the fewest have been: at a role, an activity and an event."""

from collections import Counter
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from random import Random
from typing import Any, Final

from labrys.checkers.fault_kinds import fault_kind
from labrys.control.base.node_names import by_role, role_of
from labrys.control.nemesis.events import event_options, events
from labrys.control.nemesis.events.waiting import WaitingFault
from labrys.control.nemesis.package import FaultPackage
from labrys.control.nemesis.targets import nodes as targets

Plan = dict[str, Any]

_EVENT_WEIGHTS: Final[Mapping[str, Mapping[str, float]]] = {
    "answers": {events.REPLY: 3, events.REQUEST: 2, events.TIME: 0.5},
    "reset": {events.REPLY: 3, events.CALL: 1, events.REQUEST: 1, events.TIME: 0.5},
    "disk": {events.FILE: 3, events.REQUEST: 1, events.TIME: 1},
    "pause": {
        **{events.CALL: 3, events.REPLY: 2, events.REQUEST: 2},
        **{events.FILE: 1.5, events.TIME: 0.5},
    },
    "power": {
        **{events.FILE: 3, events.ACK: 2, events.UNFLUSHED: 2, events.REPLY: 1},
        **{events.REQUEST: 1, events.TIME: 0.5},
    },
}
"""How often each kind of fault waits for each event, relative to the other events."""
_USUAL_WEIGHTS: Final = {
    **{events.REPLY: 3, events.FILE: 4, events.REQUEST: 2},
    **{events.CALL: 1, events.ACK: 0.7, events.TIME: 0.7, events.STALL: 0.5},
}
_WITHOUT_CLIENTS: Final = (events.FILE, events.CALL, events.REPLY)
"""The events that have places, and that also show what a program does while no client asks."""
_ONE_THREAD: Final = 0.5
"""How often a pause stalls only the thread of its event."""
_AT_ONE_NODE: Final = 0.8
"""Once every role has been hit: how often a fault hits a single node, if its options allow that."""
_DRAWS: Final = 8
"""Among this many plans for each node, every group of targets comes up."""


class Aiming:
    """What the faults of one run have tried."""

    def __init__(self, rng: Random, seed: str) -> None:
        self._rng = rng
        self._seed = seed
        self._turns: Counter[str] = Counter()
        self._tries: Counter[tuple[str | None, ...]] = Counter()
        self._is_seen: dict[tuple[str, str, str], bool] = {}
        """By activity, role and event: whether the faults that waited for it have ever seen it."""

    def least_tried(self, of: tuple[str | None, ...], weights: Mapping[str, float]) -> str:
        """Choose what has had the fewest tries for its weight, with some luck, and count it."""
        chosen = min(
            weights, key=lambda each: (self._tries[*of, each] + self._rng.random()) / weights[each]
        )
        self._tries[*of, chosen] += 1
        return chosen

    def can_hit(self, package: FaultPackage, among: Collection[str]) -> bool:
        """Whether the options of a kind let it hit only nodes `among` these."""
        hit = ({*nodes_of(package, plan)} for plan in self._possible_plans(package))
        return any(nodes and nodes <= {*among} for nodes in hit)

    def next_plan(
        self,
        package: FaultPackage,
        among: Collection[str] | None = None,
        *,
        hits_most: bool = False,
    ) -> Plan | None:
        """Return a plan, usually for one node of the role that this kind has hit least.

        If the fault has to hit only nodes `among` these, there may be no such plan.
        """
        kind, turn = package.kind, self._turns[package.kind]
        self._turns[kind] += 1
        drawn = package.plan(turn, f"{self._seed}/{kind}")
        single: dict[str, Plan] = {}
        plans = [*self._possible_plans(package)]
        if hits_most:
            plans.sort(key=lambda plan: -len(nodes_of(package, plan)))
        for plan in plans:
            nodes = nodes_of(package, plan)
            if among is not None and nodes and {*nodes} <= {*among}:
                return plan
            if among is None and len(nodes) == 1:
                single.setdefault(role_of(nodes[0]), plan)
        has_new_role = len(by_role(package.env.nodes)) > 1 and turn < len(single)
        if not (single and (has_new_role or self._rng.random() < _AT_ONE_NODE)):
            return drawn if among is None else None
        event = {name: drawn[name] for name in events.PLAN_FIELDS if name in drawn}
        chosen = single[self.least_tried((kind,), dict.fromkeys(single, 1))]
        return events.without_event(chosen) | event if fault_kind(kind).can_wait else chosen

    def at_request(
        self, package: FaultPackage, plan: Plan, within_s: float, *, is_lean: bool
    ) -> Plan:
        """Let a fault wait for the event that it has tried least, unless its options name one.

        If the load `is_lean`, the fault has to choose its place within the first requests.
        """
        nodes = nodes_of(package, plan) or package.env.nodes
        if not fault_kind(package.kind).waits_by_default or not (
            possible := free_events(package, nodes)
        ):
            return plan
        weights = _EVENT_WEIGHTS.get(package.kind, _USUAL_WEIGHTS)
        weights = {event: weight for event, weight in weights.items() if event in possible}
        if events.REPLY in weights and events.CALL not in free_events(package, package.env.nodes):
            weights[events.REPLY] /= 3  # Responses to clients have few places.
        event = self.least_tried((package.kind, role_of(nodes[0]), None), weights)
        if is_lean and event in _WITHOUT_CLIENTS:
            return self.during(events.REQUEST, package, plan, event, within_s)
        return self._at_event(package, plan, event, within_s)

    def during(
        self, activity: str, package: FaultPackage, plan: Plan, event: str, within_s: float
    ) -> Plan:
        """Aim a fault at an event of an activity."""
        return self._at_event(package, plan, event, within_s) | {events.DURING: activity}

    def events_during(
        self, activity: str, package: FaultPackage, nodes: Sequence[str]
    ) -> list[str]:
        """Return the events at which a fault may meet this activity of these nodes."""
        possible, weights = free_events(package, nodes), _EVENT_WEIGHTS.get(package.kind)
        has_calls = events.CALL in free_events(package, package.env.nodes)
        return [
            event
            for event in (_WITHOUT_CLIENTS if has_calls else [events.FILE])
            if event in possible and event in (weights or _USUAL_WEIGHTS)
            if self._is_seen.get((activity, role_of(nodes[0]), event), True)
        ]

    def note_outcome(self, done: Mapping[str, Any]) -> None:
        """Do not wait for an event of an activity again if the activity has had no such event.

        What a recovery does depends on the crash before it.
        """
        if done.get(events.DURING, events.RECOVERY) != events.RECOVERY and "at" in done:
            for role in by_role(done.get("nodes", ())):
                where = done[events.DURING], role, done["at"]
                is_seen = done.get("has_event") or done.get("has_places")
                self._is_seen[where] = bool(is_seen or self._is_seen.get(where))

    def _possible_plans(self, package: FaultPackage) -> Iterator[Plan]:
        seed = f"{self._seed}/{package.kind}/{self._turns[package.kind]}"
        for number in range(_DRAWS * len(package.env.nodes)):
            yield package.plan(number, seed)

    def _at_event(self, package: FaultPackage, plan: Plan, event: str, within_s: float) -> Plan:
        kind, plan = package.kind, events.without_event(plan)
        seed = f"{self._seed}/{kind}"
        if not (
            fields := event_options.draw(
                event_options.EventOptions(), [event], self._turns[kind], seed
            )
        ):
            return plan
        fields["within_s"] = round(min(within_s, events.WITHIN_MAX_S), 3)
        if kind == "pause" and event in events.OF_ONE_THREAD and self._rng.random() < _ONE_THREAD:
            fields["thread"] = True
        return plan | fields


def nodes_of(package: FaultPackage, plan: Mapping[str, Any]) -> Sequence[str]:
    """Return the nodes that a plan hits, as far as that is known before it is due."""
    if "grudge" in plan and not targets.needs_leader(plan):
        return package.settle(plan).targets
    return tuple(plan.get("nodes", ()))


def free_events(package: FaultPackage, nodes: Iterable[str]) -> list[str]:
    """Return the events that occur on these nodes, or none if the fault's options name some."""
    if not isinstance(package, WaitingFault) or package.event_options.at:
        return []
    watches, nodes = package.watches.items(), [*nodes]
    return [events.TIME, *(name for name, watch in watches if any(map(watch.occurs_on, nodes)))]


def between(rng: Random, bounds: tuple[float, float]) -> float:
    """Draw a number between the bounds, with small ones as often as large ones."""
    low, high = bounds
    return float(low * (high / low) ** rng.random())
