"""What shrinking has to know about the run of a marked client."""

from collections.abc import Callable

from labrys.checkers.history import FINAL, History
from labrys.checkers.long.events import Events, events_of
from labrys.checkers.promises.promise import WRITES, Kind, Promise
from labrys.checkers.support.final_phases import FINAL_WRITES
from labrys.checkers.verdict import Finding
from labrys.checkers.wording import ended
from labrys.control.scenario.scenario import Scenario
from labrys.control.scenario.stored import spec_of
from labrys.control.store.run_directory import RunDirectory


def promise_of(run: RunDirectory) -> Promise | None:
    """Return the promise of a run, or None if it has another kind of workload."""
    return Scenario(spec_of(run)).declared.promise


def needed_calls(promise: Promise, history: History, finding: Finding) -> set[int]:
    """Return the call that broke the promise, and the creation of each object that is involved.

    A finding also names the calls that led up to it, but most of them can usually be removed.
    """
    named = [each for each in history.operations if each.call in finding.ops]
    broken = {each.call for each in named if finding.moment in (None, ended(each).index)}
    keys = {each.key for each in named}
    creates = {method.name for method in promise.of_kind(Kind.CREATES)}
    return broken | {op.call for op in history.operations if op.f in creates and op.key in keys}


def phases_of(promise: Promise | None, history: History | Events) -> Callable[[int], str]:
    """Return a function that gives the phase of a call.

    The final phase of a promise includes its final writes, which other workloads mark as a phase.
    """
    writes = {method.name for method in promise.of_kind(*WRITES)} if promise else set()
    final = events_of(history).of_phase(FINAL) if writes else ()
    first = next((each.call for each in final if each.f in writes), None)
    if first is None:
        return history.phases.of
    return lambda call: FINAL_WRITES if call >= first else history.phases.of(call)
