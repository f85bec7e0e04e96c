"""What a Raft node has answered when it was asked for its status."""

from collections.abc import Iterable, Mapping, Sequence
from typing import Final, Literal, TypeAlias

import msgspec

LEADER: Final = "leader"
NO_ANSWER: Final = "no answer"
"""The error of a node for which the system's method has returned nothing."""

Term: TypeAlias = int | tuple[int, ...]


class Status(msgspec.Struct, frozen=True, omit_defaults=True):
    """One line of `status.jsonl`. A field that the store does not report is None."""

    version: Literal[1]
    time: int
    """When the node was asked, in nanoseconds on the clock of the history."""
    node: str
    starts: int = 0
    """How often labrys had started the node."""
    role: str | None = None
    term: int | None = None
    commit: int | None = None
    applied: int | None = None
    state_hash: str | None = None
    error: str | None = None
    """Why there is no answer."""
    ballot: tuple[int, ...] | None = None
    """In place of `term`, if the store's terms are lists."""
    members: dict[str, bool] | None = None
    """The members as this node sees them, and whether each one votes."""
    is_mistake: bool = False
    """Whether the error looks like a mistake in the system's method, and not like a dead node."""
    waited_s: float | None = None
    """On the last answer of a run that has recovered: how long labrys waited for the nodes."""
    owed: int | None = None
    """On that answer: the index that the node has not reached in this time."""
    group: str | None = None
    """The Raft group, if the node reports several. Each of them has lines of its own."""

    @property
    def any_term(self) -> Term | None:
        """The term, whether it is a number or a list."""
        return self.ballot or self.term

    @property
    def has_raised(self) -> bool:
        """Whether the system's method has failed, instead of returning a status or None."""
        return self.error not in (None, NO_ANSWER)

    def in_words(self) -> str:
        """Return the fields that the node has reported."""
        fields = {
            "group": self.group,
            "term": [*self.ballot] if self.ballot else self.term,
            "commit": self.commit,
            "applied": self.applied,
            "state_hash": self.state_hash,
            "members": self.members and self.members_in_words(),
        }
        told = [f"{name} {value}" for name, value in fields.items() if value is not None]
        return ", ".join([self.role, *told] if self.role else told)

    def members_in_words(self) -> str:
        """Return the members, as in `n1 n2 n3 (learner)`."""
        members = sorted((self.members or {}).items())
        return " ".join(name if votes else f"{name} (learner)" for name, votes in members)


def term_order(term: Term | None) -> tuple[int, ...]:
    """Return the key by which terms are compared."""
    return term if isinstance(term, tuple) else (term or 0,)


def term_text(term: Term) -> str:
    """Return a term as the store's status has it."""
    return str([*term] if isinstance(term, tuple) else term)


def by_node(statuses: Iterable[Status]) -> dict[str, list[Status]]:
    """Return the answers of each node, in their order."""
    found: dict[str, list[Status]] = {}
    for status in statuses:
        found.setdefault(status.node, []).append(status)
    return found


def by_group(statuses: Mapping[str, Sequence[Status]]) -> dict[str | None, dict[str, list[Status]]]:
    """Return the answers of each node in each Raft group. The only group of a store is None."""
    found: dict[str | None, dict[str, list[Status]]] = {}
    for node, its in statuses.items():
        for status in its:
            found.setdefault(status.group, {}).setdefault(node, []).append(status)
    nameless = (status for its in found.get(None, {}).values() for status in its)
    if len(found) > 1 and all(status.error is not None for status in nameless):
        found.pop(None, None)  # These nodes had not named their groups yet.
    return found
