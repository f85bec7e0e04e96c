"""Draws lists of moves; see `moves`.

A bug usually needs a few moves that fit together: one that leaves something half done, and one that
makes the cluster depend on it. Independent draws rarely line up like that. So moves come in short
episodes, each with one theme, which begin and end with a cluster that has just taken a write. The
themes here only isolate and crash nodes, and `condition_episodes` adds the other kinds of faults.
"""

import math
import random
from collections.abc import Collection, Iterator, Mapping, Sequence
from itertools import chain, islice
from typing import Any, Final

from msgspec.structs import replace

from labrys.control.nemesis.disks.volume import LOSE
from labrys.control.nemesis.events import events
from labrys.control.nemesis.timing.moves import conditions
from labrys.control.nemesis.timing.moves.condition_episodes import ConditionEpisodes, Episode
from labrys.control.nemesis.timing.moves.move_dice import BACKLOG, BULK, ON_TOP, Dice, heard, sent
from labrys.control.nemesis.timing.moves.moves import (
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
)

_EXTRA_WRITES: Final = 8
_UNTIL_SNAPSHOT: Final = 12
"""Enough writes for a low limit of ten entries, and fewer than a `BACKLOG`."""
_COMMAND_SHARES: Final = (0.35, 0.7)
"""How often a short and a long move send a command. The more kinds, the rarer each of them."""
_COMMANDS_FIRST: Final = 0.3
_PLAIN_EPISODES: Final = 2
"""How many episodes without a condition come between those of failures that can meet."""


def drawn_moves(
    count: int,
    faults: Collection[str] | Mapping[str, Mapping[str, Any]],
    rng: random.Random,
    *,
    has_minority: bool,
    has_files: bool,
    is_real: bool = False,
    has_retries: bool = False,
    has_low_limits: bool = False,
    overwrites: bool = False,
) -> list[Move]:
    """Return `count` moves that use these kinds of faults, and respect their options.

    `has_files` says whether the file operations of the nodes can be seen. A move on real nodes
    takes about a second, so if it `is_real`, the list has each episode once before any comes again.
    If its clients repeat their requests, it begins with episodes that make them do so. A simulated
    list begins with one for snapshots if the test `has_low_limits` on the store's log. If the
    workload `overwrites` its values, a cluster's unanswered writes are read back before that.
    """
    dice = Dice(
        faults,
        rng,
        has_minority=has_minority,
        has_files=has_files,
        is_real=is_real,
        reads_back=overwrites and has_minority,
    )
    options = faults if isinstance(faults, Mapping) else {}
    limited = {kind for kind in options if conditions.has_choices(options[kind])}
    others = [kind for kind in faults if kind not in KINDS and has_minority]
    under = ConditionEpisodes(dice, others, limited)
    ending = [*under.ending()][: count // 2]
    themes = _Themes(dice)
    if is_real:
        moves = _without_repeats(dice, themes, under, has_retries=has_retries)
    else:
        has_pairs = len({*others} & {*conditions.FAILURES}) > 1  # They need all the moves.
        has_opening = has_low_limits and PARTITION in dice.away and not has_pairs
        moves = chain(themes.overtaken_log() if has_opening else (), _endless(dice, themes, under))
    drawn = [*islice(moves, count - len(ending)), *ending]
    return [*map(_before, drawn, [*drawn[1:], Move()])] if is_real else drawn


def with_commands(moves: Sequence[Move], kinds: Sequence[str], rng: random.Random) -> list[Move]:
    """Return the moves with these commands in some of them, and in most of the long ones."""

    def changed(move: Move) -> Move:
        share = _COMMAND_SHARES[move.writes >= BACKLOG] / math.sqrt(len(kinds))
        commands = tuple(kind for kind in kinds if rng.random() < share)
        is_first = bool(commands) and rng.random() < _COMMANDS_FIRST
        return replace(move, commands=commands, commands_first=is_first)

    return [changed(move) if kinds else move for move in moves]


def move_with(kind: str | None, draw: int) -> Move:
    """Return a move with only this kind of fault, or with none, and with several writes."""
    move = Move(writes=_EXTRA_WRITES, read_last=True, draw=draw)
    if kind in (KILL, POWER):
        return replace(move, restart=KILL if kind == KILL else LOSE)
    return replace(move, away=(kind,)) if kind in AWAY else replace(move, also=kind)


def _endless(dice: Dice, themes: "_Themes", under: ConditionEpisodes) -> Iterator[Move]:
    """Yield episodes. They take turns, and the costly one never comes first."""
    plain, rng = themes.usual(), dice.rng
    while True:
        failures = under.of_failures([*plain, themes.snapshots])
        episodes = [*failures, *rng.choices(plain, k=_PLAIN_EPISODES)] if failures else plain
        episodes = [*episodes, *under.of_routine()]
        order = rng.sample(episodes, len(episodes))
        order.insert(rng.randint(len(order) // 2, len(order)), themes.snapshots)
        for episode in order:
            yield from episode()


def _without_repeats(
    dice: Dice, themes: "_Themes", under: ConditionEpisodes, *, has_retries: bool
) -> Iterator[Move]:
    """Yield each episode in turn. Those written for a condition replace the plain ones."""
    plain, rng = [*dict.fromkeys(themes.usual())], dice.rng
    episodes = under.of_own() or under.of_failures(plain) or [*plain, themes.snapshots]
    for episode in themes.of_retries() if has_retries else ():
        yield from episode()
    while True:
        order = [*episodes, *under.of_routine()]
        for episode in rng.sample(order, len(order)):
            yield from episode()
        episodes = [*under.of_own(), *under.of_failures(plain)[:_PLAIN_EPISODES]] or episodes


def _before(move: Move, following: Move) -> Move:
    """Leave out the last reads before a power failure. Real ones leave the time for a flush."""
    return move if following.restart in (None, KILL) else replace(move, read_last=False)


class _Themes:
    """The episodes that only isolate and crash nodes."""

    def __init__(self, dice: Dice) -> None:
        self._dice = dice
        self._move, self._pick, self._chance = dice.move, dice.pick, dice.chance

    def usual(self) -> list[Episode]:
        """Return the cheap episodes that the test can have, each as often as it is due."""
        dice = self._dice
        themes: list[Episode] = [self._interrupted_write]
        if dice.away:
            themes += [self._forgotten_promises, self._rival_leaders, self._divergent_logs]
            themes += [self._late_messages]
        if PAUSE in dice.away:
            themes += [self._late_request]
        if dice.away and dice.crashes:
            themes += [self._forgotten_promises] * 2 + [self._rival_leaders]
        if dice.aims_at_files:
            themes += [self._crash_at_file] * (3 if dice.away else 4)
        if dice.aims_at_files and dice.away:
            themes += [self._interrupted_return]
        return themes + [self._weakened_pivot] * len(dice.brief_kinds)

    def of_retries(self) -> list[Episode]:
        """Return a few episodes in which clients have to repeat a write that has taken effect."""
        late: list[Episode] = [self._late_request] * (PAUSE in self._dice.away)
        return [*[self._interrupted_write] * 3, *late]

    def _forgotten_promises(self) -> Iterator[Move]:
        """Elections are broken off, and nodes that have taken part in them restart.

        The minority is stopped, so that it comes back in time to compete in the same election.
        """
        pivot = FOLLOWER
        for turn in range(self._pick(1, 1, 1, 2, 2, 3)):
            end = self._pick(*[heard(1)] * 4, sent(1), sent(1), sent(3), sent(3))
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
        yield self._move(on_top=on_top, burst=self._pick(1, BACKLOG, BACKLOG), **heard(1))
        for _ in range(self._pick(1, 1, 2)):
            pivot = self._pick(FOLLOWER, FOLLOWER, FOLLOWER, LEADER)
            end = self._pick(heard(1), heard(2), heard(2), heard(2), heard(3), sent(4))
            yield self._move(pivot, on_top=on_top, burst=self._pick(0, 1), **end)
        yield self._move(self._pick(FOLLOWER, FOLLOWER, LEADER), on_top=on_top)
        yield self._move(on_top=on_top)

    def _late_messages(self) -> Iterator[Move]:
        """A vote or an acknowledgement is held up, and arrives when another node leads."""
        yield self._move(on_top=(None, PAUSE, KILL), **sent(self._pick(2, 2, 2, 4)))
        yield self._move(LEADER, on_top=(None, PAUSE), read_last=False)
        yield self._move(away=(), writes=2)

    def _late_request(self) -> Iterator[Move]:
        """A paused node passes writes on long after their clients have repeated them elsewhere."""
        yield self._move(LEADER, away=())  # It has to know the leader.
        yield self._move(LEADER, swap=False, on_top=(PAUSE,), write_away=True)
        yield self._move(away=(), writes=2)

    def _divergent_logs(self) -> Iterator[Move]:
        """A deposed leader returns with entries that have to be dropped, and then carries on."""
        yield self._move(burst=self._pick(2, 8, 8))
        yield self._move(self._pick(FOLLOWER, LEADER), restart=0.3)
        yield self._move(NEWCOMER, restart=0.8)

    def overtaken_log(self) -> Iterator[Move]:
        """A deposed leader returns to a snapshot that ends among the entries it has to drop.

        The majority then depends on it, so no later snapshot can cover up for this one.
        """
        cut_only: dict[str, Any] = {"on_top": (None,), "read_first": False, "read_last": False}
        yield self._move(burst=BACKLOG, writes=_UNTIL_SNAPSHOT, **cut_only)
        yield self._move(LEADER, swap=False, settle=True, **cut_only)  # A timer may take it.
        yield self._move(LEADER, on_top=(None,))

    def _interrupted_write(self) -> Iterator[Move]:
        """The leader fails between replicating writes and answering them, and clients retry."""
        end = self._pick(sent(2), heard(1), sent(11), sent(12))
        yield self._move(LEADER, swap=False, writes=BACKLOG, hasty=False, **end)
        yield self._move(self._pick(*[LEADER] * 4, FOLLOWER), restart=0.9, swap=self._chance(0.3))
        yield self._move(LEADER, restart=0.8)

    def _crash_at_file(self) -> Iterator[Move]:
        """A node crashes within an election, a catch-up or a write, and often recovers twice."""
        is_early = POWER in self._dice.kinds and self._chance(0.15)
        yield self._move(
            self._pick(FOLLOWER, LEADER),
            restart=0.1,
            burst=self._pick(0, 0, 1, 4),
            writes=self._pick(2, 4, 8),
            until_file=UNFLUSHED if is_early else ANY_PLACE,
        )
        yield from self._after_crash()

    def _interrupted_return(self) -> Iterator[Move]:
        """A node crashes as it catches up, and again as it recovers from that."""
        pivot, burst = self._pick(FOLLOWER, LEADER), self._pick(0, 4)
        yield self._move(pivot, writes=self._pick(2, 8), burst=burst)
        yield self._move(LEADER, until_file=ANY_PLACE, during=events.CATCH_UP)
        yield self._move(
            RECOVERED, restart=1.0, swap=False, until_file=ANY_PLACE, during=events.RECOVERY
        )
        yield from self._after_crash()

    def _weakened_pivot(self) -> Iterator[Move]:
        """A server takes writes under another kind of fault, and then restarts."""
        yield self._move(self._pick(FOLLOWER, LEADER), also=next(self._dice.in_turn), writes=2)
        yield self._move(RECOVERED, restart=0.7, also=None)
        yield self._move(also=None)

    def snapshots(self) -> Iterator[Move]:
        """A node misses so many writes that it needs a snapshot, and one of the nodes crashes."""
        in_transfer: dict[str, Any] = {"until_file": RARE_PLACE, "file_of": OTHER}
        in_snapshot: dict[str, Any] = {"until_file": RARE_PLACE, "slow_files": self._chance(0.6)}
        if not self._dice.aims_at_files:
            in_transfer, in_snapshot = sent(self._pick(1, 2)), sent(BULK[0] // 2)
        is_slow = self._dice.aims_at_files and self._chance(0.6)
        yield self._move(
            LEADER, swap=self._chance(0.5), writes=self._pick(*BULK), slow_files=is_slow
        )
        # A node that was only cut off returns with an election, which would cure a stuck transfer.
        on_top = (KILL, KILL, KILL, None)
        yield self._move(LEADER, restart=0.5, on_top=on_top, **in_transfer)
        yield from self._after_crash(stay=0.7, on_top=on_top)
        yield self._move(LEADER, swap=False, writes=BULK[0], hasty=False, **in_snapshot)
        yield from self._after_crash(stay=0.5)

    def _after_crash(
        self, stay: float = 0.2, on_top: Sequence[str | None] = ON_TOP
    ) -> Iterator[Move]:
        yield self._move(swap=not self._chance(stay), on_top=on_top)
        if self._chance(0.6):
            yield self._move(RECOVERED, restart=1.0)
