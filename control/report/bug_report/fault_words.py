"""Tells a reader how to begin and end a fault."""

from collections.abc import Mapping, Sequence
from typing import Any, Final, NamedTuple

from labrys.checkers.fault import FaultStage, event_text
from labrys.control.report.bug_report.markup import code, names, seconds
from labrys.control.report.bug_report.roles import Roles
from labrys.control.report.bug_report.selection import Fault
from labrys.control.report.labels import plan_text


class _Words(NamedTuple):
    begin: str
    end: str = "end the {kind} fault that began at {began}"
    """Empty if there is nothing to undo."""
    hint: str = ""
    has_details: bool = True


_START_AGAIN: Final = "start {who} again on the same data"
_RESUME: Final = "resume {who} with SIGCONT"
_BY_KIND: Final = {
    "kill": _Words("kill {who} with SIGKILL (`kill -9`)", _START_AGAIN, has_details=False),
    "restart": _Words("stop {who} with SIGTERM", _START_AGAIN, has_details=False),
    "restart:rolling": _Words("restart {who} with SIGTERM, one node at a time", "", "", False),
    "power": _Words(
        "cut the power of {who}, so that data which was not flushed can be lost",
        _START_AGAIN,
        "A kill is not enough; reset a virtual machine instead.",
        has_details=False,
    ),
    "restart-storm": _Words(
        "kill and restart {who} repeatedly",
        "let {who} run",
        "Outside of a container, run the start command in a loop.",
    ),
    "oom": _Words("make {who} run out of memory", _START_AGAIN),
    "upgrade": _Words("upgrade {who}, one node at a time"),
    "corrupt": _Words(
        "kill {who}, damage the data files, and start the program again",
        "replace any node that has refused to start",
    ),
    "disk": _Words("impair the disk of {who}", "repair the disk of {who}"),
    "pause": _Words("pause {who} with SIGSTOP", _RESUME, has_details=False),
    "freeze": _Words("pause all processes of {who} with SIGSTOP", _RESUME, has_details=False),
    "partition": _Words("cut off {who}", "heal the partition that began at {began}"),
    "flap": _Words("cut off and reconnect {who} repeatedly"),
    "loss": _Words("drop some of the packets to {who}"),
    "reset": _Words("reset the connections of {who} to the other nodes", ""),
    "silence": _Words("drop all packets of one connection of {who} to another node", ""),
    "answers": _Words("hold back the responses of {who}"),
    "answers:cut": _Words("cut the responses of {who} short"),
    "duplicate": _Words("duplicate messages to {who}"),
    "reorder": _Words("reorder messages to {who}"),
    "leadership": _Words("transfer the leadership to {who}", ""),
    "membership": _Words("remove {who} from the cluster", "add the removed nodes again"),
    "age": _Words("let time pass", ""),
    "clock": _Words(
        "change the clock of {who}",
        "reset the clock of {who}",
        "libfaketime can do that for a single process.",
    ),
    "delay": _Words("delay the packets to {who}"),
    "bandwidth": _Words("limit the bandwidth to {who}"),
    "fragment": _Words("split the TCP data of {who} into small pieces"),
    "slow-cpu": _Words("slow down the CPU of {who}"),
}
_OWN: Final = _Words("cause the test's own fault {kind} on {who}")
_TIMING: Final = ("at", "within_s", "matching", "after_s", "seed", "targets", "role", "move")


def beginning(fault: Fault, roles: Roles, nodes: Sequence[str]) -> str:
    """Return the sentences that follow the time at which a fault begins."""
    words, plan = _words_of(fault), fault.planned.plan
    text = _filled(words.begin, fault, roles)
    if words is _BY_KIND["partition"] and isinstance(plan.get("grudge"), Mapping):
        text = _partition(plan["grudge"], roles, nodes) or text
    elif words.has_details:
        details = [f"{node} {done}" for node, done in fault.done.items()]
        details.append(plan_text({n: it for n, it in plan.items() if n not in _TIMING}, nodes))
        if listed := ", ".join(map(code, filter(None, details))):
            text += f": {listed}"
    at = fault.applied.at
    when = f"In the test, this happened {code(event_text(at))}." if "place" in at else ""
    if fault.applied.stage is not FaultStage.APPLIED:
        when = "The test could not confirm that this fault took effect."
    return " ".join(filter(None, [f"{text}.", words.hint, when]))


def has_ending(fault: Fault) -> bool:
    """Whether the reader has to undo a fault."""
    return fault.undone_ns is not None and bool(_words_of(fault).end)


def ending(fault: Fault, roles: Roles) -> str:
    """Return the sentence that follows the time at which a fault ends."""
    return f"{_filled(_words_of(fault).end, fault, roles)}."


def _words_of(fault: Fault) -> _Words:
    kind, mode = fault.planned.kind, fault.planned.plan.get("mode")
    words = _BY_KIND.get(f"{kind}:{mode}") or _BY_KIND.get(kind, _OWN)
    return _OWN if fault.planned.shadows_built_in else words


def _filled(text: str, fault: Fault, roles: Roles) -> str:
    who = roles.words(fault.planned.targets) or "the nodes"
    return text.format(who=who, kind=names([fault.planned.kind]), began=seconds(fault.applied.time))


def _partition(grudge: Mapping[str, Any], roles: Roles, nodes: Sequence[str]) -> str:
    """Describe each cut once, and name its smaller side first."""
    cut = {(str(source), node) for node, sources in grudge.items() for source in sources or ()}
    both = {link for link in cut if link[::-1] in cut}
    parts = []
    for links, text in (
        (both, "cut off {} from {}"),
        (cut - both, "drop the packets from {} to {}"),
    ):
        while True:
            ends = {node: [each for each in nodes if (node, each) in links] for node in nodes}
            if not (others := max(ends.values(), key=len, default=None)):
                break
            side = [node for node in nodes if ends[node] == others]
            parts.append(text.format(roles.words(side), roles.words(others)))
            links.difference_update(*({(a, b), (b, a)} for a in side for b in others))
    return "; ".join(parts)
