"""Plays a list of moves: moves the majority and crashes nodes, while `asking` drives the clients.

In the simulator nothing but the seed decides, so a run replays exactly.
"""

import random
from collections.abc import Callable, Collection, Iterator, Sequence
from functools import partial
from typing import Any, Final, NamedTuple

from msgspec.structs import replace

from labrys.checkers.history import DEAD, PHASE
from labrys.control.moves.asking import PATIENCE, Asking
from labrys.control.moves.commanding import Commanding
from labrys.control.moves.held import Held
from labrys.control.moves.injector import Injector
from labrys.control.moves.load import Load, Wiring
from labrys.control.moves.nodes import SECOND_NS, Nodes
from labrys.control.moves.real_asking import RealAsking
from labrys.control.moves.watcher import Stop, Watcher
from labrys.control.nemesis.disks import volume
from labrys.control.nemesis.disks.places import CAN_TEAR
from labrys.control.nemesis.events import events
from labrys.control.nemesis.events.polling import poll_health
from labrys.control.nemesis.events.waiting import WaitingFault
from labrys.control.nemesis.nemesis import Nemesis
from labrys.control.nemesis.network import grudge
from labrys.control.nemesis.timing.moves import conditions, moves
from labrys.control.nemesis.timing.moves.conditions import LEADERSHIP, MEMBERSHIP
from labrys.control.nemesis.timing.moves.drawn_moves import move_with
from labrys.control.nemesis.timing.moves.marks import FAST_FILES, mark_of
from labrys.control.nemesis.timing.moves.moves import KILL, PARTITION, PAUSE, POWER, STEP, Move
from labrys.control.nemesis.timing.rounds import EXTRA_ROUNDS
from labrys.control.scenario.scenario import Scenario
from labrys.control.scenario.timing import Moves
from labrys.control.systems.process_system import ProcessSystem
from labrys.workloads.generator import mark
from labrys.workloads.generator.context import Context

_JUDGED_EVERY: Final = 3
"""The number of simulated moves between two searches of the history for a violation."""


class Played(NamedTuple):
    """What the rest of the run needs to know."""

    context: Context
    nemesis_errors: Sequence[str]
    moves: int


class Player:
    """The main phase of one run."""

    def __init__(
        self,
        scenario: Scenario,
        nodes: Nodes,
        system: ProcessSystem,
        nemesis: Nemesis,
        wiring: Wiring,
        *,
        started_ns: int,
        dead_after_s: float,
        is_stopped: Callable[[], bool],
        is_supervised: Callable[[str], bool],
        ask_status: Callable[[Collection[str]], None],
        in_need_of_restart: Callable[[], Collection[str]],
    ) -> None:
        """`started_ns` is when the nodes were started. A cluster that has to serve is given up
        after `dead_after_s` without a write. The exit of a node ends the moves, unless it
        `is_supervised`. `ask_status` records the Raft status of some nodes. `in_need_of_restart`
        names those that disk errors excuse until then."""
        assert isinstance(scenario.timing, Moves)
        self._scenario, self._record = scenario, wiring.record
        self._is_stopped, self._is_supervised = is_stopped, is_supervised
        self._nodes, self._system, self._ask_status = nodes, system, ask_status
        self._in_need_of_restart = in_need_of_restart
        self._world = world = nodes.world
        self._members = scenario.timing.members
        self._faults = Injector(world, nemesis, wiring.record)
        self._held = Held(self._faults, self._members)
        self._load = Load(scenario, nodes, wiring)
        self._watcher = Watcher(nodes, self._members, self._is_behind)
        commands = nemesis.commands(scenario.spec.fault_kinds)
        self._commanding = Commanding(world, self._faults, self._load, commands)
        self._asking = (RealAsking if world.is_real else Asking)(
            world,
            self._load,
            self._watcher,
            start_ns=world.now_ns - started_ns,
            long_wait_ns=round(dead_after_s * SECOND_NS),
            followers_refuse=scenario.system.followers_refuse,
            checks_progress=bool(scenario.progress_within_s),
            is_over=self._is_over,
            between_writes=self._commanding.step,
        )
        self._until_ns = world.now_ns + round(scenario.spec.time_limit * SECOND_NS)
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
        self._is_hindered = False
        """Whether the majority of this move may rightly be unable to serve."""
        self._deposed: str | None = None
        """The node that has been asked to hand its leadership over in this move."""

    def play(self, listed: Sequence[Move], judge: Callable[[], None]) -> Played:
        """Play until the last move, the time limit, a crash, or a cluster that is stuck."""
        faults = self._faults
        self._watcher.begin(Move(), self._majority, self._load.latency)
        is_well = self._asking.warm_up(self._askable)
        self._last_leader = self._leader
        left = self._with_extra_moves(listed)
        while is_well and not self._is_over() and (move := next(left, None)) is not None:
            faults.move += 1
            self._begin(move)
            if self._world.is_real:  # The nodes are only waiting for their timers now.
                judge()
            is_well = self._finish(move)
            if not self._world.is_real and faults.move % _JUDGED_EVERY == 0:
                judge()
        if not is_well:
            self._record(replace(mark(PHASE, DEAD), time=self._world.now_ns))
        self._undo_all()
        self._watcher.end()
        while not self._load.has_ended:
            self._world.wait()
        self._load.close()
        return Played(self._load.context, faults.errors, faults.move)

    def _with_extra_moves(self, listed: Sequence[Move]) -> Iterator[Move]:
        """Yield the moves. Drawn ones get a few more if the run would be inconclusive without."""
        yield from listed
        if not isinstance(self._scenario.spec.moves, int):
            return
        faults = self._faults
        owed = [kind for kind, package in faults.packages.items() if not package.is_optional]
        for turn in range(EXTRA_ROUNDS):
            if faults.in_force.keys() - faults.effective:  # the undo tells whether they had one
                self._undo_all()
            for kind in [kind for kind in owed if kind not in faults.effective]:
                yield move_with(kind, turn)
            if not self._load.has_evidence:
                yield move_with(None, turn)

    def _begin(self, move: Move) -> None:
        """Apply the faults of a move, at the very moment at which the last one has ended."""
        faults, stop = self._faults, self._watcher.stop
        crashed = stop.node if stop is not None and stop.event != STEP else None
        leader = stop.node if stop is not None and stop.event == STEP else self._leader
        pivot = crashed or self._pivot(move, leader)
        self._recovered = crashed or self._recovered
        self._record(replace(mark_of(faults.move, move), time=self._world.now_ns))
        if move.restart not in (None, KILL) and not crashed:
            self._nodes.expect_power_failure(pivot)
        self._nodes.hold()
        held, kept = self._held.kinds, self._held.kept_by(move)
        # These can be undone only while the nodes run.
        later = {*faults.late, *(kind for kind in held if faults.background(kind))} - kept
        faults.undo(*faults.in_force.keys() - {PARTITION, *later, *move.away, *held})
        ending = held - kept - later
        if move.restart and not crashed:
            self._crash(pivot, move.restart, move.draw, ending)
        faults.undo(*ending)
        self._regroup(move, pivot, leader, is_alone=crashed in self._holders)
        at_step, faults.at = faults.at, {}
        self._watcher.release()
        self._is_hindered = bool(move.under or self._held.removed or move.cut == moves.BRIDGE)
        faults.undo(*later)
        self._weaken(move, leader)
        self._load.begin_move()
        self._watcher.begin(move, self._majority, self._load.latency)
        if move.burst and leader in self._minority and leader in self._scenario.client_nodes:
            self._asking.burst(move, str(leader))
        faults.at = at_step
        for kind in (PAUSE, KILL):
            if kind in move.away and kind not in faults.in_force:
                self._strike(kind, self._minority)
        faults.at = {}
        self._commanding.begin(move)

    def _pivot(self, move: Move, leader: str | None) -> str:
        removed = self._held.removed
        majority = [node for node in self._majority if node not in removed] or self._voters
        named = {moves.LEADER: leader, moves.RECOVERED: self._recovered}.get(move.pivot)
        if named is not None and named in majority:
            return named
        if move.pivot == moves.NEWCOMER and len(majority) > 1:
            return majority[1]
        return ([node for node in majority if node != leader] or majority)[0]

    def _regroup(self, move: Move, pivot: str, leader: str | None, *, is_alone: bool) -> None:
        """Choose the majority around the pivot, and cut off the others.

        With `is_alone` it gets nodes that lack the last write, so that only the pivot has it.
        During a change of members, the sides are those that could both form a quorum if the change
        were unsafe: nodes that are still leaving join the majority, and removed ones the minority.
        """
        faults, voters, leaving = self._faults, self._voters, self._held.leaving
        staying = sorted(self._majority, key=lambda node: (node == leader) == move.swap)
        others = [*self._minority, *staying] if move.swap else [*staying, *self._minority]
        if is_alone and move.swap:
            others.sort(key=self._holders.__contains__)
        others.sort(key=lambda node: node not in leaving)
        size = grudge.majority(len(voters)) if move.away else len(voters)
        self._majority = [pivot, *(node for node in others if node != pivot and node in voters)]
        del self._majority[size:]
        minority = self._minority
        if move.restart and PAUSE in faults.in_force and not move.during:
            # Otherwise the nodes that wake up would be several elections ahead.
            self._nodes.await_start(pivot, self._asking.start_ns)
        faults.undo(*(kind for kind in (KILL, PAUSE) if faults.in_force.get(kind) != minority))
        if PARTITION not in move.away:
            faults.undo(PARTITION)
        elif faults.in_force.get(PARTITION) != (plan := self._partition(move.cut)):
            faults.apply(PARTITION, plan, plan)
        self._nodes.hurry()

    def _finish(self, move: Move) -> bool:
        """Wait for the writes or an early end; return False if the cluster is stuck."""
        load, asking = self._load, self._asking
        is_without_leader = self._last_leader in self._minority
        for node in self._askable:
            self._nodes.await_start(node, asking.start_ns)
        self._await_changes()
        asking.hold_back(move)
        nodes = [*self._scenario.client_nodes] if move.cut == moves.BRIDGE else self._askable
        nodes = [node for node in nodes if node != self._deposed] or nodes
        ask = partial(asking.until_written, move, nodes)
        first = [node for node in nodes if node == load.writer and self._nodes.is_up(node)]
        if move.also is not None and not ask(first=first, patience_ns=asking.outage_ns):
            self._faults.undo(move.also)  # the nodes need not serve in spite of it
            self._nodes.follow()
        patience_ns = PATIENCE * asking.outage_ns
        if self._held.kinds - {MEMBERSHIP} and not ask(first=first, patience_ns=patience_ns):
            self._held.lift()
            self._nodes.follow()
            nodes, ask = self._askable, partial(asking.until_written, move, self._askable)
        if move.slow_files and not ask(first=first, patience_ns=patience_ns):
            self._watcher.speed_up_files()  # They can make every election time out.
            self._record(replace(FAST_FILES, time=self._world.now_ns))
        is_weakened = move.also is not None or self._is_hindered
        is_spare = self._spared.issuperset(self._minority) and not self._may_lack_votes
        can_lead = self._has_failed_over or not is_without_leader
        has_to_serve = not is_weakened and is_spare and can_lead and move.cut == moves.COMPLETE
        if has_to_serve or not (self._has_been_stuck or self._is_hindered):
            is_promised = has_to_serve and self._scenario.progress_within_s
            is_known = self._has_failed_over and not is_promised
            wait_ns = asking.stall_ns if is_known else asking.long_wait_ns
            patience_ns = max(patience_ns, wait_ns - round(move.wait_s * SECOND_NS))
        if not ask(first=first, patience_ns=patience_ns):
            self._has_been_stuck |= not is_weakened
            if has_to_serve:  # Liveness reports this stall; the next one need not last as long.
                self._spared.clear()
            reunite = partial(self._reunite, had_to_serve=has_to_serve)
            return reunite() or (self._restart_after_disk_errors(move) and reunite())
        if load.writes:
            self._holders = self._majority
            self._last_leader = self._leader
            if move.cut == moves.COMPLETE:
                self._spared.update(self._minority)
                self._has_failed_over |= is_without_leader
        if move.commands and not move.commands_first:
            are_running = partial(self._commanding.commands.is_running_on, self._majority)
            asking.await_commands(are_running, round(self._scenario.spec.op_timeout * SECOND_NS))
        if (stop := self._watcher.stop) is not None:
            self._end_early(move, stop)
        else:
            self._ask_last(move, nodes)
        return True

    def _await_changes(self) -> None:
        """Let a change of leader or members that this move has begun come to its first steps."""
        for kind in (LEADERSHIP, MEMBERSHIP):
            if kind in self._held.begun:
                self._asking.await_change(
                    partial(self._held.has_ended, kind), until_step=kind == LEADERSHIP
                )

    def _end_early(self, move: Move, stop: Stop) -> None:
        at: dict[str, Any] = {"event": stop.event, "node": stop.node, "place": stop.place}
        self._faults.at = at
        if stop.event != STEP:
            at["role"] = stop.role
            at |= self._watcher.passed[stop.activity].facts() if stop.event == events.FILE else {}
            how = move.crash or self._worst_crash(stop, move)
            self._crash(stop.node, how, move.draw, activity=stop.activity)

    def _ask_last(self, move: Move, nodes: Sequence[str]) -> None:
        """Send the operations that follow the writes of the majority."""
        if not (move.write_away or move.read_last):
            return
        self._watcher.disarm()
        away = [node for node in self._scenario.client_nodes if node in self._minority]
        if KILL in move.away:
            away = []
        if move.write_away:
            self._asking.write_away(away)
        if move.read_last and move.under:  # any node may be the one that has been misled
            awake = [*self._askable, *(() if PAUSE in move.away else away)]
            self._asking.read_everywhere([*away, *self._askable], awake)
        elif move.read_last:
            self._asking.read_last(move, nodes, away)
            if not self._scenario.spec.no_invariants:  # The next move may depose this leader.
                with self._world.outside():
                    self._ask_status(self._majority)

    def _reunite(self, *, had_to_serve: bool) -> bool:
        """Undo all faults, since the majority takes no write. It may need all nodes for that."""
        self._undo_all()
        self._majority = [*self._members]
        self._nodes.hurry()
        self._load.begin_move()
        self._watcher.begin(Move(), self._majority, self._load.latency)
        self._commanding.begin(Move())
        nodes, patience_ns = self._askable, self._asking.long_wait_ns
        is_serving = self._asking.until_written(Move(), nodes, first=nodes, patience_ns=patience_ns)
        if is_serving:  # A damaged node can be replaced only now that there is a leader again.
            self._undo_all()
        return is_serving and not (had_to_serve and self._has_unhealthy_node())

    def _restart_after_disk_errors(self, move: Move) -> bool:
        """Restart the nodes that may rightly have stopped serving; return whether there are any."""
        if KILL not in self._faults.packages:
            return False
        excused = self._in_need_of_restart()
        stopped = [node for node in self._members if node in excused]
        for node in stopped:
            self._crash(node, KILL, move.draw)
        return bool(stopped)

    def _has_unhealthy_node(self) -> bool:
        """Whether a node stays unhealthy without any fault. Further moves could hide that."""
        system, within_s = self._system, self._asking.long_wait_ns / SECOND_NS
        intact = (node for node in self._members if node not in system.damaged)
        with self._world.outside():
            return any(poll_health(system, node, within_s) for node in intact)

    # ---- faults ----

    def _worst_crash(self, stop: Stop, move: Move) -> str:
        """Return the crash that leaves other files at this place than at the places around it."""
        if POWER not in self._faults.packages:
            return KILL
        if CAN_TEAR in stop.place:
            return volume.ALWAYS_TEAR
        if stop.event == events.UNFLUSHED or stop.place.startswith("before flush"):
            return volume.LOSE
        kills = [KILL, KILL] if KILL in self._faults.packages else []
        if kills and self._nodes.is_flushed(stop.node):
            return KILL
        return random.Random(f"{move.draw}/crash").choice([*kills, volume.LOSE, volume.TEAR])

    def _crash(
        self,
        node: str,
        how: str,
        draw: int,
        ending: Collection[str] = (),
        activity: str = events.REQUEST,
    ) -> None:
        """Crash a node and start it again. The conditions of the kinds `ending` end in between."""
        more = {} if how == KILL else {"unsynced": how, "seed": str(draw)}
        more |= {} if activity == events.REQUEST else {events.DURING: activity}
        self._strike(moves.kind_of(how), [node], **more)
        self._nodes.note_crash(node)
        self._faults.undo(*ending)
        self._faults.undo(moves.kind_of(how))

    def _weaken(self, move: Move, leader: str | None) -> None:
        """Begin the conditions of a move, and the fault that it has `also`."""
        faults, latency_s = self._faults, self._load.latency.ns / SECOND_NS
        hit = self._held.begin(move, partial(self._targets, leader), latency_s)
        self._recovered = hit or self._recovered
        self._deposed = leader if LEADERSHIP in self._held.begun else None
        self._load.is_slowed = bool(move.under)
        if move.also is not None:
            package, pivot = faults.packages[move.also], self._majority[0]
            plan = package.plan(move.draw, move.also)
            if isinstance(package, WaitingFault):
                plan = events.without_event(plan)
            if plan.get("targets") in ("one", "minority", "leader"):
                plan, self._recovered = conditions.aimed_at(plan, [pivot]), pivot
            faults.apply(move.also, plan)
        if kinds := {*self._held.begun, move.also} - {None}:
            self._spared.clear()
            self._may_lack_votes |= not kinds.isdisjoint(faults.late)

    def _targets(self, leader: str | None, target: str) -> Sequence[str]:
        """Return the nodes that the target of a condition names in this move."""
        majority = self._majority
        followers = [node for node in majority if node != leader]
        found = {
            moves.LEADER: [node for node in self._members if node == leader],
            moves.NEWCOMER: majority[1 : grudge.majority(len(self._members))],
            moves.FOLLOWERS: followers[: (len(self._members) - 1) // 2],
            moves.ALL: [*self._members],
        }
        return found.get(target) or majority[:1]

    def _partition(self, cut: str) -> dict[str, Any]:
        """Return the plan that cuts the minority off."""
        minority = self._minority
        bridge = self._majority[0] if cut == moves.BRIDGE else None
        rest = [node for node in self._scenario.spec.node_names if node not in (*minority, bridge)]
        drops = grudge.complete([minority, rest])
        if cut == moves.ONE_WAY:
            drops = grudge.only_at(drops, rest)
        shape = "minority" if cut == moves.COMPLETE else cut
        return {"shape": shape, "grudge": grudge.to_json(drops)}

    def _strike(self, kind: str, nodes: list[str], **more: str) -> None:
        self._faults.apply(kind, {"targets": "named", "nodes": nodes, **more}, nodes)

    def _undo_all(self) -> None:
        if any(map(self._faults.background, self._faults.in_force)):
            self._watcher.release()  # such a fault cannot end while the nodes stand still
        self._faults.undo(*self._faults.in_force)

    # ---- what is known ----

    @property
    def _minority(self) -> list[str]:
        return [node for node in self._members if node not in self._majority]

    @property
    def _voters(self) -> list[str]:
        removed = self._held.removed
        return [node for node in self._members if node not in removed]

    @property
    def _askable(self) -> list[str]:
        """The nodes that have clients and are not kept away."""
        return [node for node in self._scenario.client_nodes if node not in self._minority]

    @property
    def _leader(self) -> str | None:
        if self._scenario.system.followers_refuse and self._load.writer in self._members:
            return self._load.writer
        return self._watcher.leader or self._load.writer

    def _is_behind(self, node: str) -> bool:
        """Whether a node has missed writes. A bare majority that takes one has caught up."""
        has_missed = bool(self._holders) and node not in self._holders
        return has_missed and not (self._load.writes and self._minority)

    def _is_over(self) -> bool:
        if self._is_stopped() or self._load.is_exhausted or self._world.now_ns >= self._until_ns:
            return True
        if self._faults.in_force.keys() - {*moves.AWAY} or self._commanding.commands.is_active:
            return False  # Such a fault may end a process.
        killed = self._minority if KILL in self._faults.in_force else ()
        return any(
            node not in killed and not self._is_supervised(node) and self._nodes.has_exited(node)
            for node in self._members
        )
