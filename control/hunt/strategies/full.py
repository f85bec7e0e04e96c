"""The strategy `full`: real nodes get faults while they are full and their clients run flat out.

Other seeds reach a snapshot only by lowering its threshold. These keep the system's own settings.
"""

import math
from typing import Final

from labrys.control.hunt.strategies.draw import Draw, Fields
from labrys.control.hunt.strategies.subject import Subject, is_simulated
from labrys.control.judging.rules.lifetimes import stated_lifetime_s
from labrys.workloads.registry import WORKLOADS

WRITES: Final = 110_000
"""raftkv, etcd 3.5 and ZooKeeper take a snapshot within 100,000 writes."""
WRITING_MAX_S: Final = 120.0
"""A slower store gets only the writes that it accepts in this time."""
_CLIENTS: Final = 20
_TIMES: Final = {"time_limit": 30.0, "fault_interval": 2.0, "fault_quiet": 3.0, "faults_at_once": 1}
_KINDS: Final = ("kill", "partition", "restart", "pause")
"""After these, a node starts from its snapshot or gets the leader's."""


def can_be_filled(subject: Subject) -> bool:
    """Whether the system runs on real nodes of its own, and its workload ignores other keys."""
    scenario = subject.scenario
    is_built_in = WORKLOADS.get(scenario.workload.name) is scenario.workload
    is_real = not is_simulated(subject.spec)
    return is_real and is_built_in and scenario.can_preload and not scenario.finds_old_data


def fits(subject: Subject) -> bool:
    """Whether such a system has promised to keep all its data, which a cache does not."""
    return can_be_filled(subject) and stated_lifetime_s(subject.scenario) == math.inf


def draw(seed: Draw) -> Fields:
    """Return a test with kills, if they are allowed, and one more kind of fault."""
    subject = seed.subject
    load = {"preload": WRITES, "rate": "max", "concurrency": seed.clients(_CLIENTS)}
    fields = seed.fields({"nodes": subject.nodes, "follow_leader": True, **load, **_TIMES})
    kinds = [kind for kind in _KINDS if kind in subject.kinds()] or subject.kinds()
    chosen = [kinds[0], seed.deal("fault", kinds)] if kinds else []
    return fields | seed.options({}, varies_system=False) | seed.faults(chosen)
