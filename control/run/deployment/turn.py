"""Lets the seeds of a hunt in Docker overlap where that cannot disturb them.

Containers take seconds to create and to remove. So a seed creates its own during the main phase of
the previous one, which mostly waits, and begins as soon as that one has stopped its programs. No
container is ever used twice, so nothing of one seed can reach the next.
"""

import time
from typing import Final

from labrys.control.run.branches.shared_stop import SharedEvent

_POLL_S: Final = 0.02


class Turn:
    """The time in which one seed runs its programs. It has to exist before that seed is forked."""

    def __init__(self, after: "Turn | None") -> None:
        self._begun, self._set_up = SharedEvent(), SharedEvent()
        self._ended: SharedEvent = SharedEvent()
        self._due = None if after is None else after._ended

    @property
    def has_begun(self) -> bool:
        """Whether its seed has done more than create its nodes."""
        return self._begun.is_set()

    @property
    def is_set_up(self) -> bool:
        """Whether the next seed can create its nodes without slowing this one's start down."""
        return self._set_up.is_set() or self._ended.is_set()

    def end_set_up(self) -> None:
        """Note that the programs of its seed are running."""
        self._set_up.set()

    def wait(self) -> None:
        """Wait until the previous turn has ended."""
        while self._due is not None and not self._due.is_set():
            time.sleep(_POLL_S)
        self._begun.set()

    def end(self) -> None:
        """Let the next seed begin."""
        self._ended.set()
