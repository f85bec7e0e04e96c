"""The strategy `rounds`: short tests in which overlapping faults follow the cluster's progress.

Most bugs of a cluster show on three nodes, with a few clients on one key, and need partitions,
kills or power failures. These tests have just that, under a steady load. They are of a few sorts,
each with the load and the faults that suit its rounds.
"""

from collections.abc import Mapping, Sequence
from typing import Any, Final, NamedTuple

from labrys.control.hunt.strategies import moves, steady
from labrys.control.hunt.strategies.draw import WORKLOAD_OPTIONS, Choices, Draw, Fields
from labrys.control.hunt.strategies.subject import NODES, Has, Subject
from labrys.control.nemesis.disks import volume
from labrys.control.nemesis.events import event_options, events
from labrys.control.nemesis.package import deal
from labrys.control.nemesis.timing import pivots
from labrys.control.scenario.timing import NOT_WITH_MOVES

_TIME_LIMIT_S: Final = 120.0
"""The rounds end the run long before, unless the cluster takes no writes."""
_TIMES: Final = ("fault_interval", "fault_quiet", "operations", "time_limit")
"""A user who sets one of these wants faults at fixed times."""
_USUAL: Final[Mapping[str, tuple[Mapping[str, Any], ...]]] = {
    "partition": ({}, {"shapes": ["isolate-leader", "isolate-one"]}),
    "kill": (
        {},
        {"at": ["file"]},
        {"at": ["stall"], "targets": ["one", "leader"]},
    ),
    "power": (
        {},
        {"at": ["unflushed", "ack"], "targets": ["all", "majority"]},
    ),
    "answers": ({},),
}
"""The kinds of faults of which each seed with mixed rounds has some, and options to draw from."""
_KEPT: Final = 0.6
"""How often each of them takes part."""
_WITH_ANOTHER: Final = (0.15, 0.7)
"""How often one more kind of fault takes part: in the early turns, and later or beside moves."""
_EARLY_TURNS: Final = 11
_FEW_ROUNDS: Final = 7
_FIRST_ROUNDS: Final = 4
"""The first simulated seed is short, so that even a slow store gets an answer."""
_BUSY_RATE: Final = 300.0

_Faults = Mapping[str, Mapping[str, Any]]


class _Sort(NamedTuple):
    """One sort of test; the sequences are the values that it draws from."""

    pivots: str | None
    rounds: Sequence[int]
    faults: Sequence[_Faults] = ()
    """By default some of the usual ones."""
    rate: Sequence[float] = (100.0,)
    nodes: int = NODES
    concurrency: int = 12
    cores: int | None = None
    """On the native kernel."""


def _pairs(unsynced: str, *pairs: tuple[str, str]) -> list[_Faults]:
    """Return faults for pivots; `pivots.AWAY` decides which of a pair keeps a minority away."""
    power = {"unsynced": [unsynced]}
    return [{kind: power if kind == "power" else {} for kind in pair} for pair in pairs]


_CUT: Final = (("partition", "power"), ("partition", "kill"))
_STOPPED: Final = (("kill", "power"), ("pause", "kill"))
_MIXED: Final = _Sort(None, (5, 7, 9), rate=(15.0, 30.0, 50.0), concurrency=6)
_SNAPSHOTS: Final = _Sort("snapshots", (14,), rate=(400.0,))
_STALLS: Final = {"kill": {"at": ["stall"], "targets": ["one"], "within_s": 0.6}}
_STALLED: Final = _MIXED._replace(rounds=(10,), faults=[_STALLS], rate=(60.0,), cores=2)
_LOST_SNAPSHOTS: Final = _SNAPSHOTS._replace(faults=_pairs(volume.LOSE, _STOPPED[0]))
_TORN_SNAPSHOTS: Final = _SNAPSHOTS._replace(faults=_pairs(volume.TEAR, *_CUT, *_STOPPED))
_UNDER_CONDITIONS: Final = _Sort(
    "logs", (14,), [{"partition": {}, "kill": {}, "power": {"unsynced": [volume.LOSE]}}]
)
_SORTS: Final = (
    *(_MIXED,) * 3,
    _STALLED,
    _Sort("elections", (14,), _pairs(volume.LOSE, *_CUT, *_STOPPED)),
    _Sort("logs", (14,), _pairs(volume.LOSE, _CUT[0])),
    _Sort("logs", (14,), _pairs(volume.LOSE, *_CUT, *_STOPPED)),
    _Sort("logs", (10,), _pairs(volume.ALWAYS_TEAR, _CUT[0], _STOPPED[0])),
    _Sort("logs", (4,), _pairs(volume.LOSE, *_CUT), nodes=5),
    _LOST_SNAPSHOTS,
    _TORN_SNAPSHOTS,
)
"""They take turns."""
_BESIDE_MOVES: Final = (_LOST_SNAPSHOTS, _MIXED, _TORN_SNAPSHOTS, _STALLED, _MIXED)
"""The sorts for a system whose other seeds play moves, in the order of their first turns."""


def workloads(turn: int) -> Mapping[str, int]:
    """See `Strategy`. A lost write shows only if no other overwrites it."""
    return {"append": 10 if turn % 3 == 2 else 100}


def can_pivot(subject: Subject) -> bool:
    """Whether pivots can move a majority without contradicting the user's options."""
    is_free = not (subject.fault_options or subject.spec.roles)
    is_free &= subject.asked_for.isdisjoint((*_TIMES, "faults_at_once"))
    has_away = not {*subject.kinds()}.isdisjoint(pivots.AWAY)
    return is_free and has_away and Has.PEERS in subject.has


def draw(seed: Draw) -> Fields:
    """Return a test of the sort whose turn it is."""
    subject = seed.subject
    has_moves = Has.STEPS in subject.has and moves.fits(subject)
    has_moves &= subject.flags.isdisjoint((*NOT_WITH_MOVES, "time_limit"))
    is_late = has_moves or seed.turn >= _EARLY_TURNS
    fields = _of_sort(seed, _sort(seed, has_moves=has_moves), _WITH_ANOTHER[is_late], {})
    # A hunt on real nodes may have no time for another of these, and gates lose no connections.
    is_first = seed.turn == 0 and Has.SIMULATOR not in subject.has
    if is_first and "partition" in subject.kinds():
        fields["faults"] = seed.faults(["partition"])["faults"] | fields["faults"]
    return fields


def with_conditions(seed: Draw, kinds: Sequence[str], nodes: int, options: Choices) -> Fields:
    """Return a test whose pivots hold these kinds of faults on nodes."""
    fields = _of_sort(seed, _UNDER_CONDITIONS._replace(nodes=nodes), 0, options)
    return fields | {"faults": fields["faults"] | {kind: seed.extra(kind) for kind in kinds}}


def in_short(
    seed: Draw, pivots: str, kinds: Sequence[str], nodes: int, options: Choices, is_busy: bool
) -> Fields:
    """Return a test with a few pivots for real nodes, which hold these kinds of faults."""
    sort = _LOST_SNAPSHOTS if pivots == _SNAPSHOTS.pivots else _UNDER_CONDITIONS
    rate = (_BUSY_RATE,) if is_busy else sort.rate
    sort = sort._replace(pivots=pivots, rounds=(_FEW_ROUNDS,), nodes=nodes, rate=rate)
    fields = _of_sort(seed, sort, 0, options)
    return fields | {"faults": fields["faults"] | {kind: seed.extra(kind) for kind in kinds}}


def _of_sort(seed: Draw, sort: _Sort, with_another: float, options: Choices) -> Fields:
    """Return a test of one sort, which has one more kind of fault this often."""
    subject, asked_for = seed.subject, seed.subject.asked_for
    nodes, clients = subject.fixed_nodes or sort.nodes, seed.clients(sort.concurrency)
    rate = seed.rng("rate").choice(sort.rate)
    drawn: Fields = {"nodes": nodes, "rate": rate, "concurrency": clients, "follow_leader": True}
    if sort.cores and Has.SIMULATOR in subject.has and subject.is_native:
        drawn["cores"] = sort.cores
    if "fault_rounds" not in asked_for and not asked_for.isdisjoint(_TIMES):
        return steady.draw(seed, drawn)
    rounds = (_FIRST_ROUNDS,) if seed.is_first and Has.SIMULATOR in subject.has else sort.rounds
    drawn |= {"fault_rounds": seed.rng("rounds").choice(rounds), "pivots": sort.pivots}
    fields = seed.fields({**drawn, "time_limit": _TIME_LIMIT_S})
    if seed.turn % 2:
        fields |= seed.patient_clients(fields)
    if "faults" in asked_for and sort.pivots is None:
        fields |= seed.faults(steady.some_faults(seed, nodes))
    else:
        fields |= seed.faults(_faults(seed, sort, subject.failures(nodes), with_another))
    own = {
        "threads_per_key": (clients,) if sort.pivots else (clients, clients, clients // 2),
        "ops_per_key": (None,),
        "keys": (2,),
        "sessions": (None, True, True) if sort.pivots else (None, True),
    }
    return fields | seed.options({**WORKLOAD_OPTIONS, **own, **options})


def _sort(seed: Draw, *, has_moves: bool) -> _Sort:
    """Return the sort of a seed; a mixed one if pivots would contradict the user's options.

    Where other seeds play moves, those replace the pivots, except for the snapshots under a steady
    load, in which clients repeat their requests.
    """
    spec, subject = seed.spec, seed.subject
    if Has.ONLY_PEERS in subject.has and Has.SIMULATOR not in subject.has and not spec.pivots:
        return _MIXED  # The strategy `tours` has the pivots.
    if has_moves:
        sort = seed.deal("sort", _BESIDE_MOVES)
    else:
        sorts = [(sort,) for sort in _SORTS if spec.pivots in (None, sort.pivots)]
        sort = deal(sorts, seed.turn, f"{seed.lap}/sort")
    return sort if not sort.pivots or spec.pivots or can_pivot(subject) else _MIXED


def _faults(seed: Draw, sort: _Sort, possible: Sequence[str], with_another: float) -> _Faults:
    """Return the kinds of faults of a seed, with their options."""
    rng = seed.rng("faults")
    drawn: _Faults
    if own := [each for each in sort.faults if each.keys() <= {*possible}]:
        drawn = rng.choice(own)
    elif sort.pivots is not None:
        drawn = {kind: {} for kind in pivots.AWAY if kind in possible}
    else:
        usual = [kind for kind in possible if kind in _USUAL]
        kinds = [kind for kind in usual if rng.random() < _KEPT] or [rng.choice(usual or possible)]
        drawn = {kind: rng.choice(_USUAL.get(kind, ({},))) for kind in kinds}
    others = [kind for kind in possible if kind not in (pivots.AWAY if sort.pivots else _USUAL)]
    if others and rng.random() < with_another:
        drawn = {**drawn, rng.choice(others): {}}
    return {kind: _with_visible_events(seed, options) for kind, options in drawn.items()}


def _with_visible_events(seed: Draw, options: Mapping[str, Any]) -> dict[str, Any]:
    """Return the options of a fault without the events that cannot be seen in this test."""
    backend, has_disk = seed.subject.scenario.backend, Has.DISK in seed.subject.has
    visible = [
        event
        for event in options.get("at", ())
        if not event_options.obstacle(event, backend) and (has_disk or event not in events.OF_FILES)
    ]
    others = {name: value for name, value in options.items() if name not in ("at", "within_s")}
    return {**options, "at": visible, "optional": True} if visible else others
