"""Rounds that move the majority, against a store that is only a function."""

import random
from itertools import pairwise

import msgspec
import pytest
from tests.control.nemesis.nemesis_fakes import FakeEnvironment, FakeSystem

from labrys.checkers.op import NEMESIS, Op, OpType
from labrys.control.errors import UsageError
from labrys.control.nemesis.nemesis import build_packages
from labrys.control.nemesis.network import grudge
from labrys.control.nemesis.timing.pace import InRounds, Pace
from labrys.control.nemesis.timing.pivots import STYLES, Pivots
from labrys.control.nemesis.timing.progress import Progress
from labrys.control.nemesis.timing.schedule import Timetable
from labrys.control.scenario.rerun import rerun_command
from labrys.control.scenario.resolve import resolve
from labrys.control.spec.spec import node_names
from labrys.workloads import generator as gen
from labrys.workloads.generator.simulate import simulate

SECOND = 10**9


class Store:
    """Serves half a second after each step of the nemesis, unless a node that it needs is away."""

    def __init__(self, nodes: int = 3, needs: str | None = None, hangs_after: int = 0) -> None:
        self.nodes = node_names(nodes)
        self.majorities: list[set[str]] = []
        self.crashed: list[set[str]] = []
        """While each majority was there."""
        self._needs, self._hangs_after = needs, hangs_after
        self._serves_from_ns = 0.0

    def __call__(self, op: Op) -> tuple[Op, int]:
        if op.process != NEMESIS:
            outcome = OpType.OK if op.time >= self._serves_from_ns else OpType.FAIL
            return msgspec.structs.replace(op, type=outcome, node="n1"), 1_000_000
        if op.f == "kill":
            self.crashed[-1] |= {*op.value["nodes"]}
        elif op.f in ("start-partition", "pause"):
            cut = grudge.from_json(op.value.get("grudge", {}))
            away = op.value.get("nodes") or grudge.cut_off(self.nodes, cut)
            self.majorities.append({*self.nodes} - {*away})
            self.crashed.append(set())
        is_without = op.f != "stop-partition" and self._needs not in {None, *self.majorities[-1]}
        hangs = 0 < self._hangs_after <= len(self.majorities)
        self._serves_from_ns = float("inf") if is_without or hangs else op.time + SECOND / 2
        return msgspec.structs.replace(op, value={**(op.value or {}), "bit": True}), 0


def played(store: Store, faults, style: str = "logs", rounds: int = 30) -> list[Op]:
    packages = build_packages(faults, FakeEnvironment(store.nodes), FakeSystem(store.nodes))
    pace = Pace(Progress(lambda op: True, 0), random.Random(1), rate=50)
    steps = Pivots(packages, Timetable(5.0, rounds=rounds, pivots=style), "seed", pace).steps()
    clients = gen.clients(gen.repeat(gen.template("write")))
    return simulate(InRounds(clients, pace, steps), clients=12, system=store, ops_max=50_000)


@pytest.mark.parametrize("away", ["partition", "pause"])
@pytest.mark.parametrize("nodes", [3, 5, 7])
def test_two_majorities_in_a_row_share_one_node_which_is_mostly_crashed(away, nodes) -> None:
    played(store := Store(nodes), [away, "kill"])
    assert {len(each) for each in store.majorities} == {nodes // 2 + 1}
    pivots = [old & new for old, new in pairwise(store.majorities)]
    assert {len(pivot) for pivot in pivots} == {1}
    hits = sum(pivot <= crashed for pivot, crashed in zip(pivots, store.crashed, strict=False))
    assert len(pivots) / 2 < hits < len(pivots)


@pytest.mark.parametrize("style", STYLES)
def test_a_crashed_node_starts_only_when_the_majority_has_moved(style: str) -> None:
    history = played(Store(), ["partition", "kill"], style)
    steps = " ".join(op.f for op in [op for op in history if op.process == NEMESIS][::2])
    assert "kill stop-partition start-partition start" in steps
    assert steps.count("kill") == steps.split().count("start")


def test_events_that_were_asked_for_take_the_place_of_those_of_the_style() -> None:
    def events(options: dict) -> set[str | None]:
        history = played(Store(), {"partition": {}, "kill": options}, "logs", rounds=60)
        return {op.value.get("at") for op in history if op.f == "kill"}

    assert events({}) == {None, "ack", "log"}  # all that real nodes show without faulty disks
    assert events({"at": ["ack"]}) == {"ack"}


def test_other_faults_last_across_rounds_and_meet_each_other() -> None:
    history = played(Store(), ["partition", "kill", "delay", "loss"], rounds=40)
    steps = [op.f for op in history if op.process == NEMESIS][::2]
    held = " ".join(steps).split("start-delay")[1:]
    during = [each.partition("stop-delay")[0] for each in held]
    assert {min(each.count("start-partition"), 2) for each in during} >= {1, 2}
    assert any("kill" in each for each in during)
    assert any("start-loss" in each for each in during)


def test_the_rounds_end_when_a_majority_stops_serving_that_did_before() -> None:
    played(store := Store(hangs_after=12), ["partition", "kill"])
    assert 12 <= len(store.majorities) <= 14


def test_a_store_that_needs_one_node_gets_all_its_rounds_and_writes_between_them() -> None:
    history = played(store := Store(needs="n2"), ["partition"])
    assert len(store.majorities) > 30
    assert sum(op.type is OpType.OK for op in history) > 30


PIVOTS = {"env": "sim", "nodes": 3, "faults": ["kill"], "fault_rounds": 4, "pivots": "logs"}


def test_the_command_of_a_run_names_the_style() -> None:
    assert "--fault-rounds 4 --pivots logs " in rerun_command(resolve(PIVOTS))


@pytest.mark.parametrize(
    ("fields", "told"),
    [
        ({"fault_rounds": None}, "--pivots: only works with --fault-rounds"),
        ({"pivots": "log"}, "--pivots: unknown style 'log'.*logs"),
        ({"nodes": 1}, "--pivots: a cluster of 1 node.* no minority"),
        ({"faults": ["delay"]}, "--pivots: --faults needs one of partition, pause"),
        ({"faults": {"kill": {"targets": ["all"]}}}, "kill: targets: --pivots sets this option"),
        ({"faults": {"partition": {"hold_s": 1}}}, "partition: hold_s: --pivots sets this option"),
        ({"faults": {"kill": {"at": ["ack"]}}}, "kill: at: --pivots sets this option"),
        ({"faults": {"kill": {}, "pause": {}, "partition": {}, "loss": {"weight": 2}}}, "weight"),
        ({"faults_at_once": 1}, "--pivots, --faults-at-once: use only one"),
    ],
)
def test_what_would_have_no_effect_is_refused(fields: dict, told: str) -> None:
    with pytest.raises(UsageError, match=told):
        resolve(PIVOTS | fields)
