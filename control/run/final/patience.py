"""Tells a slow system from a dead one, by waiting for minutes, or for hours in the simulator.

Every wait of the set-up and of the final phase has a short time limit first. Before that limit is
blamed on the system, labrys tries again after pauses. A limit that the user has stated is a
promise, and gets no second chance.
"""

import math
from collections.abc import Callable, Collection
from functools import cached_property
from typing import TYPE_CHECKING, Final, NamedTuple

from labrys.control.environments.process import State
from labrys.control.errors import NotHealthyError
from labrys.control.judging.rules.remarks import (
    LIMIT_NAMES,
    Awaited,
    EndOfWait,
    Remark,
    Wait,
    duration_text,
)
from labrys.control.nemesis.faults.age import Age
from labrys.control.nemesis.timing.pivots import NODES_MIN
from labrys.control.run.deployment.supervision import Supervision
from labrys.control.run.stage import Stage
from labrys.control.scenario.scenario import Scenario
from labrys.control.systems.process_system import ProcessSystem
from labrys.control.systems.registry import SIMULATED
from labrys.control.systems.roles.stack import as_written, parts_of
from labrys.workloads.promises.workload import PromiseWorkload

if TYPE_CHECKING:
    from labrys.control.sim.aging.passage import Passage

_HOUR_S: Final = 3600.0


class _Limit(NamedTuple):
    allowed_s: float
    watched_s: float
    """For how long labrys goes on looking, only to say whether the wait would ever have ended."""


_LIMITS: Final = {
    Awaited.START_UP: _Limit(_HOUR_S / 2, _HOUR_S / 2),
    # It outlasts circuit breakers, leases and back-off, but not TCP keepalive, which is watched.
    Awaited.RECOVERY: _Limit(_HOUR_S / 2, 6 * _HOUR_S),
    # It outlasts the usual visibility timeouts and hourly batches. Nightly jobs are watched.
    Awaited.WORK: _Limit(6 * _HOUR_S, 26 * _HOUR_S),
}
LATE_S: Final = 420.0
"""Outlasts a timeout of five minutes and the polling that notices it. This much time passes without
skipping before anything is blamed, because a program may count its ticks."""
_REAL_LIMIT: Final = _Limit(360.0, 0)
"""Outlasts a timeout of five minutes, and the work after it."""
_CATCH_UP_S: Final = 30.0
"""The usual limit for a follower to catch up."""
_POLL_S: Final = 0.2
_BEFORE_TCP_S: Final = 60.0
"""The time for the last try before a silent connection breaks by itself."""
_MARGIN_S: Final = 0.001
_PAUSE_MIN_S: Final = 5.0
_PAUSE_SHARE: Final = 0.25
"""Each pause is this part of the time so far, which is also the error of a reported time."""
_HASTY_PAUSE_SHARE: Final = 3.0
"""The same in a hasty run, which thus covers six hours with fewer than ten pauses."""
_UNSKIPPED_EVENTS: Final = 200
"""A pause is simulated exactly until it has cost this many events. The rest of it is skipped."""
_IDLE_EVENTS: Final = 5000
"""A recovery is simulated exactly until one pause costs this many events."""


class Waiting:
    """The long waits for real nodes. It needs no access to them, so they may be in any process."""

    def __init__(
        self,
        scenario: Scenario,
        clock_ns: Callable[[], int],
        sleep: Callable[[float], None],
        remark: Callable[[Remark], None],
        give_up: Callable[[], bool],
        say: Callable[[str], None],
    ) -> None:
        self._scenario = scenario
        self._clock_ns = clock_ns
        self._sleep = sleep
        self._remark = remark
        self._give_up = give_up
        self._say = say
        self._skipped_s = 0.0
        self._began_s = dict.fromkeys(Awaited, 0.0)
        self._announced: set[Awaited] = set()
        self._has_announced_catch_up = False
        self.failed: dict[Awaited, Wait] = {}
        """The waits that were in vain. They are not repeated."""
        self.is_hasty = False
        """Whether the waits of the final phase are cut short. Such a run is only a guess."""
        self.has_hurried = False
        """Whether that has happened."""

    def hurries(self) -> bool:
        """Return whether to cut a long wait short, and note that."""
        self.has_hurried |= self.is_hasty
        return self.is_hasty

    @property
    def can_skip(self) -> bool:
        """Whether time can be skipped at all."""
        backend = self._scenario.backend
        return backend.is_simulated and Age.kind not in backend.refused_faults

    @property
    def now_s(self) -> float:
        """The time since the run began, including the time that was skipped here."""
        return self._clock_ns() / 1e9 + self._skipped_s

    def begin(self, awaited: Awaited) -> None:
        """Count the time of this wait from now."""
        self._began_s[awaited] = self.now_s
        self.failed.pop(awaited, None)

    def has_patience(self, awaited: Awaited, part: ProcessSystem | None = None) -> bool:
        """Whether no limit was stated for this wait, and more time can be given to it."""
        scenario = self._scenario
        spec, workload = scenario.spec, scenario.workload
        if awaited is Awaited.WORK:
            is_stated = "eventually_within_s" in spec.workload_options or (
                isinstance(workload, PromiseWorkload) and workload.states_patience
            )
        else:
            is_promised = awaited is Awaited.RECOVERY and scenario.stated_progress_s
            is_stated = bool(self._healthy_within_s(part) or is_promised)
        if scenario.backend.is_simulated:
            can_wait = self.can_skip
        else:  # A failed start convicts nobody, and raftkv promises the usual limits.
            can_wait = awaited is not Awaited.START_UP and spec.system != SIMULATED
        return can_wait and not is_stated and awaited not in self.failed

    def outlast(
        self,
        awaited: Awaited,
        attempt: Callable[[bool], bool],
        glance: Callable[[], bool] | None = None,
        part: ProcessSystem | None = None,
    ) -> bool:
        """Let time pass until `attempt` succeeds, and return whether it did within the limit.

        `attempt` is told whether it is the last one. Beyond the limit, the simulator tries `glance`
        instead, which must leave no trace in the history.
        """
        if not self.has_patience(awaited, part) or self.hurries():
            return False
        if awaited not in self._announced:
            self._announced.add(awaited)
            self._say(
                f"waiting up to {duration_text(_REAL_LIMIT.allowed_s)} for the {awaited}; to "
                f"fail sooner, set {LIMIT_NAMES[awaited]}"
            )
        began_s = self.now_s if awaited is Awaited.WORK else self._began_s[awaited]
        is_over = is_last = False
        while not (is_over or is_last or self._give_up()):
            until_s = self.now_s + _PAUSE_MIN_S
            while self.now_s < until_s and not self._give_up():
                self._sleep(_POLL_S)
            is_last = self.now_s - began_s >= _REAL_LIMIT.allowed_s
            is_over = not self._give_up() and attempt(is_last)
        ending = EndOfWait.INTERRUPTED if self._give_up() else EndOfWait.NEVER
        self._note(awaited, EndOfWait.IN_TIME if is_over else ending, _REAL_LIMIT)
        return is_over

    def is_catch_up_overdue(self, waited_s: float) -> bool:
        """Whether followers have had enough time to catch up after the recovery.

        A promise of progress is about a majority, so it does not shorten this wait. No time is
        skipped, because an election could cure the follower.
        """
        stated_s = self._healthy_within_s(None)
        if waited_s < max(stated_s, _CATCH_UP_S):
            return False
        if stated_s or self._scenario.spec.system == SIMULATED or self.hurries():
            return True
        if not (self._has_announced_catch_up or self._scenario.backend.is_simulated):
            self._has_announced_catch_up = True
            self._say(
                f"waiting up to {duration_text(_REAL_LIMIT.allowed_s)} for all nodes to catch up; "
                "to fail sooner, set healthy_within_s"
            )
        return waited_s >= _REAL_LIMIT.allowed_s

    def _healthy_within_s(self, part: ProcessSystem | None) -> float:
        return self._scenario.system.healthy_within_s

    def _note(self, awaited: Awaited, ending: EndOfWait, limit: _Limit) -> None:
        waited_s = round(self.now_s - self._began_s[awaited], 3)
        wait = Wait(awaited, ending, waited_s, limit.allowed_s)
        self._remark(Remark(wait=wait))
        if ending not in (EndOfWait.IN_TIME, EndOfWait.AFTER_SKIPPING):
            self.failed[awaited] = wait


class Patience(Waiting):
    """The long waits of one deployment, real or simulated."""

    def __init__(
        self,
        scenario: Scenario,
        stage: Stage,
        supervisor: Supervision,
        remark: Callable[[Remark], None],
        give_up: Callable[[], bool],
        say: Callable[[str], None],
    ) -> None:
        super().__init__(scenario, stage.clock_ns, stage.sleep, remark, give_up, say)
        self._stage = stage
        self._supervisor = supervisor

    def outlast(
        self,
        awaited: Awaited,
        attempt: Callable[[bool], bool],
        glance: Callable[[], bool] | None = None,
        part: ProcessSystem | None = None,
    ) -> bool:
        if not (self.can_skip and self.has_patience(awaited, part)):
            return super().outlast(awaited, attempt, glance, part)
        limit, began_s = _LIMITS[awaited], self.now_s
        if awaited is not Awaited.WORK:  # A backlog of work gets more time with each finished job.
            began_s = self._began_s[awaited]
        if awaited is Awaited.RECOVERY:
            # A service that only comes back when TCP gives up has hung.
            ends_s = self.now_s - began_s + self._stage.retransmits_for_s() - _BEFORE_TCP_S
            limit = limit._replace(allowed_s=min(limit.allowed_s, max(ends_s, LATE_S)))
        is_recovery, ending = awaited is Awaited.RECOVERY, EndOfWait.IN_TIME
        must_not_skip = is_recovery and self._has_quorum_role
        if self.hurries():
            limit = _Limit(self.now_s - began_s if must_not_skip else limit.allowed_s, 0)
            is_over = self._repeat(lambda: attempt(False), began_s, limit.allowed_s)
            is_over = is_over or attempt(True)
        elif must_not_skip:
            is_over = self._repeat_without_skipping(attempt, began_s, limit.allowed_s)
            is_over = is_over or (not self._give_up() and attempt(True))
            limit = limit if is_over else _Limit(self.now_s - began_s, 0)
        elif is_recovery:
            is_over = self._repeat_without_skipping(attempt, began_s, limit.allowed_s)
            is_over, skipped_s = is_over or attempt(False), self._skipped_s
            is_over = is_over or self._repeat(lambda: attempt(False), began_s, limit.allowed_s)
            is_over = is_over or (not self._give_up() and attempt(True))
            ending = ending if self._skipped_s == skipped_s else EndOfWait.AFTER_SKIPPING
        else:
            is_over = self._repeat(lambda: attempt(False), began_s, limit.allowed_s - LATE_S)
            if not (is_over or self._give_up()):
                self.idle(LATE_S, math.inf)
                is_over = attempt(True)
        if not is_over:
            is_late = glance is not None and self._repeat(glance, began_s, limit.watched_s)
            ending = EndOfWait.TOO_LATE if is_late else EndOfWait.NEVER
            ending = EndOfWait.INTERRUPTED if self._give_up() else ending
        self._note(awaited, ending, limit)
        return is_over

    def note_end(self, awaited: Awaited) -> None:
        """Record that a wait has just ended well, although it did not need `outlast`."""
        if self.can_skip and self.has_patience(awaited):
            self._note(awaited, EndOfWait.IN_TIME, _LIMITS[awaited])

    def await_start(self, part: ProcessSystem, timeout_s: float) -> bool:
        """Wait until a role is healthy for the first time; see `ProcessSystem.await_healthy`."""
        if self.has_patience(Awaited.START_UP, part):
            # The first wait must not time out, or the program would be killed and started again.
            until_s = self.now_s + timeout_s
            if part.await_healthy(
                timeout_s, give_up=lambda: self._give_up() or self.now_s >= until_s - _MARGIN_S
            ):
                return True
            self._outlast_unhealthy(part, part.nodes, Awaited.START_UP)
        try:
            return part.await_healthy(timeout_s, give_up=self._give_up)
        except NotHealthyError as error:
            if wait := self.failed.get(Awaited.START_UP):
                error.add_note(f"it was still not healthy after {duration_text(wait.waited_s)}")
            raise

    def await_recovery(self, system: ProcessSystem, timeout_s: float) -> bool:
        """Wait until all roles are healthy again; see `ProcessSystem.await_healthy`."""
        for _ in parts_of(system):
            try:
                return system.await_healthy(timeout_s, give_up=self._give_up)
            except NotHealthyError as error:
                if not self._outlast_unhealthy(system, error.nodes, Awaited.RECOVERY):
                    if self._give_up():
                        return False
                    raise
        return system.await_healthy(timeout_s, give_up=self._give_up)

    def outlast_role(
        self, awaited: Awaited, part: ProcessSystem, is_ready: Callable[[], bool]
    ) -> bool:
        """Let time pass until the nodes of a role are ready, unless one of them stays dead."""
        unwatched = (node for node in part.nodes if not self._supervisor.is_watched(node))
        if any(part.state(node) is State.DEAD for node in unwatched if node not in part.damaged):
            return False
        return self.outlast(awaited, lambda is_last: is_ready(), is_ready, part)

    def idle(self, seconds: float, events_max: float) -> None:
        """Let simulated time pass without skipping any, but only for this many events."""
        self._stage.idle(seconds, events_max)

    def pass_time(self, seconds: float, *, is_forced: bool = True) -> None:
        """Let simulated time pass at a bounded cost; see `Passage.idle`."""
        rest_s = seconds - self._stage.idle(seconds, _UNSKIPPED_EVENTS)
        if rest_s > 0 and (
            skipped_ns := self._passage.idle(round(rest_s * 1e9), is_forced=is_forced)
        ):
            self._skipped_s += skipped_ns / 1e9
            self._remark(Remark(skipped_ns=skipped_ns))

    @cached_property
    def _passage(self) -> "Passage":
        """It keeps what it has learned about the timers of the programs."""
        from labrys.control.sim.aging.passage import Passage
        from labrys.control.sim.aging.traffic import Traffic
        from labrys.control.sim.base_environment import simulated

        env = simulated(self._stage.env)
        return Passage(env, Traffic(), lambda is_held: None, self._supervisor)

    def _healthy_within_s(self, part: ProcessSystem | None) -> float:
        return (part or as_written(self._stage.system)).healthy_within_s

    def _repeat(self, has_ended: Callable[[], bool], began_s: float, limit_s: float) -> bool:
        share = _HASTY_PAUSE_SHARE if self.is_hasty else _PAUSE_SHARE
        while (waited_s := self.now_s - began_s) < limit_s and not self._give_up():
            self.pass_time(max(_PAUSE_MIN_S, min(waited_s * share, limit_s - waited_s)))
            if has_ended():
                return True
        return False

    @property
    def _has_quorum_role(self) -> bool:
        """Whether skipped time could start an election, which cures many a hang."""
        return any(len(part.nodes) >= NODES_MIN for part in parts_of(self._stage.system))

    def _repeat_without_skipping(
        self, attempt: Callable[[bool], bool], began_s: float, limit_s: float
    ) -> bool:
        """Wait for `LATE_S`, and then up to the limit for as long as that costs little.

        The last pause is not followed by an attempt.
        """
        while not self._give_up():
            waited_s = self.now_s - began_s
            pause_s = max(_PAUSE_MIN_S, min(waited_s * _PAUSE_SHARE, limit_s - waited_s))
            events_max = math.inf if waited_s < LATE_S else _IDLE_EVENTS
            passed_s = self._stage.idle(pause_s, events_max)
            if passed_s < pause_s or waited_s + pause_s >= limit_s:
                break
            if attempt(False):
                return True
        return False

    def _outlast_unhealthy(
        self, system: ProcessSystem, nodes: Collection[str], awaited: Awaited
    ) -> bool:
        part = next((each for each in parts_of(system) if {*nodes} <= {*each.nodes}), system)
        nodes = [node for node in nodes if node not in part.damaged] or [*nodes]
        return self.outlast_role(
            awaited, part, lambda: not any(map(part._health_or_unavailable, nodes))
        )
