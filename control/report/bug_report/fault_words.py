"""Tells a reader how to begin and end a fault."""

from collections.abc import Mapping, Sequence
from typing import Any, Final

from labrys.checkers.fault import FaultStage, event_text
from labrys.checkers.fault_kinds import KINDS, Instructions, fault_kind
from labrys.control.report.bug_report.markup import code, names, seconds
from labrys.control.report.bug_report.roles import Roles
from labrys.control.report.bug_report.selection import Fault
from labrys.control.report.labels import plan_text

_TIMING: Final = ("at", "within_s", "matching", "after_s", "seed", "targets", "role", "move")


def beginning(fault: Fault, roles: Roles, nodes: Sequence[str]) -> str:
    """Return the sentences that follow the time at which a fault begins."""
    words, plan = _words_of(fault), fault.planned.plan
    text = _filled(words.begin, fault, roles)
    if words is KINDS["partition"].instructions and isinstance(plan.get("grudge"), Mapping):
        text = _partition(plan["grudge"], roles, nodes) or text
        if plan.get("rejects"):
            text += ', so that connecting fails with "No route to host"'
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


def _words_of(fault: Fault) -> Instructions:
    kind = fault_kind(fault.planned.kind, is_own=fault.planned.shadows_built_in)
    return kind.instructions_by_mode.get(str(fault.planned.plan.get("mode")), kind.instructions)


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
