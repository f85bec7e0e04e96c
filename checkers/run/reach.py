"""Notices when the tested code ran in the clients, where no fault reaches it."""

from bisect import bisect_left
from collections.abc import Collection, Iterable, Iterator
from typing import Final

from labrys.checkers.checker import Evidence
from labrys.checkers.fault import FaultEvent, FaultStage
from labrys.checkers.history import OK, Operation
from labrys.checkers.logs.marks import NO_CONTACT
from labrys.checkers.run.errors import is_answer
from labrys.checkers.support.fault_effects import ENDED_BY, effects_of

_OPERATIONS_MIN: Final = 3


class Reach:
    """Looks for operations that succeeded without the nodes."""

    def __init__(self, nodes: Collection[str], evidence: Evidence) -> None:
        self._logs = evidence.logs
        self._spans = sorted(_times_without_nodes(nodes, evidence.faults))
        self._successes = dict.fromkeys(self._spans, 0)
        self._has_operations = self._has_unanswered = False

    def see(self, operation: Operation) -> None:
        """Take one more operation."""
        self._has_operations, end = True, operation.completion
        if end is None or end.type is not OK:
            self._has_unanswered = self._has_unanswered or end is None or not is_answer(end)
        elif self._spans and (place := bisect_left(self._spans, (operation.invoke.time, 0))):
            span = self._spans[place - 1]
            self._successes[span] += end.time < span[1]

    def why_none(self) -> str | None:
        """Return what shows that the clients do not depend on the nodes, if anything does."""
        if self._has_unanswered or not self._has_operations:
            return None
        if any(NO_CONTACT in line for log in self._logs.values() for line in log[-3:]):
            return "no client contacted a node"
        for count in self._successes.values():
            if count >= _OPERATIONS_MIN:
                return f"{count} operations succeeded while all nodes were down"
        return None


def _times_without_nodes(
    nodes: Collection[str], faults: Iterable[FaultEvent]
) -> Iterator[tuple[int, int]]:
    """Yield the first half of each fault that stopped all nodes. In the second they may start."""
    began_ns = dict[int, int]()
    for event in faults:
        is_total = (
            effects_of(event).halts_node and event.took_effect and {*nodes} <= {*event.targets}
        )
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
