"""Does not call a run valid if the tested code ran in the clients, where no fault reaches it."""

from collections.abc import Collection, Iterable, Iterator
from typing import Final

from labrys.checkers.fault import FaultEvent, FaultStage
from labrys.checkers.logs.marks import NO_CONTACT
from labrys.checkers.promises.promise import Kind
from labrys.checkers.run.coverage import FaultCoverage
from labrys.checkers.support.fault_effects import ENDED_BY, effects_of
from labrys.checkers.verdict import Cause, CheckResult, Verdict
from labrys.control.judging.rules.facts import Facts, Results

_OPERATIONS_MIN: Final = 3
_HINT: Final = (
    "to test a library, remove `command` and `health` from the system's class; labrys then runs "
    'the marked class inside the nodes (see "A library" in `labrys docs roles`)'
)


def require_reach(results: Results, facts: Facts) -> Results:
    """Make the coverage unknown if the clients evidently do not depend on the nodes.

    Work in the background can depend on them without any request, for example through files.
    """
    coverage, promise = results.get(FaultCoverage.name), facts.promise
    has_background = promise is not None and promise.of_kind(Kind.EVENTUALLY)
    if coverage is None or not facts.spec.fault_kinds or has_background:
        return results
    if not facts.overview.count or facts.overview.unanswered_count:
        return results
    if (reason := next(_reasons(facts), None)) is None:
        return results
    summary = f"no fault can reach the tested code: {reason}"
    unknown = CheckResult(
        Verdict.UNKNOWN, summary, _HINT, data=coverage.data, cause=Cause.UNSUITABLE
    )
    return results | {FaultCoverage.name: unknown}


def _reasons(facts: Facts) -> Iterator[str]:
    if any(NO_CONTACT in line for log in facts.evidence.logs.values() for line in log[-3:]):
        yield "no client contacted a node"
    for count in facts.overview.successes_within.values():
        if count >= _OPERATIONS_MIN:
            yield f"{count} operations succeeded while all nodes were down"


def times_without_nodes(
    nodes: Collection[str], faults: Iterable[FaultEvent]
) -> Iterator[tuple[int, int]]:
    """Yield the first half of each fault that stopped all nodes. In the second they may start."""
    began_ns = dict[int, int]()
    for event in faults:
        is_total = effects_of(event).halts_node and event.bit and {*nodes} <= {*event.targets}
        is_down = all(_shows_halt(event.observed.get(node)) for node in nodes)
        if event.stage is FaultStage.EVIDENCE and is_total and is_down:
            began_ns.setdefault(event.id, event.time)
        elif event.id in began_ns and _ends_somewhere(event):
            from_ns = began_ns.pop(event.id)
            yield from_ns, (from_ns + event.time) // 2


def _ends_somewhere(event: FaultEvent) -> bool:
    return event.stage is FaultStage.UNDONE or any(
        isinstance(seen, dict) and ENDED_BY in seen for seen in event.observed.values()
    )


def _shows_halt(seen: object) -> bool:
    """Whether the evidence from one node shows that its program no longer runs."""
    match seen:
        case {"after": "dead" | "stopped"}:
            return True
        case {"processes": int(frozen_count)}:
            return frozen_count > 0
        case {"stop_s": _, **rest}:
            return "problem" not in rest  # Only a rolling restart, which starts it again, has this.
    return False
