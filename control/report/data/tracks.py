"""What the nodes' logs tell of Raft: who had which role and term, who led, how far they were.

A log says when a role began, and at most once a second how far commit and apply had come. Two
leaders at a time are told apart: in one term they break Raft, in two the older one has not heard
of its successor yet.
"""

import re
from collections.abc import Iterable, Sequence
from typing import Final

import msgspec

from labrys.checkers.logs.raftkv_lines import raftkv_says
from labrys.control.report.data.roles import role_spans
from labrys.control.report.schema import Clash, Mark, Reign, RoleData, Track
from labrys.control.store.timed_logs import NodeLog

_COMMIT: Final = re.compile(r" event=commit commit=(\d{1,18}) applied=(\d{1,18}) ")
_STATE: Final = re.compile(r" event=state index=(\d{1,18}) ")
_MARK: Final = re.compile(r"event=(boot|stop|fatal|snapshot|installed) (.*)")
_ENDS: Final = ("boot", "stop", "fatal")
UNTOLD: Final = -1
"""An index or term that is not known: the node does not run, or has not said it."""


def tracks(logs: Iterable[NodeLog], end_us: int) -> list[Track]:
    """Return a track for each log that tells of roles, in the order of the logs."""
    told = (_track(log, end_us) for log in logs)
    return [track for track in told if track.roles]


def reigns(of_nodes: Sequence[Track]) -> list[Reign]:
    """Return who led and when, in order of time."""
    found = [
        Reign(node=track.node, term=role.term, start=role.start, end=role.end, group=track.group)
        for track in of_nodes
        for role in track.roles
        if role.role == "leader"
    ]
    return sorted(found, key=lambda reign: (reign.start, reign.term))


def clashes(of_leaders: Sequence[Reign]) -> list[Clash]:
    """Return when two nodes led a group at a time, and any two that led in one term."""
    found: list[Clash] = []
    for place, later in enumerate(of_leaders):
        for earlier in of_leaders[:place]:
            if earlier.node == later.node or earlier.group != later.group:
                continue
            is_one_term = earlier.term == later.term != UNTOLD
            if earlier.end > later.start or is_one_term:
                found.append(
                    Clash(
                        start=later.start,
                        end=max(later.start, min(earlier.end, later.end)),
                        nodes=[earlier.node, later.node],
                        terms=[earlier.term, later.term],
                        is_one_term=is_one_term,
                        group=later.group,
                    )
                )
    return found


def _track(log: NodeLog, end_us: int) -> Track:
    at: list[int] = []
    commits: list[int] = []
    applied: list[int] = []
    marks: list[Mark] = []

    def reach(moment: int, commit: int, apply: int) -> None:
        at.append(moment)
        commits.append(commit)
        applied.append(apply)

    last = 0
    for moment_ns, text in log.lines:
        if moment_ns is None:
            continue
        before, last = last, moment_ns // 1000
        moment = last
        if found := _COMMIT.search(text):
            reach(moment, int(found[1]), int(found[2]))
        elif found := _STATE.search(text):
            index = int(found[1])
            reach(moment, max(index, commits[-1] if commits else index), index)
        elif found := _MARK.match(raftkv_says(text)):
            marks.append(Mark(at=moment, kind=found[1], text=found[2]))
            if found[1] in _ENDS:
                # What was committed is found out anew: a node that has just begun knows nothing.
                # One who was killed told nothing after its last line.
                reach(before if found[1] == "boot" and at else moment, UNTOLD, UNTOLD)
    return Track(
        node=log.name, roles=_roles(log, end_us), at=at, commit=commits, applied=applied,
        marks=marks,
    )  # fmt: skip


def _roles(log: NodeLog, end_us: int) -> list[RoleData]:
    """The roles; a node that only tells of another leader goes on in the one it has."""
    roles: list[RoleData] = []
    for span in role_spans(log, end_us * 1000):
        role = RoleData(span.role, span.term, span.start // 1000, span.end // 1000)
        last = roles[-1] if roles else None
        if last and (last.role, last.term, last.end) == (role.role, role.term, role.start):
            roles[-1] = msgspec.structs.replace(last, end=role.end)
        else:
            roles.append(role)
    return roles
