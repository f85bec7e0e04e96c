"""After a regression test has played its exact steps, it searches their variations for the bug.

A variation is judged like a seed of a hunt. A new bug or an error decides the test at once. A
variation that is inconclusive for a harmless reason is replaced by the next one of its sort. The
test is unknown if a variation casts doubt on the system, or if no replacement is conclusive. One
with other faults than the test's counts only if it fails, since the test does not depend on it.
"""

from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import suppress
from pathlib import Path
from typing import Final

import msgspec

from labrys.checkers.run.coverage import FaultCoverage
from labrys.checkers.text import counted
from labrys.checkers.verdict import Verdict
from labrys.control.base.interruption import Interruption
from labrys.control.base.node_names import role_of
from labrys.control.environments.backends import backend_of
from labrys.control.errors import EXIT_INTERRUPTED, UsageError
from labrys.control.experiments.causes.needed_faults import with_narrow_names
from labrys.control.experiments.causes.strikes import strikes_of
from labrys.control.experiments.causes.swaps import crashed_at_rest
from labrys.control.experiments.listed import with_listed_steps
from labrys.control.experiments.player import Player, with_set_up_of
from labrys.control.experiments.regression.survivable import (
    doubtful_kinds,
    how_to_leave_out,
    survivable_kinds,
)
from labrys.control.experiments.regression.variations import (
    NEAR,
    WIDE,
    sort_of,
    variations_of,
    with_other_faults,
)
from labrys.control.experiments.work import work_of
from labrys.control.experiments.written import as_written
from labrys.control.judging.failures.known_bugs import hidden_line, known_bugs
from labrys.control.judging.failures.suspects import is_otherwise_valid, unknown_checks
from labrys.control.judging.failures.triage import Judgement, Standing, triage
from labrys.control.report.page import write_report
from labrys.control.report.terminal import text
from labrys.control.run.lifecycle import RunOutcome
from labrys.control.spec.spec import Spec
from labrys.control.store.results import Results

_OTHER: Final = "other"
"""The sort of the variations with faults that the test lacks."""
_WANTED: Final = {WIDE: 2, NEAR: 1}
"""The number of conclusive variations of each sort that a search wants, whatever they cost."""
_REPLACEMENTS_MAX: Final = 4
_WORK: Final = 5_000
"""Further variations are played until all of them together have done this much work."""


def searched_around(
    exact: RunOutcome,
    spec: Spec,
    runs_dir: Path,
    interruption: Interruption,
    say: Callable[[str], None],
    *,
    accept: Callable[[dict[str, str]], None] | None = None,
) -> RunOutcome:
    """Return the run that decides a test, given the run of its `exact` steps.

    For a simulated regression test, that may be a variation. If the steps no longer fit the
    program, a wide variation passes in their place. A caller that accepts known bugs passes
    `accept`, which gets the headline of each one that a variation has shown. The search then also
    follows exact steps that have shown only known bugs.
    """
    results = exact.results
    if not spec.regression or results.interrupted or results.errors:
        return exact
    standing = triage(Judgement.of(results), known_bugs() if accept else ()).standing
    if standing not in (Standing.PASSED, Standing.INCONCLUSIVE):
        return exact

    def tell(line: str) -> None:
        say(f"regression test {spec.name}: {line}")

    if not backend_of(spec.env).is_simulated:
        tell(
            f"only the exact steps were played in {spec.env}, where their timing varies, so this "
            "does not show that the bug is fixed; --env sim also searches around them"
        )
        return exact
    if not is_otherwise_valid(results):
        why = text.reasons(Verdict.UNKNOWN, unknown_checks(results), ())
        tell(f"the exact steps prove nothing: {'; '.join(why)}")
    if unusable := sorted({*(spec.variation_faults or ())} - {*survivable_kinds(spec)}):
        tell(
            f"variation_faults has {', '.join(unusable)}, which the system, the project's faults "
            "or this machine rule out"
        )
    with Player(runs_dir) as player:
        search = _Search(exact, spec, player, interruption, tell)
        decisive = search.decide()
    if accept is not None:
        accept(search.hidden)
    else:
        for name, sentence in search.hidden.items():
            tell(hidden_line(name, sentence))
    for outcome in (exact, *search.played):
        if outcome.run is not decisive.run and outcome.run.path.exists():
            outcome.run.remove()
    if decisive.run is not exact.run:
        with suppress(Exception):  # an error in the report never changes a verdict
            write_report(decisive.run.path)
    return decisive


class _Search:
    """Plays the variations of one test."""

    def __init__(
        self,
        exact: RunOutcome,
        spec: Spec,
        player: Player,
        interruption: Interruption,
        tell: Callable[[str], None],
    ) -> None:
        self._exact = exact
        self._is_missed = not is_otherwise_valid(exact.results)
        self._spec = with_set_up_of(exact.run, spec)
        self._player = player
        self._interruption = interruption
        self._tell = tell
        self._known = known_bugs()
        self.hidden: dict[str, str] = {}
        """The first headline of each known bug that a variation has shown."""
        self._by_sort: dict[str, list[RunOutcome]] = {WIDE: [], NEAR: [], _OTHER: []}
        self._conclusive: Counter[str] = Counter()
        self._stand_ins: list[RunOutcome] = []
        self._other_kinds: list[str] = []
        """The faults that the test lacks, and that conclusive variations have had."""
        self._left_out: set[str] = set()
        """The crashes in which the system loses its data even when it is idle."""
        self.played: list[RunOutcome] = []

    def decide(self) -> RunOutcome:
        """Play the variations that are due, and return the run that decides the test."""
        suspect = None
        for variation, sort in self._due_variations():
            if (outcome := self._play(variation, sort)) is None:
                continue
            sorted_out = triage(judgement := Judgement.of(outcome.results), self._known)
            which = f"variation {len(self.played)}"
            if sorted_out.standing is Standing.NEW_BUG:
                if sort == _OTHER and self._leave_out_crashes(outcome):
                    continue
                self._tell(f"the exact steps did not fail, but {which} does")
                if added := [k for k in variation.fault_kinds if k not in self._spec.fault_kinds]:
                    self._tell(f"it injects {', '.join(added)}, which the exact steps do not")
                    hit = {each.kind for each in strikes_of(outcome.run)}
                    if struck := [kind for kind in added if kind in hit]:
                        self._tell(how_to_leave_out(self._spec, struck))
                return outcome
            if self._interruption.count:
                return _interrupted(self._exact)
            if outcome.results.errors or sorted_out.standing is Standing.ERROR:
                self._tell(f"the exact steps did not fail, but {which} ended with an error")
                return outcome
            if sorted_out.standing is Standing.SUSPECT and sort != _OTHER:
                suspect = suspect or outcome
            given = sorted_out.accepted_as
            self.hidden = {given[f.name]: f.sentence for f in judgement.failures} | self.hidden
            self._count(variation, sort, outcome)
        if suspect is not None:
            self._tell("the exact steps did not fail, but a variation casts doubt on the system")
            return suspect
        return self._without_failure()

    def _due_variations(self) -> Iterator[tuple[Spec, str]]:
        for variation in variations_of(self._spec):
            if self._is_due(sort := sort_of(variation)):
                yield variation, sort
        strikes, done = strikes_of(self._exact.run), list[Spec]()
        while True:  # A kind that is left out meanwhile changes the variation with all faults.
            variations = with_other_faults(self._spec, strikes, self._left_out)
            if (due := next((each for each in variations if each not in done), None)) is None:
                return
            done.append(due)
            yield due, _OTHER

    def _leave_out_crashes(self, failed: RunOutcome) -> bool:
        """Stop adding the crashes of a failed variation that the system does not survive at rest.

        Returns whether there are any.
        """
        strikes, listed = strikes_of(failed.run), with_listed_steps(failed.run)
        kinds = sorted(doubtful_kinds(self._spec) & {each.kind for each in strikes})
        for kind in kinds:
            # A replica that stays up would hide that nothing is stored.
            hit = {role_of(node) for each in strikes if each.kind == kind for node in each.nodes}
            nodes = [node for node in listed.node_names if role_of(node) in hit]
            crashed, control = crashed_at_rest(listed, kind, nodes)
            fails_at_rest = self._standing_of(crashed) is Standing.NEW_BUG
            if fails_at_rest and self._standing_of(control) is Standing.PASSED:
                self._left_out.add(kind)
                self._tell(
                    f"left out the fault {kind}, which the system does not survive even when it is "
                    "idle; if it should, list that fault in survives_faults"
                )
        return not self._left_out.isdisjoint(kinds)

    def _standing_of(self, spec: Spec) -> Standing | None:
        """Judge a test that is not a variation, and remove its run. None: it cannot run."""
        with suppress(UsageError):
            if (outcome := self._run(as_written(spec))) is not None:
                outcome.run.remove()
                return triage(Judgement.of(outcome.results), self._known).standing
        return None

    def _is_due(self, sort: str) -> bool:
        is_wanted = self._conclusive[sort] < _WANTED[sort]
        if is_wanted and len(self._by_sort[sort]) < _WANTED[sort] + _REPLACEMENTS_MAX:
            return True
        return sum(work_of(each.run, each.results) for each in self.played) < _WORK

    def _play(self, variation: Spec, sort: str) -> RunOutcome | None:
        """Run a variation. Returns None if the system refuses its faults."""
        if (outcome := self._run(variation)) is not None:
            self.played.append(outcome)
            self._by_sort[sort].append(outcome)
        return outcome

    def _run(self, spec: Spec) -> RunOutcome | None:
        try:
            outcome = self._player.play(spec, self._interruption, to_the_end=bool(self._known))
        except UsageError:
            return None
        return with_narrow_names(outcome, self._known, self._interruption.asked)

    def _count(self, variation: Spec, sort: str, outcome: RunOutcome) -> None:
        """Count a variation without a new bug, if it is conclusive."""
        results = outcome.results
        if not is_otherwise_valid(results):
            return
        if self._is_missed and sort == WIDE:
            if not _has_met_events(results, self._spec):
                return
            self._stand_ins.append(outcome)
        self._conclusive[sort] += 1
        self._other_kinds += [k for k in variation.fault_kinds if k not in self._spec.fault_kinds]

    def _without_failure(self) -> RunOutcome:
        """Return the run that decides a test whose variations have shown nothing wrong."""
        sort = WIDE if self._by_sort[WIDE] else NEAR
        if sort == NEAR:
            self._tell("its faults cannot be varied, so only the times and the seed were changed")
        if self._conclusive[sort]:
            unclear = len(self.played) - self._conclusive.total()
            more = f"; {unclear} more did not reach a verdict" if unclear else ""
            self._tell(f"no new bug in {counted(self._conclusive.total(), 'variation')}{more}")
            if others := ", ".join(dict.fromkeys(self._other_kinds)):
                self._tell(f"besides the faults of the file, they injected {others}")
            # The stand-in should show a known bug if the exact steps did, and only then.
            had_bug = _is_invalid(self._exact)
            self._stand_ins.sort(key=lambda each: _is_invalid(each) != had_bug)
            return next(iter(self._stand_ins), self._exact)
        tried = self._by_sort[sort]
        what = counted(len(tried), "variation") + " with new operations" * (sort == WIDE)
        self._tell(f"the search saw too little: none of {what} was conclusive")
        return self._exact if self._is_missed or not tried else tried[-1]


def _is_invalid(outcome: RunOutcome) -> bool:
    return outcome.results.verdict is Verdict.INVALID


def _has_met_events(results: Results, spec: Spec) -> bool:
    """Whether events triggered each kind of fault that waits for an event in the test."""
    events = results.data_of(FaultCoverage.name).get("events", ())
    aimed = {fault.kind for fault in spec.fault_plan if "at" in (fault.plan or {})}
    return aimed <= {each["kind"] for each in events if each["came"]}


def _interrupted(outcome: RunOutcome) -> RunOutcome:
    results = msgspec.structs.replace(outcome.results, verdict=Verdict.UNKNOWN, interrupted=True)
    return msgspec.structs.replace(outcome, results=results, exit_code=EXIT_INTERRUPTED)
