"""Decides when the clients of a move ask which node.

They ask when the nodes have taken a step and fallen silent, since that is when an answer may have
changed. All waiting times are multiples of the measured latency of a write, or of the time that
the cluster needed to start or to serve again.
"""

import math
import random
import statistics
from collections.abc import Callable, Sequence
from typing import Final

from labrys.checkers.history import FOREVER
from labrys.checkers.run.facts.timeline import REACH_NS
from labrys.control.moves.load import Load
from labrys.control.moves.nodes import SECOND_NS, World
from labrys.control.moves.watcher import EXCHANGE_LATENCIES, Watcher
from labrys.control.nemesis.events import commands
from labrys.control.nemesis.timing.moves.moves import Move

_QUIET_LATENCIES: Final = 1.5
"""The silence, in latencies, after which the nodes have finished a step and are worth asking."""
PATIENCE: Final = 3
"""How long a write is awaited, in multiples of a time without service."""
_START_MIN_NS: Final = SECOND_NS // 10
_IN_FLIGHT_MAX: Final = 8
"""How many writes of a move are in flight at once."""
_AWAY_TRIES: Final = 3
"""The last try comes after two usual outages, which a slow election does not outlast."""
_SETTLING_OUTAGES: Final = 2
"""A returning node needs time to reconnect, and may then force an election."""
_REFUSALS_SPARE: Final = 4
"""A move also ends when refusals outnumber its writes by this much, as on an empty account."""


class Asking:
    """The questions of one run."""

    def __init__(
        self,
        world: World,
        load: Load,
        watcher: Watcher,
        *,
        start_ns: int,
        long_wait_ns: int,
        followers_refuse: bool,
        checks_progress: bool,
        is_over: Callable[[], bool],
        between_writes: Callable[[], None],
    ) -> None:
        """`start_ns` is how long the cluster took to start. It may fail over much more slowly, so
        `long_wait_ns` is the least time for that."""
        self._long_wait_ns = long_wait_ns
        self._world, self._load, self._watcher = world, load, watcher
        self._followers_refuse, self._is_over = followers_refuse, is_over
        self._between_writes = between_writes
        self._checks_progress = checks_progress
        self._poll_max_ns = REACH_NS * 3 // 4 if checks_progress else FOREVER
        self.start_ns = max(start_ns, _START_MIN_NS)
        self._outages_ns = [self.start_ns]
        """The times without service, of the moves that had to wait for a step or a poll."""

    @property
    def outage_ns(self) -> int:
        """How long the cluster is usually without service after a move has begun."""
        return max(self.start_ns, statistics.median_low(self._outages_ns))

    @property
    def long_wait_ns(self) -> int:
        """How long a write is awaited from nodes that have to serve."""
        return max(self._long_wait_ns, PATIENCE * max(self._outages_ns))

    @property
    def stall_ns(self) -> int:
        """How long it is awaited from a bare majority, once such a majority has served."""
        return self.long_wait_ns

    def warm_up(self, nodes: Sequence[str]) -> bool:
        """Measure the latency, and show how healthy nodes refuse; see `AfterHeal`."""
        load = self._load
        is_well = self.until_written(Move(), nodes, first=nodes, patience_ns=self.long_wait_ns)
        is_enough = self._followers_refuse or load.has_few_workers
        for is_write in () if is_enough else (True, False):
            for node in nodes:
                if node != load.writer:
                    load.send(node, is_write=is_write)
            self._wait_for(lambda: load.is_idle, self.start_ns)
        return is_well

    def burst(self, move: Move, leader: str) -> None:
        """Give a leader that is cut off writes that it cannot replicate, unless it refuses them."""
        load = self._load
        load.send(leader, is_write=True, is_hasty=move.hasty)
        self._wait_for(lambda: not load.open[leader], 2 * load.latency.ns)
        if move.burst > 1 and (load.open[leader] or load.server == leader):
            for _ in range(move.burst - 1):
                if load.has_few_workers:
                    self._wait_for(lambda: load.is_idle, self.long_wait_ns)
                load.send(leader, is_write=True, is_hasty=True)
            self._wait_for(lambda: False, move.burst * load.latency.ns // 2)
        load.begin_move()  # what that node has answered is no service of the majority

    def await_change(self, has_ended: Callable[[], bool], *, until_step: bool) -> None:
        """Ask nothing during a change of leader or members, so that all steps belong to it.

        With `until_step`, the clients ask as soon as the change has begun.
        """
        began_ns = self._world.now_ns
        while not has_ended() and self._watcher.stop is None and not self._is_over():
            if until_step and self._watcher.stepped_ns > began_ns:
                return
            self._world.wait(self._world.now_ns + self._exchange_ns)

    def await_commands(self, are_running: Callable[[], bool], patience_ns: int) -> None:
        """Ask nothing until the commands of a move have returned, or the move ends early."""
        until_ns = self._world.now_ns + patience_ns
        while are_running() and self._watcher.stop is None and self._world.now_ns < until_ns:
            self._world.wait(min(until_ns, self._world.now_ns + commands.POLL_NS))

    def write_away(self, nodes: Sequence[str]) -> None:
        """Offer writes to nodes that are kept away, until they could have elected a leader."""
        load = self._load
        for _ in range(_AWAY_TRIES):
            for node in nodes:
                if not load.open[node]:
                    load.send(node, is_write=True)
            self._await_write(self.outage_ns)

    def read_everywhere(self, nodes: Sequence[str], awake: Sequence[str]) -> None:
        """Read at all these nodes at once, and wait for those that are `awake`."""
        load = self._load
        for node in nodes:
            load.send(node, is_write=False)
        self._wait_for(lambda: not any(load.open[node] for node in awake), self.outage_ns)

    def hold_back(self, move: Move) -> None:
        """Ask nothing for the `wait_s` of a move, or while its cluster settles."""
        settling_ns = _SETTLING_OUTAGES * self.outage_ns if move.settle else 0
        self._wait_for(self._is_over, max(round(move.wait_s * SECOND_NS), settling_ns))

    def until_written(
        self, move: Move, nodes: Sequence[str], *, first: Sequence[str], patience_ns: int
    ) -> bool:
        """Ask `nodes` until the move has its writes or ends early; False: they do not answer.

        The nodes of `first` are asked at once, one after the other. After a wait, all are.
        """
        load, world = self._load, self._world
        self._turns = self._in_order(move, nodes) if move.wait_s else [*first]
        self._is_hasty = move.hasty
        self._asked_ns = began_ns = served_ns = world.now_ns
        self._sent_ns = answers = 0
        while self._watcher.stop is None and not self._is_over():
            self._between_writes()
            if answers < load.answers:
                if not answers and self._asked_ns > began_ns and not load.is_slowed:
                    self._outages_ns.append(world.now_ns - began_ns)
                answers, served_ns = load.answers, world.now_ns
            is_write = bool(load.reads) or not move.read_first
            is_refused = load.refused_writes >= move.writes + _REFUSALS_SPARE
            is_done = is_write and (load.writes >= move.writes or is_refused)
            if is_done and not self._watcher.is_ending:
                break
            if world.now_ns - served_ns >= patience_ns:
                return False
            if load.server in nodes:
                due_ns = self._write_to(str(load.server), move)
            else:
                due_ns = self._look_for_server(move, nodes, is_write=is_write)
            self._world.wait(min(due_ns, served_ns + patience_ns))
        return True

    def read_last(self, move: Move, nodes: Sequence[str], away: Sequence[str]) -> None:
        """Read at the node that has served, at another one, and at those that are kept away.

        A paused node may answer when it wakes up, before it has learned that it no longer leads.
        """
        load = self._load
        asked = [node for node in nodes if node == load.server]
        # Clients may still be repeating writes of earlier moves, which this node can now take.
        self._wait_for(lambda: not any(map(load.is_busy, asked)), self.outage_ns)
        if not self._followers_refuse:
            asked += [node for node in nodes if node != load.server][:1]
        for node in (*asked, *away):
            load.send(node, is_write=False, is_hasty=True)
        self._wait_for(lambda: not any(load.open[node] for node in asked), self.start_ns)

    def _write_to(self, server: str, move: Move) -> float:
        """Keep the writes of a move in flight; return when to look again at the latest."""
        load = self._load
        wanted = min(move.writes - load.writes, _IN_FLIGHT_MAX if load.writes else 1)
        for _ in range(wanted - load.open[server]):
            load.send(server, is_write=True, is_hasty=move.hasty)
        self._asked_ns = self._world.now_ns
        # If nothing is in flight, the workload has nothing to send yet.
        return math.inf if load.open[server] else self._world.now_ns + self._exchange_ns

    def _look_for_server(self, move: Move, nodes: Sequence[str], *, is_write: bool) -> float:
        """Ask one node after the other if it is time for that; return when to look again."""
        load, stepped_ns, now_ns = self._load, self._watcher.stepped_ns, self._world.now_ns
        # A step that nobody has followed changes nothing, unless it is an answer to the leader.
        is_news = self._watcher.sent > 1 or self._watcher.addressee == load.writer
        has_stepped = is_news and stepped_ns > self._asked_ns
        due_ns = self._asked_ns + self._poll_ns
        if has_stepped:
            due_ns = stepped_ns + round(_QUIET_LATENCIES * load.latency.ns)
        due_ns = min(due_ns, self._asked_ns + self._poll_max_ns)
        if now_ns >= due_ns:
            self._turns, self._asked_ns = self._in_order(move, nodes), now_ns
            self._is_hasty = move.hasty and has_stepped  # a poll finds even a slow server
            due_ns = now_ns + min(self._poll_ns, self._poll_max_ns)
        if (node := next((each for each in self._turns if not load.open[each]), None)) is None:
            return due_ns
        if now_ns >= self._sent_ns + self._exchange_ns or not any(map(load.open.get, nodes)):
            if not load.send(node, is_write=is_write, is_hasty=self._is_hasty):
                return now_ns + self._exchange_ns if load.is_idle else due_ns
            self._turns.remove(node)
            self._sent_ns = now_ns
        return min(due_ns, self._sent_ns + self._exchange_ns)

    def _in_order(self, move: Move, nodes: Sequence[str]) -> list[str]:
        """Return the nodes to ask, the likeliest leader first unless any node may serve."""
        if self._followers_refuse:
            return sorted(nodes, key=lambda node: node != self._watcher.addressee)
        return random.Random(f"{move.draw}/order").sample(nodes, len(nodes))

    @property
    def _exchange_ns(self) -> int:
        return EXCHANGE_LATENCIES * self._load.latency.ns

    @property
    def _poll_ns(self) -> int:
        """After how long the nodes are asked anyway. If steps can be seen, that is a safety net."""
        return self.outage_ns * (3 if self._watcher.stepped_ns else 1) // 2

    def _await_write(self, patience_ns: int) -> None:
        writes = self._load.writes
        self._wait_for(lambda: self._load.writes > writes, patience_ns)

    def _wait_for(self, has_come: Callable[[], bool], patience_ns: int) -> None:
        until_ns = self._world.now_ns + patience_ns
        while not has_come() and self._watcher.stop is None and self._world.now_ns < until_ns:
            self._world.wait(until_ns)
