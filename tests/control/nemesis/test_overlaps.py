"""The faults of a plan overlap freely, and the ledger says what the nodes really suffer."""

import json
import random
from pathlib import Path

import pytest
from msgspec.structs import replace
from tests.control.environments.inside import run_inside
from tests.control.nemesis.random_plans import lies, random_plan
from tests.control.sim.sim_rig import running
from tests.whole_runs import labrys

from labrys.checkers.op import OpType
from labrys.control.nemesis.faults.own import package_of
from labrys.control.nemesis.ledger import Ledger, read_ledger
from labrys.control.nemesis.nemesis import Nemesis
from labrys.control.nemesis.timing.planned_fault import PlannedFault
from labrys.control.systems.user_code.own_fault import Fault

KINDS = (
    *("kill", "power", "restart", "restart-storm", "oom", "pause", "pause", "freeze", "freeze"),
    *("partition", "loss", "delay", "disk", "slow-cpu", "clock"),
)


def fault(kind, nodes, at_s, until_s, **options):
    options["targets"] = [nodes.split()]
    return PlannedFault(kind=kind, at_s=at_s, hold_s=until_s - at_s, options=options)


def lies_in_the_simulator(plan, path, seed=1):
    def look(node):
        machine, network = rig.machine(node), rig.stage.env.network
        jump_ns = machine.clock._wrong.get("wall_ns")
        return {
            "frozen": machine.is_frozen,
            "paused": machine.state == "stopped",
            "dead": machine.state == "dead",
            "unheard": {*network.grudge.get(node, ())},
            "loss": [round(100 * network.loss[node])] if node in network.loss else [],
            "delay": [network.delay[node][0] / 1e6] if node in network.delay else [],
            "disk": [machine.condition.mode] if machine.condition else [],
            "cpu": [machine.cpu.share] if machine.cpu else [],
            "clock": [jump_ns / 1e6] if jump_ns else [],
        }

    with running(seed=seed, faults=sorted({each.kind for each in plan})) as rig:
        return [*lies(plan, rig.stage.packages, path, look, lambda: rig.world.sleep(0.2))]


def test_the_ledger_of_a_random_plan_is_true_in_the_simulator(share, tmp_path):
    for seed in share(400):
        plan = random_plan(seed, KINDS, ("n1", "n2", "n3"))
        assert not lies_in_the_simulator(plan, tmp_path / str(seed), seed), (seed, plan)


@pytest.mark.integration(needs=("netns", "fuse"))
@pytest.mark.parametrize(
    "seeds",
    [range(2), *(pytest.param(range(n, n + 3), marks=pytest.mark.nightly) for n in (2, 5, 8))],
)
def test_the_ledger_of_a_random_plan_is_true_in_namespaces(tmp_path, seeds):
    code = f"""
sys.path.insert(0, {str(Path(__file__).parents[3])!r})
from tests.control.nemesis.random_plans import lies_on_real_nodes
env = environment(3)
env.provision()
say(lies_on_real_nodes(env, Path(RUN_DIR), {seeds}))
"""
    assert run_inside(tmp_path, code).strip() == "[]"


@pytest.mark.parametrize(
    ("plan", "changes"),
    [
        ([fault("freeze", "n2", 1, 9), fault("kill", "n3", 2, 3)], []),
        ([fault("kill", "n2", 1, 9), fault("kill", "n2 n3", 2, 3)], []),
        ([fault("pause", "n1 n2", 1, 9), fault("restart", "n2", 2, 3)], [("n2", "restart")]),
        (
            [
                fault("restart-storm", "n1", 1, 3, up_ms=[50]),
                fault("freeze", "n1", 1.5, 5),
                fault("pause", "n1", 2, 4),
            ],
            [
                *(("n1", "pause"), ("n1", None)),
                *(("n1", "restart-storm"), ("n1", None)),
                *(("n1", "pause"), ("n1", None)),
            ],
        ),
        ([fault("loss", "n1", 1, 9), fault("loss", "n1", 2, 3)], [("n1", "loss"), ("n1", None)]),
        (
            [fault("freeze", "n1 n2", 1, 9), fault("kill", "n2", 2, 10)],
            [("n2", "kill"), ("n2", None)],
        ),
    ],
)
def test_a_fault_is_interrupted_only_where_it_has_to_be(plan, changes, tmp_path):
    assert not lies_in_the_simulator(plan, tmp_path / "faults.jsonl")
    assert changes == [
        (node, seen.get("ended_by"))
        for event in read_ledger(tmp_path / "faults.jsonl")
        for node, seen in event.observed.items()
        if seen.keys() & {"ended_by", "resumed"}
    ]


def test_two_own_faults_of_one_kind_end_separately(tmp_path):
    hurt = set()

    class Hurt(Fault):
        def apply(self, node):
            hurt.add(node)

        def undo(self, node):
            hurt.discard(node)

    plan = [fault("hurt", "n1 n2", 1, 3), fault("hurt", "n2 n3", 2, 4)]
    kind, seen = package_of("hurt", Hurt), []
    with running() as rig, Ledger(tmp_path / "faults.jsonl", lambda: 0) as ledger:
        package = kind(rig.stage.env, rig.system, kind.options_type())
        nemesis = Nemesis([package], ledger, random.Random(1))
        for _, op in nemesis.fixed(plan).steps:
            assert nemesis.invoke(replace(op, type=OpType.INFO)).error is None
            seen.append(" ".join(sorted(hurt)))
    assert seen == ["n1 n2", "n1 n2 n3", "n2 n3", ""]


@pytest.mark.integration
def test_a_run_with_overlapping_kills_can_be_the_plan_of_another(tmp_path):
    def ledger(plan, name):
        flags = ("--env", "sim", "--seed", "1", "--rate", "20", "--time-limit", "4")
        done = labrys("test", *flags, "--fault-plan", plan, "--runs-dir", str(tmp_path / name))
        assert done.returncode == 0, done.stdout + done.stderr
        return read_ledger(tmp_path / name / "latest/faults.jsonl")

    plan = [
        {"at_s": at_s, "hold_s": hold_s, "kind": "kill", "options": {"targets": [node]}}
        for node, at_s, hold_s in (("n1", 0.5, 9), ("n2", 1, 2), ("n3", 1.5, 0.5))
    ]
    first = ledger(json.dumps(plan), "first")
    assert [event.id for event in first if event.stage == "undone"] == [3, 2, 1]
    again = ledger(str(tmp_path / "first/latest"), "again")
    assert [(event.id, event.stage) for event in again] == [(e.id, e.stage) for e in first]
