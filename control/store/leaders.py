"""Who voted during a run, and which node was the leader when each of its faults began."""

import re
from collections import deque
from collections.abc import Iterable, Iterator, Mapping, Sequence
from datetime import datetime
from pathlib import Path
from typing import Final

from labrys.checkers.checker import Evidence
from labrys.checkers.fault import FaultEvent, FaultStage
from labrys.checkers.logs.raftkv_lines import raftkv_says
from labrys.checkers.run.facts.roster import Roster
from labrys.checkers.status import by_node
from labrys.control.nemesis.targets import nodes as targets
from labrys.control.store.files.log_times import bends, line_times
from labrys.control.store.files.roles import LEADER, RoleChange, read_roles, voters_in
from labrys.control.store.files.statuses import read_statuses

_ROLE: Final = re.compile(r"role=(\S+) term=(\d{1,18}) ")


def recorded_roster(run_dir: Path) -> Roster:
    """Return the roster according to what the nodes and the system have said so far."""
    statuses = by_node(read_statuses(run_dir))
    return Roster(Evidence(statuses=statuses, voters=voters_in(read_roles(run_dir))))


def leaders_at_faults(
    faults: Sequence[FaultEvent], changes: Iterable[RoleChange]
) -> dict[int, str]:
    """Return the leader by the id of each fault, where it is known.

    A fault that was aimed at the leader has asked for it. Otherwise the recorded roles decide.
    Among the leaders of several Raft groups, a target of the fault comes first.
    """
    due = deque(sorted(changes, key=lambda change: change.time))
    claims: dict[tuple[str, str | None], tuple[int, int]] = {}
    found = {}
    for event in faults:
        if event.stage is not FaultStage.PLANNED:
            continue
        while due and due[0].time <= event.time:
            change = due.popleft()
            if change.role == LEADER:
                claims[change.node, change.group] = change.term or 0, change.time
            else:
                claims.pop((change.node, change.group), None)
        if event.plan.get("no_leader"):
            continue
        if leader := targeted_leader(event):
            found[event.id] = leader
        elif claims:  # A node that was killed or cut off has not withdrawn its older claim.
            newest = {
                group: node for node, group in sorted(reversed(claims), key=claims.__getitem__)
            }
            found[event.id] = min(newest.values(), key=lambda node: node not in event.targets)
    return found


def targeted_leader(planned: FaultEvent) -> str | None:
    """Return the target of a fault that was aimed at the leader and has found one."""
    plan = planned.plan
    if plan.get("targets") == targets.LEADER and plan.get("nodes") and not plan.get("no_leader"):
        return str(plan["nodes"][0])
    return None


def raftkv_roles(
    logs: Mapping[str, Sequence[str]], faults: Sequence[FaultEvent], started_at: datetime | None
) -> Iterator[RoleChange]:
    """Yield the roles in the logs of raftkv, whose runs have no `roles.jsonl`."""
    for node, log in logs.items():
        lines = [line for line in log if " role=" in line]
        for line, at in zip(lines, line_times(lines, started_at, bends(faults, node)), strict=True):
            if at is not None and (found := _ROLE.match(raftkv_says(line))):
                yield RoleChange(at, node, found[1], int(found[2]))
