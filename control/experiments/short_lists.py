"""The short lists of moves that are tried in place of a long one.

Removing moves one by one takes too many tries, because each removal changes all that follows. So
the search first guesses. Most failures need only the last few moves before they show, or one of
a few plain patterns.
"""

from collections.abc import Collection, Iterator, Sequence
from itertools import accumulate
from typing import Final, NamedTuple

from msgspec.structs import replace

from labrys.checkers.history import HEAL, PHASE, History
from labrys.control.experiments.moments import main_began_s
from labrys.control.judging.live import Onlooker
from labrys.control.nemesis.disks.volume import ALWAYS_TEAR, LOSE
from labrys.control.nemesis.timing.moves import checks, moves
from labrys.control.nemesis.timing.moves.marks import number_of
from labrys.control.nemesis.timing.moves.moves import ANY_PLACE, AWAY, KILL, NEWCOMER, POWER, Move
from labrys.control.scenario.plans import moves_in
from labrys.control.scenario.scenario import Scenario
from labrys.control.scenario.stored import spec_of
from labrys.control.store.run_directory import RunDirectory

_NEAR: Final = 3
"""How many moves a crash at a file operation may lie before a failure that it has caused."""
_BURST: Final = 3
"""Enough writes to make a deposed leader's log longer than its successor's."""
_CRASHES: Final = 8
"""About as many as a plain write has places for a crash, on the leader and on a follower."""
_BACK: Final = (2, 4, 6, 9, 12, 15, 18)
"""How far before the failure further windows end. The damage of a node shows only once it leads."""

Lists = Iterator[tuple[Sequence[Move], int]]
"""Each list comes with the number of seeds that it is worth."""


class Lead(NamedTuple):
    """The moves of a run up to the one in which its failure shows."""

    played: list[Move]
    is_certain: bool
    """Otherwise it has shown only after the last move, and may have happened in any of them."""
    compares_reads: bool
    """Whether it takes two reads to show it. Otherwise an early read might change its name."""
    is_of_data: bool = True
    """Whether operations show it. Otherwise a node has crashed, or has not recovered."""

    @classmethod
    def of(cls, run: RunDirectory, ended_s: float, ops: Collection[int]) -> "Lead":
        """Find that move, given when the failure showed and the operations that show it.

        A run goes on for a while after a violation, until it is judged.
        """
        scenario, history, played = Scenario(spec_of(run)), run.read_history(), moves_in(run)
        end = sum(each.at_s < ended_s for each in played)
        shown_in = _first_violation(scenario, history) if ops else None
        listed = [each.effective for each in played[: min(end, shown_in or end)]]
        reads = sum(scenario.workload.has_no_effect(history.ops[index]) for index in ops)
        healed_s = history.phases.began_ns.get(HEAL, 0) / 1e9 - main_began_s(history)
        return cls(listed, shown_in is not None or ended_s < healed_s, reads > 1, bool(ops))

    def likeliest(self) -> Lists:
        """Yield the lists that are tried first."""
        crashes, patterns = [*self._last_crash()], [*self._patterns()]
        if self.is_of_data:
            lists = [*patterns, *crashes]
        else:
            lists = [*self._crashes_in_writes(), *crashes, *patterns]
        for each in lists:
            yield self._with_reads(each), 1
        yield from self._windows((3, 1), (5, 1), (3, 2), (5, 2))

    def others(self) -> Lists:
        """Yield longer lists, and lists from further back."""
        yield from self._with_old_data(2, 5)
        yield from self._windows((8, 1))
        for back in _BACK:
            if back < len(self.played):
                yield self._with_reads([*self._patient[:-back][-4:], self._swap, self._swap]), 1
        yield from self._windows((8, 2), (14, 1), (22, 1))

    def _windows(self, *sizes_and_tries: tuple[int, int]) -> Lists:
        *before, last = self._patient or [Move()]
        if not last.until_file:  # its first answers have shown the failure
            last = replace(last, writes=1)
        for size, tries in sizes_and_tries:
            if size <= len(before):
                yield self._with_reads([*before[1 - size :], last]), tries

    def _with_old_data(self, *sizes: int) -> Lists:
        """Yield the last moves, after one that has the writes of all others and no fault."""
        for size in sizes:
            if size < len(self.played):
                writes = min(sum(map(_entries, self.played[:-size])), checks.COUNT_MAX)
                yield self._with_reads([Move(writes=writes), *self.played[-size:]]), 1

    def _with_reads(self, listed: list[Move]) -> list[Move]:
        """Return the list with only the reads that the failure may need."""
        if self.compares_reads:
            return listed
        *before, last = listed
        return [*(replace(each, read_first=False, read_last=False) for each in before), last]

    def _last_crash(self) -> Iterator[list[Move]]:
        """Yield the last crash at a file operation, alone and followed by a swap."""
        crash = next((each for each in reversed(self._patient[-_NEAR:]) if each.until_file), None)
        if crash is None:
            return
        alone = replace(crash, restart=None, also=None, burst=0, read_first=False)
        yield [alone.with_away(())]
        if away := self._swap.away:
            yield [alone.with_away(away), self._swap]

    def _crashes_in_writes(self) -> Iterator[list[Move]]:
        """Yield crashes at each step of a write. The first node that stays down ends that run."""
        if any(each.until_file for each in self.played[-_NEAR:]):
            how = ALWAYS_TEAR if POWER in moves.kinds_of(self.played) else KILL
            yield [Move(until_file=ANY_PLACE, crash=how, writes=2, draw=n) for n in range(_CRASHES)]

    def _patterns(self) -> Iterator[list[Move]]:
        """Yield the plainest ways to lose a write, with the kinds of faults of the run."""
        swap, kinds = self._swap, moves.kinds_of(self.played)
        read = replace(swap, read_first=True)
        yield [read]
        if POWER in kinds or KILL in kinds:
            restart = replace(read, restart=LOSE if POWER in kinds else KILL)
            yield [swap, restart] if swap.away else [restart]
        if swap.away:
            yield [replace(swap, burst=_BURST), swap]
            yield [replace(swap, burst=2), swap, replace(swap, pivot=NEWCOMER)]
            yield [replace(swap, burst=1, until_heard=1, hasty=False), swap]

    @property
    def _patient(self) -> list[Move]:
        """The moves, with enough writes for each one to reach its crash without the others."""
        totals = accumulate(map(_entries, self.played))
        return [
            replace(move, writes=min(total, checks.COUNT_MAX)) if move.until_file else move
            for move, total in zip(self.played, totals, strict=True)
        ]

    @property
    def _swap(self) -> Move:
        away = [kind for kind in AWAY if any(kind in each.away for each in self.played)]
        return Move(away=tuple(away[:1]), read_last=True, hasty=True)


def _entries(move: Move) -> int:
    """Return how much a move may have added to a log. A new leader often adds an entry too."""
    return move.writes + move.burst + bool(move.away)


def _first_violation(scenario: Scenario, history: History) -> int | None:
    """Return the number of the first move after which the history is invalid."""
    onlooker = Onlooker(scenario.workload, scenario.options, None, lambda _: None, lambda _: None)
    number = 0
    for op in history.ops:
        if not op.is_client and (number_of(op) or op.f == PHASE):
            onlooker.look_now()
            if onlooker.violation is not None:
                return max(number, 1)  # it may even have shown before the first move
            if op.value == HEAL:
                break
            number = number_of(op) or 0
        onlooker.see(op)
    return None
