"""Decides the same as `asking` for real nodes, whose costs are the reverse of a simulation's.

Here waiting is expensive and operations are cheap. So the clients ask more often, and some moves
end with a volley of operations, in which requests can race.
"""

import random
import statistics
from collections.abc import Callable, Sequence
from typing import Final

from labrys.control.moves.asking import Asking
from labrys.control.moves.nodes import MS_NS
from labrys.control.nemesis.timing.moves.moves import PAUSE, Move

_POLL_NS: Final = 50 * MS_NS
_READS_EVERY_NS: Final = 3 * _POLL_NS
_POLLS_PER_WAIT: Final = 6
"""The longer a wait lasts, the rarer the polls."""
_OPEN_MAX: Final = 3
_ELECTION_MIN_NS: Final = 200 * MS_NS
"""A shorter time without service was only a reconnection."""
_FIRST_OUTAGE_MAX_NS: Final = 600 * MS_NS
_STALL_OUTAGES: Final = 8
_FIRST_VOLLEY, _VOLLEY = 400, 30
_VOLLEY_SHARE: Final = 0.3
"""How many moves end with a volley, if the writes have no results."""
_VOLLEY_WIDTH: Final = 2
"""How many of its operations are in flight at each node."""
_WRITES_SHARE: Final = 0.55


class RealAsking(Asking):
    """See `Asking`."""

    _is_at_step = False
    _began_ns = _read_ns = 0

    @property
    def outage_ns(self) -> int:
        """See `Asking`. A real start takes much longer than an election, so it is only a bound."""
        elections_ns = [each for each in self._outages_ns[1:] if each > _ELECTION_MIN_NS]
        return statistics.median_low(elections_ns or [min(self.start_ns, _FIRST_OUTAGE_MAX_NS)])

    @property
    def stall_ns(self) -> int:
        if self._checks_progress:  # Only a long wait can show that the promise is broken.
            return self.long_wait_ns
        return _STALL_OUTAGES * self.outage_ns + self.start_ns

    def warm_up(self, nodes: Sequence[str]) -> bool:
        if is_well := super().warm_up(nodes):
            count = _FIRST_VOLLEY if self._load.has_results else _VOLLEY
            self._volley(nodes, count, random.Random(0))
            self._wait_for(lambda: self._load.is_idle, self.outage_ns)
        return is_well

    def until_written(
        self, move: Move, nodes: Sequence[str], *, first: Sequence[str], patience_ns: int
    ) -> bool:
        self._is_at_step = bool(move.until_sent or move.until_heard)
        self._read_ns = self._began_ns = self._world.now_ns
        return super().until_written(move, nodes, first=first, patience_ns=patience_ns)

    def read_last(self, move: Move, nodes: Sequence[str], away: Sequence[str]) -> None:
        load, rng = self._load, random.Random(f"{move.draw}/volley")
        for node in away:  # at once, because a lease is running out
            load.send(node, is_write=False, is_hasty=PAUSE not in move.away)
        super().read_last(move, nodes, away)
        if load.has_results:
            self._volley(nodes, _VOLLEY, rng)
        elif rng.random() < _VOLLEY_SHARE:
            self._volley(nodes, _VOLLEY, rng)
            # The next move may count steps.
            self._wait_for(lambda: not any(map(load.open.get, nodes)), self.outage_ns)

    def _volley(self, nodes: Sequence[str], count: int, rng: random.Random) -> None:
        """Keep reads and writes in flight at all these nodes, and do not wait for the last ones."""
        load, width = self._load, _VOLLEY_WIDTH
        until_ns = self._world.now_ns + count * load.latency.ns
        if self._followers_refuse and load.writer in nodes:
            nodes, width = [str(load.writer)], 2 * width
        while count > 0 and self._world.now_ns < until_ns and not self._is_over():
            for node in nodes:
                for _ in range(width - load.open[node]):
                    count -= load.send(node, is_write=rng.random() < _WRITES_SHARE)
            self._world.wait(until_ns)

    def _write_to(self, server: str, move: Move) -> float:
        if not self._load.writes:
            self._load.forget_overtaken(server)
        return super()._write_to(server, move)

    def _look_for_server(self, move: Move, nodes: Sequence[str], *, is_write: bool) -> float:
        """A request may hang at a node that has begun to serve since, so reads keep asking."""
        due_ns = super()._look_for_server(move, nodes, is_write=is_write)
        load, now_ns = self._load, self._world.now_ns
        has_stepped = self._watcher.stepped_ns > self._read_ns
        if load.answers or (self._is_at_step and not has_stepped):
            return due_ns
        if has_stepped or now_ns >= self._read_ns + _READS_EVERY_NS:
            self._read_ns = now_ns
            for node in nodes:
                is_likely = load.open[node] or node == self._watcher.addressee
                if is_likely and load.open[node] < _OPEN_MAX:
                    load.send(node, is_write=False, is_hasty=True)
        return min(due_ns, self._read_ns + _READS_EVERY_NS)

    @property
    def _poll_ns(self) -> int:
        waited_ns = self._world.now_ns - self._began_ns
        return self.outage_ns if self._is_at_step else max(_POLL_NS, waited_ns // _POLLS_PER_WAIT)

    def _wait_for(self, has_come: Callable[[], bool], patience_ns: int) -> None:
        super()._wait_for(lambda: has_come() or self._is_over(), patience_ns)
