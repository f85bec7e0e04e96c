"""What the faults in a ledger were meant to do."""

from collections.abc import Sequence
from typing import Final

from labrys.checkers.fault import FaultEvent
from labrys.checkers.fault_kinds import FaultKind, fault_kind

ENDED_BY: Final = "ended_by"
"""In the evidence from a node: the kind of fault that has ended this one there before its undo."""
COMMAND: Final = "command"
"""The field of a plan which says that the fault was sent among the writes."""


def effects_of(event: FaultEvent) -> FaultKind:
    """Return the row of the fault to which an event of the ledger belongs."""
    return fault_kind(event.kind, is_own=event.shadows_built_in)


def without_commands(faults: Sequence[FaultEvent]) -> list[FaultEvent]:
    """Leave out the commands. They only send requests, and so excuse nothing else."""
    last = {event.id: event.is_command for event in faults if event.is_command is not None}
    return [event for event in faults if not last.get(event.id)]


def losing_requests(faults: Sequence[FaultEvent]) -> list[FaultEvent]:
    """Return the faults during which even a correct store may never answer a request."""
    slow_disks = {one.id for one in faults if one.kind == "disk" and one.plan.get("mode") == "slow"}
    return [
        event
        for event in without_commands(faults)
        if not (effects_of(event).only_slows or event.id in slow_disks)
    ]
