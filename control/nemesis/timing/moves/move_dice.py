"""Draws single moves from the kinds of faults that a test has; see `drawn_moves`."""

import random
from collections.abc import Collection, Sequence
from itertools import cycle
from typing import Any, Final

from labrys.control.nemesis.disks.volume import LOSE, TEAR
from labrys.control.nemesis.timing.moves.moves import (
    AWAY,
    FOLLOWER,
    KILL,
    KINDS,
    PARTITION,
    PAUSE,
    Move,
    kind_of,
)

BACKLOG: Final = 20
"""A burst that is longer than the usual batch of a leader."""
BULK: Final = (70, 70, 140)
"""The writes of a move that is after a snapshot."""
ON_TOP: Final = (None, None, None, PAUSE, KILL)
_ON_TOP_OF_REAL: Final = (None, None, None, PAUSE)
"""Starting a real program again costs more than the rest of a move."""
_READ_FIRST: Final = 0.4
_AT_STEP: Final = ("until_sent", "until_heard")
_WITH_ANOTHER: Final = 0.25


def sent(step: int) -> dict[str, Any]:
    """Return the field with which a move ends when this step is sent."""
    return {"until_sent": step}


def heard(steps: int) -> dict[str, Any]:
    """Return the field with which a move ends when this many steps were heard."""
    return {"until_heard": steps}


class Dice:
    """The random choices of one list of moves."""

    def __init__(
        self,
        kinds: Collection[str],
        rng: random.Random,
        *,
        has_minority: bool,
        has_files: bool,
        is_real: bool = False,
        reads_back: bool = False,
    ) -> None:
        self._reads_back = reads_back
        self._has_unanswered = False
        """Whether the last move has left writes without an answer, which may still take effect."""
        self._on_top = _ON_TOP_OF_REAL if is_real else ON_TOP
        self.kinds, self.rng = kinds, rng
        self.away = [kind for kind in AWAY if kind in kinds and has_minority]
        self.crashes = [how for how in (KILL, KILL, LOSE, LOSE, TEAR) if kind_of(how) in kinds]
        self.aims_at_files = has_files and bool(self.crashes)
        self.brief_kinds = [kind for kind in kinds if kind not in KINDS and not has_minority]
        """The other kinds of faults of a single server, each of which lasts for one move."""
        self.in_turn = cycle(self.brief_kinds)

    def move(
        self,
        pivot: str = FOLLOWER,
        *,
        restart: float = 0.0,
        on_top: Sequence[str | None] = ON_TOP,
        crashes: Sequence[str] = (),
        **fields: Any,
    ) -> Move:
        """Return a move with these fields.

        `restart` is how often the pivot is crashed, in one of the ways in `crashes` if the test has
        any of them. `on_top` is what may happen to the minority besides the partition.
        """
        on_top = self._on_top if on_top is ON_TOP else on_top
        away = [kind for kind in (PARTITION, self.pick(*on_top)) if kind in self.away]
        if self.away and PARTITION not in self.away:
            away = [self.pick(*self.away)]
        ways = [how for how in crashes if kind_of(how) in self.kinds] or self.crashes
        is_crashed = ways and self.chance(restart)
        is_weakened = self.brief_kinds and self.chance(_WITH_ANOTHER)
        is_at_step = not fields.keys().isdisjoint(_AT_STEP)
        is_in_doubt = self._reads_back and (self._has_unanswered or bool(fields.get("burst")))
        self._has_unanswered = is_at_step or bool(fields.get("burst") or fields.get("write_away"))
        usual: dict[str, Any] = {
            "restart": self.pick(*ways) if is_crashed else None,
            "also": next(self.in_turn) if is_weakened else None,
            "read_first": (self.chance(_READ_FIRST) or is_in_doubt) and not is_at_step,
            "hasty": self.chance(0.7) and not fields.get("under"),
            "read_last": True,
        }
        draw = self.rng.randrange(10**6)
        move = Move(pivot=pivot, draw=draw, **usual | fields)
        return move.with_away(fields.get("away", away))

    def pick(self, *among: Any) -> Any:
        """Return one of the arguments."""
        return self.rng.choice(among)

    def chance(self, share: float) -> bool:
        """Return True this often."""
        return self.rng.random() < share
