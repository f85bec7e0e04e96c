"""A script in which the majority moves on, and one node alone carries the past; see `pace`.

Replication hides bugs: what one node forgets, another still has. So here a minority is always kept
away, and each round swaps it for another, such that the old and the new majority share one node:
the pivot. It is often crashed at that moment, and whatever it loses, the clients lose.

    n1 n2 | n3      they take a write; n2 is killed, and starts again when n1 has gone
    n2 n3 | n1      only n2 can tell n3 of that write

A round that is early does not wait for writes. Its crash falls while the new majority elects a
leader and catches up, which is when a node does what it rarely does. Other kinds of faults are
`conditions`, which last for several rounds.
"""

from collections import Counter
from collections.abc import Generator, Mapping, Sequence
from typing import Any, Final, NamedTuple

from labrys.checkers.op import Op
from labrys.control.errors import UsageError
from labrys.control.nemesis.disks.places import CAN_TEAR
from labrys.control.nemesis.disks.volume import ALWAYS_TEAR
from labrys.control.nemesis.events import events as _events
from labrys.control.nemesis.events.events import ACK, FILE, LOG, SEND, TIME, UNFLUSHED
from labrys.control.nemesis.network import grudge
from labrys.control.nemesis.package import FaultPackage
from labrys.control.nemesis.process.crash import CrashFault
from labrys.control.nemesis.targets.nodes import LEADER
from labrys.control.nemesis.timing.episodes.aiming import free_events
from labrys.control.nemesis.timing.moves import conditions, moves
from labrys.control.nemesis.timing.pace import SECOND_NS, Pace, Steps
from labrys.control.nemesis.timing.rounds import EXTRA_ROUNDS
from labrys.control.nemesis.timing.schedule import Timetable
from labrys.workloads.generator import Pending

NODES_MIN: Final = 3
AWAY: Final = ("partition", "pause", "freeze", "kill", "power")
"""The kinds of faults that can keep a minority away; the first that a test has does."""
_DECIDED: Final = ("targets", "shapes", "interval_s", "hold_s", "weight")
"""The options of faults that the script has no use for."""
_JOINER: Final = 0.85
"""How often the pivot of an early round is a node that has just come back."""
_EARLY_WAIT: Final = 1.5
"""In election times: how long the crash of such a round waits for its event."""
_BURSTS: Final = (4, 8, 12)
"""How many operations begin at once; in an early round the fewest."""
_WITH_OTHER: Final = 0.6
"""How often a round begins a condition."""
_HELD_ROUNDS: Final = (1, 1, 2, 3)
"""How many crashes and moves of the majority a condition outlasts."""
_TEAR_WRITES: Final = 10
"""Among so many writes one reaches into the next sector."""


class _Round(NamedTuple):
    """What a round is like. The numbers say how often something happens."""

    events: Sequence[str]
    """At which its crash falls."""
    crash: float
    stay: float
    """The majority stays as it is."""
    burst: float
    """Many operations begin at once, which a leader that leaves cannot replicate."""
    then_early: float
    """An early round follows."""
    crashed: Sequence[int] = (8, 1, 1)
    """How often the crash hits the pivot, the nodes that leave, and both."""


class _Style(NamedTuple):
    """The rounds of one run."""

    usual: _Round
    early: _Round
    leader_leaves: float
    """How often the pivot of a usual round is a follower."""
    writes: int
    """How many writes a usual round waits for its event."""


STYLES: Final = {
    "elections": _Style(
        _Round((TIME, ACK), crash=0.3, stay=0.0, burst=0.3, then_early=0.9),
        _Round((SEND, FILE), crash=1.0, stay=0.05, burst=0.3, then_early=0.25),
        leader_leaves=0.85,
        writes=2,
    ),
    "logs": _Style(
        _Round(
            (TIME, SEND, FILE, FILE, UNFLUSHED), crash=0.7, stay=0.1, burst=0.7, then_early=0.15
        ),
        _Round((SEND, FILE), crash=1.0, stay=0.1, burst=0.0, then_early=0.1),
        leader_leaves=0.55,
        writes=2,
    ),
    "snapshots": _Style(
        _Round((FILE,), crash=1.0, stay=0.05, burst=0.0, then_early=0.9, crashed=(6, 3, 1)),
        _Round((FILE,), crash=1.0, stay=0.85, burst=0.0, then_early=0.5, crashed=(1, 0, 0)),
        leader_leaves=0.3,
        writes=120,
    ),
}
"""By the value of `--pivots`: what the crashes are aimed at."""


def check(faults: Mapping[str, Mapping[str, Any] | None], nodes: int) -> None:
    """Raise UsageError unless these kinds of faults, with their options, can move a majority."""
    if nodes < NODES_MIN:
        raise UsageError(
            f"--pivots: a cluster of {nodes} node(s) has no minority; use {NODES_MIN} or more"
        )
    if (away := next((kind for kind in AWAY if kind in faults), None)) is None:
        raise UsageError(f"--pivots: --faults needs one of {', '.join(AWAY)}")
    for kind, options in faults.items():
        for option in (*_DECIDED, "at") if kind == away else _DECIDED:
            if option in (options or {}):
                raise UsageError(
                    f"faults: {kind}: {option}: --pivots sets this option itself; leave it out"
                )


class Pivots:
    """Rounds that move the majority."""

    def __init__(
        self, packages: Sequence[FaultPackage], timetable: Timetable, seed: str, pace: Pace
    ) -> None:
        assert timetable.pivots is not None
        by_kind = {package.kind: package for package in packages}
        self._packages = packages
        self._away = by_kind.pop(next(kind for kind in AWAY if kind in by_kind))
        self._crashes = [each for each in by_kind.values() if isinstance(each, CrashFault)]
        self._others = [each for each in by_kind.values() if each not in self._crashes]
        self._rounds = timetable.rounds or 0
        self._style = STYLES[timetable.pivots]
        self._seed = seed
        self._pace = pace
        self._rng = pace.rng
        self._turns: Counter[str] = Counter()
        self._nodes = self._away.env.nodes
        self._majority = self._rng.sample(self._nodes, grudge.majority(len(self._nodes)))
        """The last pivot comes first, and then those that came back."""
        self._weakened: str | None = None
        """The node with a fault of another kind, which is the next pivot."""
        self._rounds_left: Counter[str] = Counter()
        """By kind of condition."""
        self._spared: set[str] = set()
        """The nodes without which a majority has taken a write."""
        self._is_stuck = False
        """Whether a majority takes no write, although it lacks only such nodes. A further fault
        might cure that, so the rounds end, and the cluster has to recover as it is."""

    def steps(self) -> Steps:
        """Yield the whole script."""
        pace = self._pace
        yield from pace.begin()
        yield from self._keep_away()
        yield from self._settle()
        is_early = False
        for number in range(self._rounds + EXTRA_ROUNDS):
            owed = (package for package in self._packages if not package.is_optional)
            is_done = number >= self._rounds and all(map(pace.has_shown, owed))
            if is_done or self._is_stuck:
                break
            pace.progress.rounds += 1
            is_early = yield from self._round(is_early=is_early)
        if is_early:
            yield from self._settle()
        yield from pace.end(writes=1)

    def _round(self, *, is_early: bool) -> Generator[Op | Pending, None, bool]:
        """Crash, move the majority, and start what was crashed. Return whether the next round is
        early; otherwise wait for a write."""
        pace, rng = self._pace, self._rng
        kind = self._style.early if is_early else self._style.usual
        pivot = self._pivot(is_early=is_early)
        leaving = [node for node in self._majority if node != pivot]
        crashed: Sequence[str] = ()
        may_hurry = bool(self._crashes)
        if self._crashes and self._chance(kind.crash):
            (crashed,) = rng.choices(([pivot], leaving, self._majority), kind.crashed)
            yield from self._crash(crashed, rng.choice(kind.events), is_early=is_early)
            may_hurry = not is_early or bool(pace.done.get("has_event"))
        if not self._chance(kind.stay):
            self._majority = [pivot, *self._minority, *leaving][: len(self._majority)]
            yield from self._keep_away()
        if (is_early or pace.progress.writer not in crashed) and self._chance(kind.burst):
            pace.burst = _BURSTS[0] if is_early else rng.choice(_BURSTS)
        self._rounds_left -= Counter(self._rounds_left.keys())
        ended = [each for each in self._others if not self._rounds_left[each.kind]]
        yield from pace.undo([*self._crashes, *ended])
        idle = [each for each in self._others if each not in pace.in_force]
        if idle and self._chance(_WITH_OTHER):
            yield from self._weaken(min(idle, key=lambda each: self._turns[each.kind]))
        if may_hurry and self._chance(kind.then_early):
            return True
        yield from self._settle()
        return False

    def _weaken(self, package: FaultPackage) -> Steps:
        """Begin a condition. Unless it is for the leader, its first node is the next pivot."""
        rng, kind = self._rng, package.kind
        condition = rng.choice(conditions.choices(package))
        count = len(self._minority) if condition.target == moves.FOLLOWERS else 1
        nodes = rng.sample(self._majority, count)
        self._turns[kind] += 1
        self._rounds_left[kind] = rng.choice(_HELD_ROUNDS)
        plan = conditions.plan_of(condition, package, nodes, rng.randrange(10**6))
        if plan.get("nodes") == nodes and condition.target == LEADER and package.knows_leaders:
            del plan["nodes"]
            plan |= {"targets": LEADER, "fallback": nodes[0]}
        elif plan.get("nodes") == nodes:
            self._weakened = nodes[0]
        yield from self._pace.strike(package, plan)

    def _pivot(self, *, is_early: bool) -> str:
        weakened, self._weakened = self._weakened, None
        if weakened is not None:
            return weakened
        if is_early:
            return self._majority[1 if self._chance(_JOINER) else 0]
        leader = self._pace.progress.writer
        if leader in self._majority and not self._chance(self._style.leader_leaves):
            return leader
        return self._rng.choice([node for node in self._majority if node != leader])

    def _crash(self, nodes: Sequence[str], event: str, *, is_early: bool) -> Steps:
        """Crash nodes at an event; at that of their options, if those name any."""
        pace = self._pace
        package = self._rng.choice(self._crashes)
        plan = self._at(self._plan(package), nodes)
        if visible := free_events(package, package.env.nodes):
            plan = _events.without_event(plan)
            if event not in visible:
                event = self._rng.choice((LOG, TIME)) if is_early else ACK
            if event != TIME:
                plan |= self._waiting_for(event, plan, is_early=is_early)
        if is_early and "at" not in plan:
            yield from pace.sleep(pace.span_ns((0, 1)))
        pace.writes_max = 1 if is_early else None
        yield from pace.strike(package, plan)

    def _waiting_for(
        self, event: str, plan: Mapping[str, Any], *, is_early: bool
    ) -> dict[str, Any]:
        """Return the fields of a plan for an event."""
        pace, writes = self._pace, self._style.writes
        fields = {"at": event, "draw": f"{self._seed}/{self._turns.total()}", "optional": True}
        if event == FILE and plan.get("unsynced") == ALWAYS_TEAR and writes < _TEAR_WRITES:
            fields["matching"], writes = CAN_TEAR, _TEAR_WRITES
        # Half of the operations are writes, and the first of them may be under way.
        within_s = 2 * (writes + 2) / pace.rate
        if is_early:
            within_s = _EARLY_WAIT * pace.usual_election_ns / SECOND_NS
        return fields | {"within_s": min(max(round(within_s, 3), 0.001), _events.WITHIN_MAX_S)}

    def _keep_away(self) -> Steps:
        if self._away.kind == "partition":
            cut = grudge.complete([self._minority, self._majority])
            plan = {"shape": "minority", "grudge": grudge.to_json(cut)}
        else:
            plan = _events.without_event(self._at(self._plan(self._away), self._minority))
        yield from self._pace.strike(self._away, plan)

    def _settle(self) -> Steps:
        """Wait until the majority has taken a write; if it does not, let all nodes take one."""
        pace, progress = self._pace, self._pace.progress
        began_ns, writer = pace.now_ns, progress.writer
        pace.writes_max = None
        is_alone = not any(other in pace.in_force for other in self._others)
        has_to_serve = is_alone and self._spared.issuperset(self._minority)
        is_patient = has_to_serve or (is_alone and pace.awaits_failover)
        yield from pace.await_writes(1, pace.long_wait_ns if is_patient else pace.patience_ns)
        if is_alone:
            pace.note_failover(began_ns, was_leader=writer != progress.writer)
        if progress.writes:
            self._spared.update(self._minority)
        elif has_to_serve:
            self._is_stuck = True
        else:
            yield from pace.undo(pace.in_force)
            yield from pace.await_writes(1, pace.long_wait_ns)
            yield from self._keep_away()

    @property
    def _minority(self) -> list[str]:
        return [node for node in self._nodes if node not in self._majority]

    def _at(self, plan: Mapping[str, Any], nodes: Sequence[str]) -> dict[str, Any]:
        """Return the plan with these targets."""
        return conditions.aimed_at(plan, [node for node in self._nodes if node in nodes])

    def _plan(self, package: FaultPackage) -> dict[str, Any]:
        self._turns[package.kind] += 1
        return package.plan(self._turns[package.kind] - 1, f"{self._seed}/{package.kind}")

    def _chance(self, share: float) -> bool:
        return self._rng.random() < share
