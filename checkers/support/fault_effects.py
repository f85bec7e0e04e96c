"""What each kind of fault does. Code that depends on an effect reads this table."""

from collections.abc import Mapping, Sequence
from typing import Final, NamedTuple

from labrys.checkers.fault import FaultEvent

ENDED_BY: Final = "ended_by"
"""In the evidence from a node: the kind of fault that has ended this one there before its undo."""
COMMAND: Final = "command"
"""The field of a plan which says that the fault was sent among the writes."""


class Effects(NamedTuple):
    """What a kind of fault is meant to do to its targets. The evidence says whether it did."""

    noun: str
    """The fault in a headline, as in "This needs a kill of n1"."""
    ends_process: bool
    halts_node: bool
    """Whether the program does nothing at all until the fault is undone."""
    cuts_connections: bool
    """Whether connections between nodes break, even between nodes that are not targets."""
    harms_files: bool
    only_slows: bool
    """Whether it only changes the timing, and loses neither messages nor state."""

    @property
    def keeps_process_down(self) -> bool:
        """Whether the process ends once, and is started once more."""
        return self.ends_process and self.halts_node


_X, _O = True, False
# fmt: off
EFFECTS: Final[Mapping[str, Effects]] = {
    #                                                     ends halts cuts files slows
    "kill":          Effects("a kill",                     _X,  _X,  _O,  _O,  _O),
    "restart":       Effects("a graceful restart",         _X,  _X,  _O,  _O,  _O),
    "power":         Effects("a power failure",            _X,  _X,  _O,  _X,  _O),
    "restart-storm": Effects("a restart storm",            _X,  _O,  _O,  _O,  _O),
    "oom":           Effects("an out-of-memory kill",      _X,  _O,  _O,  _O,  _O),
    "upgrade":       Effects("an upgrade",                 _X,  _O,  _O,  _O,  _O),
    "corrupt":       Effects("damage to the files",        _X,  _O,  _O,  _X,  _O),
    "disk":          Effects("a disk fault",               _O,  _O,  _O,  _X,  _O),
    "pause":         Effects("a pause",                    _O,  _X,  _O,  _O,  _O),
    "freeze":        Effects("a freeze",                   _O,  _X,  _O,  _O,  _O),
    "partition":     Effects("a partition",                _O,  _O,  _X,  _O,  _O),
    "flap":          Effects("a flapping link",            _O,  _O,  _X,  _O,  _O),
    "loss":          Effects("packet loss",                _O,  _O,  _X,  _O,  _O),
    "reset":         Effects("a connection reset",         _O,  _O,  _X,  _O,  _O),
    "silence":       Effects("a silent connection",        _O,  _O,  _X,  _O,  _O),
    "answers":       Effects("a lost or late response",    _O,  _O,  _O,  _O,  _O),
    "duplicate":     Effects("duplicated messages",        _O,  _O,  _O,  _O,  _O),
    "reorder":       Effects("reordered messages",         _O,  _O,  _O,  _O,  _O),
    "leadership":    Effects("a leadership transfer",      _O,  _O,  _O,  _O,  _O),
    "membership":    Effects("a membership change",        _O,  _O,  _O,  _O,  _O),
    "age":           Effects("the passing of time",        _O,  _O,  _O,  _O,  _O),
    "clock":         Effects("a clock fault",              _O,  _O,  _O,  _O,  _X),
    "delay":         Effects("a network delay",            _O,  _O,  _O,  _O,  _X),
    "bandwidth":     Effects("a bandwidth limit",          _O,  _O,  _O,  _O,  _X),
    "fragment":      Effects("fragmented messages",        _O,  _O,  _O,  _O,  _X),
    "slow-cpu":      Effects("a CPU slowdown",             _O,  _O,  _O,  _O,  _X),
}
# fmt: on
"""A row for each built-in kind of fault."""


def effects_of(event: FaultEvent) -> Effects:
    """Return the effects of the fault to which an event of the ledger belongs."""
    return effects_of_kind(event.kind, is_own=event.shadows_built_in)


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


def effects_of_kind(kind: str, *, is_own: bool = False) -> Effects:
    """Return the effects of a kind. Nothing is known about a user's fault, whatever its name."""
    if is_own or kind not in EFFECTS:
        return Effects(f"the fault {kind}", _O, _O, _O, _O, _O)
    return EFFECTS[kind]
