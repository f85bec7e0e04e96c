"""The strategy `pairs`: tests in which faults meet; see `nemesis.timing.moves.conditions`.

A seed holds a few kinds of faults on nodes while it isolates and crashes them. It does so with
moves in the simulator, and with pivots on real nodes. The groups of kinds on which replication
protocols rely most come first, and come back often. The groups between them go through all the
other pairs of kinds in order.
"""

from collections.abc import Iterator, Mapping, Sequence
from itertools import combinations
from typing import Final, NamedTuple

from labrys.control.hunt.strategies import moves, rounds
from labrys.control.hunt.strategies.draw import Choices, Draw, Fields
from labrys.control.hunt.strategies.subject import Has, Subject
from labrys.control.nemesis.timing.moves import conditions
from labrys.control.nemesis.timing.moves.conditions import (
    CLOCK,
    CORRUPT,
    DELAY,
    DISK,
    LEADERSHIP,
    MEMBERSHIP,
)
from labrys.control.nemesis.timing.moves.moves import KINDS


class Group(NamedTuple):
    """The kinds of faults that meet in one seed."""

    kinds: tuple[str, ...]
    nodes: int = 3
    has_leases: bool = False


_FIRST: Final = (
    Group((DISK, DELAY)),
    Group((LEADERSHIP, CLOCK, DELAY), has_leases=True),
    Group((MEMBERSHIP, CORRUPT), nodes=5),
    Group((DISK, CORRUPT)),
    Group((DELAY, LEADERSHIP), has_leases=True),
    Group((MEMBERSHIP, DISK), nodes=5),
    Group((CLOCK, DISK), has_leases=True),
)
"""A system gets those of which it has the first kind. Only with five nodes can a change of members
create two majorities."""
_OTHERS_EVERY: Final = 4
"""The interval between the turns of the other groups."""
_KINDS_MAX: Final = 4
"""The ten episodes for the pairs and single kinds of such a group fit into one seed."""


def held_kinds(subject: Subject) -> list[str]:
    """Return the allowed kinds of faults that can be conditions."""
    return [kind for kind in conditions.FAILURES if kind in subject.kinds()]


def fits_moves(subject: Subject) -> bool:
    """Whether moves can hold some of the allowed kinds of faults on the nodes of a cluster."""
    return Has.PEERS in subject.has and moves.fits(subject) and bool(held_kinds(subject))


def fits_pivots(subject: Subject) -> bool:
    """Whether pivots can do so."""
    return rounds.can_pivot(subject) and bool(held_kinds(subject))


def workloads(turn: int) -> Mapping[str, int]:
    """See `Strategy`. Only registers get large values, but their next write hides a lost one.

    They are therefore left to the turns of the other groups.
    """
    if turn % _OTHERS_EVERY == _OTHERS_EVERY - 1:
        return {"read-write": 1000, "register": 100}
    return {"append": 300, "list-append": 100 * (turn > 1)}


def with_moves(seed: Draw) -> Fields:
    """Return a test whose moves are under the conditions of the group whose turn it is."""
    group = _group(seed)
    return moves.with_moves(seed, KINDS, group.kinds, group.nodes, _options(seed, group))


def with_pivots(seed: Draw) -> Fields:
    """Return the same for pivots."""
    group = _group(seed)
    return rounds.with_conditions(seed, group.kinds, group.nodes, _options(seed, group))


def _options(seed: Draw, group: Group) -> Choices:
    subject = seed.subject
    has_leases = group.has_leases and "lease" in subject.scenario.system.offers
    return {"consistency": ("lease" if has_leases else None,), **subject.large_values}


def _group(seed: Draw) -> Group:
    """Return the group of a seed. Each lap goes on with the other pairs from a different place."""
    kinds = held_kinds(seed.subject)
    first = [
        group._replace(kinds=tuple(kind for kind in group.kinds if kind in kinds))
        for group in _FIRST
        if group.kinds[0] in kinds
    ]
    others = [*remaining_groups(kinds, [group.kinds for group in first])]
    cycles, place = divmod(seed.turn, _OTHERS_EVERY)
    if not first or (others and place == _OTHERS_EVERY - 1):
        number = cycles if first else seed.turn
        return Group(others[(number + seed.lap * _KINDS_MAX) % len(others)])
    return first[(seed.turn - cycles * bool(others)) % len(first)]


def remaining_groups(
    kinds: Sequence[str], earlier: Sequence[Sequence[str]]
) -> Iterator[tuple[str, ...]]:
    """Yield groups until each pair of kinds has been in one of them, or in an earlier one."""
    met = {frozenset(pair) for group in earlier for pair in combinations(group, 2)}
    left = [pair for pair in combinations(kinds, 2) if frozenset(pair) not in met]
    if not (left or earlier):
        yield tuple(kinds)
    while left:
        group = [*left[0]]
        while len(group) < min(_KINDS_MAX, len(kinds)):
            candidates = (kind for kind in kinds if kind not in group)
            group.append(max(candidates, key=lambda kind: _count(left, {*group, kind})))
        left = [pair for pair in left if not {*pair} <= {*group}]
        yield tuple(group)


def _count(pairs: Sequence[tuple[str, str]], kinds: set[str]) -> int:
    return sum(first in kinds and second in kinds for first, second in pairs)
