"""One row of facts for each built-in kind of fault.

Code that treats kinds differently reads a field of `FaultKind` instead of listing kinds. The table
is here because stored runs are judged by it. It imports no fault: the class that injects a kind is
in the module of the same name in `control/nemesis/faults/`.
"""

from collections.abc import Mapping
from typing import Any, Final

import msgspec


class Instructions(msgspec.Struct, frozen=True):
    """How a bug report tells its reader to cause a fault by hand."""

    begin: str
    end: str = "end the {kind} fault that began at {began}"
    """Empty if there is nothing to undo."""
    hint: str = ""
    has_details: bool = True
    """Whether the values of the plan follow."""


class FaultKind(msgspec.Struct, frozen=True):
    """The facts about one kind of fault. The defaults suit a fault of which little is known."""

    name: str
    noun: str
    """The fault in a headline, as in "This needs a kill of n1"."""
    instructions: Instructions

    # What it is meant to do to its targets. The evidence of a run says whether it did.
    ends_process: bool = False
    halts_node: bool = False
    """Whether the program does nothing at all until the fault is undone."""
    cuts_connections: bool = False
    """Whether connections between nodes break, even between nodes that are not targets."""
    harms_files: bool = False
    only_slows: bool = False
    """Whether it only changes the timing, and loses neither messages nor state."""
    stalls_callers: bool = False
    """Whether requests hang, so that it matters most if it outlasts their timeouts."""
    is_permanent: bool = False
    """Whether its effect remains after the undo, until the program itself gives up waiting."""
    is_routine: bool = False
    """Whether it is a part of normal operation, and not a failure."""

    # Where it can be injected.
    is_in_all: bool = True
    """Whether `--faults all` and hunts include it, if the system and the environment allow it."""
    needs_setting: bool = False
    """Whether it has an option without a default, so that `--faults all` can only mention it."""
    needs_router: bool = False
    """Whether it works only on messages that labrys carries itself."""
    needs_signals: bool = False
    """Whether the program's signal handlers must run, as they do only on the native kernel."""
    stays_in_role: bool = False
    """Whether it treats the nodes of one role as the whole cluster."""
    is_passive: bool = False
    """Whether simulated nodes notice nothing of it until a fault begins."""

    # When it is injected.
    can_wait: bool = False
    """Whether it can wait for an event. Other plans may use the same fields in their own way."""
    waits_by_default: bool = False
    """Whether labrys chooses events for it, unless its options name some."""
    lateness: int = 0
    """An application's episodes are sorted by this. A kind comes late if it adds little to pauses
    and kills, or if its effect can outlast its episode."""

    # How experiments treat it.
    cause_rank: int | None = None
    """Of several kinds that show a bug, the one with the lowest rank names it. A failure's name
    depends on this order, and users store those names."""
    is_usual: bool = False
    """Whether every system meets it, so that experiments try it in the place of other kinds."""
    swap_options: Mapping[str, Any] = {}
    """Its options in the place of another kind."""
    at_other_end: str | None = None
    """For a fault of a connection: the fault of a dependency that looks the same to its caller."""

    # More words.
    names_targets: bool = True
    """Whether a headline names its targets after the `noun`."""
    phrases: Mapping[str | None, str] = {}
    """By mode, or None without one: the active fault on some nodes, if its name says too little."""
    instructions_by_mode: Mapping[str, Instructions] = {}
    simulated_mechanism: str | None = None
    """How the simulator applies it, if the words of its class do not fit there."""
    simulated_undo: str | None = None

    @property
    def keeps_process_down(self) -> bool:
        """Whether the process ends once, and is started once more."""
        return self.ends_process and self.halts_node


_START_AGAIN: Final = "start {who} again on the same data"
_RESUME: Final = "resume {who} with SIGCONT"
_SIMULATED_END: Final = "the process ends; only raftkv also loses its unflushed writes"

_ROWS: Final = (
    FaultKind(
        "partition",
        "a partition",
        Instructions("cut off {who}", "heal the partition that began at {began}"),
        cuts_connections=True,
        stalls_callers=True,
        is_passive=True,
        can_wait=True,
        cause_rank=5,
        is_usual=True,
        at_other_end="pause",
        names_targets=False,
        simulated_mechanism="dropping packets",
        simulated_undo="delivering packets again",
    ),
    FaultKind(
        "flap",
        "a flapping link",
        Instructions("cut off and reconnect {who} repeatedly"),
        cuts_connections=True,
        cause_rank=14,
        at_other_end="pause",
        simulated_mechanism="dropping packets intermittently",
        simulated_undo="delivering packets again",
    ),
    FaultKind(
        "reset",
        "a connection reset",
        Instructions("reset the connections of {who} to the other nodes", end=""),
        cuts_connections=True,
        is_passive=True,
        can_wait=True,
        waits_by_default=True,
        cause_rank=6,
        is_usual=True,
        at_other_end="kill",
        simulated_mechanism="resetting connections",
    ),
    FaultKind(
        "loss",
        "packet loss",
        Instructions("drop some of the packets to {who}"),
        cuts_connections=True,
        is_passive=True,
        can_wait=True,
        cause_rank=13,
        at_other_end="pause",
        simulated_mechanism="losing and retransmitting packets",
        simulated_undo="ending the packet loss",
    ),
    FaultKind(
        "delay",
        "a network delay",
        Instructions("delay the packets to {who}"),
        only_slows=True,
        is_passive=True,
        can_wait=True,
        cause_rank=12,
        at_other_end="pause",
        simulated_mechanism="delaying packets",
        simulated_undo="removing the delay",
    ),
    FaultKind(
        "bandwidth",
        "a bandwidth limit",
        Instructions("limit the bandwidth to {who}"),
        only_slows=True,
        can_wait=True,
        at_other_end="pause",
        simulated_mechanism="queueing packets on a link with limited bandwidth",
        simulated_undo="removing the limit",
    ),
    FaultKind(
        "kill",
        "a kill",
        Instructions("kill {who} with SIGKILL (`kill -9`)", _START_AGAIN, has_details=False),
        ends_process=True,
        halts_node=True,
        is_passive=True,
        can_wait=True,
        waits_by_default=True,
        cause_rank=1,
        is_usual=True,
        simulated_mechanism=_SIMULATED_END,
    ),
    FaultKind(
        "restart-storm",
        "a restart storm",
        Instructions(
            "kill and restart {who} repeatedly",
            "let {who} run",
            "Outside of a container, run the start command in a loop.",
        ),
        ends_process=True,
        lateness=3,
        phrases={None: "{} restarting repeatedly"},
        simulated_mechanism=f"{_SIMULATED_END}, many times",
    ),
    FaultKind(
        "pause",
        "a pause",
        Instructions("pause {who} with SIGSTOP", _RESUME, has_details=False),
        halts_node=True,
        stalls_callers=True,
        is_passive=True,
        can_wait=True,
        waits_by_default=True,
        cause_rank=4,
        is_usual=True,
        simulated_mechanism="the process does not run",
        simulated_undo="continuing it",
    ),
    FaultKind(
        "slow-cpu",
        "a CPU slowdown",
        Instructions("slow down the CPU of {who}"),
        only_slows=True,
        simulated_mechanism="a simulated CPU quota",
        simulated_undo="removing the quota",
    ),
    FaultKind(
        "oom",
        "an out-of-memory kill",
        Instructions("make {who} run out of memory", _START_AGAIN),
        ends_process=True,
        lateness=2,
        simulated_mechanism="a process that exhausts the node's memory",
    ),
    FaultKind(
        "freeze",
        "a freeze",
        Instructions("pause all processes of {who} with SIGSTOP", _RESUME, has_details=False),
        halts_node=True,
        lateness=1,
        simulated_mechanism="the machine does not run",
        simulated_undo="continuing it",
    ),
    FaultKind(
        "clock",
        "a clock fault",
        Instructions(
            "change the clock of {who}",
            "reset the clock of {who}",
            "libfaketime can do that for a single process.",
        ),
        only_slows=True,
        is_passive=True,
        can_wait=True,
        lateness=6,
        cause_rank=10,
        simulated_mechanism="the machine has its own clock",
        simulated_undo="correcting the clocks",
    ),
    FaultKind(
        "disk",
        "a disk fault",
        Instructions("impair the disk of {who}", "repair the disk of {who}"),
        harms_files=True,
        is_passive=True,
        can_wait=True,
        waits_by_default=True,
        lateness=5,
        cause_rank=9,
        is_usual=True,
        swap_options={"modes": ["error"]},
        simulated_mechanism="file operations that fail or wait",
    ),
    FaultKind(
        "power",
        "a power failure",
        Instructions(
            "cut the power of {who}, so that data which was not flushed can be lost",
            _START_AGAIN,
            "A kill is not enough; reset a virtual machine instead.",
            has_details=False,
        ),
        ends_process=True,
        halts_node=True,
        harms_files=True,
        can_wait=True,
        waits_by_default=True,
        cause_rank=8,
        is_usual=True,
        swap_options={"unsynced": ["lose"]},
        phrases={None: "power failure on {}"},
        simulated_mechanism="the process and its unflushed writes are lost",
    ),
    FaultKind(
        "corrupt",
        "damage to the files",
        Instructions(
            "kill {who}, damage the data files, and start the program again",
            "replace any node that has refused to start",
        ),
        ends_process=True,
        harms_files=True,
        stays_in_role=True,
    ),
    FaultKind(
        "leadership",
        "a leadership transfer",
        Instructions("transfer the leadership to {who}", end=""),
        stays_in_role=True,
    ),
    FaultKind(
        "membership",
        "a membership change",
        Instructions("remove {who} from the cluster", "add the removed nodes again"),
        stays_in_role=True,
        phrases={"remove": "{} removed from the cluster"},
    ),
    FaultKind(
        "answers",
        "a lost or late response",
        Instructions("hold back the responses of {who}"),
        stalls_callers=True,
        is_passive=True,
        can_wait=True,
        waits_by_default=True,
        cause_rank=3,
        is_usual=True,
        instructions_by_mode={"cut": Instructions("cut the responses of {who} short")},
        simulated_mechanism="holding back responses to clients",
        simulated_undo="delivering the responses",
    ),
    FaultKind(
        "upgrade",
        "an upgrade",
        Instructions("upgrade {who}, one node at a time"),
        ends_process=True,
        needs_setting=True,
        needs_signals=True,
        stays_in_role=True,
    ),
    FaultKind(
        "silence",
        "a silent connection",
        Instructions("drop all packets of one connection of {who} to another node", end=""),
        cuts_connections=True,
        is_permanent=True,
        lateness=4,
        cause_rank=7,
        at_other_end="pause",
        phrases={None: "silent connection of {}"},
        simulated_mechanism="dropping the packets of one connection",
        simulated_undo="nothing: it stays silent",
    ),
    FaultKind(
        "restart",
        "a graceful restart",
        Instructions("stop {who} with SIGTERM", _START_AGAIN, has_details=False),
        ends_process=True,
        halts_node=True,
        is_routine=True,
        needs_signals=True,
        is_passive=True,
        can_wait=True,
        waits_by_default=True,
        cause_rank=2,
        is_usual=True,
        swap_options={"modes": ["together"]},
        phrases={"together": "graceful stop of {}", "rolling": "rolling restart of {}"},
        instructions_by_mode={
            "rolling": Instructions(
                "restart {who} with SIGTERM, one node at a time", end="", has_details=False
            )
        },
    ),
    FaultKind(
        "age",
        "the passing of time",
        Instructions("let time pass", end=""),
        is_routine=True,
        lateness=7,
        cause_rank=11,
        names_targets=False,
    ),
    FaultKind(
        "fragment",
        "fragmented messages",
        Instructions("split the TCP data of {who} into small pieces"),
        only_slows=True,
        is_routine=True,
    ),
    FaultKind(
        "duplicate",
        "duplicated messages",
        Instructions("duplicate messages to {who}"),
        is_in_all=False,
        needs_router=True,
    ),
    FaultKind(
        "reorder",
        "reordered messages",
        Instructions("reorder messages to {who}"),
        is_in_all=False,
        needs_router=True,
    ),
)

KINDS: Final[Mapping[str, FaultKind]] = {row.name: row for row in _ROWS}
"""The built-in kinds by name. The faults that a seed draws depend on their order."""

ALL: Final = [row.name for row in _ROWS if row.is_in_all]
"""What `--faults all` means, before the system and the environment have left some out."""

OF_ENVIRONMENTS: Final = tuple(row.name for row in _ROWS if not row.needs_router)
"""The kinds that an environment can offer for any system."""

ROUTINE: Final = tuple(row.name for row in _ROWS if row.is_routine)
"""The kinds that are a part of normal operation."""

PASSING_FAILURES: Final = tuple(
    row.name
    for row in _ROWS
    if row.is_in_all and not (row.is_routine or row.is_permanent or row.needs_setting)
)
"""The failures that come to an end, and that labrys can inject without being told how."""

RANKED: Final = tuple(
    name for _, name in sorted((row.cause_rank, row.name) for row in _ROWS if row.cause_rank)
)
"""The kinds that have a `cause_rank`, in that order."""

USUAL: Final = tuple(name for name in RANKED if KINDS[name].is_usual)
"""The kinds that every system meets, the most common ones first."""


def fault_kind(name: str, *, is_own: bool = False) -> FaultKind:
    """Return the row of a kind. Nothing is known about a user's fault, whatever its name."""
    if is_own or name not in KINDS:
        own = Instructions("cause the test's own fault {kind} on {who}")
        return FaultKind(name, f"the fault {name}", own, is_in_all=False)
    return KINDS[name]
