"""Membership changes that keep a cluster available, and how to replace a node.

A removal is allowed if a majority of the old members and a majority of the new ones is whole: a
whole node answers and has all data that it ever acknowledged.
"""

from collections.abc import Collection, Iterable, Sequence
from typing import Final

from labrys.control.environments.base import on_nodes
from labrys.control.systems.base import KnowsMembers, MemberSystem

CHANGE_TIMEOUT_S: Final = 1.5
"""Short, because other faults wait for it, and without a majority it cannot succeed: the next undo
tries again."""


def removable(
    voters: Sequence[str], whole: Collection[str], wanted: Iterable[str], *, least: int = 1
) -> tuple[str, ...]:
    """Return the nodes of `wanted` that can be removed while at least `least` voters stay."""
    chosen: list[str] = []
    if not _can_agree(voters, whole):
        return ()
    for node in wanted:
        rest = [voter for voter in voters if voter not in chosen and voter != node]
        if node not in voters or node in chosen or len(rest) < least:
            continue
        if _can_agree(rest, whole):
            chosen.append(node)
    return tuple(chosen)


def _can_agree(voters: Sequence[str], whole: Collection[str]) -> bool:
    return 2 * sum(voter in whole for voter in voters) > len(voters)


def whole_nodes(system: KnowsMembers, nodes: Iterable[str]) -> frozenset[str]:
    """Return the nodes that answer and have all their data."""
    found = on_nodes(nodes, system.is_whole)
    return frozenset(node for node, is_whole in found.items() if is_whole)


def replace(system: MemberSystem, node: str, timeout_s: float) -> None:
    """Remove a damaged node, and add an empty one with the same name.

    Idempotent: a second attempt continues where the first one failed. The data is deleted only
    after the removal, when the cluster no longer relies on it. Raises ClusterError when a step
    takes longer than `timeout_s`.
    """
    system.kill(node)
    system.change_members(timeout_s, remove=(node,))
    system.make_newcomer(node)
    admit(system, node, timeout_s)


def admit(system: MemberSystem, node: str, timeout_s: float) -> None:
    """Start a node and add it to the members: first as a learner, then as a voter."""
    system.start(node)
    system.change_members(timeout_s, add=(node,))
