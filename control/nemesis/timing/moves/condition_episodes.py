"""The episodes of moves in which a condition is in force; see `drawn_moves` and `conditions`.

Each pair of kinds is held through an ordinary episode. The kinds that replication protocols rely on
most also have episodes of their own, which put the isolation and the crash where they do harm.
"""

from collections.abc import Callable, Collection, Iterator, Sequence
from functools import partial
from itertools import combinations
from typing import Final

from msgspec.structs import replace

from labrys.control.nemesis.disks.volume import ALWAYS_TEAR, LOSE
from labrys.control.nemesis.timing.moves import conditions
from labrys.control.nemesis.timing.moves.conditions import (
    AGE,
    CLOCK,
    CORRUPT,
    DELAY,
    DISK,
    LEADERSHIP,
    MEMBERSHIP,
    RESTART,
)
from labrys.control.nemesis.timing.moves.move_dice import BACKLOG, BULK, Dice, heard, sent
from labrys.control.nemesis.timing.moves.moves import (
    BRIDGE,
    COMPLETE,
    FOLLOWER,
    KILL,
    LEADER,
    NEWCOMER,
    ONE_WAY,
    PAUSE,
    PIVOT,
    RECOVERED,
    Condition,
    Move,
)

Episode = Callable[[], Iterator[Move]]

_CUT_ONLY: Final = (None,)
"""The minority keeps running, so that it can do harm."""
_DAMAGES: Final = (*[conditions.FLIPPED_BIT] * 3, *[conditions.ANY_DAMAGE] * 3)
"""A flipped bit gets more turns, because it has to hit the right file."""
_ROUND_TRIP: Final = 3
"""In latencies: enough for a request and its answer, but not for a slow flush."""


class ConditionEpisodes:
    """The episodes for the kinds of faults that moves do not place themselves."""

    def __init__(self, dice: Dice, kinds: Sequence[str], limited: Collection[str]) -> None:
        """The user has chosen the options of the kinds that are `limited`."""
        self._move, self._pick, self._chance = dice.move, dice.pick, dice.chance
        self._kinds, self._limited = kinds, limited
        self._failures = [kind for kind in kinds if kind in conditions.FAILURES]

    def of_failures(self, themes: Sequence[Episode]) -> list[Episode]:
        """Return one turn of the episodes with failures, some of which build on these themes."""
        own = self._own()
        groups: list[Sequence[str]] = [*combinations(self._failures, 2)]
        groups += [(kind,) for kind in self._failures if kind not in own or not groups]
        held = [partial(self._held_through, self._pick(*themes), kinds) for kinds in groups]
        return [*held, *(episode for kind in self._failures for episode in own.get(kind, ()))]

    def of_own(self) -> list[Episode]:
        """Return each episode that was written for its kinds, if all of them have some."""
        own = self._own()
        kinds = self._failures if own.keys() >= {*self._failures} else ()
        return [*dict.fromkeys(episode for kind in kinds for episode in own[kind])]

    def of_routine(self) -> list[Episode]:
        """Return one turn of the episodes with graceful stops and the user's own faults."""
        others = [kind for kind in self._kinds if kind not in (*self._failures, RESTART, AGE)]
        deployments: list[Episode] = [self._deployment] * (RESTART in self._kinds)
        return [*deployments, *(partial(self._weakened_pivot, kind) for kind in others)]

    def ending(self) -> Iterator[Move]:
        """Yield the moves in which hours pass. They cost most, so they come once, at the end."""
        if AGE in self._kinds:
            yield self._move(LEADER, away=(), under=(Condition(kind=AGE),), writes=2)
            yield self._move(restart=1.0)

    def _own(self) -> dict[str, list[Episode]]:
        own: dict[str, list[Episode]] = {
            DISK: [self._slow_flush, self._slow_flush, self._slow_vote, self._lost_flush],
            DELAY: [self._deaf_leader, self._two_candidates] * 2,
            CLOCK: [self._clock_set_back, self._clock_set_back, self._clock_set_ahead],
            LEADERSHIP: [self._handover] * 3,
            MEMBERSHIP: [self._interrupted_removal] * 2 + [self._removed_nodes] * 2,
            CORRUPT: [partial(self._damaged_pivot, damage) for damage in _DAMAGES],
        }
        own[DISK] += [self._failing_flush, self._failing_disk, self._full_leader]
        return own

    def _under(self, *wanted: Condition) -> tuple[Condition, ...]:
        """Return the conditions that the test allows. The user's own options take priority."""
        return tuple(
            replace(each, options={}) if each.kind in self._limited else each
            for each in wanted
            if each.kind in self._kinds
        )

    def _reunion(self) -> Move:
        """Return a move after which all nodes know the leader and have its log."""
        return self._move(LEADER, away=(), settle=True)

    def _held_through(self, theme: Episode, kinds: Sequence[str]) -> Iterator[Move]:
        """Conditions begin with an ordinary episode, and last until its end."""
        targets = (PIVOT, PIVOT, LEADER, NEWCOMER)
        under = tuple(Condition(kind=kind, target=self._pick(*targets)) for kind in kinds)
        for move in theme():
            # Many writes in a row would take very long on a slow node.
            is_bulk = move.writes > BACKLOG
            yield replace(move, under=() if is_bulk else under, hasty=move.hasty and is_bulk)

    def _weakened_pivot(self, kind: str) -> Iterator[Move]:
        """A node takes writes under a fault, and then has to carry them alone."""
        under = self._under(Condition(kind=kind))
        yield self._move(self._pick(FOLLOWER, LEADER), under=under, writes=2)
        yield self._move(RECOVERED, restart=0.7)

    def _deployment(self) -> Iterator[Move]:
        """A node is stopped gracefully in the middle of writes, and then carries them alone."""
        under = self._under(conditions.DEPLOYMENT)
        yield self._move(self._pick(LEADER, LEADER, FOLLOWER), under=under, writes=BACKLOG)
        yield self._move(RECOVERED, restart=0.3)

    # ---- disks ----

    def _slow_flush(self) -> Iterator[Move]:
        """A node with a slow disk loses power as soon as writes have been acknowledged."""
        pivot, under = self._pick(LEADER, LEADER, FOLLOWER), self._under(conditions.SLOW_DISK)
        if self._chance(0.3):  # The others acknowledge, so its own flush is still under way.
            yield self._move(pivot, away=(), under=under, writes=BACKLOG, read_last=False)
            yield self._move(RECOVERED, restart=1.0, crashes=(ALWAYS_TEAR,), swap=False, writes=2)
        else:
            yield self._move(pivot, under=under, writes=self._pick(1, 2), read_last=False)
        yield self._move(RECOVERED, restart=1.0, crashes=(LOSE,))

    def _slow_vote(self) -> Iterator[Move]:
        """A node with a slow disk is asked for its vote, loses power, and is asked again."""
        under = self._under(conditions.SLOW_VOTER)
        yield self._move(on_top=(KILL,), under=under, linger=_ROUND_TRIP, **sent(1))
        yield self._move(restart=1.0, crashes=(LOSE,), burst=1, on_top=(None, PAUSE))
        yield self._move(self._pick(FOLLOWER, LEADER))
        yield self._move(NEWCOMER)

    def _lost_flush(self) -> Iterator[Move]:
        """A follower loses a large flush. It takes more writes, and then loses power.

        The next write repairs the last page, so only a flush of several pages leaves a hole. The
        entries for it pile up while the previous flush hangs.
        """
        hanging, lost = self._under(conditions.HANGING_FLUSH), self._under(conditions.LOST_FLUSH)
        yield self._reunion()
        yield self._move(away=(), under=hanging, writes=BULK[0], read_first=False, read_last=False)
        yield self._move(RECOVERED, swap=False, on_top=_CUT_ONLY, under=lost, writes=2)
        yield self._move(RECOVERED, swap=False, writes=2)
        yield self._move(RECOVERED, restart=1.0, crashes=(LOSE,))

    def _failing_flush(self) -> Iterator[Move]:
        """A node loses power while its flushes fail, and has to carry the writes alone."""
        under = self._under(conditions.FAILING_FLUSH)
        yield self._move(self._pick(FOLLOWER, LEADER), under=under, writes=2)
        yield self._move(RECOVERED, restart=1.0, crashes=(LOSE,))

    def _failing_disk(self) -> Iterator[Move]:
        """A node meets disk errors, restarts, and has to carry the writes alone."""
        failing = self._pick(conditions.FAILING_DISK, conditions.FAILING_FLUSH)
        pivot, writes = self._pick(FOLLOWER, LEADER), self._pick(2, BACKLOG)
        yield self._move(pivot, under=self._under(failing), writes=writes)
        if self._chance(0.4):
            yield self._move(RECOVERED, restart=0.5, swap=False, writes=2)
        yield self._move(RECOVERED, restart=0.9, crashes=(LOSE, LOSE, KILL))

    def _full_leader(self) -> Iterator[Move]:
        """The leader's disk fills up while its followers take its entries."""
        yield self._move(LEADER, away=(), under=self._under(conditions.FULL_DISK), writes=BULK[-1])
        yield self._move(restart=0.3)

    def _damaged_pivot(self, damage: Condition) -> Iterator[Move]:
        """The files of the only node that can tell of the last writes are damaged."""
        yield self._move(LEADER, swap=False, writes=self._pick(2, BACKLOG), on_top=_CUT_ONLY)
        under = self._under(damage)
        yield self._move(self._pick(FOLLOWER, LEADER), under=under, on_top=_CUT_ONLY)
        yield self._move(RECOVERED, on_top=_CUT_ONLY)

    # ---- slow links and clocks ----

    def _deaf_leader(self) -> Iterator[Move]:
        """A leader that hears its followers late is deposed, and is asked before it knows."""
        under = self._under(conditions.DEAF_LEADER)
        yield self._move(LEADER, away=(), under=under, writes=self._pick(1, 1, 8))
        cut = self._pick(ONE_WAY, ONE_WAY, COMPLETE)
        on_top = _CUT_ONLY if cut == ONE_WAY else (None, PAUSE)
        yield self._move(under=under, cut=cut, on_top=on_top, read_first=False)
        yield self._move(self._pick(FOLLOWER, LEADER))

    def _two_candidates(self) -> Iterator[Move]:
        """Candidates who cannot reach each other ask the same node, which hears them late."""
        slow = self._pick(conditions.LAGGING_VOTER, conditions.LAGGING_VOTER, conditions.DEAF_ALL)
        yield self._reunion()
        yield self._move(
            LEADER,
            restart=1.0,
            cut=BRIDGE,
            under=self._under(slow),
            on_top=_CUT_ONLY,
            read_first=False,
            write_away=True,
        )
        yield self._move(self._pick(FOLLOWER, LEADER))

    def _clock_set_back(self) -> Iterator[Move]:
        """The leader is cut off, and its clock is set back while it holds a lease."""
        under = self._under(conditions.CLOCK_SET_BACK)
        yield self._move(under=under, on_top=(None, None, PAUSE), read_first=False)

    def _clock_set_ahead(self) -> Iterator[Move]:
        """A node applies writes by a clock that is ahead, and then has to serve them."""
        under = self._under(conditions.CLOCK_SET_AHEAD)
        yield self._move(self._pick(FOLLOWER, LEADER), swap=False, under=under, writes=8)
        yield self._move(RECOVERED, under=under if self._chance(0.5) else ())

    # ---- changes of leader and members ----

    def _handover(self) -> Iterator[Move]:
        """The leader hands over. It hears of its successor late, or the transfer is broken off."""
        lagging = self._under(conditions.LAGGING_LEADER) if self._chance(0.7) else ()
        under = (*lagging, *self._under(conditions.TRANSFER))
        yield self._move(LEADER, away=(), under=lagging, settle=True)
        if lagging:
            yield self._move(away=(), under=under, read_first=False)
        else:
            yield self._move(away=(), under=under, **self._pick(sent(1), sent(2), heard(1)))
            yield self._move(self._pick(FOLLOWER, LEADER), restart=0.5, under=under, burst=1)

    def _interrupted_removal(self) -> Iterator[Move]:
        """The leader is cut off from the nodes that it is removing, at any step of the change."""
        under = self._under(conditions.REMOVAL)
        if steps := self._pick(0, 1, 1, 2):
            yield self._move(away=(), under=under, **heard(steps))
        yield self._move(under=under, on_top=_CUT_ONLY, burst=2, write_away=True)
        yield self._move(under=under, on_top=_CUT_ONLY, writes=self._pick(1, BACKLOG))
        yield self._move(NEWCOMER, under=under, on_top=_CUT_ONLY, restart=0.5, write_away=True)
        yield self._move(away=())

    def _removed_nodes(self) -> Iterator[Move]:
        """Removed nodes are cut off together with a member, which then adds them again."""
        under = self._under(conditions.REMOVAL)
        yield self._move(away=(), under=under, writes=self._pick(2, BULK[0]))
        yield self._move(under=under, on_top=_CUT_ONLY, restart=0.8, burst=1)
        yield self._move(NEWCOMER, under=under, on_top=_CUT_ONLY, write_away=True)
        yield self._move(on_top=_CUT_ONLY, burst=2)
        yield self._move(away=())
