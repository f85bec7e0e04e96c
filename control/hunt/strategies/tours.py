"""The strategy `tours`: the seeds of a cluster on real nodes.

A real seed costs as much as a hundred simulated ones, so each is short and has one purpose, and
those that find most come first. It plays moves where the nodes have gates, and pivots elsewhere.
"""

from collections.abc import Mapping
from typing import Final, NamedTuple

from labrys.control.hunt.strategies import moves, pairs, rounds
from labrys.control.hunt.strategies.draw import Choices, Draw, Fields
from labrys.control.hunt.strategies.subject import Has, Subject
from labrys.control.nemesis.timing.moves.conditions import (
    CLOCK,
    CORRUPT,
    DELAY,
    DISK,
    LEADERSHIP,
    MEMBERSHIP,
)
from labrys.control.nemesis.timing.moves.moves import KINDS
from labrys.control.scenario.timing import NOT_WITH_MOVES

_LISTS: Final = {"append": 10**6, "list-append": 10**3}
"""How much more often than others. A lost write shows only if no other overwrites it."""
_RESULTS: Final = {"mixed": 10**6, "register": 10**3}
"""The same for workloads whose writes have results, which a race or a retry can get wrong."""
_OPS_PER_KEY: Final = 2500
"""A loss shows only while its key is in use."""


class Tour(NamedTuple):
    """One seed. A system gets it if it has the first of its kinds."""

    moves: int
    kinds: tuple[str, ...] = ()
    """The conditions, besides isolations and crashes."""
    has_results: bool = False
    has_retries: bool = False
    """Whether clients repeat their requests in sessions, which would hide a wrong refusal."""
    has_leases: bool = False
    nodes: int = 3
    pivots: str = "logs"
    """What it does without gates."""


_RETRIES: Final = Tour(12, has_results=True, has_retries=True)
_TOURS: Final = (
    Tour(30),
    Tour(3, has_results=True),
    _RETRIES,
    Tour(18, (DISK,)),
    Tour(11, (DELAY, LEADERSHIP, CLOCK), has_leases=True),
    Tour(10, (MEMBERSHIP,), nodes=5),
    Tour(9, (CORRUPT,)),
    Tour(30, pivots="elections"),
    Tour(12, has_retries=True, pivots="snapshots"),
)


def fits(subject: Subject) -> bool:
    """Whether moves or pivots can use the allowed faults with the options that the user has set."""
    return plays_moves(subject) or rounds.can_pivot(subject)


def wants_moves(subject: Subject) -> bool:
    """Whether the tours of a system would play moves if its nodes had gates."""
    is_free = subject.flags.isdisjoint((*NOT_WITH_MOVES, "time_limit")) and moves.fits(subject)
    is_cluster = Has.QUICK_ANSWERS | Has.ONLY_PEERS in subject.has
    return is_free and is_cluster and Has.SIMULATOR not in subject.has


def plays_moves(subject: Subject) -> bool:
    """Whether they do."""
    return Has.GATES in subject.has and wants_moves(subject)


def workloads(subject: Subject, turn: int) -> Mapping[str, int]:
    """See `Strategy`."""
    return _RESULTS if _tour(subject, turn).has_results else _LISTS


def draw(seed: Draw) -> Fields:
    """Return the test of the tour whose turn it is."""
    subject = seed.subject
    tour, offers = _tour(subject, seed.turn), subject.scenario.system.offers
    kinds = [kind for kind in tour.kinds if kind in subject.kinds()]
    options: Choices = {
        "consistency": ("lease" if tour.has_leases and "lease" in offers else None,),
        "sessions": (True if tour.has_retries and "session" in offers else None,),
    }
    if not plays_moves(subject):
        return rounds.in_short(seed, tour.pivots, kinds, tour.nodes, options, tour.has_results)
    if seed.spec.workload == "append":
        options = {**options, "ops_per_key": (_OPS_PER_KEY,)}
    return moves.with_moves(seed, KINDS, kinds, tour.nodes, options) | {"moves": tour.moves}


def _tour(subject: Subject, turn: int) -> Tour:
    """Return a tour. After each round of them comes one in which other kinds of faults meet."""
    allowed = {*subject.kinds()}
    tours = [tour for tour in _TOURS if {*tour.kinds[:1]} <= allowed]
    if "session" not in subject.scenario.system.offers:
        tours.remove(_RETRIES)
    cycle, place = divmod(turn, len(tours) + 1)
    if place < len(tours):
        return tours[place]
    others = [*pairs.remaining_groups(pairs.held_kinds(subject), [each.kinds for each in tours])]
    return Tour(_TOURS[0].moves, others[cycle % len(others)]) if others else tours[0]
