"""Faults in how long a leader trusts that there is no other one."""

from collections.abc import Callable
from typing import Any

from labrys.node.bugs.unchecked import UncheckedRaft
from labrys.node.bugs.variant import variant
from labrys.node.raft.leadership import Leadership
from labrys.node.raft.messages import NodeId, TimeoutNow
from labrys.node.raft.server_state import ServerState
from labrys.node.service import Service


class _WallClockLeadership(Leadership):
    def __init__(self, server: ServerState) -> None:
        super().__init__(server)
        assert isinstance(server, WallClockLease), f"{server} knows no time of day"
        self._wall_ms = server.wall_ms
        self._lease_until_wall_ms = 0

    def _confirm_rounds(self) -> None:
        before_ms = self.lease.until_ms
        super()._confirm_rounds()
        if self.lease.until_ms != before_ms:
            left_ms = self.lease.until_ms - self._server.now_ms
            self._lease_until_wall_ms = self._wall_ms() + left_ms

    def has_lease(self, now_ms: int) -> bool:
        left_ms = self._lease_until_wall_ms - self._wall_ms()
        return super().has_lease(self.lease.until_ms - left_ms)


class WallClockLease(UncheckedRaft):
    """Measures its lease with the wall clock, so setting the clock back extends the lease.

    Seen in: Go programs before Go 1.9, which had no other clock.
    Seen by: raft (leases), linearizable, with lease reads
    """

    leadership_type = _WallClockLeadership

    wall_ms: Callable[[], int]
    """Set by whoever knows the time of day."""


class _TellsTheTimeOfDay(Service):
    """Lets the core know the time of day, which a correct one never asks for."""

    def __init__(self, *args: Any, **kwargs: Any) -> None:
        super().__init__(*args, **kwargs)
        assert isinstance(self._raft, WallClockLease), f"{self._raft} asks for no time of day"
        self._raft.wall_ms = self._wall_ms


class _LeaseFromAnswer(Leadership):
    def _confirm_rounds(self) -> None:
        before_ms = self.lease.until_ms
        super()._confirm_rounds()
        if self.lease.until_ms != before_ms:
            server = self._server
            self.lease.until_ms = server.now_ms + server.config.election_timeout_ms


class LeaseFromAnswer(UncheckedRaft):
    """Starts its lease, which lasts one election timeout, when a majority has responded.

    The followers start their timeout when they receive the request, so slow responses make the
    lease last too long. There is also no margin for clock drift.

    Seen in: Consul in 2014, whose lease lasted as long as its followers' timeout.
    Seen by: raft (leases), linearizable, with lease reads
    """

    leadership_type = _LeaseFromAnswer


class _LeaseAcrossPause(Leadership):
    def has_lease(self, now_ms: int) -> bool:
        return super().has_lease(self._server.now_ms)


class LeaseAcrossPause(UncheckedRaft):
    """Checks its lease against an outdated timestamp, so it still answers after a pause.

    Seen in: etcd #20418, where a paused process continued with an expired lease.
    Seen by: raft (leases), linearizable, with lease reads
    """

    leadership_type = _LeaseAcrossPause


class _LeaseAfterTransfer(Leadership):
    def _send_timeout_now(self, node: NodeId) -> None:
        self._server.outbox.eager.append((node, TimeoutNow(self._server.term)))


class LeaseAfterHandingOver(UncheckedRaft):
    """Keeps its lease after it has told another node to start an election immediately.

    Seen in: a general class of bugs; it violates sections 3.10 and 6.4.1 of the Raft dissertation.
    Seen by: raft (leases), linearizable, with lease reads
    """

    leadership_type = _LeaseAfterTransfer


BUGS = {
    "lease-wall-clock": variant(
        "the read lease is measured with the wall clock", WallClockLease, _TellsTheTimeOfDay
    ),
    "lease-from-answer": variant(
        "the read lease starts when heartbeat replies arrive, so it lasts too long", LeaseFromAnswer
    ),
    "lease-across-pause": variant(
        "a leader serves reads with a lease that expired while it was paused", LeaseAcrossPause
    ),
    "lease-after-handing-over": variant(
        "a leader keeps using its read lease after a leadership transfer", LeaseAfterHandingOver
    ),
}
