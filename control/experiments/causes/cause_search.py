"""Finds out what a simulated failure needs, by running variants of its test.

A variant that still fails proves that whatever it lacks was not needed. One that passes proves
less, since any change gives the rest of a simulation other random choices. So faults are blamed
only if the failure has survived some other change, and has not come back in the controls: that very
variant without its faults, with several seeds. The failure is said to *need* them only if it has
also stayed away with each other kind of fault in their place, and in bursts of racing requests.
"""

from collections.abc import Iterator
from typing import Final, NamedTuple

from msgspec.structs import replace

from labrys.checkers.kinds import CRASH
from labrys.checkers.verdict import Finding
from labrys.control.experiments.causes.cause import Cause, Needs, Trigger
from labrys.control.experiments.causes.strikes import strikes_of
from labrys.control.experiments.causes.swaps import Swap, called_nodes, swaps_of
from labrys.control.experiments.excerpts import Excerpts, has_excerpts, without_delays
from labrys.control.experiments.haste import can_hurry, is_half_made
from labrys.control.experiments.listed import with_listed_steps
from labrys.control.experiments.moments import has_overlap, shown_s
from labrys.control.experiments.player import with_set_up_of
from labrys.control.experiments.regression.variations import burst_of, moves_without
from labrys.control.experiments.runner import Runner, Tried
from labrys.control.experiments.short_lists import Lead
from labrys.control.experiments.steps import listed_steps
from labrys.control.experiments.times import steps_of
from labrys.control.experiments.work import work_of
from labrys.control.judging.failures import names
from labrys.control.nemesis.timing.moves import moves
from labrys.control.scenario.plans import moves_in
from labrys.control.scenario.stored import spec_of
from labrys.control.spec.spec import Spec
from labrys.control.store.results import Results
from labrys.control.store.run_directory import RunDirectory
from labrys.control.systems.registry import faults_in_file_of

_WORK: Final = 8_000
"""The work for the experiments of one failure, unless its run is too long for that."""
_SPARE_RUNS: Final = 4
"""Experiments may always do the work of one run for each kind of fault, and of this many more."""
_LONG_RUNS: Final = 2
"""A seed of episodes is too long to try without each of its many kinds. The search for a
variant that fails ends after the work of this many."""
_WORK_MAX: Final = 150_000
_SEEDS_MAX: Final = 3
"""A kind of fault counts as needed once this many seeds have passed without it."""
_CONTROLS: Final = 2
_CONTROLS_OF_RACE: Final = 10
"""These miss a race that shows in every fourth seed about once in twenty searches."""
_OWN_OBJECTS, _ALL_OBJECTS, _AT_THEIR_TIMES, _OWN_WITH_PATIENCE, _ALL_WITH_PATIENCE = range(5)
"""The excerpts without faults, in the order of `_excerpts`. Stored runs contain these numbers."""
TOO_LONG: Final = "the run is too long to repeat several times"
_NO_CONTROL: Final = "a rerun without the faults was inconclusive"


class NoCause(Exception):
    """The cause of a failure is unknown. The message says why, for people."""


def work_allowed(work: int, kinds: int) -> int:
    """Return the experiments' budget, from the run's work and its number of fault kinds."""
    return min(max(_WORK, (kinds + _SPARE_RUNS) * work), _WORK_MAX)


def is_affordable(work: int) -> bool:
    """Whether a run with this much work is short enough to be repeated in experiments."""
    return _SPARE_RUNS * work <= _WORK_MAX


def variant_of(run: RunDirectory, whole: Spec, finding: Finding, needs: Needs) -> Spec:
    """Return the smallest variant of a run that its experiments have seen fail."""
    if needs.excerpt is None:
        return needs.applied_to(whole)
    ended_s = shown_s(run, run.stored_results(), run.read_history(), finding)
    excerpts = _excerpts(Excerpts(run, whole, finding, ended_s), needs.fault)
    return needs.applied_to(excerpts[needs.excerpt])


def _excerpts(excerpts: Excerpts, fault: int | None) -> list[Spec]:
    if fault is not None:
        return [*excerpts.with_fault(fault)]
    return [
        excerpts.one_at_a_time(with_other_objects=False, is_patient=False),
        excerpts.one_at_a_time(with_other_objects=True, is_patient=False),
        excerpts.without_faults(),
        excerpts.one_at_a_time(with_other_objects=False, is_patient=True),
        excerpts.one_at_a_time(with_other_objects=True, is_patient=True),
    ]


class _Failing(NamedTuple):
    """A variant that has failed."""

    needs: Needs
    spec: Spec
    tried: Tried


class CauseSearch:
    """The experiments on one finding of one run."""

    def __init__(
        self,
        runner: Runner,
        run: RunDirectory,
        results: Results,
        finding: Finding,
        known: Needs | None = None,
        *,
        expects_race: bool = False,
    ) -> None:
        """`known` is what experiments have shown about the same failure in a larger run.

        `expects_race` says that the user knows the failure under the name of a race.
        """
        self._expects_race = expects_race
        is_single = known is not None and len(known.kinds) == 1
        self._sufficient = (*known.kinds, *known.also_with) if known and is_single else ()
        """The kinds of faults that have each caused it alone. A later miss does not undo that."""
        self._runner, self._run, self._finding = runner, run, finding
        spec = spec_of(run)
        if spec.moves is None:
            whole = with_listed_steps(run)
            self._kinds = whole.fault_kinds if strikes_of(run) else ()
        else:
            played = moves_in(run)
            whole = replace(spec, moves=[each.move for each in played])
            self._kinds = tuple(moves.kinds_of([each.effective for each in played]))
        self._whole = with_set_up_of(run, whole)
        self._seed = spec.seed or 0
        self._has_excerpts = has_excerpts(spec)
        self._shown_s = shown_s(run, results, run.read_history(), finding)
        self._excerpts = Excerpts(run, self._whole, finding, self._shown_s)
        self._is_hasty = finding.kind == CRASH and can_hurry(run, finding, self._shown_s)
        """A crash that came at once needs no wait for unfinished jobs and late changes."""
        self._may_look_early = is_half_made(run, finding)
        self._work = work_of(run, results)
        self._all_work_max = runner.work + work_allowed(self._work, len(self._kinds))
        self._work_max = self._all_work_max
        if self._has_excerpts and len(self._kinds) > _SPARE_RUNS:
            self._work_max = runner.work + max(_WORK, _LONG_RUNS * self._work)
        self._untried: set[str] = set()
        """The kinds of faults without which no experiment has passed."""

    def find(self, *, is_variant: bool = False) -> Cause:
        """Return the cause. Raises NoCause if the experiments prove nothing, and Over.

        The failure of a run that `is_variant` has already survived a change, such as shrinking.
        """
        if not self._kinds:
            return self._without_faults(Needs((), self._seed))
        found = (self._early_variant() or self._small_variant()) if self._has_excerpts else None
        if found is None:
            if not is_affordable(self._work):
                raise NoCause(TOO_LONG)
            if self._has_excerpts and (raced := self._raced(self._whole)).has_failed:
                return self._without_faults(Needs((), self._seed), raced)
            whole = self._examine(_control(self._whole, self._seed))
            if whole.has_failed:
                return self._without_faults(Needs((), self._seed), whole)
            if not whole.has_passed:
                raise NoCause(_NO_CONTROL)
            found = self._large_variant()
            if found is None and is_variant:
                found = self._failing(Needs(self._kinds, self._seed), self._whole)
            if found is None:
                raise NoCause("every rerun with fewer faults or another seed missed the failure")
        self._work_max = self._all_work_max
        for seed in self._control_seeds(found):
            control = self._examine(_control(found.spec, seed))
            if control.has_failed:
                return self._without_faults(Needs((), seed), control)
            if not control.has_passed:
                raise NoCause(_NO_CONTROL)
        return self._with_alternatives(found)

    # ---- a variant that fails ---------------------------------------------------------------

    def _early_variant(self) -> _Failing | None:
        """Look for a half-made object without the wait for late changes.

        The run has already shown that the wait does not repair it. If it is visible this early,
        all further experiments skip the wait too.
        """
        if not self._may_look_early:
            return None
        self._is_hasty = True
        found = self._small_variant()
        self._is_hasty = found is not None
        return found

    def _small_variant(self) -> _Failing | None:
        """Look for a single fault or episode that is enough, with few of the operations."""
        suspects = self._excerpts.suspects()
        tests = {number: _excerpts(self._excerpts, number) for number in suspects}
        tries = [(number, *each) for number in suspects for each in enumerate(tests[number])]
        for number, excerpt, spec in sorted(tries, key=lambda each: steps_of(each[2])):
            if found := self._failing(Needs(spec.fault_kinds, self._seed, number, excerpt), spec):
                return self._fewest_kinds(spec, found)
        return None

    def _large_variant(self) -> _Failing | None:
        """Look for fewer faults that are enough, with all operations."""
        whole = self._whole
        if isinstance(whole.moves, list):
            found = self._short_list(whole.moves[0].role)
            return self._fewest_kinds(whole if found is None else found.spec, found)
        for number in self._excerpts.suspects():
            # With a single fault, the same seed would only repeat the original run.
            seed = self._seed + (len(whole.fault_plan) == 1)
            needs = Needs((whole.fault_plan[number].kind,), seed, number)
            if found := self._failing(needs, needs.applied_to(whole)):
                return found
            if not self._has_budget:
                break
        return self._fewest_kinds(whole, None)

    def _short_list(self, role: str | None) -> _Failing | None:
        """Look for a short list of moves that fails too."""
        for listed, _ in Lead.of(self._run, self._shown_s, self._finding.ops).likeliest():
            short = replace(self._whole, moves=[replace(move, role=role) for move in listed])
            needs = Needs(tuple(moves.kinds_of(listed)), self._seed)
            if self._has_budget and (found := self._failing(needs, needs.applied_to(short))):
                return found
        return None

    def _fewest_kinds(self, spec: Spec, found: _Failing | None) -> _Failing | None:
        """Remove one kind of fault after the other, for as long as the budget allows."""
        kinds = self._kinds if found is None else found.needs.kinds
        self._untried = {*kinds}
        for seed in range(self._seed, self._seed + _SEEDS_MAX):
            for kind in kinds:
                others = tuple(each for each in kinds if each != kind)
                if others and self._has_budget:
                    needs = replace(
                        found.needs if found else Needs((), seed), kinds=others, seed=seed
                    )
                    tried = self._examine(variant := needs.applied_to(spec))
                    if tried.has_failed:
                        found, kinds = _Failing(needs, variant, tried), others
                    if tried.has_passed:
                        self._untried.discard(kind)
            # With all kinds, the first seed would only repeat the original run.
            if found is None and seed != self._seed and self._has_budget:
                found = self._failing(needs := Needs(kinds, seed), needs.applied_to(spec))
        return found

    # ---- what else makes it fail ------------------------------------------------------------

    def _control_seeds(self, found: _Failing) -> Iterator[int]:
        """Yield the seeds with which a variant has to pass without its faults.

        If it fails only under thread delays, it may have a race that few seeds show.
        """
        seeds = range(found.needs.seed, found.needs.seed + _CONTROLS_OF_RACE)
        yield from seeds[:_CONTROLS]
        may_race = self._has_excerpts and found.spec.stall_every and found.tried.has_overlap
        if may_race and not self._examine(without_delays(found.spec)).has_failed:
            yield from (seed for seed in seeds[_CONTROLS:] if self._has_budget)

    def _without_faults(self, needs: Needs, tried: Tried | None = None) -> Cause:
        """Find out which requests a failure takes that needs no fault."""
        cause = Cause(needs, related=tried.related if tried else None, had_faults=bool(self._kinds))
        if not self._has_excerpts:
            return cause
        tests, have_passed = _excerpts(self._excerpts, None), True
        with_others = names.OTHER_OBJECTS if self._excerpts.has_objects else names.ALONE
        for brisk, patient, load in (
            (_OWN_OBJECTS, _OWN_WITH_PATIENCE, names.ALONE),
            (_ALL_OBJECTS, _ALL_WITH_PATIENCE, with_others),
        ):
            number = patient if self._examine(tests[brisk]).has_overlap else brisk
            if (alone := self._examine(tests[number])).sighting is not None:
                needs = Needs((), self._seed, excerpt=number)
                return cause._replace(needs=needs, load="" if alone.has_overlap else load)
            have_passed &= alone.has_passed
        if self._examine(tests[_AT_THEIR_TIMES]).sighting is not None:
            cause = cause._replace(needs=Needs((), self._seed, excerpt=_AT_THEIR_TIMES))
        is_race = have_passed and (
            (tried is not None and tried.has_overlap) or has_overlap(self._run.read_history())
        )
        return cause._replace(load=names.RACE) if is_race else cause

    def _with_alternatives(self, found: _Failing) -> Cause:
        """Try other kinds of faults at the same places, and racing requests without any."""
        kinds, strikes = found.needs.kinds, found.tried.strikes
        is_complete = len(kinds) == 1 or self._untried.isdisjoint(kinds)
        groups = []
        for kind in kinds:
            own = [each for each in strikes if each.kind == kind]
            nodes = [node for each in own for node in each.nodes]
            sides = own[0].sides if len(own) == 1 else ""
            group = [Trigger(kind, nodes, sides, kind in faults_in_file_of(found.spec.system))]
            for trigger, tried in self._swapped(found, kind, group):
                if tried.has_failed and tried.related in (None, found.tried.related):
                    group.append(trigger)
                has_missed = any(each.has_missed for each in tried.strikes)
                # One unhandled error can have a different message after each kind of fault.
                may_be_same = tried.has_crashed and self._finding.kind == CRASH
                is_complete &= tried.has_passed and not (has_missed or may_be_same)
            if len(kinds) == 1:
                shown = [each.kind for each in group]
                group += [Trigger(each, ()) for each in self._sufficient if each not in shown]
            groups.append(group)
        # No burst interrupts a creation, so it could only show another bug, and it costs a set-up.
        skips_race = self._may_look_early and not (is_complete or self._expects_race)
        raced = Tried() if skips_race else self._raced(found.spec)
        if is_complete and found.spec.moves is not None:
            # In a cluster, another fault often has the same effect at a slightly different step.
            drawn = filter(None, (moves_without(found.spec, kind) for kind in kinds))
            is_complete = all(self._examine(each).has_passed for each in drawn)
        is_episode = found.needs.fault is not None and len(strikes) > 1
        also_with = dict.fromkeys(each.kind for its in groups for each in its[1:])
        return Cause(
            replace(found.needs, also_with=tuple(kind for kind in also_with if kind not in kinds)),
            groups,
            strikes[0].moment if strikes else "",
            is_complete and raced.has_passed,
            names.RACE if raced.sighting is not None else "",
            found.tried.related,
            in_a_row=len(strikes) if is_episode else 0,
            called=called_nodes(found.spec),
        )

    def _raced(self, spec: Spec) -> Tried:
        """Look for a race with bursts of requests. If threads cannot be delayed, report a pass."""
        burst = burst_of(spec)
        return Tried(has_passed=True) if burst is None else self._examine(burst)

    def _swapped(
        self, found: _Failing, kind: str, working: list[Trigger]
    ) -> Iterator[tuple[Trigger, Tried]]:
        """Yield the result of each other fault in place of a kind. `working` grows meanwhile."""
        called = {*called_nodes(found.spec)}

        def names_failure(fault: Swap | Trigger) -> bool:
            return self._has_excerpts and fault.kind == "kill" and bool({*fault.nodes} - called)

        swaps = swaps_of(found.spec, kind, found.tried.strikes)
        for swap in sorted(swaps, key=names_failure, reverse=True):
            if len(working) > 1 and any(map(names_failure, working)):
                return  # No further kind can change the verb or the name.
            # A power failure includes a kill, and so proves nothing new.
            if swap.kind != "power" or all(each.kind != "kill" for each in working):
                tried = self._examine(swap.spec) if self._has_budget else Tried()
                yield Trigger(swap.kind, swap.nodes), tried

    # ---- running them -----------------------------------------------------------------------

    @property
    def _has_budget(self) -> bool:
        return self._runner.work < self._work_max

    def _failing(self, needs: Needs, spec: Spec) -> _Failing | None:
        tried = self._examine(spec)
        return _Failing(needs, spec, tried) if tried.has_failed else None

    def _examine(self, spec: Spec) -> Tried:
        """Run a variant. Raises Over, or NoCause after an error, which leaves nothing to trust."""
        if (tried := self._runner.examine(spec, is_hasty=self._is_hasty)).has_error:
            raise NoCause("a rerun ended with an error")
        return tried


def _control(spec: Spec, seed: int) -> Spec:
    return listed_steps(replace(spec, seed=seed)).control()
