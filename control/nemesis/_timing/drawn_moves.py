"""Draws lists of moves; see `moves`.

A bug usually needs a few moves that fit together: one that leaves something half done, and one that
makes the cluster depend on it. Independent draws rarely line up like that. So moves come in short
episodes, each with one theme, which begin and end with a cluster that has just taken a write.
"""

import random
from collections.abc import Callable, Collection, Iterator, Sequence
from itertools import cycle, islice
from typing import Any, Final

from msgspec.structs import replace

from labrys.control.disks.volume import LOSE, TEAR
from labrys.control.nemesis._timing.moves import (
    ANY_PLACE,
    AWAY,
    FOLLOWER,
    KILL,
    KINDS,
    LEADER,
    NEWCOMER,
    OTHER,
    PARTITION,
    PAUSE,
    POWER,
    RARE_PLACE,
    RECOVERED,
    UNFLUSHED,
    Move,
    kind_of,
)
from labrys.control.nemesis.cluster.membership import Membership

_BACKLOG: Final = 20
"""A burst that is longer than the usual batch of a leader."""
_BULK: Final = (70, 70, 140)
"""The writes of a move that is after a snapshot."""
_ON_TOP: Final = (None, None, None, PAUSE, KILL)
_READ_FIRST: Final = 0.4
_AT_STEP: Final = ("until_sent", "until_heard")
_WITH_ANOTHER: Final = 0.25
_EXTRA_WRITES: Final = 8

_Episode = Callable[[], Iterator[Move]]


def drawn_moves(
    count: int, kinds: Collection[str], rng: random.Random, *, has_minority: bool, has_files: bool
) -> list[Move]:
    """Return `count` moves that use these kinds of faults.

    `has_files` says whether the file operations of the nodes can be seen.
    """
    drawing = _Drawing(kinds, rng, has_minority=has_minority, has_files=has_files)
    return [*islice(drawing.endless(), count)]


def move_with(kind: str | None, draw: int) -> Move:
    """Return a move with only this kind of fault, or with none, and with several writes."""
    move = Move(writes=_EXTRA_WRITES, read_last=True, draw=draw)
    if kind in (KILL, POWER):
        return replace(move, restart=KILL if kind == KILL else LOSE)
    return replace(move, away=(kind,)) if kind in AWAY else replace(move, also=kind)


def _sent(step: int) -> dict[str, Any]:
    return {"until_sent": step}


def _heard(steps: int) -> dict[str, Any]:
    return {"until_heard": steps}


class _Drawing:
    def __init__(
        self, kinds: Collection[str], rng: random.Random, *, has_minority: bool, has_files: bool
    ) -> None:
        self._kinds, self._rng = kinds, rng
        self._away = [kind for kind in AWAY if kind in kinds and has_minority]
        self._crashes = [how for how in (KILL, KILL, LOSE, LOSE, TEAR) if kind_of(how) in kinds]
        self._aims_at_files = has_files and bool(self._crashes)
        self._others = [kind for kind in kinds if kind not in KINDS]
        self._in_turn = cycle(self._others)

    def endless(self) -> Iterator[Move]:
        """Yield episodes. The themes take turns, and the costly one never comes first."""
        themes: list[_Episode] = [self._interrupted_write]
        if self._away:
            themes += [self._forgotten_promises, self._rival_leaders, self._divergent_logs]
        if self._away and self._crashes:
            themes += [self._forgotten_promises] * 2 + [self._rival_leaders]
        if self._aims_at_files:
            themes += [self._crash_at_file] * 4
        themes += [self._weakened_pivot] * len(self._others)
        while True:
            order = self._rng.sample(themes, len(themes))
            order.insert(self._rng.randint(len(order) // 2, len(order)), self._snapshots)
            for episode in order:
                yield from episode()

    # ---- episodes ----

    def _forgotten_promises(self) -> Iterator[Move]:
        """Elections are broken off, and nodes that have taken part in them restart.

        The minority is stopped, so that it comes back in time to compete in the same election.
        """
        pivot = FOLLOWER
        for turn in range(self._pick(1, 1, 1, 2, 2, 3)):
            end = self._pick(*[_heard(1)] * 4, _sent(1), _sent(1), _sent(3), _sent(3))
            yield self._move(
                pivot,
                restart=0.6 * bool(turn),
                on_top=(PAUSE, KILL, KILL),
                burst=int(bool(turn)),
                **end,
            )
            pivot = LEADER if self._chance(0.4 if "until_sent" in end else 0.1) else FOLLOWER
        yield self._move(pivot, restart=0.8, burst=1)

    def _rival_leaders(self) -> Iterator[Move]:
        """Leaders are cut off in turn, each with entries that it has not finished replicating."""
        on_top = (None, PAUSE)
        yield self._move(on_top=on_top, burst=self._pick(1, _BACKLOG, _BACKLOG), **_heard(1))
        for _ in range(self._pick(1, 1, 2)):
            pivot = self._pick(FOLLOWER, FOLLOWER, FOLLOWER, LEADER)
            end = self._pick(_heard(1), _heard(2), _heard(2), _heard(2), _heard(3), _sent(4))
            yield self._move(pivot, on_top=on_top, **end)
        yield self._move(self._pick(FOLLOWER, FOLLOWER, LEADER), on_top=on_top)
        yield self._move(on_top=on_top)

    def _divergent_logs(self) -> Iterator[Move]:
        """A deposed leader returns with entries that have to be dropped, and then carries on."""
        yield self._move(burst=self._pick(2, 8, 8))
        yield self._move(self._pick(FOLLOWER, LEADER), restart=0.3)
        yield self._move(NEWCOMER, restart=0.8)

    def _interrupted_write(self) -> Iterator[Move]:
        """The leader fails between replicating writes and answering them, and clients retry."""
        end = self._pick(_sent(2), _heard(1), _sent(11), _sent(12))
        yield self._move(LEADER, swap=False, writes=_BACKLOG, hasty=False, **end)
        yield self._move(self._pick(*[LEADER] * 4, FOLLOWER), restart=0.9, swap=self._chance(0.3))
        yield self._move(LEADER, restart=0.8)

    def _crash_at_file(self) -> Iterator[Move]:
        """A node crashes within an election, a catch-up or a write, and often recovers twice."""
        is_early = POWER in self._kinds and self._chance(0.15)
        yield self._move(
            self._pick(FOLLOWER, LEADER),
            restart=0.1,
            burst=self._pick(0, 0, 1, 4),
            writes=self._pick(2, 4, 8),
            until_file=UNFLUSHED if is_early else ANY_PLACE,
        )
        yield from self._after_crash()

    def _weakened_pivot(self) -> Iterator[Move]:
        """A node takes writes under another kind of fault, and then has to carry them alone."""
        yield self._move(self._pick(FOLLOWER, LEADER), also=next(self._in_turn), writes=2)
        yield self._move(RECOVERED, restart=0.7, also=None)
        yield self._move(also=None)

    def _snapshots(self) -> Iterator[Move]:
        """A node misses so many writes that it needs a snapshot, and one of the nodes crashes."""
        in_transfer: dict[str, Any] = {"until_file": RARE_PLACE, "file_of": OTHER}
        in_snapshot: dict[str, Any] = {"until_file": RARE_PLACE, "slow_files": self._chance(0.6)}
        if not self._aims_at_files:
            in_transfer, in_snapshot = _sent(self._pick(1, 2)), _sent(_BULK[0] // 2)
        is_slow = self._aims_at_files and self._chance(0.6)
        yield self._move(
            LEADER, swap=self._chance(0.5), writes=self._pick(*_BULK), slow_files=is_slow
        )
        # A node that was only cut off returns with an election, which would cure a stuck transfer.
        on_top = (KILL, KILL, KILL, None)
        yield self._move(LEADER, restart=0.5, on_top=on_top, **in_transfer)
        yield from self._after_crash(stay=0.7, on_top=on_top)
        yield self._move(LEADER, swap=False, writes=_BULK[0], hasty=False, **in_snapshot)
        yield from self._after_crash(stay=0.5)

    def _after_crash(
        self, stay: float = 0.2, on_top: Sequence[str | None] = _ON_TOP
    ) -> Iterator[Move]:
        yield self._move(swap=not self._chance(stay), on_top=on_top)
        if self._chance(0.6):
            yield self._move(RECOVERED, restart=1.0)

    # ---- one move ----

    def _move(
        self,
        pivot: str = FOLLOWER,
        *,
        restart: float = 0.0,
        on_top: Sequence[str | None] = _ON_TOP,
        **fields: Any,
    ) -> Move:
        """Return a move with these fields. `restart` is how often the pivot is crashed, and
        `on_top` what may happen to the minority besides the partition."""
        away = [kind for kind in (PARTITION, self._pick(*on_top)) if kind in self._away]
        if self._away and PARTITION not in self._away:
            away = [self._pick(*self._away)]
        crashes = self._crashes and self._chance(restart)
        is_weakened = self._others and self._chance(_WITH_ANOTHER)
        usual: dict[str, Any] = {
            "restart": self._pick(*self._crashes) if crashes else None,
            "also": next(self._in_turn) if is_weakened else None,
            "read_first": self._chance(_READ_FIRST) and fields.keys().isdisjoint(_AT_STEP),
            "hasty": self._chance(0.7),
        }
        draw = self._rng.randrange(10**6)
        move = Move(pivot=pivot, away=tuple(away), read_last=True, draw=draw, **usual | fields)
        # A bare majority cannot remove one of its nodes.
        return replace(move, away=(), burst=0) if move.also == Membership.kind else move

    def _pick(self, *among: Any) -> Any:
        return self._rng.choice(among)

    def _chance(self, share: float) -> bool:
        return self._rng.random() < share
