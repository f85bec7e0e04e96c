"""Decides by experiment whether time alone explains why objects of a simulated run failed.

Models have no clock, so an expired token looks like a lost one. If objects fail that are not young,
their calls are sent again, to new simulations of the same system:

1. At the same times, but without any fault. An object is excused only if it fails in the same way
   there. Otherwise a fault or a race caused its failure.
2. Without the pauses. If it still fails, the calls alone cause that, and it is not excused.

A condition needs no second run. It has to hold in the first run before it fails there, so that a
job that never runs is never excused.

A young object is tested too if the calendar may have reset it, as it does a quota. But if it still
exists and breaks an assertion, no calendar explains that. So if an old object breaks an assertion,
a third run tries a young one on the same date.

No experiment can tell what a service intends, so two failures are only doubtful. One is an
invariant that time alone breaks on an object that still exists. The other is an object that is gone
after the fault `age`, but not in the control run: a service may sweep at its start, or at random.
"""

import contextvars
from bisect import bisect_left
from collections.abc import Callable, Collection, Mapping, Sequence
from contextlib import AbstractContextManager
from functools import partial
from typing import Final, NamedTuple

from labrys.checkers._promises.promise import WRITES, Kind
from labrys.checkers._promises.results import scalars
from labrys.checkers.checker import Evidence
from labrys.checkers.fault import FaultEvent
from labrys.checkers.history import History, Operation
from labrys.checkers.live.long_history import LongHistory
from labrys.checkers.run.assertions import Assertions, is_failed_assert
from labrys.checkers.run.errors import was_answered
from labrys.checkers.text import counted, json_text
from labrys.checkers.verdict import CheckResult, Verdict
from labrys.checkers.wording import ended
from labrys.control.judging import judge
from labrys.control.judging._rules.expiry import reused_ids
from labrys.control.judging._rules.first_failures import first_failures, is_condition, valid_order
from labrys.control.judging._rules.lifetimes import (
    MINUTE_NS,
    SECOND_NS,
    YOUNG_NS,
    Lifetimes,
    can_expire,
)
from labrys.control.judging._rules.remarks import remarks_in
from labrys.control.run._deployment.absence import (
    Presence,
    like_unused,
    presence_of,
    still_existing,
)
from labrys.control.run._deployment.siblings import Sibling
from labrys.control.run._deployment.unrecorded import again, outcomes
from labrys.control.run._lifecycle.control_run import Control, Timed, control_run
from labrys.control.spec._scenario.scenario import Scenario

_LEAD_NS: Final = SECOND_NS
"""The earlier calls are sent this much sooner, because a control run sends one call at a time."""
SLACK: Final = 5
"""The failing call is sent later by this part of the object's age, because a job that sweeps out
old objects need not run at the same moments as in a run with restarts."""
_YOUNG_TWIN_NS: Final = 3 * SECOND_NS
"""The young twin of an old object is created this long before the failure."""
_SAMPLE: Final = 16
"""If many objects of a run fail that no excuse can save, this many of the oldest are tried first.
The others are only tried if one of those has expired."""
_POLLS_NS: Final = tuple(SECOND_NS * 6**power for power in range(7))
"""A condition is tried once or twice this long after the last write of its object."""

_Failures = Mapping[str | None, Operation]


class Findings(NamedTuple):
    """By object: the first call that has shown it to be changed."""

    expired: dict[str | None, int]
    doubtful: dict[str | None, int]
    """Empty if the run has failed anyway."""


def failures_in(scenario: Scenario, history: History) -> dict[str | None, Operation]:
    """Return the first failure of each object that has one."""
    promise, spec = scenario.declared.promise, scenario.spec
    checkers = [
        judge.main_checker(scenario),
        *scenario.workload.also_checked(scenario.options),
        Assertions(promise),
    ]
    evidence = Evidence(limits=judge.limits(spec.check_timeout, spec.check_memory))
    return first_failures(history, checkers, evidence, promise)


def expired_objects(
    scenario: Scenario,
    results: Mapping[str, CheckResult],
    history: History | LongHistory,
    faults: Sequence[FaultEvent],
    say: Callable[[str], None] = lambda line: None,
    give_up: Callable[[], bool] = bool,
    sibling: Sibling | None = None,
) -> Findings | None:
    """Return the objects that time alone has changed or may have changed, if there are any."""
    has_failed = any(
        each.verdict in (Verdict.INVALID, Verdict.UNKNOWN) for each in results.values()
    )
    if not (has_failed and scenario.backend.is_simulated and can_expire(scenario, faults)):
        return None
    whole = history if isinstance(history, History) else History(history.ops)
    lifetimes = Lifetimes(scenario, faults, whole.phases, [*remarks_in(whole.ops)])
    if not lifetimes.needs_control:
        return None
    experiment = _Experiment(
        scenario, whole, lifetimes, say, partial(control_run, scenario, give_up, sibling)
    )
    # In an empty context, so that a debugger or a tracer of this run does not see the control runs.
    found = contextvars.Context().run(experiment.findings)
    return found if any(found) else None


class _Experiment:
    def __init__(
        self,
        scenario: Scenario,
        history: History,
        lifetimes: Lifetimes,
        say: Callable[[str], None],
        start: Callable[[], AbstractContextManager[Control]],
    ) -> None:
        self._scenario = scenario
        self._promise = scenario.declared.promise
        self._history = history
        self._by_key = history.operations_by_key()
        self._lifetimes = lifetimes
        self._say = say
        self._control_run = start
        spec = scenario.spec
        self._evidence = Evidence(limits=judge.limits(spec.check_timeout, spec.check_memory))
        self._in_place_of: dict[int, Operation | None] = {}
        """By call: the call whose turn it takes, or None if it is left out."""
        self._doubtful: dict[str | None, Operation] = {}
        self._predecessors = {
            creation.key: first for creation, first in reused_ids(history.operations, self._promise)
        }

    def findings(self) -> Findings:
        failures = self._failures(self._history)
        suspects = {key: one for key, one in failures.items() if self._may_have_expired(one)}
        if len(suspects) < len(failures):  # The run has failed anyway, so only its report can gain.
            suspects = {key: one for key, one in suspects.items() if self._age_ns(one) > MINUTE_NS}
            oldest = sorted(suspects, key=self._born_ns)[:_SAMPLE]
            is_many = len(suspects) > 2 * _SAMPLE
            if is_many and not self._excused({key: suspects[key] for key in oldest}):
                return Findings({}, {})
        expired = self._excused(suspects)
        is_convicted = bool(failures.keys() - expired.keys() - self._doubtful.keys())
        doubtful = {} if is_convicted else {key: one.call for key, one in self._doubtful.items()}
        return Findings(expired, doubtful)

    def _excused(self, suspects: dict[str | None, Operation]) -> dict[str | None, int]:
        """Return the expired suspects, and note the doubtful ones."""
        existing: Collection[str | None] = ()
        for key, one in suspects.items():
            self._put_in_order(self._by_key[key], one)
        if suspects:
            suspects, existing = self._failing_alike(suspects)
        if others := {key: one for key, one in suspects.items() if not self._is_condition(one)}:
            failing = self._failing_without_pauses(others)
            suspects = {key: one for key, one in suspects.items() if key not in failing}
        if None in suspects and self._is_broken_by_young(suspects[None]):
            del suspects[None]
        old = (one for one in suspects.values() if self._is_old_and_broken(one))
        first = min(old, key=lambda one: one.call, default=None)
        if first and self._is_broken_by_date(first):
            del suspects[first.key]
        self._doubtful |= {key: one for key, one in suspects.items() if key in existing}
        return {key: one.call for key, one in suspects.items() if key not in existing}

    # ---- the control runs ----

    def _failing_alike(
        self, suspects: _Failures
    ) -> tuple[dict[str | None, Operation], set[str | None]]:
        """Return the suspects that fail in the same way at the same age, without any fault, and
        the keys of those among them that break an invariant although they still exist."""
        self._say(f"control run: {counted(len(suspects), 'failed object')} without any fault")
        calls = [self._timed(one, suspects) for one in self._calls(suspects)]
        calls += [poll for one in suspects.values() for poll in self._polls(one)]
        calls.sort(key=lambda each: each.at_ns)
        with self._control_run() as run:
            history, ends = run.play(calls)
            failures, twins = self._failures(history), _last_tries(calls, ends)
            alike = {
                key: one
                for key, one in suspects.items()
                if key in failures and self._is_alike(one, twins.get(one.call), history)
            }
            aged = [one for key, one in suspects.items() if key not in alike and self._is_aged(one)]
            self._doubtful |= {one.key: one for one in like_unused(aged, run.perform)}
            broken = [twins[one.call] for one in alike.values() if self._is_young_and_broken(one)]
            for twin in broken:
                if not self._is_absent(twin, run):
                    del alike[twin.key]
            # If the service has given an id to a new object, its answers are about that object.
            replaced = {first.key for _, first in reused_ids(history.operations, self._promise)}
            failed = [twins[one.call] for key, one in alike.items() if key not in replaced]
            existing = {one.key for one in still_existing(failed, self._promise, run.perform)}
        # An invariant of the whole service may fail because objects are gone, if some are.
        if None in alike and self._is_broken_invariant(alike[None]):
            existing |= set() if alike.keys() - existing - {None} else {None}
        return alike, existing

    def _failing_without_pauses(self, suspects: _Failures) -> set[str | None]:
        """Return the suspects that also fail while they are young, or that cannot be tried."""
        self._say("control run: the same calls without the pauses between them")
        operations = self._calls(suspects)
        if not self._depends_on_all(suspects):
            owners = self._bystanders(suspects)
            operations.sort(key=lambda one: self._by_key[owners.get(one.key, one.key)][0].call)
        calls = [Timed(0, one) for one in operations]
        with self._control_run() as run:
            history, ends = run.play(calls)
        twins = _last_tries(calls, ends)
        tried = {key for key, one in suspects.items() if _is_answered(twins.get(one.call))}
        return {*self._failures(history), *(suspects.keys() - tried)}

    def _is_broken_by_young(self, failure: Operation) -> bool:
        """Whether an assertion about the whole service also fails if it has only young objects."""
        if not is_failed_assert(ended(failure)):
            return False
        young = [
            one
            for one in self._calls({None: failure})
            if one.key is not None and self._age_ns(failure, one.key) <= YOUNG_NS
        ]
        if not young:
            return False
        self._say("control run: only the young objects")
        calls = [self._timed(one, {}) for one in young]
        calls.append(Timed(self._lifetimes.on_clocks_ns(ended(failure).time), failure))
        with self._control_run() as run:
            history, _ = run.play(calls)
        return None in self._failures(history)

    def _is_broken_by_date(self, failure: Operation) -> bool:
        """Whether an object still breaks an assertion if it is created just before its failure."""
        self._say("control run: a young object on the same date")
        failed_ns = self._lifetimes.on_clocks_ns(ended(failure).time)
        calls = [self._timed(one, {}) for one in self._calls({failure.key: failure})]
        calls = [
            Timed(max(each.at_ns, failed_ns - _YOUNG_TWIN_NS), each.operation)
            if each.operation.key == failure.key
            else each
            for each in calls
            if each.operation != failure
        ]
        calls = [*sorted(calls, key=lambda each: each.at_ns), Timed(failed_ns, failure)]
        with self._control_run() as run:
            history, ends = run.play(calls)
            if (twin := ends[-1]) is None or not is_failed_assert(ended(twin)):
                return False
            born_ns = history.operations_by_key()[twin.key][0].invoke.time
            return ended(twin).time - born_ns <= YOUNG_NS and not self._is_absent(twin, run)

    def _is_absent(self, twin: Operation, run: Control) -> bool:
        """Whether the service answers this read as it does for keys that were never created."""
        is_read = self._scenario.workload.has_no_effect(twin.invoke)
        if not (is_read and self._promise and twin.key is not None):
            return False
        reads = {twin.key: [again(twin.invoke)]}
        return presence_of(reads, self._promise, run.perform, ())[twin.key] == Presence.ABSENT

    # ---- their calls ----

    def _put_in_order(self, operations: Sequence[Operation], failure: Operation) -> None:
        """Let concurrent calls take their turns in the order in which they have taken effect."""
        checker, by_call = judge.main_checker(self._scenario), {one.call: one for one in operations}
        order = valid_order(self._history, operations, checker, self._evidence)
        order = [call for call in order if call != failure.call]
        unused = (one for one in operations if order and one.is_info and one.call > order[0])
        self._in_place_of |= dict.fromkeys(one.call for one in unused)
        self._in_place_of |= zip(order, map(by_call.get, sorted(order)), strict=True)

    def _calls(self, suspects: _Failures) -> list[Operation]:
        """Return the calls that may have led to these failures, each failure after its own."""
        last = max(ended(one).index for one in suspects.values())
        takes_all, has_no_effect = (
            self._depends_on_all(suspects),
            self._scenario.workload.has_no_effect,
        )
        turns = {ended(one).index: one for one in suspects.values()}
        others = {None, *self._bystanders(suspects)}
        for one in self._history.operations:
            failure, is_write = suspects.get(one.key), not has_no_effect(one.invoke)
            if failure is None:
                is_needed = is_write and (takes_all or one.key in others) and one.call < last
            else:
                is_needed = failure.call != one.call < ended(failure).index
            has_arrived = was_answered(one) or (is_write and one.is_info)
            turn = self._in_place_of.get(one.call, one)
            if is_needed and has_arrived and turn and not self._is_condition(one):
                turns[turn.call] = one
        return [turns[index] for index in sorted(turns)]

    def _bystanders(self, suspects: _Failures) -> dict[str | None, str | None]:
        """Return the other object that was last written before each failure, with the suspect.

        A service may sweep out old objects whenever it writes a new one.
        """
        has_no_effect, excluded = self._scenario.workload.has_no_effect, {None, *suspects}
        writes = [
            one
            for one in self._history.operations
            if one.is_ok and one.key not in excluded and not has_no_effect(one.invoke)
        ]
        found: dict[str | None, str | None] = {}
        for key, failure in suspects.items():
            if place := bisect_left(writes, ended(failure).index, key=lambda one: one.call):
                found.setdefault(writes[place - 1].key, key)
        return found

    def _depends_on_all(self, suspects: Collection[str | None]) -> bool:
        methods = self._promise.methods.values() if self._promise else ()
        has_others = any(method.others for method in methods)
        return has_others or None in suspects or bool(self._predecessors)

    def _timed(self, operation: Operation, suspects: _Failures) -> Timed:
        on_clocks_ns = self._lifetimes.on_clocks_ns
        if operation != suspects.get(operation.key):
            turn = self._in_place_of.get(operation.call) or operation
            return Timed(on_clocks_ns(turn.invoke.time) - _LEAD_NS, operation)
        slack_ns = self._age_ns(operation) // SLACK
        return Timed(on_clocks_ns(ended(operation).time) + slack_ns, operation)

    def _polls(self, failure: Operation) -> list[Timed]:
        """Return the earlier tries with which a condition can be seen to hold."""
        if not (self._promise and self._is_condition(failure)):
            return []
        methods, on_clocks_ns = self._promise.methods, self._lifetimes.on_clocks_ns
        own = self._history.operations if failure.key is None else self._by_key[failure.key]
        earlier = (one for one in own if one.is_ok and one.call < failure.call)
        writes = [one for one in earlier if methods[one.f].kind in WRITES]
        written_ns = on_clocks_ns((writes or own[:1])[-1].invoke.time)
        # At round times, so that all objects share the pauses, which are what a control run costs.
        polls = ((written_ns // after_ns + 2) * after_ns for after_ns in _POLLS_NS)
        return [
            Timed(at_ns, failure) for at_ns in polls if at_ns < on_clocks_ns(failure.invoke.time)
        ]

    # ---- their results ----

    def _failures(self, history: History) -> dict[str | None, Operation]:
        return failures_in(self._scenario, history)

    def _is_alike(self, failure: Operation, twin: Operation | None, control: History) -> bool:
        """Whether a call ended in the control run as it did in the run."""
        if twin is None or outcomes(twin)[0] != outcomes(failure)[0]:
            return False
        of_twin = control.operations_by_key()[twin.key]
        if self._is_condition(failure):
            return any(one.is_ok and one.f == twin.f for one in of_twin)
        changed = self._changed_fields(failure, self._by_key[failure.key])
        by_time = self._changed_fields(twin, of_twin)
        return changed is None or not by_time or changed <= by_time

    def _changed_fields(self, read: Operation, operations: Sequence[Operation]) -> set[str] | None:
        """Return the fields that have changed since the same read was last made.

        Returns None if there is no such read, or if the object was written in between.
        """
        for one in reversed([each for each in operations if each.call < read.call]):
            if not (read.is_ok and self._scenario.workload.has_no_effect(one.invoke)):
                break
            if one.is_ok and (one.f, one.invoke.value) == (read.f, read.invoke.value):
                before, after = ({*map(_as_text, scalars(each.value))} for each in (one, read))
                return {field for field, _ in before ^ after}
        return None

    # ---- ages ----

    def _born_ns(self, key: str | None) -> int:
        if key is None:
            return 0
        return self._predecessors.get(key, self._by_key[key][0]).invoke.time

    def _age_ns(self, operation: Operation, key: str | None = None) -> int:
        """Return the age of its object, or of another one, at the end of an operation."""
        return self._lifetimes.between_ns(
            self._born_ns(key or operation.key), ended(operation).time
        )

    def _may_have_expired(self, failure: Operation) -> bool:
        born_ns, time_ns = self._born_ns(failure.key), ended(failure).time
        return self._age_ns(failure) > YOUNG_NS or self._lifetimes.may_be_reset(born_ns, time_ns)

    def _is_aged(self, failure: Operation) -> bool:
        """Whether an old object has lived through the fault `age`. A job must have been done."""
        life = self._born_ns(failure.key), ended(failure).time
        is_aged = self._age_ns(failure) > MINUTE_NS and self._lifetimes.overlaps_age(*life)
        has_held = any(one.is_ok and one.f == failure.f for one in self._by_key[failure.key])
        return is_aged and (has_held or not self._is_condition(failure))

    def _is_broken_invariant(self, failure: Operation) -> bool:
        is_invariant = self._promise and self._promise.methods[failure.f].kind is Kind.INVARIANT
        return bool(is_invariant) and is_failed_assert(ended(failure))

    def _is_young_and_broken(self, failure: Operation) -> bool:
        return self._age_ns(failure) <= YOUNG_NS and is_failed_assert(ended(failure))

    def _is_old_and_broken(self, failure: Operation) -> bool:
        is_check = failure.key is not None and not self._is_condition(failure)
        is_read = is_check and self._scenario.workload.has_no_effect(failure.invoke)
        return is_read and self._age_ns(failure) > YOUNG_NS and is_failed_assert(ended(failure))

    def _is_condition(self, operation: Operation) -> bool:
        return is_condition(operation, self._promise)


def _last_tries(calls: Sequence[Timed], ends: Sequence[Operation | None]) -> dict[int, Operation]:
    """Return the last operation of a control run for each call of the run that it could send."""
    return {each.operation.call: end for each, end in zip(calls, ends, strict=True) if end}


def _is_answered(operation: Operation | None) -> bool:
    return operation is not None and was_answered(operation)


def _as_text(scalar: tuple[object, object]) -> tuple[str, str]:
    return str(scalar[0]), json_text(scalar[1])
