"""Finds out which faults a simulated failure needs, by running it again without some of them.

A run that still fails proves that the removed faults were not needed. A run that passes proves
less, since any change gives the rest of a simulation other random choices. So faults are blamed
only if the failure has survived some other change, and has not come back in the controls: that
very variant without its faults, and the whole run without faults with two seeds. A control counts
only if it could have shown the failure. Otherwise the finding keeps its list of faults.
"""

import threading
from collections.abc import Collection, Iterator, Mapping
from contextlib import closing, suppress
from functools import partial
from pathlib import Path
from typing import Any, Final, NamedTuple

import msgspec
from msgspec.structs import replace

from labrys.checkers.fault import _event_text
from labrys.checkers.history import MAIN
from labrys.checkers.kinds import VIOLATION
from labrys.checkers.verdict import Finding, Verdict
from labrys.checkers.wording import ended
from labrys.control._secrets.masking import masked
from labrys.control.environments._backends.table import backend_of
from labrys.control.errors import LabrysError
from labrys.control.forking import _Pool
from labrys.control.interruption import Interruption
from labrys.control.judging._failures.causes import are_alike
from labrys.control.judging._failures.names import (
    Failure,
    failures_of,
    findings_of,
    kinds_of,
    sentences_of,
)
from labrys.control.judging.in_force import applied
from labrys.control.nemesis._timing import moves
from labrys.control.nemesis._timing.events import is_in_first_start
from labrys.control.nemesis._timing.moves import Move
from labrys.control.nemesis.fault_plan import PlannedFault
from labrys.control.nemesis.ledger import read_ledger
from labrys.control.node_names import NO_ROLE, role_of
from labrys.control.report.labels import _sides_text
from labrys.control.report.page import write_report
from labrys.control.run._experiments.listed import with_listed_steps
from labrys.control.run._experiments.moments import shown_s
from labrys.control.run._experiments.short_lists import Lead
from labrys.control.run._experiments.work import work_of
from labrys.control.run.lifecycle import Outcome, run_test
from labrys.control.spec.spec import Spec, resolve
from labrys.control.store.plans import moves_in
from labrys.control.store.run_directory import RunDirectory
from labrys.control.temporary import temporary_folder

FINDINGS_MAX: Final = 3
"""A hunt or a suite looks for the causes of at most this many findings."""
_WORK: Final = 8_000
"""The work for the experiments of one failure, unless its run is too long for that."""
_SPARE_RUNS: Final = 4
"""Experiments may always do the work of one run for each kind of fault, and of this many more."""
_WORK_MAX: Final = 150_000
_SEEDS_MAX: Final = 3
"""A kind of fault counts as needed once this many seeds have passed without it."""
_SINGLE_FAULTS_MAX: Final = 2
_NOUNS: Final = {
    "kill": "a kill",
    "power": "a power failure",
    "pause": "a pause",
    "restart": "a graceful restart",
    "disk": "a disk fault",
    "clock": "a clock fault",
    "reset": "a connection reset",
    "silence": "a silent connection",
    "answers": "a lost or late response",
    "partition": "a partition",
    "age": "the passing of time",
}
_WITHOUT_TARGET: Final = ("partition", "age")


class Needs(msgspec.Struct, frozen=True):
    """A variant of a run that has fewer faults and fails in the same way."""

    kinds: tuple[str, ...]
    seed: int
    fault: int | None = None
    """The position of the only fault that is left, if that is enough."""

    def applied_to(self, spec: Spec) -> Spec:
        """Return the variant of a test that lists its faults or its moves."""
        spec = replace(spec, seed=self.seed)
        if not isinstance(spec.moves, list):
            faults = spec.fault_plan if self.fault is None else [spec.fault_plan[self.fault]]
            return replace(spec, fault_plan=[each for each in faults if each.kind in self.kinds])
        given = spec.faults if isinstance(spec.faults, dict) else {}
        left = [_with_only(self.kinds, move) for move in spec.moves]
        options = {kind: given.get(kind) or {} for kind in moves.kinds_of(left)}
        return replace(spec, moves=left, faults=options)


def needs_of(results: Mapping[str, Any], failure: Failure) -> Needs | None:
    """Return what experiments have found out about a failure of a run, if anything."""
    stored = failures_of(results)[failure].data.get("needs")
    return None if stored is None else msgspec.convert(stored, Needs)


def needs_in_words(results: Mapping[str, Any], name: str) -> str:
    """Return the sentence that `prove_cause` has added to the headline of a failure, if any."""
    named = (each for failure, each in failures_of(results).items() if failure.name == name)
    return next((str(finding.data.get("needs_in_words", "")) for finding in named), "")


def work_allowed(work: int, kinds: int) -> int:
    """Return the experiments' budget, from the run's work and its number of fault kinds."""
    return min(max(_WORK, (kinds + _SPARE_RUNS) * work), _WORK_MAX)


def prove_cause(run: RunDirectory, name: str, stop: threading.Event) -> str | None:
    """Put the cause of a run's failure into its headline, and return that; None without a cause."""
    results = run.read_results()
    if results is None or not backend_of(results["environment"]).is_simulated:
        return None
    named = [each for each in failures_of(results).items() if each[0].name == name]
    if (
        not named
        or not applied(read_ledger(run.ledger))
        or _SPARE_RUNS * work_of(results) > _WORK_MAX
    ):
        return None
    failure, finding = named[0]
    if "needs" in finding.data:
        return sentences_of(results)[name]
    with (
        temporary_folder("cause") as folder,
        suppress(_GivenUp, LabrysError),
        closing(_Experiments(run, results, failure, folder, stop)) as trying,
    ):
        if (needs := trying.find_needs(finding)) is not None:
            _amend(run, results, failure, needs, trying.sentence(needs))
            return sentences_of(results)[name]
    return None


class _GivenUp(Exception):
    """The user has asked to stop, or the worker has died, which proves nothing."""


class _Experiments:
    """Runs variants of one failed run in a worker process."""

    def __init__(
        self,
        run: RunDirectory,
        results: Mapping[str, Any],
        failure: Failure,
        folder: Path,
        stop: threading.Event,
    ) -> None:
        self._run = run
        spec = run.spec()
        if spec.moves is None:
            self._spec = with_listed_steps(run)
            self._kinds = self._spec.fault_kinds
        else:
            played = moves_in(run)
            self._spec = replace(spec, moves=[each.move for each in played])
            self._kinds = tuple(moves.kinds_of([each.effective for each in played]))
        self._seed = spec.seed or 0
        self._stop = stop
        to_the_end = not results.get("ended_at_violation")
        self._pool = _Pool(partial(_try, failure, folder, to_the_end=to_the_end), 1)
        self._results = results
        self._work_left = work_allowed(work_of(results), len(self._kinds))
        self._untried: set[str] = set()
        """The kinds of faults without which no experiment has passed."""
        self._moment = ""
        """Where and when the first fault hit in the last variant that failed, in words."""

    def close(self) -> None:
        self._pool.close()

    def find_needs(self, finding: Finding) -> Needs | None:
        """Return the variant with the faults that are needed, or None if that is not clear."""
        whole = self._spec
        if (first := self._run_variant(without := Needs((), self._seed))).has_failed:
            return without
        if not first.has_passed:
            return None
        found = next(filter(self._fails, self._single_faults(finding)), None)
        found = found or self._fewest_kinds(self._short_list(finding))
        if found is None:
            return None
        controls = [(whole, self._seed + 1)]
        if self._spec is not whole or found.seed > self._seed + 1:
            controls.insert(0, (self._spec, found.seed))
        for spec, seed in controls:
            self._spec = spec
            if not (control := self._run_variant(without := Needs((), seed))).has_passed:
                return without if control.has_failed else None
        return found

    def _short_list(self, finding: Finding) -> Needs | None:
        """Look for a short list of moves that fails too. Later experiments then vary that list."""
        if not isinstance(self._spec.moves, list):
            return None
        whole, history = self._spec, self._run.read_history()
        ended_s = shown_s(self._run, self._results, history, finding)
        role = self._spec.moves[0].role
        for listed, _ in Lead.of(self._run, ended_s, finding.ops).likeliest():
            self._spec = replace(whole, moves=[replace(move, role=role) for move in listed])
            kinds = tuple(moves.kinds_of(listed))
            if self._work_left > 0 and self._fails(needs := Needs(kinds, self._seed)):
                return needs
        self._spec = whole
        return None

    def _fewest_kinds(self, found: Needs | None) -> Needs | None:
        """Remove one kind of fault after the other, for as long as the budget allows."""
        kinds = self._kinds if found is None else found.kinds
        self._untried = {*kinds}
        for seed in range(self._seed, self._seed + _SEEDS_MAX):
            for kind in kinds:
                others = tuple(each for each in kinds if each != kind)
                if others and self._work_left > 0:
                    tried = self._run_variant(needs := Needs(others, seed))
                    if tried.has_failed:
                        found, kinds = needs, others
                    if tried.has_passed:
                        self._untried.discard(kind)
            # With all kinds, the first seed would only repeat the original run.
            is_due = found is None and seed != self._seed and self._work_left > 0
            if is_due and self._fails(needs := Needs(kinds, seed)):
                found = needs
        return found

    def sentence(self, needs: Needs) -> str:
        """Return what the failure needs, in words."""
        if not needs.kinds:
            return "This also fails without any fault."
        plans = needs.applied_to(self._spec).fault_plan
        told = []
        for kind in needs.kinds:
            hit = [
                n for one in plans if one.kind == kind for n in (one.plan or {}).get("nodes", ())
            ]
            roles = {role_of(node) for node in hit}
            names = roles if roles != {NO_ROLE} else {*hit} if needs.fault is not None else set()
            target = "" if kind in _WITHOUT_TARGET else " and ".join(sorted(names))
            noun = _NOUNS.get(kind, f"the fault {kind}")
            told.append(f"{noun} of {target}" if target else noun)
        moment = self._moment if needs.fault is not None else ""
        *others, last = told
        at_most = "at most " if others and not self._untried.isdisjoint(needs.kinds) else ""
        return f"This needs {at_most}{', '.join(others)}{' and ' * bool(others)}{last}{moment}."

    def _single_faults(self, finding: Finding) -> Iterator[Needs]:
        """Yield variants with one fault that is near the operations of the finding."""
        faults, history = self._spec.fault_plan, self._run.read_history()
        main_ns = history.phases.began_ns.get(MAIN, 0)
        own = [each for each in history.operations if each.call in finding.ops]
        of_key = history.operations_by_key().get(finding.key, []) if finding.key else []
        seen_ns = max((ended(each).time for each in own), default=history.ops[-1].time)
        begun = [n for n, each in enumerate(faults) if main_ns + each.at_s * 1e9 <= seen_ns]

        def has_interrupted(number: int) -> bool:
            start_ns, end_ns = (
                main_ns + s * 1e9 for s in (faults[number].at_s, faults[number].until_s)
            )
            return any(
                one.is_info and one.invoke.time <= end_ns and start_ns <= ended(one).time
                for one in of_key
            )

        likeliest = sorted(begun, key=lambda n: (has_interrupted(n), n), reverse=True)
        for number in likeliest[:_SINGLE_FAULTS_MAX]:
            # With a single fault, the same seed would only repeat the original run.
            yield Needs((faults[number].kind,), self._seed + (len(faults) == 1), number)

    def _fails(self, needs: Needs) -> bool:
        return self._run_variant(needs).has_failed

    def _run_variant(self, needs: Needs) -> "_Tried":
        """Run a variant. Raises _GivenUp."""
        spec = resolve(msgspec.to_builtins(needs.applied_to(self._spec)))
        if not needs.kinds:
            spec = _with_idle_faults(spec, self._spec)
        tried = next(iter([*self._pool.map([spec], stop=self._stop)]), None)
        if not isinstance(tried, _Tried):
            raise _GivenUp
        self._work_left -= tried.work
        self._moment = tried.moment if tried.has_failed else self._moment
        return tried


class _Tried(NamedTuple):
    """A run that has neither failed nor passed proves nothing."""

    work: int
    has_failed: bool = False
    has_passed: bool = False
    moment: str = ""
    """If the run has failed: where and when its first fault hit, in words."""


def _in_main_phase(fault: PlannedFault) -> PlannedFault:
    """Return a fault that keeps to its time, which one in the first start does not."""
    return replace(fault, plan=None) if is_in_first_start(fault.plan) else fault


def _with_idle_faults(control: Spec, original: Spec) -> Spec:
    """Return a control test that plans the original's faults, but never injects them.

    labrys sets up and checks a test according to its kinds of faults. For example, it looks for
    late changes only after faults. The control has to get the same checks.
    """
    if isinstance(control.moves, list):
        return replace(control, faults=original.faults)
    last = {fault.kind: fault for fault in original.fault_plan}
    too_late = [replace(_in_main_phase(one), at_s=control.time_limit + 1) for one in last.values()]
    return replace(control, fault_plan=too_late)


def _try(failure: Failure, folder: Path, spec: Spec, *, to_the_end: bool) -> _Tried:
    outcome = run_test(
        spec,
        folder,
        interruption=Interruption(),
        say=lambda line: None,
        keep=lambda verdict: True,
        draw=False,
        to_the_end=to_the_end,
    )
    if outcome.results["errors"]:
        raise LabrysError("an experiment has ended with an error")
    for other, finding in findings_of(outcome.results):
        is_alike = other.checker == failure.checker and are_alike(other.cause, failure.cause)
        if failure.is_shown_by(other) or (is_alike and other.kind == failure.kind):
            moment = _moment_of_fault(outcome.run, finding.key)
            return _Tried(work_of(outcome.results), has_failed=True, moment=moment)
    return _Tried(work_of(outcome.results), has_passed=_could_have_shown(failure, outcome))


def _could_have_shown(failure: Failure, outcome: Outcome) -> bool:
    """Whether a run without this failure came to its end, and was checked for the failure."""
    results = outcome.run.stored_results()
    if results.ended_at_violation or VIOLATION in kinds_of(outcome.results):
        return False
    check = results.checkers.get(failure.checker)
    return check is None or check.is_vacuous or check.verdict in (Verdict.VALID, Verdict.INVALID)


def _moment_of_fault(run: RunDirectory, key: str | None) -> str:
    """Describe the first fault: a partition's sides, the open calls on `key`, and its event."""
    for fault in applied(read_ledger(run.ledger))[:1]:
        during = [
            one
            for one in run.read_history().operations
            if one.key == key and one.invoke.time <= fault.start_ns <= ended(one).time
        ]
        names = sorted({one.f for one in [each for each in during if each.is_info] or during})
        is_telling = fault.event is not None and fault.event["event"] != "request"
        event = f" ({_event_text(fault.event or {}, is_brief=True)})" if is_telling else ""
        sides = _sides_text(fault.plan.get("grudge") or {}, fault.targets)
        where = f" ({sides})" if fault.kind == "partition" and sides else ""
        return where + (f" during {' or '.join(names)}" if names else "") + event
    return ""


def _with_only(kinds: Collection[str], move: Move) -> Move:
    """Return a move without the faults of other kinds."""
    move = move.with_away([kind for kind in move.away if kind in kinds])
    move = replace(move, under=tuple(each for each in move.under if each.kind in kinds))
    if move.also not in kinds:
        move = replace(move, also=None)
    if move.restart and moves.kind_of(move.restart) not in kinds:
        move = replace(move, restart=None)
    if moves.kind_of(move.crash or moves.KILL) not in kinds:
        move = move.without_file_crash()
    return move


def _amend(
    run: RunDirectory, results: dict[str, Any], failure: Failure, needs: Needs, sentence: str
) -> None:
    """Replace the list of faults in the headline of a failure, in the results and the report."""
    finding = failures_of(results)[failure]
    for stored in results["checkers"][failure.checker].get("findings", ()):
        if stored["message"] == finding.message:
            head, newline, rest = finding.message.partition("\n")
            head = head.removesuffix(finding.data.get("faults", "")).rstrip()
            stored["message"] = f"{head} {masked(sentence)}{newline}{rest}"
            proof = {"needs": msgspec.to_builtins(needs), "needs_in_words": masked(sentence)}
            stored["data"] = {**finding.data, **proof}
    run.write_results(results)
    with suppress(Exception):  # an error in the report never changes a verdict
        write_report(run.path)
