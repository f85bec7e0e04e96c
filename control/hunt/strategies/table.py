"""The ranked list of seeds.

Every system gets the seeds whose needs it meets and that contradict none of the user's options, in
the order of the list and then again. Seeds are grouped into laps of 100, which begin with the top
of the list at the seeds 1, 101, 201 and so on. The test of a seed thus depends only on its number,
and not on where a hunt began.
"""

import secrets
from collections import Counter
from collections.abc import Callable, Collection, Mapping
from itertools import cycle, islice
from typing import Final, NamedTuple

from labrys.control.hunt.strategies import (
    episodes,
    full,
    holds,
    maintenance,
    moves,
    pairs,
    rounds,
    steady,
    tours,
)
from labrys.control.hunt.strategies.draw import LAP, Draw, Fields
from labrys.control.hunt.strategies.subject import UNDER_LOAD, Has, Subject
from labrys.control.scenario.timing import (
    APPLICATION,
    CLUSTER,
    CLUSTER_FIELDS,
    NOT_WITH_MOVES,
)

_LAPS: Final = 10_000
_FEW_TURNS: Final = 6
"""A strategy with fewer seeds in a lap continues in the next lap instead of starting again.
Episodes always start again, since their first turns are the smallest."""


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

    def preferred(self, subject: Subject, turn: int) -> Mapping[str, int]:
        """Return the same for a system."""
        return tours.workloads(subject, turn) if self is TOURS else self.workloads(turn)


class Row(NamedTuple):
    """One seed of the list, and the systems that get it."""

    strategy: Strategy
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
_NOT_HELD: Final = (*_NOT_SHORT, "fault_timing", "fault_rounds", "time_limit")

MOVES: Final = Strategy("moves", moves.draw, moves.fits, _NOT_MOVES, moves.workloads)
CRASHES: Final = Strategy("crashes", moves.crashes, moves.can_crash, _NOT_MOVES, moves.workloads)
ALONE: Final = Strategy(CRASHES.name, moves.alone, moves.can_be_alone, _NOT_MOVES, moves.workloads)
PAIRS: Final = Strategy("pairs", pairs.with_moves, pairs.fits_moves, _NOT_MOVES, pairs.workloads)
REAL_PAIRS: Final = Strategy(
    PAIRS.name, pairs.with_pivots, pairs.fits_pivots, _NOT_ROUNDS, pairs.workloads
)
MAINTENANCE: Final = Strategy(
    "maintenance", maintenance.draw, maintenance.kinds, _NOT_LOADED, maintenance.workloads
)
ROUNDS: Final = Strategy("rounds", rounds.draw, Subject.kinds, _NOT_ROUNDS, rounds.workloads)
TOURS: Final = Strategy("tours", tours.draw, tours.fits, (*_NOT_ROUNDS, "pivots"))
STEADY: Final = Strategy("steady", steady.draw, lambda subject: True, (*_OWN_TIMING, APPLICATION))
FULL: Final = Strategy("full", full.draw, full.fits, _NOT_FULL)
HOLDS: Final = Strategy("holds", holds.draw, holds.fits, _NOT_HELD)
EPISODES: Final = "episodes"
_QUICK, _CLUSTER = Has.QUICK_ANSWERS, Has.ONLY_PEERS


def _small(purpose: episodes.Purpose, needs: Has = _QUICK, unless: Has = Has.AIMS) -> Row:
    strategy = Strategy(EPISODES, purpose.draw, purpose.fits, _NOT_SHORT, purpose.workloads)
    return Row(strategy, needs | _QUICK, unless | Has.AIMS)


_TOUR: Final = Row(TOURS, _QUICK | _CLUSTER, unless=Has.SIMULATOR)
_PROTOCOL: Final = (
    Row(MOVES, _QUICK | Has.STEPS | _CLUSTER),
    Row(PAIRS, _QUICK | Has.STEPS),
    Row(MOVES, _QUICK | Has.STEPS),
    Row(PAIRS, _QUICK | Has.STEPS | _CLUSTER),
    Row(REAL_PAIRS, _QUICK | Has.PEERS | Has.SIMULATOR, unless=Has.STEPS),
    Row(REAL_PAIRS, _QUICK | Has.PEERS, unless=Has.SIMULATOR | _CLUSTER),
    *[_TOUR] * 2,
    Row(STEADY, Has.AIMS),
    Row(ROUNDS, _QUICK | _CLUSTER),
    Row(ALONE, Has.STEPS),
    Row(MOVES, _QUICK | Has.STEPS | _CLUSTER),
)
"""Most bugs of a replicated store are in its protocol, so these seeds come up again and again."""
_STORAGE: Final = (
    Row(MAINTENANCE, Has.SINGLE_DISK, unless=Has.DEPENDENCY),
    Row(CRASHES, _QUICK | Has.SINGLE_DISK, unless=Has.DEPENDENCY),
)
"""With a dependency, these seeds would mostly test that."""
_LIKELY: Final = (
    _small(episodes.COMMANDS, unless=_CLUSTER),
    _small(episodes.RESETS, Has.SEVERAL_NODES, unless=_CLUSTER),
    _small(episodes.KILLS, unless=_CLUSTER),
    _small(episodes.RACES, unless=_CLUSTER),
    _small(episodes.BUSY_STOPS, Has.WORKERS),
    Row(MOVES, _QUICK | Has.STEPS),
    _small(episodes.COMMANDS, _CLUSTER),
)
TABLE: Final = (
    *[_TOUR] * 3,
    Row(ROUNDS, _QUICK | Has.PEERS, unless=Has.SIMULATOR),
    *[_TOUR] * 6,
    *_LIKELY,
    _small(episodes.OVERLOAD, Has.DEPENDENCY),
    _small(episodes.PAUSES, unless=_CLUSTER),
    _small(episodes.POWER, unless=_CLUSTER),
    *_PROTOCOL,
    Row(FULL, _CLUSTER),
    *[Row(MOVES, _QUICK | Has.STEPS | _CLUSTER)] * 3,
    _small(episodes.HOURS, Has.DEPENDENCY),
    _small(episodes.DISK_ERRORS),
    _small(episodes.STOPS),
    _small(episodes.PIECES),
    _small(episodes.PAGE),
    _small(episodes.FIRST_START, unless=_CLUSTER),
    _small(episodes.RACES, unless=_CLUSTER),
    _small(episodes.HOURS, unless=_CLUSTER | Has.DEPENDENCY),
    *_STORAGE,
    _small(episodes.RACING_CRASHES, Has.SIMULATOR, unless=_CLUSTER | Has.DEPENDENCY),
    Row(HOLDS, _QUICK | _CLUSTER),
    *_PROTOCOL,
    Row(FULL, unless=_CLUSTER),
    _small(episodes.RACES),
    _small(episodes.ABANDONED, unless=Has.SEVERAL_NODES),
    *_STORAGE,
    _small(episodes.SILENCE),
    *_PROTOCOL,
    _small(episodes.OVERLOAD),
    _small(episodes.KILLS, _CLUSTER),
    *_LIKELY,
    *_STORAGE,
    Row(MOVES, _QUICK | Has.SIMULATOR | Has.PEERS, unless=Has.STEPS),
    *_PROTOCOL,
    _small(episodes.RACING_CRASHES),
    _small(episodes.PAUSES, Has.SEVERAL_NODES),
    _small(episodes.RARE_BEHIND, Has.DEPENDENCY),
    Row(MAINTENANCE, Has.WATCHED_DISK),
    *_PROTOCOL,
    Row(ROUNDS, _QUICK, unless=_CLUSTER),
    _small(episodes.BATCH),
    _small(episodes.DAY),
    _small(episodes.RACES, unless=_CLUSTER),
    *_PROTOCOL,
    Row(STEADY),
    _small(episodes.ABANDONED, unless=Has.SEVERAL_NODES),
    _small(episodes.RARE),
)
"""What is cheap and likely to find a bug comes first."""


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
    before = Counter(order[:place])
    for strategy, count in Counter(order).items():
        before[strategy] += lap * count * (count < _FEW_TURNS and strategy.name != EPISODES)
    return [Turn(each, before[each]) for each in dict.fromkeys([*order[place:], *order[:place]])]


def seeds_until_each(subject: Subject, first_seed: int) -> dict[str, int]:
    """Return, for each strategy that applies, how many seeds a hunt needs to reach it."""
    order, (_, place) = _lap(subject), lap_and_place(first_seed)
    found: dict[str, int] = {}
    for seeds, strategy in enumerate([*order[place:], *order[:place]], start=1):
        found.setdefault(strategy.name, seeds)
    return found


def _lap(subject: Subject) -> list[Strategy]:
    """Return the strategy of each seed of a lap."""
    if "moves" in subject.flags or UNDER_LOAD in subject.flags:
        return [MOVES if "moves" in subject.flags else MAINTENANCE] * LAP
    flags, has, listed = subject.flags, subject.has, {row.strategy for row in TABLE}
    fitting = {each for each in listed if flags.isdisjoint(each.conflicts) and each.fits(subject)}
    allowed = [row for row in TABLE if row.strategy in fitting]
    rows = [row for row in allowed if row.needs in has and not row.unless & has] or allowed
    return [row.strategy for row in islice(cycle(rows), LAP)]
