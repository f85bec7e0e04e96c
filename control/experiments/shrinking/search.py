"""The search for the smallest test that still fails: what it removes, and in which order.

The goals are, in this order, few faults, few operations, few nodes, a short time; what was removed
never comes back. A try of a real program costs a second or more, so the steps are large guesses
first: the failure needs nothing after it, only the last faults before it, and only the operations
that show it. Faults go while all operations are there, which give the failure many chances to show
again. All steps are repeated, each time with more seeds for a test that does not seem to fail.
"""

import math
from bisect import bisect_left
from collections.abc import Callable, Iterable, Sequence
from itertools import pairwise, product
from typing import Final

import msgspec

from labrys.checkers.promises.promise import Kind
from labrys.control.environments.backends import backend_of
from labrys.control.experiments.regression.variations import thread_delays
from labrys.control.experiments.shrinking import smaller
from labrys.control.experiments.shrinking.ddmin import ddmin
from labrys.control.experiments.times import steps_of
from labrys.control.experiments.trials import Found, Trials
from labrys.control.nemesis.events.events import FILE, MAINTENANCE
from labrys.control.nemesis.timing.fault_plan import at_their_places
from labrys.control.nemesis.timing.planned_fault import PlannedFault
from labrys.control.scenario.scenario import Scenario
from labrys.control.spec.spec import Spec
from labrys.workloads.planned_operation import PlannedOperation

AFTER_S: Final = 0.05
"""How long a test continues after the failure."""
SPAN_MIN_S: Final = 0.02
"""Removing a shorter span of time is not worth a try."""
_SPAN_MIN_SHARE: Final = 0.1
"""Nor is a smaller part of the whole time."""
IDLE_MAX_S: Final = 0.5
"""How long a test may go on before the first thing that matters."""
MANY_OPERATIONS: Final = 50
"""More operations make tests slow."""
THINNED: Final = (50, 10, 3)
"""At first one of this number of operations is kept."""
GROWTH: Final = 3
"""The factor for the number of seeds in the next round."""
_MOMENT_S: Final = 0.002
"""Faults that begin or end within this time do so together."""
_FEW_FAULTS: Final = 12
"""A run of a few rounds may have as many."""
_PARTS_MAX: Final = 8
"""Into how many parts the first round divides a list."""
_BRIEF_S: Final = 5.0
"""A shorter test of an application is neither cheaper to run nor easier to read."""
_RACE_TRIES: Final = 4
"""How many times more seeds a test without faults gets when most of its operations are removed."""


class Search:
    """Makes a failing test smaller, step by step. `best` is always the smallest so far."""

    def __init__(
        self,
        found: Found,
        trials: Trials,
        *,
        tries_max: int,
        anew: Callable[[], Iterable[Found]] | None = None,
        needs_faults: bool = False,
    ) -> None:
        """`anew` looks for a short run that is no part of this one.

        `needs_faults` says that experiments have not seen the failure without faults.
        """
        self._needs_faults = needs_faults
        self.best = found
        self._anew = anew
        self._trials = trials
        self._tries_max = tries_max
        self._tries = 1
        self._parts_max: int | None = _PARTS_MAX
        self._is_simulated = backend_of(found.spec.env).is_simulated
        self._is_application = Scenario(found.spec).is_application

    def run(self) -> None:
        """Remove what can be removed, until no step finds anything with `tries_max` seeds.

        Raises Over when the time is up.
        """
        # On real nodes the clock decides what a try costs, and a leader is found by chance.
        fewer_faults = (self._keep_last_faults, self._keep_places, self._drop_faults)
        first = (
            (*fewer_faults, self._drop_nodes, self._keep_evidence, self._provoke_race)
            if self._is_simulated
            else (self._begin_late, self._keep_some_operations, self._drop_faults, self._drop_nodes)
        )
        if self.best.spec.preload:  # Every later try would repeat it.
            self._polish(msgspec.structs.replace(self.best.spec, preload=0))
        if self.best.spec.nodes > 1:  # Early steps move operations to other workers.
            self._equalize_clients()
        self._begin_anew()
        while True:
            before = self.best.spec
            for step in (
                self._end_early,
                *first,
                self._drop_operations,
                self._drop_time,
                self._drop_workers,
                self._spare_nodes,
                self._drop_options,
            ):
                if self._is_application and self._is_simulated and self._is_minimal():
                    self._tidy()
                    return
                step()
                self._end_at_failure()
            if self._parts_max is not None:
                self._parts_max = None
            elif not _is_smaller(self.best.spec, before):
                if self._tries == self._tries_max:
                    return
                self._tries = min(self._tries_max, self._tries * GROWTH)

    def _is_minimal(self) -> bool:
        """Whether a brief test has only the fault that it needs, and at most one operation."""
        spec = self.best.spec
        return self._needs_faults and max(steps_of(spec)) == 1 and spec.time_limit <= _BRIEF_S

    def _tidy(self) -> None:
        """Make a minimal test easier to read, if possible with a single try."""
        self._keep_places()
        self._equalize_clients()
        spec = self.best.spec
        alone = smaller.on_nodes(spec, smaller.by_mention(spec), is_one_worker_each=True)
        any(map(self._polish, (smaller.in_milliseconds(alone), alone)))
        self._drop_nodes()
        self._spare_nodes()
        self._drop_options()

    def _attempt(self, spec: Spec, tries: int | None = None) -> bool:
        """Whether the test fails, too: then it becomes the best."""
        if self._is_best(spec) or self._is_futile(spec):
            return False
        found = self._trials.search(spec, tries or self._tries)
        if found is None:
            return False
        self.best = found
        return True

    def _is_futile(self, spec: Spec) -> bool:
        """Whether a test lacks what the failure is known to need, so that a try would be wasted."""
        if self._needs_faults and not spec.fault_plan:
            return True
        promise, key = Scenario(self.best.spec).declared.promise, self.best.sighting.key
        if promise is None or key is None:
            return False
        creators = {method.name for method in promise.of_kind(Kind.CREATES)}

        def creates(test: Spec) -> bool:
            return any(op.key == key and op.f in creators for op in smaller.operations_of(test))

        return creates(self.best.spec) and not creates(spec)

    def _is_best(self, spec: Spec) -> bool:
        return msgspec.structs.replace(spec, seed=self.best.spec.seed) == self.best.spec

    def _attempt_rotated(self, spec: Spec, from_s: float) -> bool:
        """Attempt a test that lacks faults before this time.

        Another node may lead then, so each takes the place of the others in turn. Another seed
        would only do that by chance.
        """
        if self._is_best(spec):
            return False
        has_later = any(fault.at_s >= from_s for fault in spec.fault_plan)
        turns = (
            min(spec.nodes, self._tries_max)
            if self._is_simulated and has_later and not spec.roles
            else 1
        )
        tries = math.ceil(self._tries / turns)
        return any(self._attempt(smaller.rotated(spec, by, from_s), tries) for by in range(turns))

    def _polish(self, spec: Spec) -> bool:
        """Attempt a test that is only easier to read. In the simulation that gets one seed."""
        return self._attempt(spec, 1 if self._is_simulated else None)

    def _shorten(self, spec: Spec) -> bool:
        """Attempt a test that takes less time, unless that is all it gains and does not matter."""
        best = self.best.spec
        is_brief = self._is_application and best.time_limit <= _BRIEF_S
        return not (is_brief and steps_of(spec) == steps_of(best)) and self._polish(spec)

    def _end_at_failure(self) -> None:
        while self._shorten(cut_at_failure(self.best.spec, self.best.sighting.ended_s)):
            pass

    def _end_early(self) -> None:
        """End with the first fault after which a failure shows that only came after the heal.

        In the simulation all before that stays exactly as it was.
        """
        self._end_at_failure()
        spec = self.best.spec
        if self.best.sighting.ended_s >= spec.time_limit:
            ends = sorted({round(fault.until_s + AFTER_S, 3) for fault in spec.fault_plan})
            shown_s = max((each.at_s for each in self.best.sighting.evidence), default=0.0)
            ends = [end_s for end_s in ends if shown_s < end_s < spec.time_limit - SPAN_MIN_S]
            ends = [a for a, b in pairwise([*ends, math.inf]) if b - a > _MOMENT_S]
            bisect_left(ends, True, key=lambda end_s: self._shorten(smaller.until(spec, end_s)))

    def _begin_anew(self) -> None:
        """Take another run, if this one has many faults and the last two are not enough."""
        if self._anew is None:
            return
        self._end_early()
        self._keep_last_faults(count_max=2)
        self._lie_in_wait()
        if len(self.best.spec.fault_plan) > _FEW_FAULTS:
            for found in self._anew():
                self.best = found

    def _keep_last_faults(self, count_max: float = math.inf) -> None:
        """Keep no fault, or the last 1, 2, 4, ..., and begin shortly before them.

        These tries are short, and so are all after a success.
        """
        spec, sighting = _placed(self.best), self.best.sighting
        faults = _by_suspicion(spec)
        # Of many operations, later ones can take the place of those that show the failure.
        needed = sighting.evidence if len(smaller.operations_of(spec)) <= MANY_OPERATIONS else ()
        shown_s = min([sighting.ended_s, spec.time_limit, *(each.at_s for each in needed)])
        count = 0
        while count <= min(len(faults), count_max):
            kept = sorted(faults[len(faults) - count :], key=lambda fault: fault.at_s)
            start_s = min([shown_s, *(fault.at_s for fault in kept)]) - IDLE_MAX_S
            late = smaller.with_faults(spec, kept)
            late = smaller.since(late, start_s) if start_s > 0 else late
            if self._attempt_rotated(late, 0.0) if count < len(faults) else self._shorten(late):
                return
            count = 2 * count or 1

    def _lie_in_wait(self) -> None:
        """Keep only the last fault, if it fell at a file operation, and all operations.

        It may take many of them to get there, as to a snapshot, and other faults shift that moment.
        """
        spec = _placed(self.best)
        if len(spec.fault_plan) > 1 and len(smaller.operations_of(spec)) > MANY_OPERATIONS:
            last = _by_suspicion(spec)[-1]
            if last.plan is not None and last.plan.get("at") in (FILE, MAINTENANCE):
                self._attempt(smaller.lying_in_wait(spec, last))

    def _keep_places(self) -> None:
        """Pin the faults down if more may be removed, or if one waits for its event in vain."""
        has_missed = any("place" not in each.at for each in self.best.sighting.waits)
        if has_missed or max(steps_of(self.best.spec)) > 1:
            self._polish(_placed(self.best))

    def _drop_faults(self) -> None:
        faults = self.best.spec.fault_plan
        left = list(range(len(faults)))
        """The places that the faults of the best test had: their nodes may change."""

        def fails(places: list[int]) -> bool:
            now: dict[int, PlannedFault] = dict(zip(left, self.best.spec.fault_plan, strict=True))
            from_s = min(faults[place].at_s for place in left if place not in places)
            spec = smaller.with_faults(self.best.spec, [now[place] for place in places])
            if has_failed := self._attempt_rotated(spec, from_s):
                left[:] = places
            return has_failed

        ddmin(left, fails, parts_max=self._parts_max)

    def _keep_evidence(self) -> None:
        """Keep the operations that show the failure: alone, or with the writes of their key, or
        with all writes."""
        spec, sighting = self.best.spec, self.best.sighting
        on_key = [each for each in sighting.writes if sighting.key in (None, each.key)]
        for writes in ([], on_key, sighting.writes):
            some = sorted([*sighting.evidence, *writes], key=lambda each: each.at_s)
            tests = [smaller.with_operations(spec, some)]
            if writes is on_key and self._is_simulated:
                tests += smaller.shifted_in_requests(tests[0])
            if len(some) < len(smaller.operations_of(spec)) and any(map(self._attempt, tests)):
                return
        self._keep_some_operations()

    def _provoke_race(self) -> None:
        """Keep only the failing key of a test without faults, and delay the threads.

        A race needs the other operations only because they decide the timing. Delays hold its
        window open instead.
        """
        spec, key = self.best.spec, self.best.sighting.key
        if spec.fault_plan or key is None or not (delays := thread_delays(spec)):
            return
        alone = smaller.of_key(spec, key)
        if alone.operations and alone.operations != spec.operations:
            alone = smaller.since(alone, max(0.0, alone.operations[0].at_s - IDLE_MAX_S))
            self._attempt(msgspec.structs.replace(alone, **delays), _RACE_TRIES * self._tries_max)

    def _keep_some_operations(self) -> None:
        """Keep only operations on the failing key, or fewer: without a failing key they may not
        matter."""
        spec, key = self.best.spec, self.best.sighting.key
        operations = smaller.operations_of(spec)
        if key is not None:
            # On real nodes bad luck must not cost the step that matters most.
            tries = self._tries if self._is_simulated else self._tries_max
            self._attempt(smaller.of_key(spec, key), tries)
        elif len(operations) > MANY_OPERATIONS:
            thinned = [[], *(operations[::step] for step in THINNED)]
            any(self._attempt(smaller.with_operations(spec, some)) for some in thinned)

    def _begin_late(self) -> None:
        """Drop what came before the first operation on the failing key: every try would wait."""
        spec, key = self.best.spec, self.best.sighting.key
        times = [each.at_s for each in smaller.operations_of(spec) if key in (None, each.key)]
        start_s = min(times, default=0.0) - IDLE_MAX_S
        if start_s > 0:
            self._attempt(smaller.since(spec, start_s), self._tries_max)

    def _drop_operations(self) -> None:
        """Drop those that do not show the failure; from the second round on any, if few are left:
        the final reads may show it, too."""
        operations = smaller.operations_of(self.best.spec)
        is_few = self._parts_max is None and len(operations) <= _PARTS_MAX
        shown = [(op.at_s, op.f, op.key) for op in self.best.sighting.evidence if not is_few]
        kept = [op for op in operations if (op.at_s, op.f, op.key) in shown]

        def fails(others: Sequence[PlannedOperation]) -> bool:
            some = sorted([*kept, *others], key=lambda each: each.at_s)
            return self._attempt(smaller.with_operations(self.best.spec, some))

        ddmin([op for op in operations if op not in kept], fails, parts_max=self._parts_max)

    def _equalize_clients(self) -> None:
        any(map(self._polish, smaller.with_equal_clients(self.best.spec)))

    def _drop_workers(self) -> None:
        self._equalize_clients()
        # Nodes with operations first: with fewer workers there are fewer final reads.
        spec = self.best.spec
        for nodes, is_one_each in product(
            (smaller.by_mention(spec), Scenario(spec).client_nodes), (True, False)
        ):
            candidate = smaller.on_nodes(spec, nodes, is_one_worker_each=is_one_each)
            if candidate.concurrency < spec.concurrency and self._polish(candidate):
                return

    def _drop_nodes(self) -> None:
        if self.best.spec.roles:  # their nodes cannot take each other's places
            return
        for count in range(1, self.best.spec.nodes, 2):
            spec = self.best.spec
            nodes = smaller.by_mention(spec)
            for kept in (nodes[:count], list(spec.node_names)[:count]):
                if self._attempt(smaller.on_nodes(spec, kept)):
                    return

    def _drop_time(self) -> None:
        # The last first: those before it keep their positions.
        times = smaller.moments(self.best.spec)
        span_min_s = max(SPAN_MIN_S, _SPAN_MIN_SHARE * self.best.spec.time_limit)
        for start_s, end_s in reversed(list(pairwise(times))):
            for rest in (0.0, 0.5):
                from_s = start_s + max(rest * (end_s - start_s), SPAN_MIN_S / 2)
                if end_s - from_s < span_min_s:
                    break
                if self._shorten(smaller.without_span(self.best.spec, from_s, end_s)):
                    break
        self._polish(smaller.in_milliseconds(self.best.spec))

    def _drop_options(self) -> None:
        while any(map(self._polish, smaller.plainer(self.best.spec))):
            pass

    def _spare_nodes(self) -> None:
        while any(map(self._polish, smaller.sparing(self.best.spec))):
            pass


def _is_smaller(spec: Spec, other: Spec) -> bool:
    """Whether a round has removed anything. Steps that only shift times can undo each other."""

    def size(test: Spec) -> tuple[int, ...]:
        options = len(test.workload_options) + len(test.system_options)
        spans = int(test.time_limit / SPAN_MIN_S)
        operations, faults = steps_of(test)
        return faults, operations, test.nodes, test.concurrency, options, spans

    return size(spec) < size(other)


def _placed(found: Found) -> Spec:
    """Return the test in which each fault at an event waits for the place where it fell.

    Otherwise that is drawn anew when anything else goes. It is not the very same run: the fault
    takes the first such event.
    """
    spec, waits = found.spec, found.sighting.waits
    faults = at_their_places(spec.fault_plan, waits) if waits else spec.fault_plan
    if faults == spec.fault_plan:
        return spec
    return smaller.until(smaller.with_faults(spec, faults), spec.time_limit)


def _by_suspicion(spec: Spec) -> list[PlannedFault]:
    """Return the faults, the likeliest cause of the failure last.

    That is the latest, but for those that only took its place before the test was cut off.
    """
    cut_s = spec.time_limit - AFTER_S - _MOMENT_S

    def had_time(fault: PlannedFault) -> bool:
        return fault.at_s < cut_s or fault.until_s < spec.time_limit

    return sorted(spec.fault_plan, key=lambda fault: (had_time(fault), fault.at_s))


def cut_at_failure(spec: Spec, failed_s: float) -> Spec:
    """Return the test without what comes after its failure."""
    end_s = round(failed_s + AFTER_S, 3)
    return smaller.until(spec, end_s) if 0 < end_s < spec.time_limit - SPAN_MIN_S else spec
