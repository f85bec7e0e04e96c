"""What the clients send in an episode: only the operations that it needs.

An operation costs a real application as much CPU time as a cheap fault, and one that meets neither
a fault nor another operation shows little. So the clients are idle unless a step here asks
for more. In a run that has to keep its rate, these steps only add bursts.
"""

from collections.abc import Callable, Generator
from typing import Final

from labrys.checkers.op import Op
from labrys.control.nemesis.timing.pace import SECOND_NS, Pace, Steps
from labrys.workloads.generator import Pending
from labrys.workloads.promises.steering import Focus

OVERLOAD_CLIENTS: Final = 32
"""With this many clients or more, most are kept in reserve for an overload."""
USUAL_CLIENTS: Final = 8
"""The number of clients that are not in reserve."""
TRICKLE_RATE: Final = 1.0
"""The rate during a long wait."""
PROBE_RATE: Final = 5.0
"""The rate at which clients look whether the system serves again."""
BUSY_RATE: Final = 20.0
"""The rate at which clients send while a fault waits for one of their requests."""
_VOLLEY_MAX: Final = 3
"""Those requests begin together in groups of up to this size, so that a fault meets several."""
_DURING_FAULT_S: Final = 0.07
"""A fault gets the operations that would begin in this time at the full rate, and at least two."""
_FIRST_BURST: Final = 4
_STEADY_BURST_S: Final = 0.4
"""At a steady rate, a burst has at most the operations that would begin in this time."""
_BURST_WAIT_NS: Final = SECOND_NS // 2
"""How long a burst waits for the operations before it to end."""
_LONG_NS: Final = 3 * SECOND_NS
"""In a fault that lasts longer, the requests of a first burst time out before it ends."""
_GROWTH_WAIT_NS: Final = 120 * SECOND_NS
_JOB_MIN_NS: Final = SECOND_NS // 10
_JOB_PAUSE_MAX_NS: Final = 20 * SECOND_NS
"""The first and the longest pause before the conditions of an object are tried."""
_RETRY_PAUSES: Final = (0, 0.02, 0.25, 0.75)
"""The pauses before a call is repeated, as parts of the time that a system may take to recover."""


class Load:
    """The steps of the clients."""

    def __init__(self, pace: Pace) -> None:
        self._pace = pace
        self._progress = pace.progress
        self._steering = pace.steering
        self.can_overload = self._progress.clients >= OVERLOAD_CLIENTS and not pace.keeps_rate
        self._clients = USUAL_CLIENTS if self.can_overload else self._progress.clients
        self._job_ns: int | None = None
        """How long the next background job is expected to take. None: jobs are not awaited."""

    def rest(self) -> None:
        """Send nothing from now on."""
        pace = self._pace
        pace.rate_max, pace.burst, pace.volley = 0, 0, 1
        if not pace.keeps_rate:
            pace.clients_max = self._steering.workers = self._clients
            self._steering.focus = Focus.WRITES

    def at_rate(self, rate: float, steps: Steps) -> Steps:
        """Take these steps while the clients send at this rate."""
        self._pace.rate_max = rate
        yield from steps
        self.rest()

    def as_usual(self, steps: Steps, rate: float = BUSY_RATE) -> Steps:
        """Take these steps while the clients send their usual mix of operations."""
        self.rest()
        self._steering.focus = None if self._pace.keeps_rate else Focus.RACES
        return self.at_rate(rate, steps)

    def wait(self, has_come: Callable[[], bool], patience_ns: int, rate: float) -> Steps:
        """Wait for something while the clients send at this rate."""
        return self.at_rate(rate, self._pace.wait(has_come, patience_ns))

    def send(self, count: int) -> Steps:
        """Let this many operations begin at once, and wait for their end."""
        pace = self._pace
        pace.burst = min(count, self._clients)
        if not pace.keeps_rate:
            yield from pace.wait(
                lambda: not (pace.burst or self._progress.in_flight), _BURST_WAIT_NS
            )
            pace.burst = 0

    def new_objects(self, count: int) -> Steps:
        """Move on to new objects, and create this many of them if operations need that."""
        if not self._pace.keeps_rate:
            self._steering.renew()
            if count and self._steering.lacks_objects:
                yield from self.send(count)

    def begin_requests(self) -> float:
        """Send requests for a fault to interrupt, and return how many begin in a second."""
        pace = self._pace
        if pace.keeps_rate:
            pace.burst = max(1, round(pace.rate * _STEADY_BURST_S * pace.rng.random()))
            return pace.rate
        pace.burst = pace.volley = pace.rng.randint(1, min(_VOLLEY_MAX, self._clients))
        pace.rate_max = BUSY_RATE
        return min(pace.rate, BUSY_RATE)

    def during_fault(self, hold_ns: int, *, is_first: bool = False) -> Steps:
        """Send a few operations, which compete with those that the fault holds up, or read.

        The first fault of a kind gets enough of them to show whether it reaches the clients at all.
        """
        pace = self._pace
        count = max(2, round(pace.rate * _DURING_FAULT_S))
        pace.volley, pace.burst = 1, 0
        if not pace.keeps_rate:
            self._steering.focus = Focus.RACES
            drawn = pace.rng.randint(1, min(count, self._clients))
            pace.burst = max(drawn, _FIRST_BURST * is_first)
        return self.at_rate(count * SECOND_NS / max(hold_ns, 1), pace.sleep(hold_ns))

    def overload(self, hold_ns: int) -> Steps:
        """Let all clients ask at once during a long fault, twice, and many during a short one.

        The first burst piles up in a server that waits longer than its clients. The last one is
        still waiting when the fault ends.
        """
        pace, began_ns = self._pace, self._pace.now_ns
        self.rest()
        pace.clients_max = self._steering.workers = None
        self._steering.focus = Focus.READS
        is_long = hold_ns > _LONG_NS
        pace.burst, pace.rate_max = self._progress.clients * is_long, TRICKLE_RATE / 2
        yield from pace.sleep(hold_ns - SECOND_NS // 2)
        pace.burst = self._progress.clients if is_long else 3 * USUAL_CLIENTS // 2
        yield from pace.sleep(began_ns + hold_ns - pace.now_ns)
        self.rest()

    def race(self, wanted: float) -> Steps:
        """Let all clients begin at the same moment, again and again, and check their objects.

        Most races happen when an object is new, but some need one that has been busy for a while.
        """
        operations, keeps_objects = max(2, round(wanted)), self._pace.rng.random() < 0.5
        self.rest()
        self._steering.focus = None if self._pace.keeps_rate else Focus.RACES
        for sent in range(0, operations, self._clients):
            if not (sent and keeps_objects):
                yield from self.new_objects(2)
            yield from self.send(operations - sent)
        yield from self.check(_BURST_WAIT_NS)

    def grow(self) -> Steps:
        """Let the large object grow, if the workload has one, and check it."""
        pace, steering = self._pace, self._steering
        if steering.can_grow and not pace.keeps_rate:
            yield from self.new_objects(1)
            steering.focus, until_ns = Focus.GROWTH, pace.now_ns + _GROWTH_WAIT_NS
            while steering.can_grow and pace.now_ns < until_ns and not self._progress.failed_writes:
                yield from self.send(1)
            self.rest()
            yield from self.check(_BURST_WAIT_NS)

    def check(self, patience_ns: int, rate: float = BUSY_RATE) -> Steps:
        """Read the objects that were written since the last check."""
        self._steering.check()
        return self._await_check(patience_ns, rate)

    def _await_check(self, patience_ns: int, rate: float) -> Steps:
        return self.wait(lambda: not self._steering.is_checking, patience_ns, rate)

    def retry_unanswered(self) -> Generator[Op | Pending, None, bool]:
        """Repeat the calls that faults have left without an answer. Return False if one hangs."""
        pace, dead_after_s = self._pace, self._progress.dead_after_s
        if pace.keeps_rate or dead_after_s is None:
            return True
        for share in _RETRY_PAUSES:
            if self._steering.has_unanswered:
                yield from pace.sleep(round(share * dead_after_s * SECOND_NS))
                self._steering.retry()
                yield from self._await_check(pace.long_wait_ns, BUSY_RATE)
        return not self._steering.has_unanswered

    def await_first_job(self, patience_ns: int) -> Steps:
        """Await a background job without a fault. If it needs longer, no later one is awaited."""
        pace = self._pace
        if self._steering.conditions and self._progress.writes and not pace.keeps_rate:
            self._job_ns = _JOB_MIN_NS
            if not (yield from self.await_job(patience_ns)):
                self._job_ns = None

    def await_middle_of_job(self) -> Steps:
        """Start jobs one after another, so that some have probably begun but not ended."""
        length_ns = round((self._job_ns or _JOB_MIN_NS) * self._pace.rng.uniform(0.3, 1))
        for part in (2, 4, 4):
            yield from self.send(1)
            yield from self._pace.sleep(length_ns // part)

    def await_job(self, patience_ns: int) -> Generator[Op | Pending, None, bool]:
        """Wait until the job of a new object is done, and return False if none was in time.

        A job that a fault has met may rightly take hours, so each further try has a new object.
        """
        if self._job_ns is None:
            return True
        until_ns, pause_ns = self._pace.now_ns + patience_ns, self._job_ns
        while not (yield from self._is_job_done_after(pause_ns)):
            if self._pace.now_ns >= until_ns:
                return False
            pause_ns = min(3 * pause_ns, _JOB_PAUSE_MAX_NS)
            self._steering.renew()
            yield from self.send(1)
        self._job_ns = max(_JOB_MIN_NS, min(pause_ns * 2 // 3, 3 * self._job_ns))
        return True

    def _is_job_done_after(self, pause_ns: int) -> Generator[Op | Pending, None, bool]:
        steering = self._steering
        yield from self._pace.sleep(pause_ns)
        steering.check_job()
        for _ in range(steering.conditions):
            if steering.is_checking:
                yield from self.send(1)
        yield from self._pace.wait(lambda: not self._progress.in_flight, _LONG_NS)
        return steering.is_job_done
