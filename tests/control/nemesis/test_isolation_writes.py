"""A leader gets a write right after it has been cut off."""

from types import SimpleNamespace

import pytest

from labrys.checkers.op import OpType
from labrys.control.scenario.resolve import resolve
from labrys.control.scenario.scenario import Scenario
from labrys.workloads import generator
from labrys.workloads.generator.simulate import simulate


@pytest.mark.parametrize(
    ("env", "shape", "always_writes"),
    [
        ("netns", "isolate-leader", True),
        ("netns", "halves", False),
        ("sim", "isolate-leader", False),
    ],
)
def test_one_client_of_each_node_begins_with_a_write(env, shape, always_writes):
    scenario = Scenario(resolve({"env": env, "faults": ["partition"]}))
    steps = [generator.sleep(0.1), generator.template("start-partition", {"shape": shape})]
    nemesis, first, later = SimpleNamespace(generator=lambda timetable: steps), set(), set()
    for seed in range(10):
        both = scenario.timing.generator(scenario, nemesis, None)
        history = simulate(generator.time_limit(1, both), clients=10, seed=seed)
        cut = max(place for place, op in enumerate(history) if not op.is_client)
        for worker in range(5):
            sent = [
                op.f for op in history[cut:] if (op.process, op.type) == (worker, OpType.INVOKE)
            ]
            first.add(sent[0])
            later.add(sent[1])
    assert (first == {"write"}, "read" in later) == (always_writes, True)
