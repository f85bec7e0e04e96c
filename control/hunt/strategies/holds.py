"""The strategy `holds`: a partial network that lasts for longer than the limit on stalls.

A leader without a quorum can keep a healthy majority from replacing it. Other seeds end their
partitions after a few elections, which is too soon to tell that from a slow failover.
"""

from typing import Final

from labrys.control.hunt.strategies.draw import WORKLOAD_OPTIONS, Draw, Fields
from labrys.control.hunt.strategies.subject import Has, Subject
from labrys.control.nemesis.faults.partition import ONE_LINK, ONE_LINK_NODES_MIN, Partition

_NODES: Final = 5
_HOLD: Final = 1.4
"""As a multiple of the limit. It outlasts the margin after which a run ends at a stall."""
_QUIET_S: Final = 5.0
_RATE: Final = 10.0
_OTHER_SHAPES: Final = ("leader-deaf", "isolate-leader", "leader-mute")


def fits(subject: Subject) -> bool:
    """Whether a single cluster promises progress, and the hunt may choose its partitions."""
    is_free = Partition.kind in subject.kinds() and Partition.kind not in subject.fault_options
    return is_free and bool(subject.scenario.progress_within_s) and not subject.spec.roles


def draw(seed: Draw) -> Fields:
    """Return a test with one link to the leader. Simulated waiting is cheap, so it gets two."""
    subject = seed.subject
    nodes = subject.fixed_nodes or _NODES
    shapes = [ONE_LINK] * (nodes >= ONE_LINK_NODES_MIN)
    if not shapes or Has.SIMULATOR in subject.has:
        shapes.append(seed.deal("shape", _OTHER_SHAPES))
    hold_s = round(_HOLD * (subject.scenario.progress_within_s or 0) + _QUIET_S, 1)
    plan = [
        {
            "at_s": _QUIET_S + number * (hold_s + _QUIET_S),
            "hold_s": hold_s,
            "kind": Partition.kind,
            "options": {"shapes": [shape]},
        }
        for number, shape in enumerate(shapes)
    ]
    load = {"nodes": nodes, "rate": _RATE, "concurrency": seed.clients(2 * nodes)}
    fields = seed.fields(load | {"time_limit": _QUIET_S + len(plan) * (hold_s + _QUIET_S)})
    return fields | seed.options(WORKLOAD_OPTIONS) | {"faults": {}, "fault_plan": plan}
