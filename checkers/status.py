"""What a Raft node has answered when it was asked for its status."""

from typing import Literal

import msgspec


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

    def in_words(self) -> str:
        """Return the fields that the node has reported."""
        names = ("term", "commit", "applied", "state_hash")
        told = [f"{name} {value}" for name in names if (value := getattr(self, name)) is not None]
        return ", ".join([self.role, *told] if self.role else told)
