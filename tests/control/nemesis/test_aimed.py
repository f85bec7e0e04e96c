"""What faults that are aimed at nodes have in common: they draw targets and intensity alike."""

import pytest
from tests.control.nemesis.nemesis_fakes import FakeEnvironment, FakeSystem

from labrys.control.nemesis.nemesis import build_packages


@pytest.mark.parametrize(
    ("kind", "intensity"),
    [
        ("delay", "delay_ms"),
        ("loss", "percent"),
        ("bandwidth", "kbit_s"),
        ("flap", "flap_ms"),
        ("restart-storm", "up_ms"),
        ("slow-cpu", "share"),
        ("oom", "room_mib"),
    ],
)
def test_plans_come_from_the_seed_alone_and_draw_every_intensity(kind: str, intensity: str) -> None:
    (fault,), (again,) = (build_packages([kind], FakeEnvironment(), FakeSystem()) for _ in range(2))
    plans = [fault.plan(turn, "seed") for turn in range(40)]
    assert plans == [again.plan(turn, "seed") for turn in range(40)]
    assert plans != [fault.plan(turn, "other") for turn in range(40)]
    assert len({plan[intensity] for plan in plans}) == 3
    assert {plan["targets"] for plan in plans} >= {"leader", "one", "minority"}


@pytest.mark.parametrize("kind", ["delay", "loss", "bandwidth", "flap", "pause", "slow-cpu"])
@pytest.mark.parametrize(
    ("target", "count", "has_leader"),
    [("leader", 1, True), ("minority-with-leader", 2, True), ("minority-without-leader", 2, False)],
)
def test_faults_around_the_leader_hit_nodes(kind, target, count, has_leader) -> None:
    env, system = FakeEnvironment(), FakeSystem()
    (fault,) = build_packages({kind: {"targets": [target]}}, env, system)
    plan = fault.plan(0, "seed")
    planned = fault.settle(plan)
    assert len({*planned.targets} & {*env.nodes}) == len(planned.targets) == count
    assert (system.leading[0] in planned.targets) is has_leader
    assert planned.plan.items() >= plan.items()
