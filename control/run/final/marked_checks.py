"""The parts of the final phase that only marked methods have.

1. If calls get no answer, or conditions do not hold, they get more time; see `patience`.
2. In the simulator, minutes pass and the final reads are repeated, because a queue may deliver a
   job again long after its worker has died. Only changed answers are added to the history.
3. The objects whose creation was interrupted are checked; see `interrupted_creations`.
"""

import math
from collections import defaultdict
from collections.abc import Callable, Collection, Mapping, Sequence
from functools import partial
from typing import Any, Final

from labrys.checkers.history import FINAL, Operation
from labrys.checkers.long.long_history import LongHistory
from labrys.checkers.op import Op
from labrys.checkers.promises.promise import Kind, Promise
from labrys.checkers.run.assertions import is_failed_assert
from labrys.checkers.text import counted
from labrys.control.judging.rules.remarks import Awaited, Remark
from labrys.control.nemesis.faults.age import Age
from labrys.control.report.terminal.progress import Routine
from labrys.control.run.final.final_calls import FinalCalls
from labrys.control.run.final.interrupted_creations import existing
from labrys.control.run.final.patience import LATE_S, Patience
from labrys.control.run.final.unrecorded import Aside, Call, again, ask, last_reads, outcomes
from labrys.control.scenario.scenario import Scenario
from labrys.control.systems.process_system import ProcessSystem
from labrys.control.systems.roles.stack import Stack
from labrys.workloads.promises.final_phase import FinalPhase, OnlyConditions
from labrys.workloads.promises.planner import Planning
from labrys.workloads.promises.workload import FINAL_NUMBERS, PromiseWorkload

_EVENTS_MAX: Final = 10_000
"""If time must not be skipped and nothing works in the background, the wait for late changes ends
after about a CPU second."""
_SAME_CHANGES_MAX: Final = 5
"""Of the reads that have changed in the same way, this many are added to the history."""


def has_background_work(system: type[ProcessSystem], promise: Promise) -> bool:
    """Whether a system is known to work between requests."""
    has_workers = issubclass(system, Stack) and system.without_port
    return bool(has_workers or promise.of_kind(Kind.EVENTUALLY))


class MarkedChecks:
    """These parts, for one run."""

    def __init__(
        self,
        scenario: Scenario,
        workload: PromiseWorkload,
        calls: FinalCalls,
        aside: Aside,
        recorded: Callable[[], LongHistory],
    ) -> None:
        self._scenario = scenario
        self._workload = workload
        self._promise = workload.promise
        self._calls = calls
        self._aside = aside
        self._recorded = recorded
        self._began_s = aside.patience.now_s
        self._has_waited = False
        self._begin_work()

    def finish(self, planner: FinalPhase) -> bool:
        """Give the calls at which a planner has stopped more time, and play the rest of it.

        Returns whether all its calls were answered, and all its conditions hold.
        """
        patience = self._aside.patience
        while (stuck := planner.unanswered or planner.overdue) or planner.is_stalled:
            awaited = Awaited.RECOVERY if planner.unanswered else Awaited.WORK
            glance = partial(self._has_changed_for_better, stuck, awaited)
            retry = partial(self._retry if planner.unanswered else self._retry_jobs, planner)
            if not stuck:
                planner.go_on(self._unchanged_keys)
                self._begin_work()
            elif not patience.outlast(awaited, retry, glance):
                return False
            elif awaited is Awaited.WORK:
                self._has_waited = True
                patience.begin(Awaited.RECOVERY)
            if self._calls.play(Planning(planner)).is_stopped:
                return False
        return True

    def look_again(self, *, has_faults: bool) -> None:
        """Look for broken promises that the final reads cannot have seen."""
        operations = []  # The creations that did not succeed, and the calls of unknown outcome.
        for one in self._recorded().operations():
            if one.is_ok:
                continue
            if one.completion and is_failed_assert(one.completion):
                return
            if one.is_info or self._promise.methods[one.f].kind is Kind.CREATES:
                operations.append(one)
        # An interrupted creation may take effect late, but it has to be seen before it can expire.
        is_kept, patience = self._scenario.system.keeps_data_s == math.inf, self._aside.patience
        if not is_kept:
            self._check_creations(operations)
        if isinstance(patience, Patience) and self._may_change_late(
            patience, has_faults=has_faults
        ):
            self._record_late_changes(patience, {one.key for one in operations if one.is_info})
        if is_kept:
            self._check_creations(operations)

    def _check_creations(self, operations: Sequence[Operation]) -> None:
        options, perform = self._scenario.options, self._calls.play_unrecorded
        found, account = existing(self._workload, options, operations, perform)
        if account is not None:
            self._aside.remark(Remark(creations=account))
        if found:
            self._check(self._workload.checks_after(options, found))

    def _begin_work(self) -> None:
        self._aside.patience.begin(Awaited.WORK)

    def _retry(self, planner: FinalPhase, is_last: bool) -> bool:
        before = planner.progress
        planner.retry(is_complete=is_last and not planner.unanswered)
        self._calls.play(Planning(planner))
        return planner.progress > before

    def _retry_jobs(self, planner: FinalPhase, is_last: bool) -> bool:
        """Only a finished job ends this wait, or occasional timeouts would renew it forever."""
        before = planner.jobs_done
        if planner.unanswered:
            self._retry(planner, is_last=False)
        self._retry(planner, is_last)
        return planner.jobs_done > before

    def _has_changed_for_better(self, stuck: Sequence[Op], awaited: Awaited) -> bool:
        tries = self._calls.play_unrecorded([*map(again, stuck)])
        if awaited is Awaited.WORK:
            return any(one.is_ok for one in tries)
        return any(self._promise.is_answer(one.completion) for one in tries)

    def _may_change_late(self, patience: Patience, *, has_faults: bool) -> bool:
        """Whether to look for later changes. The fault `age` has let hours pass already."""
        scenario = self._scenario
        may_be_bug = has_faults or scenario.system.keeps_data_s is not None
        is_aged = Age.kind in scenario.spec.fault_kinds
        is_due = patience.can_skip and (self._has_waited or (may_be_bug and not is_aged))
        return is_due and not patience.hurries()

    def _record_late_changes(self, patience: Patience, hurt: Collection[str | None]) -> None:
        before, system = self._final_reads(), self._scenario.system
        wait_s = max(LATE_S, self._scenario.options.eventually_within_s)
        wait_s += self._began_s - patience.now_s
        if Age.is_survived_by(system):
            patience.pass_time(wait_s, is_forced=False)
        else:
            has_background = has_background_work(system, self._promise)
            patience.idle(wait_s, math.inf if has_background else _EVENTS_MAX)
        changed = self._changed(before)
        later_s, reads = patience.now_s - self._began_s, counted(len(before), "final read")
        self._aside.say(Routine(f"{later_s:.0f} s later, {len(changed)} of {reads} had changed"))
        alike: defaultdict[Any, list[Operation]] = defaultdict(list)
        for one in sorted(changed, key=lambda one: one.key not in hurt):
            alike[one.f, outcomes(one)[0]].append(one)
        chosen = [one for each in alike.values() for one in each[:_SAME_CHANGES_MAX]]
        if reads_again := [again(one.invoke) for one in chosen if not self._is_undone(one)]:
            self._calls.play(reads_again)
        if undone := {one.key for one in chosen if self._is_undone(one)}:
            # A job that runs again may still finish, so its condition gets the usual time.
            ops = (op for op in self._recorded() if op.key in undone)
            options, marks = self._scenario.options, self._workload.marks
            within_s, first = options.eventually_within_s, options.unique_from + FINAL_NUMBERS
            self._check(OnlyConditions(self._promise, marks, within_s, ops, first))

    def _is_undone(self, changed: Operation) -> bool:
        """Whether this is a condition that has held, but no longer does."""
        return self._promise.is_condition(changed.f) and not changed.is_ok

    def _check(self, planner: FinalPhase) -> None:
        self._begin_work()
        self._calls.play(Planning(planner))
        self.finish(planner)

    def _final_reads(self) -> dict[Call, Operation]:
        return last_reads(self._promise, self._recorded().of_phase(FINAL))

    def _unchanged_keys(self, keys: Collection[str | None]) -> set[str | None]:
        """Return those `keys` that have final reads, all of which still give the same answers."""
        before = {call: one for call, one in self._final_reads().items() if call.key in keys}
        return {call.key for call in before} - {one.key for one in self._changed(before)}

    def _changed(self, before: Mapping[Call, Operation]) -> list[Operation]:
        """Repeat these reads, and return those with another answer that a checker would judge."""
        exact = self._promise.model is not None
        reads = (one.invoke for one in before.values())
        return [
            one
            for call, one in ask(self._promise, self._calls.play_unrecorded, reads).items()
            if self._promise.is_answer(one.completion)
            and outcomes(one)[exact] != outcomes(before[call])[exact]
        ]
