"""Who led at each moment of a simulated run, for the story of a shrunk test."""

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from datetime import datetime
from typing import Final

from labrys.checkers.fault import FaultEvent, FaultStage
from labrys.checkers.logs.raftkv_lines import raftkv_says
from labrys.checkers.support.fault_effects import effects_of
from labrys.control.nemesis.faults.restart import ROLLING
from labrys.control.store.files.roles import LEADER, RoleChange

_ROLE: Final = re.compile(r"role=(\S+) term=(\d+)")


def raftkv_roles(logs: Mapping[str, Sequence[str]], zero: datetime) -> Iterator[RoleChange]:
    """Yield the roles in the logs of labrys's own store, which has no `roles.jsonl`."""
    for node, lines in logs.items():
        for line in lines:
            found = _ROLE.match(raftkv_says(line))
            if found or " event=boot " in line:
                at = datetime.fromisoformat(line.partition(" ")[0]) - zero
                role, term = (found[1], int(found[2])) if found else (None, None)
                yield RoleChange(round(at.total_seconds() * 1e9), node, role, term)


class Leaders:
    """The leaders of one run."""

    def __init__(self, changes: Iterable[RoleChange], faults: Sequence[FaultEvent] = ()) -> None:
        applied_ns = {each.id: each.time for each in faults if each.stage is FaultStage.APPLIED}
        self._applied_ns = applied_ns
        changes = [*changes]
        groups = dict.fromkeys(change.group for change in changes)
        ends = [
            RoleChange(applied_ns[each.id], node, group=group)
            for each in faults
            if each.stage is FaultStage.PLANNED and each.id in applied_ns and _ends_role(each)
            for node in each.targets
            for group in groups
        ]
        self._changes = sorted([*changes, *ends], key=lambda change: change.time)

    def events(self) -> Iterator[tuple[float, str]]:
        """Yield each time in seconds at which a node became leader or stepped down, with words."""
        terms: dict[tuple[str, str | None], int | None] = {}
        for change in self._changes:
            node, at_s, replica = change.node, change.time / 1e9, (change.node, change.group)
            if change.role == LEADER:
                if replica not in terms or terms[replica] != change.term:
                    verb = "reports that it leads" if change.is_asked else "becomes leader"
                    yield at_s, f"{node} {verb}{_in_term(change)}"
                terms[replica] = change.term
            elif replica in terms:
                del terms[replica]
                if change.role is not None:
                    yield at_s, f"{node} steps down to {change.role}{_in_term(change)}"

    def before(self, time_ns: int, fault: int | None = None) -> str:
        """Say who led just before a moment, or a fault. The text is empty if no node ever did."""
        if fault is not None:
            time_ns = min(time_ns, self._applied_ns.get(fault, time_ns))
        if not any(change.role == LEADER for change in self._changes):
            return ""
        last = {(it.node, it.group): it for it in self._changes if it.time < time_ns}
        leading = [change for change in last.values() if change.role == LEADER]
        leading.sort(key=lambda change: -change.time)
        told = " and ".join(f"{each.node} leads{_in_term(each)}" for each in leading)
        return told or "no node leads"


def _ends_role(planned: FaultEvent) -> bool:
    """Whether the targets are down once a fault is applied. They may not have logged that."""
    return effects_of(planned).keeps_process_down and planned.plan.get("mode") != ROLLING


def _in_term(change: RoleChange) -> str:
    term = "" if change.term is None else f" in term {change.term}"
    return term if change.group is None else f"{term} (group {change.group})"
