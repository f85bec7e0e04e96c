"""Tracks of other systems than labrys' own store, from the roles that the run recorded."""

from collections.abc import Iterator, Sequence
from itertools import product

from labrys.checkers.fault_kinds import fault_kind
from labrys.control.report.data.tracks import UNTOLD
from labrys.control.report.schema import FaultData, RoleData, Track
from labrys.control.store.files.roles import RoleChange


def recorded_tracks(
    changes: Sequence[RoleChange], nodes: Sequence[str], faults: Sequence[FaultData], end: int
) -> list[Track]:
    """Return a track for each node in each Raft group; none if no node ever had a role."""
    if not any(change.role for change in changes):
        return []
    is_asked = any(change.is_asked for change in changes)
    # A node that these faults hit cannot log that it has lost its role.
    stops = [fault for fault in faults if fault_kind(fault.kind).keeps_process_down]
    tracks = []
    by_replica: dict[tuple[str | None, str], list[RoleChange]] = {}
    for change in changes:
        by_replica.setdefault((change.group, change.node), []).append(change)
    groups = dict.fromkeys(change.group for change in changes if change.role)
    for group, node in product(groups, nodes):
        if not (own := by_replica.get((group, node), [])) and group is not None:
            continue
        kills = [
            fault.applied for fault in stops if node in fault.targets and fault.applied is not None
        ]
        told = [one for one in own if one.commit is not None or one.role is None]
        told = told if any(one.commit is not None for one in told) else []
        commits = [UNTOLD if one.commit is None else one.commit for one in told]
        at = [one.time // 1000 for one in told]
        roles = [*_roles(own, [] if is_asked else kills, end)]
        tracks.append(Track(node, roles, at, commits, commits, [], is_asked, group))
    return tracks


def notices(changes: Sequence[RoleChange]) -> list[str]:
    """Say why there are no lanes, if the system could never name its leader."""
    if any(change.role for change in changes):
        return []
    return [f"no leader is drawn: leaders() raised {one.error}" for one in changes if one.error]


def _roles(changes: Sequence[RoleChange], kills: Sequence[int], end: int) -> Iterator[RoleData]:
    states = [(one.role, one.term) for one in changes]
    new = [one for i, one in enumerate(changes) if i == 0 or states[i] != states[i - 1]]
    starts = [one.time // 1000 for one in new]
    for change, start, until in zip(new, starts, [*starts[1:], end], strict=False):
        if change.role is not None:
            last = min([until, *(at for at in kills if at > start)])
            term = UNTOLD if change.term is None else change.term
            yield RoleData(change.role, term, start, max(start, last))
