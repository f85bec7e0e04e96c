"""The strategy `episodes`: one set-up, and then many short faults; see `_timing.application`.

A real program may finish only a few seeds in a minute, so the first seed has every kind of fault on
every role. Later seeds are much smaller. They have few rare kinds, and vary the load and the thread
schedule.
"""

from collections.abc import Mapping
from typing import Any, Final, NamedTuple

from labrys.checkers._promises.promise import Kind
from labrys.control.disks import fuse
from labrys.control.hunt._strategies.draw import WORKLOAD_OPTIONS, Draw, Fields
from labrys.control.hunt._strategies.subject import AGE, Has, Subject
from labrys.control.nemesis._timing.episode_load import OVERLOAD_CLIENTS, USUAL_CLIENTS
from labrys.control.nemesis.nemesis import _KINDS
from labrys.control.spec._scenario.timing import APPLICATION

_CRASHES: Final = {"kill": 4, "power": 2, "restart": 2, "disk": 1}
"""The number of episodes in a seed for the usual faults that cost a start of the program."""
_CHEAP: Final = {"answers": 2, "pause": 2, "reset": 2, "partition": 1, "delay": 0.7}
"""The same for the other usual faults, but for each role. A rare kind gets one episode, and in the
first seed one for each role."""
_OWN_EPISODES: Final = 4
"""The same for a fault in the user's file."""
_ONCE: Final = ("fragment", "corrupt", "leadership", "membership")
"""These kinds do not choose a role."""
_SURE: Final = ("kill", "pause", "restart")
"""These kinds always have an effect. The others need traffic between nodes, or writes to a disk."""
_OPTIONS: Final[Mapping[str, Mapping[str, Any]]] = {
    # The clients are part of the test, and need not cope with responses that arrive in pieces.
    "fragment": {"to_clients": False},
    "disk": {"modes": [fuse.ERROR, fuse.FULL, fuse.READONLY]},
}


class _Mix(NamedTuple):
    """What a seed emphasizes."""

    crashes: float
    cheap: float
    """How many times their usual number of episodes these two groups of faults get."""
    rare_share: float
    """The chance of each other kind to take part."""
    rate: float
    """It decides how many operations race."""
    delays_threads: bool = False
    overloads: bool = False
    has_large_values: bool = False
    crashes_first_start: bool = False
    grow_to: int = 0
    age_steps: int = 0
    """If hours pass in the seed: the most steps that this may take."""


_FIRST: Final = _Mix(1, 1, 1, 40, delays_threads=True, overloads=True, grow_to=130, age_steps=1500)
_RACES: Final = _Mix(0, 0.5, 0, 300, delays_threads=True)
_LARGE_VALUES: Final = _Mix(0.3, 2, 0.1, 10, has_large_values=True)
_OVERLOAD: Final = _Mix(0.3, 1.5, 0.1, 10, overloads=True)
_USUAL: Final = _Mix(0.3, 2, 0.15, 10)
_FIRST_START: Final = _Mix(0.25, 1.5, 0.1, 10, crashes_first_start=True)
_LATER: Final = (
    *(_RACES, _LARGE_VALUES, _OVERLOAD, _FIRST_START),
    *(_Mix(0.25, 0.5, 0.1, 10, grow_to=2100), _Mix(0.25, 0.5, 0.1, 10, age_steps=8000)),
    *(_RACES, _USUAL, _OVERLOAD, _LARGE_VALUES, _FIRST_START, _USUAL),
)
"""They take turns. The large object passes the usual sizes of a page, and of a batch. It and the
long passing of time cost several other seeds, so they are rare."""
_OF_CLUSTERS: Final = (_USUAL, _FIRST)
"""The first turns of a cluster that gets moves. Six seeds of those cost as much as `_FIRST`."""
_RATE_MIN: Final = 10.0
_APPLICATION_COST: Final = 2
"""With roles or background jobs, an operation costs several times as much."""
_ROUNDS_MIN: Final = 10
"""With only a few kinds of faults, each gets more episodes."""
_TIME_LIMIT_S: Final = 900.0
"""The rounds end the run long before, unless the system stops answering."""
_OPERATIONS_MAX: Final = 1500
_STEADY_RATE_MAX: Final = 50.0
"""These limit the rate if a time limit or a promise of progress keeps clients from slowing down."""


def workloads(turn: int) -> Mapping[str, int]:
    """See `Strategy`. A lost write shows only if no other overwrites it."""
    if _mix_of(turn).has_large_values:
        return {"read-write": 1000, "register": 300, "append": 30}
    return {} if turn % 4 == 3 else {"append": 300, "set": 30}


def draw(seed: Draw) -> Fields:
    """Return a test with the mix whose turn it is."""
    spec, subject = seed.spec, seed.subject
    mix = _mix_of(seed.turn)
    if Has.STEPS in subject.has and seed.turn < len(_OF_CLUSTERS):
        mix = _OF_CLUSTERS[seed.turn]
    episodes = _episodes(seed, mix)
    promise = subject.scenario.declared.promise
    is_costly = len(spec.roles) > 1 or (promise is not None and promise.of_kind(Kind.EVENTUALLY))
    is_steady = not subject.flags.isdisjoint(("time_limit", "progress_within"))
    may_stall = not is_steady and "availability" not in subject.flags
    can_overload = mix.overloads and may_stall and bool(episodes)
    drawn: Fields = {
        "fault_timing": APPLICATION,
        "nodes": subject.nodes,
        "rate": max(_RATE_MIN, mix.rate / _APPLICATION_COST) if is_costly else mix.rate,
        "concurrency": seed.clients(USUAL_CLIENTS + OVERLOAD_CLIENTS * can_overload),
        "fault_rounds": sum(episodes.values()) or _ROUNDS_MIN,
        "time_limit": _TIME_LIMIT_S,
        "follow_leader": subject.scenario.system.followers_refuse,
        **(seed.racing_threads() if mix.delays_threads else {}),
    }
    if "time_limit" in subject.asked_for:
        drawn["fault_rounds"] = None
        drawn["rate"] = min(drawn["rate"], max(1.0, _OPERATIONS_MAX // spec.time_limit))
    elif is_steady:
        drawn["rate"] = min(drawn["rate"], _STEADY_RATE_MAX)
    faults = {kind: _options(subject, kind, count) for kind, count in episodes.items()}
    if AGE in faults and "faults" not in subject.asked_for and mix.age_steps:
        faults[AGE]["steps_max"] = mix.age_steps
    if "kill" in faults and mix.crashes_first_start and subject.can_crash_first_start:
        faults["kill"]["first_start"] = True
    fields = seed.fields(drawn) | seed.faults(faults)
    clients = fields["concurrency"]
    options = {
        "threads_per_key": (clients if clients % USUAL_CLIENTS else USUAL_CLIENTS,),
        "ops_per_key": (None, 40),
        "keys": (2,),
        **(subject.large_values if mix.has_large_values else {}),
    }
    fields |= seed.options({**WORKLOAD_OPTIONS, **options})
    return seed.with_growth(fields, mix.grow_to)


def _mix_of(turn: int) -> _Mix:
    return _LATER[(turn - 1) % len(_LATER)] if turn else _FIRST


def _episodes(seed: Draw, mix: _Mix) -> dict[str, int]:
    """Return the number of episodes for each kind of fault of a seed."""
    subject, rng = seed.subject, seed.rng("kinds")
    roles = max(1, len(seed.spec.roles))
    # Without roles, there are few places for cheap faults, and only one program has to start.
    cheap = mix.cheap * roles if roles > 1 else min(mix.cheap, 1)
    crashes = mix.crashes * (1 if roles > 1 else 1.5)
    found = {}
    for kind in subject.kinds():
        if kind in _CRASHES:
            wanted = max(_CRASHES[kind], roles * (kind != "disk")) * crashes
            found[kind] = int(wanted + rng.random() * (mix is not _FIRST))
        elif kind in _CHEAP:
            found[kind] = round(_CHEAP[kind] * cheap)
        elif kind not in _KINDS:
            found[kind] = round(_OWN_EPISODES * mix.crashes)
        elif kind == AGE:
            found[kind] = int(mix.age_steps > 0 or "faults" in subject.asked_for)
        elif kind == "fragment" and mix.has_large_values:
            found[kind] = 2
        elif rng.random() < mix.rare_share or "faults" in subject.asked_for:
            found[kind] = roles if mix is _FIRST and kind not in _ONCE else 1
    found = {kind: n for kind, n in found.items() if n} or dict.fromkeys(subject.kinds(), 1)
    times = max(1, _ROUNDS_MIN // max(1, sum(found.values())))
    return {kind: count * (1 if kind == AGE else times) for kind, count in found.items()}


def _options(subject: Subject, kind: str, episodes: int) -> Fields:
    """Return the options of a kind. The user's own choice of faults has to have an effect."""
    has_rounds = subject.asked_for.isdisjoint(("time_limit", "fault_rounds"))
    options: Fields = {"weight": episodes} if has_rounds and episodes > 1 else {}
    if kind not in _SURE and "faults" not in subject.asked_for:
        options["optional"] = True
    return options | {**_OPTIONS.get(kind, {})}
