"""Configuration safety: any two majorities in a row overlap while the members change.

- each configuration in a leader's log and the one before it have no disjoint quorums;
- a leader appends a new one only when the one before is committed (Raft dissertation 4.1);
- the configuration of a node at a committed index is the committed one, whether the node read the
  log or started from a snapshot.
"""

from itertools import pairwise, product
from typing import Final

from labrys.control.sim.raftkv.invariants.violation import Violation
from labrys.node.raft.configuration import Configuration, decode_configuration
from labrys.node.raft.core import Raft
from labrys.node.raft.messages import Entry, NodeId
from labrys.node.raft.server_state import Role

# Cached: enum member lookup is slow before Python 3.12.
_LEADER: Final = Role.LEADER


class Configurations:
    """The committed configurations, and those that the nodes have."""

    def __init__(self) -> None:
        self._committed: list[tuple[int, Configuration]] = []
        self._seen: dict[NodeId, tuple[bool, object, object]] = {}
        """By node: whether it was leader at the last check, its oldest and its newest
        configuration."""

    def commit(self, index: int, entry: Entry) -> None:
        """Record a committed configuration."""
        self._committed.append((index, decode_configuration(entry.command)))

    def see(self, raft: Raft, committed: int) -> None:
        """Check the configurations of a node; `committed` is the newest index that any node has
        applied."""
        configurations = raft.configurations
        is_leader = raft.role is _LEADER
        seen = self._seen.get(raft.id)
        oldest, newest = configurations[0], configurations[-1]
        if seen is not None and seen[0] is is_leader and seen[1] is oldest and seen[2] is newest:
            return
        self._seen[raft.id] = is_leader, oldest, newest
        self._fit(raft)
        if not is_leader:
            return
        open_count = sum(index > max(committed, raft.commit) for index, _ in configurations)
        if open_count > 1:
            raise Violation(
                f"configuration safety: {raft.id} is leader of term {raft.term} with "
                f"{open_count} uncommitted membership changes: {told(raft)}"
            )
        for (_, before), (index, after) in pairwise(configurations):
            if are_disjoint(before, after):
                raise Violation(
                    f"configuration safety: {raft.id} is leader of term {raft.term}, and its "
                    f"configuration at index {index} allows a majority that does not overlap with "
                    f"a majority of the previous configuration: {told(raft)}"
                )

    def _fit(self, raft: Raft) -> None:
        base, first = raft.configurations[0]
        right = next((c for index, c in reversed(self._committed) if index <= base), None)
        if right is not None and first != right:
            raise Violation(
                f"configuration safety: {raft.id} has the configuration {first} at index {base}, "
                f"but {right} was committed"
            )


def told(raft: Raft) -> str:
    """Return a short text about the configurations of a node."""
    return "; ".join(f"{index}: {in_words(c)}" for index, c in raft.configurations)


def in_words(configuration: Configuration) -> str:
    """Return the names of the members: voters, old voters and learners."""
    text = ",".join(configuration.voters)
    if configuration.is_joint:
        text += f" and {','.join(configuration.outgoing)}"
    if configuration.learners:
        text += f", learning {','.join(configuration.learners)}"
    return text


def are_disjoint(one: Configuration, other: Configuration) -> bool:
    """Whether some quorum of the one has no member in common with some quorum of the other."""
    members = {*one.members, *other.members}
    halves = one.voters, one.outgoing, other.voters, other.outgoing
    alike: dict[tuple[bool, ...], list[NodeId]] = {}
    for node in sorted(members):  # Only the number of nodes from each such group matters.
        alike.setdefault(tuple(node in half for half in halves), []).append(node)
    parts = ([group[:count] for count in range(len(group) + 1)] for group in alike.values())
    choices = ({node for part in each for node in part} for each in product(*parts))
    return any(one.has_quorum(chosen) and other.has_quorum(members - chosen) for chosen in choices)
