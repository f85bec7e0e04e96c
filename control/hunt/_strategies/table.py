"""The table of strategies, and the strategy of each seed.

Every system gets all the strategies whose needs it meets and that contradict none of the user's
options. Seeds are grouped into laps of 100, which begin at the seeds 1, 101, 201 and so on. A lap
opens with one seed of every strategy that finds much for its cost, and mixes in the others later.
The strategy of a seed thus depends only on its number, and not on where a hunt began.
"""

import heapq
import secrets
from collections import Counter
from collections.abc import Callable, Collection, Mapping
from itertools import count, islice, repeat
from typing import Final, NamedTuple

from labrys.control.hunt._strategies import (
    episodes,
    full,
    maintenance,
    moves,
    pairs,
    rounds,
    steady,
)
from labrys.control.hunt._strategies.draw import Draw, Fields
from labrys.control.hunt._strategies.subject import UNDER_LOAD, Has, Subject
from labrys.control.spec._scenario.timing import (
    APPLICATION,
    CLUSTER,
    CLUSTER_FIELDS,
    NOT_WITH_MOVES,
)

LAP: Final = 100
_LAPS: Final = 10_000
_FEW_TURNS: Final = 6
"""A strategy with fewer seeds in a lap continues in the next lap instead of starting again."""


class Strategy(NamedTuple):
    """One way to draw tests."""

    name: str
    draw: Callable[[Draw], Fields]
    fits: Callable[[Subject], object]
    """Whether it can do something with the kinds of faults that are allowed."""
    conflicts: Collection[str]
    """The options that rule it out; see `Subject.flags`."""
    workloads: Callable[[int], Mapping[str, int]] = lambda turn: {}
    """Returns how much more often than usual a seed chooses some workloads."""


class Row(NamedTuple):
    """When a strategy gets its seeds. A strategy can have several rows."""

    strategy: Strategy
    first: float
    every: float
    """Its seeds are due at `first`, `first + every` and so on. Only the order matters."""
    needs: Has = Has.NOTHING
    unless: Has = Has.NOTHING


class Turn(NamedTuple):
    """The strategy of a seed, and how many seeds it has had before."""

    strategy: Strategy
    number: int


_OWN_TIMING: Final = ("moves", "pivots", UNDER_LOAD)
"""Each of these options selects one strategy."""
_NOT_SHORT: Final = (*_OWN_TIMING, *CLUSTER_FIELDS, "fault_plan", CLUSTER)
_NOT_MOVES: Final = (*NOT_WITH_MOVES, "time_limit", UNDER_LOAD)
_NOT_ROUNDS: Final = ("moves", UNDER_LOAD, APPLICATION, "fault_plan")
_NOT_LOADED: Final = (*_NOT_SHORT, "fault_timing", "fault_rounds", "time_limit", "rate")
_NOT_FULL: Final = (*_OWN_TIMING, APPLICATION, "fault_plan", "fault_rounds", "operations", "rate")

MOVES: Final = Strategy("moves", moves.draw, moves.fits, _NOT_MOVES, moves.workloads)
CRASHES: Final = Strategy("crashes", moves.crashes, moves.can_crash, _NOT_MOVES, moves.workloads)
PAIRS: Final = Strategy("pairs", pairs.with_moves, pairs.fits_moves, _NOT_MOVES, pairs.workloads)
REAL_PAIRS: Final = Strategy(
    PAIRS.name, pairs.with_pivots, pairs.fits_pivots, _NOT_ROUNDS, pairs.workloads
)
EPISODES: Final = Strategy(
    "episodes", episodes.draw, lambda subject: True, _NOT_SHORT, episodes.workloads
)
MAINTENANCE: Final = Strategy(
    "maintenance", maintenance.draw, maintenance.kinds, _NOT_LOADED, maintenance.workloads
)
ROUNDS: Final = Strategy("rounds", rounds.draw, Subject.kinds, _NOT_ROUNDS, rounds.workloads)
STEADY: Final = Strategy("steady", steady.draw, lambda subject: True, (*_OWN_TIMING, APPLICATION))
FULL: Final = Strategy("full", full.draw, full.fits, _NOT_FULL)

_QUICK: Final = Has.QUICK_ANSWERS
TABLE: Final = (
    Row(MOVES, 0.0, 0.4, _QUICK | Has.STEPS),
    Row(PAIRS, 0.5, 0.4, _QUICK | Has.STEPS),
    Row(REAL_PAIRS, 1.0, 2.0, _QUICK | Has.PEERS, unless=Has.STEPS),
    Row(MOVES, 3.0, 5.0, _QUICK | Has.SIMULATOR | Has.PEERS, unless=Has.STEPS),
    Row(ROUNDS, 0.5, 2.0, _QUICK | Has.PEERS, unless=Has.STEPS),
    Row(ROUNDS, 1.1, 1.6, _QUICK | Has.STEPS),
    Row(ROUNDS, 9.0, 18.0, _QUICK, unless=Has.PEERS),
    Row(EPISODES, 0.2, 1.0, _QUICK, unless=Has.AIMS | Has.STEPS),
    Row(EPISODES, 1.5, 2.0, _QUICK | Has.STEPS, unless=Has.AIMS),
    Row(MAINTENANCE, 1.5, 5.0, Has.SINGLE_DISK, unless=Has.DEPENDENCY),
    Row(MAINTENANCE, 8.5, 12.0, Has.WATCHED_DISK, unless=Has.STEPS),
    Row(MAINTENANCE, 6.5, 8.0, Has.WATCHED_DISK | Has.STEPS),
    Row(CRASHES, 2.5, 3.5, _QUICK | Has.SINGLE_DISK, unless=Has.DEPENDENCY),
    Row(STEADY, 9.2, 12.0),
    Row(STEADY, 0.9, 1.2, Has.AIMS),
    Row(FULL, 4.7, 20.0),
)
"""A strategy comes later or less often where it costs more or mostly tests a dependency."""


def random_lap_start() -> int:
    """Return the first seed for a hunt whose user has chosen none."""
    return secrets.randbelow(_LAPS) * LAP + 1


def lap_and_place(seed: int) -> tuple[int, int]:
    """Return the number of the lap of a seed, and how many seeds of that lap come before it."""
    return divmod(seed - 1, LAP)


def turns(subject: Subject, seed: int) -> list[Turn]:
    """Return the turn of a seed, and then a turn of each other strategy, in case it fails."""
    lap, place = lap_and_place(seed)
    order = _lap(subject)
    in_lap = Counter(each.name for each in order)
    before = Counter(each.name for each in order[:place])
    found = {each.name: each for each in [*order[place:], *order[:place]]}
    return [
        Turn(each, before[name] + lap * in_lap[name] * (in_lap[name] < _FEW_TURNS))
        for name, each in found.items()
    ]


def seeds_until_each(subject: Subject, first_seed: int) -> dict[str, int]:
    """Return, for each strategy that applies, how many seeds a hunt needs to reach it."""
    order, (_, place) = _lap(subject), lap_and_place(first_seed)
    found: dict[str, int] = {}
    for seeds, strategy in enumerate([*order[place:], *order[:place]], start=1):
        found.setdefault(strategy.name, seeds)
    return found


def _lap(subject: Subject) -> list[Strategy]:
    """Return the strategy of each seed of a lap."""
    due = (zip(count(row.first, row.every), repeat(row.strategy)) for row in _rows(subject))
    return [each for _, each in islice(heapq.merge(*due, key=lambda pair: pair[0]), LAP)]


def _rows(subject: Subject) -> list[Row]:
    """Return the rows that apply to a system."""
    if "moves" in subject.flags:
        return [Row(MOVES, 0, 1)]
    if UNDER_LOAD in subject.flags:
        return [Row(MAINTENANCE, 0, 1)]
    allowed = [
        row
        for row in TABLE
        if subject.flags.isdisjoint(row.strategy.conflicts) and row.strategy.fits(subject)
    ]
    has = subject.has
    return [row for row in allowed if row.needs in has and not row.unless & has] or allowed
