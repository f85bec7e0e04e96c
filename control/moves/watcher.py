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
from collections.abc import Callable, Sequence
from typing import Final, NamedTuple

from labrys.checkers.text import counted
from labrys.control.moves.crash_places import CrashPlaces
from labrys.control.moves.latency import Latency
from labrys.control.moves.nodes import Nodes, Process
from labrys.control.nemesis.disks.places import without_numbers
from labrys.control.nemesis.events import events
from labrys.control.nemesis.events.passed import Passed
from labrys.control.nemesis.timing.moves.moves import OTHER, PIVOT, STEP, UNFLUSHED, Move

EXCHANGE_LATENCIES: Final = 6
"""The silence, in latencies, after which the next step begins a new exchange."""


class Stop(NamedTuple):
    """Where a move has ended early."""

    event: str
    node: str
    place: str
    role: str
    activity: str = events.REQUEST


class Watcher:
    """Sees the nodes of the majority."""

    def __init__(
        self, nodes: Nodes, members: Sequence[str], is_behind: Callable[[str], bool]
    ) -> None:
        """It wakes the player at each step, and when the move has ended. `is_behind` says whether a
        node may lack acknowledged writes."""
        self._nodes, self._world, self._members = nodes, nodes.world, members
        self._is_behind = is_behind
        self._senders = {node: nodes.process(node) for node in members}
        """By node: the last process that has sent something."""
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
        self._reset(Move(), (), Latency(self._world.latency_min_ns))
        nodes.connect(self, members)

    @property
    def leader(self) -> str | None:
        """The likeliest leader of the majority.

        Followers talk only to their leader, so it is the last node that sent to several peers at
        once. When that node has left or restarted, it is the next one to begin an exchange.
        """
        if self._leading is None:
            return None
        node, process = self._leading
        return node if node in self._majority and self._nodes.process(node) is process else None

    @property
    def ends_at_message(self) -> bool:
        """Whether the move may end when a node sends something."""
        return bool(self._move.until_sent or self._move.until_heard)

    @property
    def ends_at_file(self) -> bool:
        """Whether it may end with a crash before a file operation."""
        return self._move.until_file is not None

    def begin(self, move: Move, majority: Sequence[str], latency: Latency) -> None:
        """Let all nodes continue, and look for the end of a move. The pivot is the first node."""
        self._reset(move, majority, latency)
        self._places.begin(move)
        self._nodes.follow()

    def end(self) -> None:
        """Let all nodes continue unobserved."""
        self.begin(Move(), (), Latency(self._world.latency_min_ns))
        self._nodes.disconnect()

    def release(self) -> None:
        """Let all nodes continue before the next `begin`."""
        self.disarm()
        self._nodes.release()

    def disarm(self) -> None:
        """Let the current move no longer end early."""
        self._move = Move()

    def speed_up_files(self) -> None:
        """End the slow files of the current move."""
        self.operation_ns = 0
        self._nodes.follow()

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

    # ---- what the nodes do ----

    def has_written(self, node: str, name: str = "") -> None:
        """A node has written to a file of its data."""
        self._places.has_written(name)
        self._changed.add(node)

    def has_sent(self, process: Process, target: str | None, unflushed: list[str]) -> None:
        """A process has sent to a node, or with None to a client, while these files had unflushed
        writes."""
        node = process.name
        activity = self._activity(process, is_rare=False)
        self._senders[node] = process
        if unflushed and self._move.until_file == UNFLUSHED and self._counts(node, activity):
            process.stall_flushes()  # meanwhile the others act on what it has sent
            place = f"to {'a peer' if target else 'a client'}, with {unflushed[0]}"
            self._end_after(1, Stop(events.UNFLUSHED, node, place, self._role(node)))
        if target is not None:
            self.has_told(node, target)

    def has_told(self, node: str, target: str) -> None:
        """A node has sent to another one."""
        if self.stop is not None or node not in self._majority or target not in self._members:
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
                    self._leading = node, self._nodes.process(node)
            self.sent += 1
            self._heard += node != self._caller
            self.stepped_ns, self.addressee, is_recent = now_ns, target, True
            self._world.wake()
            if self.sent == self._move.until_sent:
                self._end_at_step(node, f"sent step {self.sent}")
        steps = self._move.until_heard
        if steps is not None and node == self._caller and is_recent:
            needed = len(self._members) // 2
            if self._heard >= steps * needed:
                self._end_at_step(node, f"heard {counted(self._heard, 'step')}")

    def will_operate(self, process: Process, verb: str, name: str) -> None:
        """A process is about to change or flush a file. This is reported if it `wants_files`."""
        node = process.name
        activity = self._activity(process, is_rare=self._places.is_rare(process, verb, name))
        role = self._role(node) if self._move.until_file and self._counts(node, activity) else None
        can_tear = bool(role) and verb == "flush" and self._nodes.can_tear(node, name)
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
            self._leading, self._broadcast_ns = (node, self._nodes.process(node)), now_ns

    def _is_recent(self, time_ns: int) -> bool:
        return self._world.now_ns - time_ns <= EXCHANGE_LATENCIES * self._latency_ns

    def _activity(self, process: Process, *, is_rare: bool) -> str:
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
            self._nodes.hold()
            self._world.wake()
