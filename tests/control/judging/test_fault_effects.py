"""The table of what faults do, and the rule that no fault reaches the tested code."""

import random

import pytest
from tests.control.sim.sim_rig import running

from labrys.checkers.checker import Evidence
from labrys.checkers.fault import FaultEvent, FaultStage
from labrys.checkers.fault_kinds import KINDS, RANKED, USUAL
from labrys.checkers.history import History
from labrys.checkers.op import NEMESIS, Op, OpType
from labrys.checkers.run.coverage import FaultCoverage
from labrys.checkers.support.fault_effects import effects_of
from labrys.checkers.verdict import Cause
from labrys.control.judging.demands import demands_of
from labrys.control.nemesis.events.waiting import WaitingFault
from labrys.control.nemesis.faults.own import package_of
from labrys.control.nemesis.ledger import Ledger, read_ledger
from labrys.control.nemesis.nemesis import Nemesis, parse_faults
from labrys.control.nemesis.package import Outcome
from labrys.control.nemesis.registry import packages_for
from labrys.control.scenario.resolve import resolve
from labrys.control.systems.user_code.own_fault import Fault

NODES = ["n1", "n2", "n3"]
SECOND_NS = 10**9


@pytest.mark.parametrize("name", KINDS)
def test_the_row_of_a_kind_agrees_with_its_class(name):
    row, package = KINDS[name], packages_for("raftkv")[name]
    assert package.kind == name
    assert row.can_wait == issubclass(package, WaitingFault)
    assert row.can_wait or not row.waits_by_default
    assert row.cause_rank or not row.is_usual
    assert row.at_other_end in (None, *USUAL)
    parse_faults({name: row.swap_options}, NODES, {name: package})


def test_the_ranks_that_name_failures_keep_their_order():
    released = "kill restart answers pause partition reset silence power disk clock age delay"
    assert (*released.split(), "loss", "flap") == RANKED


def recorded(package, plan, path):
    """Return the ledger of one fault that lasts from second 1 to second 9."""
    now_s = 1
    with Ledger(path / "faults.jsonl", lambda: now_s * SECOND_NS, is_durable=False) as ledger:
        nemesis = Nemesis([package], ledger, random.Random(1))
        nemesis.invoke(Op(OpType.INFO, NEMESIS, package.start_f, value=plan))
        now_s = 9
        nemesis.invoke(Op(OpType.INFO, NEMESIS, package.stop_f))
    return read_ledger(path / "faults.jsonl")


def test_an_own_fault_has_no_known_effects_whatever_its_name(tmp_path):
    class Reload(package_of("restart", Fault)):
        def _caller(self, system):
            return None

        def apply(self, planned):
            return Outcome()

        undo = staticmethod(Outcome)

    with running() as rig:
        package = Reload(rig.stage.env, rig.system, Reload.options_type())
        events = recorded(package, {"targets": "all", "nodes": NODES}, tmp_path)
    assert {effects_of(event).noun for event in events} == {"the fault restart"}
    assert not effects_of(events[0]).ends_process
    assert effects_of(FaultEvent(1, FaultStage.PLANNED, 0, "restart")).ends_process


@pytest.mark.parametrize(
    ("kind", "options", "is_unreached"),
    [
        *((kind, {}, True) for kind in ("kill", "power", "pause", "freeze")),
        ("restart", {"modes": ["together"]}, True),
        ("restart", {"modes": ["rolling"]}, False),
        ("freeze", {"targets": ["majority"]}, False),
        ("slow-cpu", {}, False),
    ],
)
def test_operations_that_succeed_without_any_node_test_nothing(
    kind, options, is_unreached, tmp_path
):
    faults = {kind: {"targets": ["all"], **options}}
    with running(faults=faults) as rig:
        events = recorded(rig.package, rig.package.plan(0, "seed"), tmp_path)
    ops = [
        Op(outcome, 0, "read", time=2 * SECOND_NS + index, index=index)
        for index, outcome in enumerate([OpType.INVOKE, OpType.OK] * 3)
    ]
    spec = resolve({"env": "sim", "nodes": 3, "seed": 1, "faults": faults})
    evidence = Evidence(faults=events, planned_faults=spec.fault_kinds)
    result = FaultCoverage(demands_of(spec, None)).check(History(ops), evidence)
    assert (result.cause is Cause.UNSUITABLE) is is_unreached
