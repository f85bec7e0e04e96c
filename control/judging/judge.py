"""Checks a history: runs all checkers of a run and combines their results into one verdict.

`labrys test` and `labrys check` both use it, so a stored run is checked again by the same code.
"""

import gc
import time
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from datetime import datetime
from functools import lru_cache
from typing import TYPE_CHECKING, Any, Final

import msgspec

from labrys.checkers.budget import _Overdue
from labrys.checkers.catalogue import checker_for
from labrys.checkers.checker import Checker, DataChecker, Evidence, Limits, run_checker
from labrys.checkers.fault import FaultEvent
from labrys.checkers.history import History
from labrys.checkers.kinds import LOST, MISSING, VIOLATION
from labrys.checkers.text import counted
from labrys.checkers.verdict import CheckResult, Verdict
from labrys.checkers.verdict import conclude_verdict as conclude_verdict
from labrys.control.errors import UsageError
from labrys.control.forking import spread
from labrys.control.judging._deadline import deadline, out_of_time
from labrys.control.judging.memory import resident_mib
from labrys.control.node_names import by_role

if TYPE_CHECKING:
    from labrys.checkers.live.long_history import LongHistory
    from labrys.checkers.run._facts.losses import PowerLoss
    from labrys.checkers.run.evidence import Recorded
    from labrys.checkers.run.liveness import NotRecovered
    from labrys.control.spec.spec import Spec
    from labrys.workloads.workload import Workload

# What only runs need is imported where it is used: it would double the time for a small file.

EXIT_CODES: Final = {
    Verdict.VALID: 0,
    Verdict.INVALID: 1,
    Verdict.UNKNOWN: 3,
    Verdict.ERROR: 4,
}
_PAUSE_MAX_S: Final = 2.5
"""If no operation begins for so much longer than one may take, the clients stood still."""


@contextmanager
def no_collection() -> Iterator[None]:
    """Turn off the search for cyclic garbage in this block.

    Reading and checking create millions of small objects without cycles: searching them would take
    as long as the check itself.
    """
    was_on = gc.isenabled()
    gc.disable()
    try:
        yield
    finally:
        if was_on:
            gc.enable()


def limits(seconds: float, memory_mib: int, moves: int = Limits().moves) -> Limits:
    """Return the budgets of a check on this machine, with its clock and its memory."""
    return Limits(
        seconds=seconds,
        memory_mib=memory_mib,
        moves=moves,
        clock=time.monotonic,
        memory_used_mib=resident_mib,
    )


def judge_run(
    spec: "Spec",
    history: "History | LongHistory",
    *,
    faults: Sequence[FaultEvent],
    logs: Mapping[str, Sequence[str]],
    end_states: Mapping[str, Mapping[str, Any] | None],
    budget: Limits,
    started_at: datetime | None = None,
    not_recovered: "NotRecovered | None" = None,
    recorded: "Recorded | None" = None,
    losses: "Sequence[PowerLoss]" = (),
) -> dict[str, CheckResult]:
    """Return the results of all checkers of this test by name, the main one first.

    `started_at` is the wall clock time at time 0 of the history, to place log lines. `recorded` is
    what a stored run said of itself. `losses` only explain findings.
    """
    from labrys.checkers.run import evidence as _evidence
    from labrys.checkers.run import liveness as _liveness
    from labrys.checkers.run.coverage import FaultCoverage
    from labrys.checkers.run.damage import damage_hint
    from labrys.checkers.run.power import power_hint
    from labrys.control.judging._rules.causes import with_cause_of_failures, with_proven_names
    from labrys.control.judging._rules.events import with_events
    from labrys.control.judging._rules.silent_nodes import with_silent_nodes
    from labrys.control.judging._rules.simulation import with_simulation

    evidence = Evidence(
        faults=faults,
        planned_faults=spec.fault_kinds,
        logs=logs,
        end_states=end_states,
        limits=budget,
        spread=spread,
    )
    checkers = checkers_of(spec)
    if not spec.no_invariants:
        checkers += _called_for(evidence, checkers)
    checkers = _named(checkers + _of_whole_run(spec, not_recovered, recorded))
    if isinstance(history, History):
        results = _judge(checkers, history, evidence)
    else:
        from labrys.control.judging._large.long_run import judge_long, with_named

        with no_collection():
            results = judge_long(main_checker(spec), checkers[1:], history, evidence)
        history = with_named(results, history)
    if results[_liveness.NAME].verdict is Verdict.VALID and not results[_liveness.NAME].data:
        del results[_liveness.NAME]  # it has nothing to say
    results = with_simulation(results, logs)
    coverage = FaultCoverage.name
    results[coverage] = with_silent_nodes(results)
    results[coverage] = with_events(results[coverage], spec.fault_options, faults)
    if spec.regression:
        results = as_regression(results, spec)
    main = checkers[0].name
    results[_evidence.NAME] = _evidence.completed(results, _of_history(checkers))
    results[main] = with_proven_names(results[main], results[_evidence.NAME])
    results = with_cause_of_failures(results)
    if spec.env == "sim" and _has_violation(results):
        ended = "the run ended at a broken invariant; to judge only what clients saw"
        results = _with_hint(results, f"{ended}: --no-invariants")
    found = results[main]
    if found.verdict is Verdict.INVALID:
        hints = (found.hint, power_hint(faults), damage_hint(faults))
        hint = "; ".join(filter(None, hints)) or None
        results[main] = msgspec.structs.replace(found, hint=hint)
    return _with_faults(results, history, faults, logs, started_at, losses)


def as_regression(results: dict[str, CheckResult], spec: "Spec") -> dict[str, CheckResult]:
    """Accept few operations, and faults without an observed effect.

    A run has failed with no more than these, so the test can find what it was made for. But it must
    have sent all its operations and applied all its faults, and every key must have been read after
    that: then it does not matter that the cluster refused what it once got wrong. Without any
    operations, an invariant or a log had shown the failure, and has to be valid now.
    """
    from labrys.checkers.run import evidence as _evidence
    from labrys.checkers.run.availability import Availability
    from labrys.checkers.run.coverage import FaultCoverage
    from labrys.checkers.run.stats import Stats

    accepted = {}
    stats, coverage = results[Stats.name], results[FaultCoverage.name]
    outcomes = stats.data.get("main", {})
    planned = len(spec.operations or ())
    is_sent = sum(outcomes.values()) >= planned
    if stats.verdict is Verdict.UNKNOWN and is_sent:
        counts = ", ".join(f"{count} {outcome}" for outcome, count in outcomes.items())
        accepted[Stats.name] = f"sent {counted(planned, 'operation')}, as planned: {counts}"
    main, found = next(iter(results.items()))
    after = results[Availability.name].data
    is_read_again = "recovery_s" in after and not after["never_read_again"]
    if planned and is_sent and is_read_again and found.is_vacuous:
        accepted[main] = f"nothing is wrong after {counted(planned, 'operation')}, as planned"
    kinds = coverage.data.get("kinds", {})
    faults = Counter(fault.kind for fault in spec.fault_plan)
    if coverage.verdict is Verdict.UNKNOWN and all(
        kinds[kind]["applied"] >= count for kind, count in faults.items()
    ):
        accepted[FaultCoverage.name] = f"applied {counted(faults.total(), 'fault')}, as planned"
    if not planned and not stats.data.get("phases") and not spec.no_invariants:
        for name in (main_checker(spec).name, Availability.name):
            if results[name].verdict is Verdict.UNKNOWN:
                accepted[name] = "no operations, as planned"
    if spec.follow_leader and is_read_again:
        results = results | {_evidence.NAME: _evidence.with_followers(results[_evidence.NAME])}
    return results | {
        name: CheckResult(Verdict.VALID, summary, data=results[name].data)
        for name, summary in accepted.items()
    }


def judge_history(main: DataChecker, history: History, budget: Limits) -> dict[str, CheckResult]:
    """Check a history without a run by the single checker for its model."""
    return _judge([main], history, Evidence(limits=budget, spread=spread))


def judge_test(
    spec: "Spec",
    main: DataChecker,
    history: History,
    *,
    logs: Mapping[str, Sequence[str]],
    budget: Limits,
    faults: Sequence[FaultEvent] = (),
    started_at: datetime | None = None,
    end_states: Mapping[str, Mapping[str, Any] | None] | None = None,
    not_recovered: "NotRecovered | None" = None,
    recorded: "Recorded | None" = None,
) -> dict[str, CheckResult]:
    """Check a test that injected its faults itself, so without the checkers of load and faults.

    Its history by `main`, if there are client operations; and the nodes as in every run.
    """
    from labrys.checkers.run import evidence as _evidence
    from labrys.checkers.run import liveness as _liveness
    from labrys.checkers.run.agreement import Agreement
    from labrys.checkers.run.availability import Availability
    from labrys.control.judging._rules.simulation import with_simulation
    from labrys.control.systems.registry import find_system

    evidence = Evidence(
        faults=faults, logs=logs, end_states=end_states or {}, limits=budget, spread=spread
    )
    checkers: list[Checker] = [main, *_also_checked(spec)] if history.operations else []
    checkers += [
        checker
        for checker in find_system(spec.system).checkers()
        if checker.name != Agreement.name or len(evidence.end_states) > 1
    ]
    checkers += find_system(spec.system)._checkers_with(spec.system_options)
    checkers += _called_for(evidence, checkers)
    if spec.availability is not None:
        checkers.append(Availability(spec._least_ok))
    checkers = _named([*checkers, _evidence.Collector(recorded or _evidence.Recorded(), None)])
    results = _judge(checkers, history, evidence)
    if not_recovered is not None:
        results[_liveness.NAME] = _liveness.judge_recovery(not_recovered, faults)
    results = with_simulation(results, logs)
    results[_evidence.NAME] = _evidence.completed(results, _of_history(checkers))
    return _with_faults(results, history, faults, logs, started_at)


def _called_for(evidence: Evidence, checkers: Sequence[Checker]) -> list[Checker]:
    """Return the checkers for what the nodes left behind, if they are not among `checkers`."""
    from labrys.checkers.run._logs.by_role import OfNodes
    from labrys.checkers.run.agreement import Agreement
    from labrys.checkers.run.logs import LogPatterns
    from labrys.checkers.run.properties import Properties, has_properties

    more: list[Checker] = [LogPatterns()]
    if has_properties(evidence.logs):
        more.append(Properties())
    roles = by_role(evidence.end_states).values()
    if len(roles) == 1 and len(evidence.end_states) > 1:
        more.append(Agreement())
    more = [one for one in more if not any(isinstance(each, type(one)) for each in checkers)]
    if len(roles) > 1:
        more += [OfNodes(Agreement(), nodes.__contains__) for nodes in roles]
    return more


def _of_whole_run(
    spec: "Spec", not_recovered: "NotRecovered | None", recorded: "Recorded | None"
) -> list[Checker]:
    """Return the checkers of liveness and of the evidence."""
    from labrys.checkers.run.evidence import Collector, Recorded
    from labrys.checkers.run.liveness import Liveness
    from labrys.control.systems.registry import find_system, find_workload

    is_read = find_workload(spec.workload, spec.system).has_no_effect
    liveness = Liveness(
        spec.node_names,
        is_read,
        pause_max_s=spec.op_timeout + _PAUSE_MAX_S,
        progress_within_s=spec.progress_within or find_system(spec.system).progress_within_s,
        not_recovered=not_recovered,
        _roles=[*by_role(spec.node_names).values()],
    )
    return [liveness, Collector(recorded or Recorded(), is_read, spec._client_nodes)]


def _named(checkers: Sequence[Checker]) -> list[Checker]:
    """Return the checkers with names of their own; the first, and those of labrys, keep theirs."""
    from labrys.control.judging._names import uniquely_named

    ours = {each.name: each for each in reversed(checkers) if _is_of_run(each)}
    return uniquely_named(checkers, {**ours, checkers[0].name: checkers[0]}.values())


def _of_history(checkers: Sequence[Checker]) -> list[str]:
    """Return the names of the checkers that judge the clients' operations."""
    return [checker.name for checker in checkers if not _is_of_run(checker)]


def _is_of_run(checker: Checker) -> bool:
    """Whether it is one of labrys that takes figures, or looks at faults, logs or end states."""
    return type(checker).__module__.startswith("labrys.checkers.run.")


def _with_faults(
    results: dict[str, CheckResult],
    history: History,
    faults: Sequence[FaultEvent],
    logs: Mapping[str, Sequence[str]],
    started_at: datetime | None,
    losses: "Sequence[PowerLoss]" = (),
) -> dict[str, CheckResult]:
    """Add to each finding the faults that were in force at its time, and the evidence for it."""
    from labrys.control.judging._rules.finding_evidence import with_evidence
    from labrys.control.judging.in_force import with_faults
    from labrys.control.judging.when_lost import with_time_of_loss
    from labrys.control.store.log_times import bends
    from labrys.control.store.run_files import line_times

    @lru_cache(maxsize=1)
    def times(node: str) -> list[int | None]:
        return line_times(logs.get(node, ()), started_at, bends(faults, node))

    def line_time(node: str, line: int) -> int | None:
        return times(node)[line - 1]

    results = with_evidence(results, history, faults, logs, losses, line_time)
    return with_time_of_loss(with_faults(results, history, faults, line_time), history, faults)


def ended_early(
    checkers: dict[str, CheckResult], main: DataChecker, *, was_read: bool = False
) -> dict[str, CheckResult]:
    """Say of each check that saw too little that the run ended at its first violation.

    What the final reads could still have found is not lost, unless it `was_read` all the same.
    """
    hint = "the run ended at its first violation; to continue: --to-the-end"
    results = _with_hint(checkers, hint)
    found = results[main.name]
    if found.verdict is Verdict.INVALID and not was_read:
        certain = tuple(filter(main.is_final, found.findings)) or found.findings
        if any(finding.kind in (LOST, MISSING) for finding in certain):
            # A node that is cut off may answer last, and the others have it.
            stale = f"what is lost here may only be missing in stale reads: {hint}"
            found = msgspec.structs.replace(
                found, hint="; ".join(filter(None, (found.hint, stale)))
            )
        results[main.name] = msgspec.structs.replace(found, findings=certain)
    return results


def _has_violation(results: Mapping[str, CheckResult]) -> bool:
    """Whether the simulation reported a broken invariant, which ends a run at once."""
    return any(one.kind == VIOLATION for result in results.values() for one in result.findings)


def _with_hint(results: Mapping[str, CheckResult], hint: str) -> dict[str, CheckResult]:
    """Say `hint` of each check that saw too little."""
    return {
        name: msgspec.structs.replace(result, hint=hint)
        if result.verdict is Verdict.UNKNOWN
        else result
        for name, result in results.items()
    }


def _judge(
    checkers: Sequence[Checker], history: History, evidence: Evidence
) -> dict[str, CheckResult]:
    with no_collection():
        return {checker.name: _run_in_time(checker, history, evidence) for checker in checkers}


def _run_in_time(checker: Checker, history: History, evidence: Evidence) -> CheckResult:
    """Run a checker; at the time limit it is unknown, and what the others have found stands."""
    limits = evidence.limits
    if limits.clock is None:
        return run_checker(checker, history, evidence)
    used_s = 0.0 if limits.started_at is None else limits.clock() - limits.started_at
    try:
        with deadline(limits.seconds - used_s):
            return run_checker(checker, history, evidence)
    except _Overdue:
        return out_of_time(limits.seconds)


def main_checker(spec: "Spec", model: str | None = None) -> DataChecker:
    """Return the checker of the clients' history of a test: of its workload, or of this `model`.

    Raises UsageError for an unknown model.
    """
    if model is not None:
        try:
            return checker_for(model)
        except ValueError as error:
            raise UsageError(f"model: {error}") from error
    workload, options = _workload_of(spec)
    return workload.checker(options)


def _also_checked(spec: "Spec") -> Sequence[Checker]:
    workload, options = _workload_of(spec)
    return workload.also_checked(options)


def _workload_of(spec: "Spec") -> "tuple[Workload[Any], Any]":
    """Return the workload of a test, and its options."""
    from labrys.control.systems.registry import find_workload
    from labrys.workloads.workload import parse_options

    workload = find_workload(spec.workload, spec.system)
    return workload, parse_options(workload, spec.workload_options, concurrency=spec.concurrency)


def checkers_of(spec: "Spec") -> list[Checker]:
    """Return all checkers of a test, the main one first."""
    from labrys.checkers.run.availability import Availability
    from labrys.checkers.run.coverage import FaultCoverage
    from labrys.checkers.run.errors import UnhandledErrors
    from labrys.checkers.run.perf import Perf
    from labrys.checkers.run.stats import Stats
    from labrys.control.systems.registry import find_system

    return [
        main_checker(spec),
        *_also_checked(spec),
        Stats(),
        FaultCoverage(),
        Availability(spec._least_ok),
        *find_system(spec.system)._checkers_with(spec.system_options),
        *(() if spec.no_invariants else find_system(spec.system).checkers()),
        UnhandledErrors(),
        Perf(),
    ]
