"""The strategy `steady`: larger tests with a steady load and faults at fixed times.

A test with all faults at once hardly ever has a long sequence of one of them. So each seed leaves
some faults out, and draws the number of nodes, the timing of faults, the load, and the system's
settings for snapshots, batches and files (Groce et al., Swarm Testing, 2012).
"""

import math
import random
from collections.abc import Collection, Mapping
from typing import Any, Final

from labrys.control.hunt.strategies.draw import WORKLOAD_OPTIONS, Draw, Fields
from labrys.control.hunt.strategies.subject import Has
from labrys.control.nemesis.registry import PACKAGES
from labrys.control.nemesis.timing.schedule import Timetable
from labrys.control.systems.aim import Aim

NODES: Final = (3, 3, 5, 5, 7)
TIME_LIMIT_S: Final = (10.0, 40.0)
AIMED: Final = 0.6
"""How often a seed aims at rare states instead of choosing its faults at random."""
KEPT: Final = 0.4
"""How often a kind of fault takes part."""
NARROWED: Final = 0.4
"""How often a kind without options is limited to some of its choices."""
FEW: Final = 3
"""The maximal number of these choices."""
AT_ONCE_MAX: Final = 3
TIMES: Final = 3
"""How often each kind of fault comes up at least. Once is easily without effect: its target may be
down already, and then the seed is inconclusive."""
INTERVAL_S: Final = (0.4, 5.0)
QUIET: Final = (0.0, 1.5)
"""The quiet time, as a part of the interval."""
RATE: Final = (10.0, 400.0)
OPERATIONS_MAX: Final = 3000
"""More of them take most of the CPU time, and lead to hardly any more rare states."""
_NATIVE_NODES: Final = (3, 3, 3, 5)
_NATIVE_RATE: Final = (10.0, 60.0)
_NATIVE_OPERATIONS_MAX: Final = 600
"""The same for whole databases, where an operation takes some milliseconds of CPU."""
CONCURRENCY: Final = (5, 10, 20)
_FOLLOWING: Final = 0.7
"""How often the clients follow the leader."""


def draw(seed: Draw, sizes: Mapping[str, Any] = {}) -> Fields:
    """Return a test with fixed times. Another strategy may have chosen some of its `sizes`."""
    spec, subject, rng = seed.spec, seed.subject, seed.rng
    is_native = subject.is_native
    drawn: Fields = {
        "nodes": subject.fixed_nodes or rng("nodes").choice(_NATIVE_NODES if is_native else NODES),
        "rate": _between(rng("rate"), _NATIVE_RATE if is_native else RATE),
        "concurrency": seed.clients(rng("concurrency").choice(CONCURRENCY)),
    }
    kept = {*subject.asked_for, *sizes}
    if spec.fault_rounds is None:
        drawn["time_limit"] = _between(rng("time"), TIME_LIMIT_S)
        drawn["fault_interval"] = _between(rng("interval"), INTERVAL_S)
    else:
        kept |= {"fault_interval", "fault_quiet", "time_limit"}
    if Has.QUICK_ANSWERS in subject.has:
        drawn["follow_leader"] = rng("follow").random() < _FOLLOWING
    fields = seed.fields({**drawn, **sizes})
    if not subject.scenario.system.aims():  # Its invariants need no response to see a bug.
        fields |= seed.patient_clients(fields)
    if "fault_quiet" not in kept:
        fields["fault_quiet"] = round(fields["fault_interval"] * rng("quiet").uniform(*QUIET), 2)
    aim = _aim(seed, fields["nodes"], kept)
    fields |= seed.options(WORKLOAD_OPTIONS, aim)
    if aim is not None:
        fields |= _aimed(aim, rng("aim/rhythm"))
    elif not spec.fault_plan and (faults := some_faults(seed, fields["nodes"])):
        if "faults_at_once" not in kept:
            # If the only node is down, another fault can have no effect.
            most = min(AT_ONCE_MAX, len(faults)) if fields["nodes"] > 1 else 1
            fields["faults_at_once"] = rng("at once").randint(1, most)
        fields |= seed.faults(_with_time_for_each(faults, fields, kept, rng("time for faults")))
    if "rate" not in kept:
        operations_max = _NATIVE_OPERATIONS_MAX if is_native else OPERATIONS_MAX
        fields["rate"] = min(fields["rate"], max(RATE[0], operations_max // fields["time_limit"]))
    return fields


def some_faults(seed: Draw, nodes: int) -> Fields:
    """Return some of the allowed faults, and limit a few of them to some of their choices."""
    subject, rng = seed.subject, seed.rng
    allowed = subject.kinds(nodes) if "faults" in subject.asked_for else subject.failures(nodes)
    kinds = [kind for kind in allowed if rng(kind).random() < KEPT]
    if allowed and not kinds:
        kinds = [rng("the only one").choice(allowed)]
    peers = min(seed.spec.roles.values(), default=nodes)  # targets are drawn within a role
    return {kind: _narrowed(kind, rng(f"{kind}/choices"), peers) for kind in kinds}


def _aim(seed: Draw, nodes: int, asked_for: Collection[str]) -> Aim | None:
    """Return an aim for some of the seeds that may choose their faults."""
    is_free = not any(field.startswith("fault") for field in asked_for)
    aims, rng = seed.subject.scenario.system.aims(), seed.rng("aim")
    if not aims or nodes < 3 or not is_free or rng.random() >= AIMED:
        return None
    return rng.choice(list(aims.values()))


def _aimed(aim: Aim, rng: random.Random) -> dict[str, Any]:
    return {
        "faults": {kind: dict(options) for kind, options in aim.faults.items()},
        "faults_at_once": len(aim.faults),
        "fault_interval": round(rng.uniform(*aim.interval_s), 2),
        "fault_quiet": round(rng.uniform(*aim.quiet_s), 2),
    }


def _with_time_for_each(
    faults: Fields,
    fields: Fields,
    asked_for: Collection[str],
    rng: random.Random,
) -> Fields:
    """Return as many of the faults as can each come up `TIMES` times.

    If the time is too short for a single kind, it is made longer, unless it was asked for.
    """
    interval_s, quiet_s = fields["fault_interval"], fields["fault_quiet"]
    timetable = Timetable(interval_s, quiet_s, fields["faults_at_once"])
    round_s = timetable.round_s(None)
    if "time_limit" not in asked_for:
        fields["time_limit"] = max(fields["time_limit"], math.ceil(TIMES * round_s))
    at_once = timetable.kinds_at_once(len(faults))
    count = max(at_once, int(fields["time_limit"] / round_s) * at_once // TIMES)
    kept = rng.sample(sorted(faults), min(count, len(faults)))
    return {kind: options for kind, options in faults.items() if kind in kept}


def _narrowed(kind: str, rng: random.Random, nodes: int) -> dict[str, Any]:
    if kind not in PACKAGES:  # one of the system's own
        return {}
    package = PACKAGES[kind]
    every = getattr(package.options_type(), package.choices)
    # With fewer than three nodes there is no minority.
    if every is None or nodes < 3 or rng.random() >= NARROWED:
        return {}
    few = rng.sample(every, rng.randint(1, min(FEW, len(every))))
    return {package.choices: [choice for choice in every if choice in few]}


def _between(rng: random.Random, bounds: tuple[float, float]) -> float:
    """Draw a number between the bounds, with small ones as often as large ones."""
    low, high = bounds
    return float(f"{low * (high / low) ** rng.random():.2g}")
