"""Watches what the nodes write and send during a move, and stops them where the move ends.

It knows no protocol. A step is a message to a peer that follows a write to disk. Steps that follow
each other closely are one exchange, and the node that began it is its caller: in Raft a candidate
or a leader. Stopping the caller after one step of each peer leaves a leader of which no other node
has heard.

The activity of a node is known in the same way. A process recovers until it first sends something.
A node that has missed writes catches up, and its work on files that are rarely written is the
transfer of a snapshot. The same work on any other node is a compaction.
"""

from collections import defaultdict
from collections.abc import Callable, Mapping, Sequence
from typing import Any, Final, NamedTuple, cast

from labrys.checkers.text import counted
from labrys.control.disks.places import without_numbers
from labrys.control.nemesis._timing import events
from labrys.control.nemesis._timing.moves import OTHER, PIVOT, STEP, UNFLUSHED, Move
from labrys.control.nemesis._timing.passed import Passed
from labrys.control.sim._moves.crash_places import CrashPlaces
from labrys.control.sim._moves.latency import Latency
from labrys.control.sim.base_machine import BaseMachine, Hold
from labrys.control.sim.kernel._programs.observer import Observer
from labrys.control.sim.kernel._programs.process import GuestProcess
from labrys.control.sim.kernel.tcp import CLIENTS
from labrys.control.sim.own.machine import OwnMachine
from labrys.control.sim.simulator import World

EXCHANGE_LATENCIES: Final = 6
"""The silence, in latencies, after which the next step begins a new exchange."""


class Stop(NamedTuple):
    """Where a move has ended early."""

    event: str
    node: str
    place: str
    role: str
    activity: str = events.REQUEST


class Watcher(Observer):
    """Sees the nodes of the majority."""

    def __init__(
        self,
        world: World,
        machines: Mapping[str, BaseMachine[Any]],
        wake: Callable[[], None],
        is_behind: Callable[[str], bool],
    ) -> None:
        """`wake` is called at each step, and when the move has ended. `is_behind` says whether a
        node may lack acknowledged writes."""
        self._world, self._machines, self._wake = world, machines, wake
        self._is_behind = is_behind
        self._senders = {node: machine.process for node, machine in machines.items()}
        """By node: the last process that has sent something."""
        self._told: dict[str, tuple[GuestProcess, bool]] = {}
        """By node: its process, and whether that reports its file operations."""
        self._places = CrashPlaces()
        self.passed: defaultdict[str, Passed] = defaultdict(Passed)
        """By activity."""
        self.stepped_ns = 0
        """When the last step was sent."""
        self.addressee: str | None = None
        """The node to which it went."""
        self._last_message: dict[str, tuple[str, int]] = {}
        """By node: the peer to which it last sent something, and when."""
        self._leading: tuple[str, object] | None = None
        """The likeliest leader, with its process."""
        self._broadcast_ns = 0
        """When a node last sent to several peers at once."""
        self._reset(Move(), (), Latency())

    @property
    def leader(self) -> str | None:
        """The likeliest leader of the majority.

        Followers talk only to their leader, so it is the last node that sent to several peers at
        once. When that node has left or restarted, it is the next one to begin an exchange.
        """
        if self._leading is None:
            return None
        node, process = self._leading
        return node if node in self._majority and self._machines[node].process is process else None

    def begin(self, move: Move, majority: Sequence[str], latency: Latency) -> None:
        """Let all nodes continue, and look for the end of a move. The pivot is the first node."""
        self._reset(move, majority, latency)
        self._places.begin(move)
        self.adopt()

    def adopt(self) -> None:
        """Observe all processes, also those that have started meanwhile, and let them continue."""
        for node, machine in self._machines.items():
            process = machine.process
            if isinstance(process, GuestProcess):
                self._observe(node, process)
            if process is not None:
                process.release(Hold.EVENT)

    def end(self) -> None:
        """Let all nodes continue unobserved."""
        self.begin(Move(), (), Latency())
        for machine in self._machines.values():
            if isinstance(machine.process, GuestProcess):
                machine.process.observe(None)

    def hold(self) -> None:
        """Stop all nodes until the next `begin`."""
        for machine in self._machines.values():
            if machine.process is not None:
                machine.process.hold(Hold.EVENT)

    def release(self) -> None:
        """Let all nodes continue before the next `begin`."""
        self.disarm()
        for machine in self._machines.values():
            if machine.process is not None:
                machine.process.release(Hold.EVENT)

    def disarm(self) -> None:
        """Let the current move no longer end early."""
        self._move = Move()

    def _reset(self, move: Move, majority: Sequence[str], latency: Latency) -> None:
        self._move, self._majority, self._latency_ns = move, majority, latency.ns
        self._changed: set[str] = set()
        """The nodes that have changed files since their last message to a peer."""
        self._caller: str | None = None
        self.sent = self._heard = 0
        """How many steps the exchange has, and how many of them were not the caller's."""
        self.wants_files = move.sees_files
        self.operation_ns = latency.slow_file_ns if move.slow_files else 0
        self.stop: Stop | None = None
        self.is_ending = False
        """Whether a stop is about to come, which the move has to wait for."""

    def _observe(self, node: str, process: GuestProcess) -> None:
        """Each change of what a process reports costs it a turn, so make only those needed."""
        if process._stalled_flushes is not None:
            process.observe(None)
            self._told.pop(node)
        if self._told.get(node) != (process, self.wants_files):
            self._told[node] = process, self.wants_files
            process.observe(self)

    # ---- what the nodes do ----

    def has_written(self, node: str, name: str = "") -> None:
        """See `Observer`."""
        self._places.has_written(name)
        self._changed.add(node)

    def has_sent(self, process: GuestProcess, target: str, unflushed: list[str]) -> None:
        """See `Observer`."""
        node = process.name
        activity = self._activity(process, is_rare=False)
        self._senders[node] = process
        if unflushed and self._move.until_file == UNFLUSHED and self._counts(node, activity):
            process.stall_flushes()  # meanwhile the others act on what it has sent
            place = f"to {'a client' if target == CLIENTS else 'a peer'}, with {unflushed[0]}"
            self._end_after(1, Stop(events.UNFLUSHED, node, place, self._role(node)))
        self.has_told(node, target)

    def has_told(self, node: str, target: str) -> None:
        """See `_StepObserver`."""
        if self.stop is not None or node not in self._majority or target not in self._machines:
            return
        now_ns = self._world.now_ns
        self._note_broadcast(node, target)
        if target not in self._majority:
            return
        is_recent = self._is_recent(self.stepped_ns)
        if node in self._changed:
            self._changed.remove(node)
            if self._caller is None or not is_recent:
                # A leader may send its entries before writing them, so its message is not a step.
                is_answer = target == self.leader and self._is_recent(self._broadcast_ns)
                self._caller = target if is_answer else node
                self.sent = self._heard = 0
                if self.leader is None:
                    self._leading = node, self._machines[node].process
            self.sent += 1
            self._heard += node != self._caller
            self.stepped_ns, self.addressee, is_recent = now_ns, target, True
            self._wake()
            if self.sent == self._move.until_sent:
                self._end_at_step(node, f"sent step {self.sent}")
        steps = self._move.until_heard
        if steps is not None and node == self._caller and is_recent:
            needed = len(self._machines) // 2
            if self._heard >= steps * needed:
                self._end_at_step(node, f"heard {counted(self._heard, 'step')}")

    def will_operate(self, process: GuestProcess, verb: str, name: str) -> None:
        """See `Observer`."""
        node = process.name
        activity = self._activity(process, is_rare=self._places.is_rare(process, verb, name))
        role = self._role(node) if self._move.until_file and self._counts(node, activity) else None
        machine = self._machines[node]
        can_tear = bool(role) and verb == "flush" and cast(OwnMachine, machine)._can_tear(name)
        if role:
            as_placed = "create" if verb == "truncate" else verb
            operation = f"{as_placed} {without_numbers(name)}".strip()
            self.passed[activity].add(events.FILE, node, operation)
        if place := self._places.chosen(process, role, verb, name, can_tear=can_tear):
            self._end(Stop(events.FILE, node, place, str(role), activity))

    def _note_broadcast(self, node: str, target: str) -> None:
        now_ns = self._world.now_ns
        last_target, last_ns = self._last_message.get(node, (target, 0))
        self._last_message[node] = target, now_ns
        if target != last_target and now_ns - last_ns <= self._latency_ns // 2:
            self._leading, self._broadcast_ns = (node, self._machines[node].process), now_ns

    def _is_recent(self, time_ns: int) -> bool:
        return self._world.now_ns - time_ns <= EXCHANGE_LATENCIES * self._latency_ns

    def _activity(self, process: GuestProcess, *, is_rare: bool) -> str:
        if self._senders[process.name] is not process:
            return events.RECOVERY
        if self._is_behind(process.name):
            return events.TRANSFER if is_rare else events.CATCH_UP
        return events.COMPACTION if is_rare else events.REQUEST

    def _role(self, node: str) -> str:
        return PIVOT if node == self._majority[0] else OTHER

    def _counts(self, node: str, activity: str) -> bool:
        """Whether the move can end with a crash of this node now."""
        move, is_open = self._move, self.stop is None and node in self._majority
        is_meant = move.file_of in (None, self._role(node)) and move.during in (None, activity)
        return is_open and is_meant

    def _end_at_step(self, node: str, place: str) -> None:
        stop = Stop(STEP, node, place, self._role(node))
        if self._move.linger:
            self._end_after(self._move.linger, stop)
        else:
            self._end(stop)

    def _end_after(self, latencies: int, stop: Stop) -> None:
        self._move = ending = Move()
        self.is_ending = True
        due_ns = self._world.now_ns + latencies * self._latency_ns
        self._world.call_at(due_ns, self._late, stop, ending)

    def _late(self, stop: Stop, ending: Move) -> None:
        if ending is self._move:  # otherwise the move is over already
            self._end(stop)

    def _end(self, stop: Stop) -> None:
        if self.stop is None:
            self.stop = stop
            self.hold()
            self._wake()
