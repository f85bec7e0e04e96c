"""Plays a list of moves: moves the majority and crashes nodes, while `asking` drives the clients.

Nothing but the seed decides, so a run replays exactly.
"""

import random
from collections.abc import Callable, Iterator, Sequence
from functools import partial
from typing import Any, Final, NamedTuple

from msgspec.structs import replace

from labrys.checkers.history import DEAD, PHASE
from labrys.checkers.op import NEMESIS, Op, OpType
from labrys.control.clients.interpreter import _completed
from labrys.control.clients.worker import ByNemesis
from labrys.control.disks import volume
from labrys.control.disks.places import CAN_TEAR
from labrys.control.environments.base import Environment
from labrys.control.nemesis._timing import events, moves, pivots
from labrys.control.nemesis._timing.drawn_moves import move_with
from labrys.control.nemesis._timing.moves import KILL, PARTITION, PAUSE, POWER, STEP, Move
from labrys.control.nemesis._timing.polling import poll_health
from labrys.control.nemesis._timing.rounds import EXTRA_ROUNDS
from labrys.control.nemesis._timing.waiting import WaitingFault
from labrys.control.nemesis.nemesis import Nemesis
from labrys.control.nemesis.network import grudge
from labrys.control.sim._moves.asking import PATIENCE, Asking, News
from labrys.control.sim._moves.load import Load, Wiring
from labrys.control.sim._moves.watcher import Stop, Watcher
from labrys.control.sim.base_environment import simulated
from labrys.control.sim.own.machine import OwnMachine
from labrys.control.sim.simulator import SECOND_NS
from labrys.control.spec._scenario.scenario import Scenario
from labrys.control.spec._scenario.timing import Moves
from labrys.control.systems.process_system import ProcessSystem
from labrys.workloads.generator import mark
from labrys.workloads.generator.context import Context

_JUDGED_EVERY: Final = 3
"""The number of moves between two searches of the history for a violation."""


class Played(NamedTuple):
    """What the rest of the run needs to know."""

    context: Context
    nemesis_errors: Sequence[str]


class Player:
    """The main phase of one run."""

    def __init__(
        self,
        scenario: Scenario,
        env: Environment,
        system: ProcessSystem,
        nemesis: Nemesis,
        wiring: Wiring,
        *,
        started_ns: int,
        dead_after_s: float,
        is_stopped: Callable[[], bool],
        is_supervised: Callable[[str], bool],
    ) -> None:
        """`started_ns` is when the nodes were started. A cluster that has to serve is given up
        after `dead_after_s` without a write. The exit of a node ends the moves, unless it
        `is_supervised`."""
        assert isinstance(scenario.timing, Moves)
        self._scenario, self._nemesis, self._record = scenario, nemesis, wiring.record
        self._is_stopped, self._is_supervised = is_stopped, is_supervised
        self._env, self._system = simulated(env), system
        self._world = world = self._env.world
        self._members = scenario.timing.members
        self._machines = {node: self._env.machines[node] for node in self._members}
        self._packages = {package.kind: package for package in nemesis._packages}
        self._news = News(world)
        self._load = Load(scenario, world, self._env.machines, wiring, self._news.wake)
        self._watcher = Watcher(world, self._machines, self._news.wake)
        self._env.network._observer = self._watcher
        self._asking = Asking(
            world,
            self._load,
            self._watcher,
            self._news,
            start_ns=world.now_ns - started_ns,
            long_wait_ns=round(dead_after_s * SECOND_NS),
            followers_refuse=scenario.system.followers_refuse,
            is_over=self._is_over,
        )
        self._until_ns = world.now_ns + round(scenario.spec.time_limit * SECOND_NS)
        self._number = 0
        self._at: dict[str, Any] = {}
        """Where the last move ended, for the ledger entry of the next fault."""
        self._in_force: dict[str, list[str]] = {}
        """By kind of fault: its targets."""
        self._majority = [*self._members]
        """The pivot comes first. It is all nodes while no minority is kept away."""
        self._holders: Sequence[str] = ()
        """The majority that took the last write."""
        self._spared: set[str] = set()
        """The nodes without which a majority has taken a write."""
        self._last_leader: str | None = None
        """The node that led when the last write was taken."""
        self._recovered: str | None = None
        self._has_failed_over = self._has_been_stuck = False
        self._may_lack_votes = False
        """Whether a node may have lost its data or its vote, which can show many moves later."""
        self._effective: set[str] = set()
        """The kinds of faults that have taken effect."""
        self._errors: list[str] = []

    def play(self, listed: Sequence[Move], judge: Callable[[], None]) -> Played:
        """Play until the last move, the time limit, a crash, or a cluster that is stuck."""
        self._watcher.begin(Move(), self._majority, self._load.latency_ns)
        is_well = self._asking.warm_up(self._askable)
        self._last_leader = self._leader
        left = self._with_extra_moves(listed)
        while is_well and not self._is_over() and (move := next(left, None)) is not None:
            self._number += 1
            self._begin(move)
            is_well = self._finish(move)
            if self._number % _JUDGED_EVERY == 0:
                judge()
        if not is_well:
            self._record(replace(mark(PHASE, DEAD), time=self._world.now_ns))
        self._undo(*self._in_force)
        self._watcher.end()
        while not self._load.is_idle:
            self._news.wait()
        self._load.close()
        return Played(self._load.context, self._errors)

    def _with_extra_moves(self, listed: Sequence[Move]) -> Iterator[Move]:
        """Yield the moves. Drawn ones get a few more if the run would be inconclusive without."""
        yield from listed
        if not isinstance(self._scenario.spec.moves, int):
            return
        for turn in range(EXTRA_ROUNDS):
            if self._in_force.keys() - self._effective:  # the undo tells whether they had an effect
                self._undo(*self._in_force)
            for kind in [kind for kind in self._packages if kind not in self._effective]:
                yield move_with(kind, turn)
            if not self._load.has_evidence:
                yield move_with(None, turn)

    def _begin(self, move: Move) -> None:
        """Apply the faults of a move, at the very moment at which the last one has ended."""
        stop = self._watcher.stop
        crashed = stop.node if stop is not None and stop.event != STEP else None
        leader = stop.node if stop is not None and stop.event == STEP else self._leader
        pivot = crashed or self._pivot(move, leader)
        self._recovered = crashed or self._recovered
        self._record(replace(moves.mark_of(self._number, move), time=self._world.now_ns))
        self._watcher.hold()
        self._undo(*self._in_force.keys() - {PARTITION, *self._nemesis._late, *move.away})
        if move.restart and not crashed:
            self._crash(pivot, move.restart, move.draw)
        self._regroup(move, pivot, leader, is_alone=crashed in self._holders)
        at_step, self._at = self._at, {}
        self._watcher.release()
        self._undo(*self._nemesis._late)
        if move.also is not None:
            self._weaken(move.also, pivot, move.draw)
        self._load.begin_move()
        self._watcher.begin(move, self._majority, self._load.latency_ns)
        if move.burst and leader in self._minority and leader in self._scenario.client_nodes:
            self._asking.burst(move, str(leader))
        self._at = at_step
        for kind in (PAUSE, KILL):
            if kind in move.away and kind not in self._in_force:
                self._strike(kind, self._minority)
        self._at = {}

    def _pivot(self, move: Move, leader: str | None) -> str:
        named = {moves.LEADER: leader, moves.RECOVERED: self._recovered}.get(move.pivot)
        if named is not None and named in self._majority:
            return named
        followers = [node for node in self._majority if node != leader]
        if move.pivot == moves.NEWCOMER and len(self._majority) > 1:
            return self._majority[1]
        return (followers or self._majority)[0]

    def _regroup(self, move: Move, pivot: str, leader: str | None, *, is_alone: bool) -> None:
        """Choose the majority around the pivot, and cut off the others.

        With `is_alone` it gets nodes that lack the last write, so that only the pivot has it.
        """
        staying = sorted(self._majority, key=lambda node: (node == leader) == move.swap)
        others = [*self._minority, *staying] if move.swap else [*staying, *self._minority]
        if is_alone and move.swap:
            others.sort(key=self._holders.__contains__)
        size = grudge.majority(len(self._members)) if move.away else len(self._members)
        self._majority = [pivot, *(node for node in others if node != pivot)][:size]
        minority = self._minority
        self._undo(*(kind for kind in (KILL, PAUSE) if self._in_force.get(kind) != minority))
        if PARTITION not in move.away:
            self._undo(PARTITION)
        elif self._in_force.get(PARTITION) != minority:
            self._strike(PARTITION, minority)
        self._env.network._hurry()

    def _finish(self, move: Move) -> bool:
        """Wait for the writes or an early end; return False if the cluster is stuck."""
        load, nodes = self._load, self._askable
        is_without_leader = self._last_leader in self._minority
        self._asking.hold_back(move)
        ask = partial(self._asking.until_written, move, nodes)
        first = [node for node in nodes if node == load.writer and self._is_up(node)]
        if move.also is not None and not ask(first=first, patience_ns=self._asking.outage_ns):
            self._undo(move.also)  # the nodes need not serve in spite of it
            self._watcher.adopt()
        is_spare = self._spared.issuperset(self._minority) and not self._may_lack_votes
        can_lead = self._has_failed_over or not is_without_leader
        has_to_serve = move.also is None and is_spare and can_lead
        patience_ns = PATIENCE * self._asking.outage_ns
        if has_to_serve or not self._has_been_stuck:
            left_ns = self._asking.long_wait_ns - round(move.wait_s * SECOND_NS)
            patience_ns = max(patience_ns, left_ns)
        if not ask(first=first, patience_ns=patience_ns):
            self._has_been_stuck |= move.also is None
            if has_to_serve:  # Liveness reports this stall; the next one need not last as long.
                self._spared.clear()
            return self._reunite(had_to_serve=has_to_serve)
        if load.writes:
            self._holders = self._majority
            self._spared.update(self._minority)
            self._has_failed_over |= is_without_leader
            self._last_leader = self._leader
        if (stop := self._watcher.stop) is not None:
            self._at = {"event": stop.event, "node": stop.node, "place": stop.place}
            if stop.event != STEP:
                self._at["role"] = stop.role
                self._at |= self._watcher.passed.facts() if stop.event == events.FILE else {}
                self._crash(stop.node, move.crash or self._worst_crash(stop, move), move.draw)
        elif move.read_last:
            self._watcher.disarm()
            away = [node for node in self._scenario.client_nodes if node in self._minority]
            self._asking.read_last(nodes, () if KILL in move.away else away)
        return True

    def _reunite(self, *, had_to_serve: bool) -> bool:
        """Undo all faults, since the majority takes no write. It may need all nodes for that."""
        self._undo(*self._in_force)
        self._majority = [*self._members]
        self._env.network._hurry()
        self._load.begin_move()
        self._watcher.begin(Move(), self._majority, self._load.latency_ns)
        nodes, patience_ns = self._askable, self._asking.long_wait_ns
        is_serving = self._asking.until_written(Move(), nodes, first=nodes, patience_ns=patience_ns)
        return is_serving and not (had_to_serve and self._has_unhealthy_node())

    def _has_unhealthy_node(self) -> bool:
        """Whether a node stays unhealthy without any fault. Further moves could hide that."""
        system, within_s = self._system, self._asking.long_wait_ns / SECOND_NS
        intact = (node for node in self._members if node not in system.damaged)
        return any(poll_health(system, node, within_s) for node in intact)

    # ---- faults ----

    def _worst_crash(self, stop: Stop, move: Move) -> str:
        """Return the crash that leaves other files at this place than at the places around it."""
        machine = self._machines[stop.node]
        if POWER not in self._packages:
            return KILL
        if CAN_TEAR in stop.place:
            return volume.ALWAYS_TEAR
        if stop.event == events.UNFLUSHED or stop.place.startswith("before flush"):
            return volume.LOSE
        kills = [KILL, KILL] if KILL in self._packages else []
        if kills and isinstance(machine, OwnMachine) and not machine.unflushed.writes:
            return KILL
        return random.Random(f"{move.draw}/crash").choice([*kills, volume.LOSE, volume.TEAR])

    def _crash(self, node: str, how: str, draw: int) -> None:
        more = {} if how == KILL else {"unsynced": how, "seed": str(draw)}
        self._strike(moves.kind_of(how), [node], **more)
        self._undo(moves.kind_of(how))

    def _weaken(self, kind: str, pivot: str, draw: int) -> None:
        """Apply a fault of another kind. If it is for any one node, that is the pivot."""
        package = self._packages[kind]
        plan = package.plan(draw, kind)
        if isinstance(package, WaitingFault):
            plan = events.without_event(plan)
        if pivots.is_for_any_node(plan):
            plan, self._recovered = pivots.aimed_at(plan, [pivot]), pivot
        self._spared.clear()
        self._may_lack_votes |= kind in self._nemesis._late
        self._in_force[kind] = []
        self._ask_nemesis(kind, plan)

    def _strike(self, kind: str, nodes: list[str], **more: str) -> None:
        plan: dict[str, Any] = {"targets": "named", "nodes": nodes, **more}
        if kind == PARTITION:
            rest = [node for node in self._env.nodes if node not in nodes]
            plan = {"shape": "minority", "grudge": grudge.to_json(grudge.complete([nodes, rest]))}
        self._undo(kind)
        self._in_force[kind] = nodes
        self._ask_nemesis(kind, plan)

    def _undo(self, *kinds: str) -> None:
        for kind in self._packages:
            if kind in kinds and self._in_force.pop(kind, None) is not None:
                self._ask_nemesis(kind, None)
                if kind in self._nemesis._late and self._nemesis._active[kind]:
                    self._in_force[kind] = []  # perhaps it needs a node that is away

    def _ask_nemesis(self, kind: str, plan: dict[str, Any] | None) -> None:
        """Apply a fault with this plan, or undo it if there is no plan."""
        f = self._packages[kind].stop_f if plan is None else self._packages[kind].start_f
        at: dict[str, Any] = {}
        if plan is not None:
            plan = {"move": self._number, **plan}
            at, self._at = self._at, {}
        op = self._record(Op(OpType.INFO, NEMESIS, f, time=self._world.now_ns, value=plan))
        done, error = ByNemesis(lambda op: self._nemesis._invoke(op, at))(op)
        self._errors += filter(None, [error])
        if (facts := done.value or {}).get("bit") and not facts.get("no_leader"):
            self._effective.add(kind)
        self._record(_completed(op, done, self._world.now_ns))

    # ---- what is known ----

    @property
    def _minority(self) -> list[str]:
        return [node for node in self._members if node not in self._majority]

    @property
    def _askable(self) -> list[str]:
        """The nodes that have clients and are not kept away."""
        return [node for node in self._scenario.client_nodes if node not in self._minority]

    @property
    def _leader(self) -> str | None:
        if self._scenario.system.followers_refuse and self._load.writer in self._members:
            return self._load.writer
        return self._watcher.addressee or self._load.writer

    def _is_up(self, node: str) -> bool:
        """Whether its process was started before this move."""
        return self._env.machines[node]._born_ns < self._world.now_ns

    def _is_over(self) -> bool:
        if self._is_stopped() or self._load.is_exhausted or self._world.now_ns >= self._until_ns:
            return True
        if self._in_force.keys() - {*moves.AWAY}:  # such a fault may end a process
            return False
        killed = self._in_force.get(KILL, ())
        return any(
            machine.process is None and node not in killed and not self._is_supervised(node)
            for node, machine in self._machines.items()
        )
