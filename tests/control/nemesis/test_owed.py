"""Late faults still happen, and a fault that found its node dead is tried again."""

import json
import random
from pathlib import Path

import msgspec
import pytest
from tests.control.nemesis.nemesis_fakes import FakeEnvironment, FakeSystem
from tests.matrix.table import marks_of
from tests.whole_runs import labrys

from labrys.checkers.op import NEMESIS, Op
from labrys.control.environments.process import State
from labrys.control.experiments.replay.replay import as_recorded
from labrys.control.nemesis.ledger import Ledger
from labrys.control.nemesis.nemesis import Nemesis, build_packages
from labrys.control.nemesis.timing.owed import (
    Owed,
    Retries,
    WithOwedFaults,
    first_steps,
    listed_steps,
)
from labrys.control.nemesis.timing.planned_fault import PlannedFault
from labrys.control.nemesis.timing.schedule import Timetable
from labrys.control.store.run_directory import RunDirectory
from labrys.workloads import generator
from labrys.workloads.generator.context import NEMESIS_MASK, Context
from labrys.workloads.generator.core import begin, end

S = 10**9
DIARY = Path(__file__).parents[1] / "run/logs/diary.py"


def fault(kind, at_s, hold_s=1):
    return PlannedFault(at_s=at_s, hold_s=hold_s, kind=kind, options={"targets": [["n1"]]})


class Rig:
    """A nemesis whose steps take virtual time, with a time limit of 6 s."""

    def __init__(self, folder):
        self.system = FakeSystem()
        packages = build_packages(["kill", "pause"], FakeEnvironment(), self.system)
        self.ledger = Ledger(folder / "faults.jsonl", lambda: 0, is_durable=False)
        self.nemesis = Nemesis(packages, self.ledger, random.Random(1))
        self.nemesis.down.supervisor = self
        self.is_watched = lambda node: True

    def play(self, plan, step_s=0, *, is_for_each=True):
        """Return the function and the time of each step, and of the end."""
        nemesis = self.nemesis
        faults = nemesis.fixed(plan) if plan else nemesis.generator(Timetable(2))
        steps = listed_steps(plan) if plan else first_steps(faults)
        retries = Retries(lambda: nemesis.active.missed, is_for_each=is_for_each)
        owed = Owed(nemesis.by_f, steps, 6 * S, retries, keeps_gaps=bool(plan))
        source = WithOwedFaults(generator.any_of(generator.sleep(999), faults), owed)
        ctx, played = Context(0, NEMESIS_MASK, NEMESIS_MASK, (NEMESIS,), random.Random(1)), []
        while step := source.op(ctx):
            op, source = step
            if not isinstance(op, Op):
                ctx = ctx.at(op.until)
                continue
            played.append((op.f, op.time / S))
            done = msgspec.structs.replace(nemesis.invoke(op), time=op.time + step_s * S)
            source, ctx = end(*begin(source, ctx, op), done)
        self.ledger.close()
        return [*played, ("end", ctx.time / S)]


@pytest.fixture
def rig(tmp_path):
    return Rig(tmp_path)


@pytest.mark.parametrize(("step_s", "times"), [(0, [1, 2, 3, 4, 6]), (7, [1, 8.5, 16, 23.5, 31.5])])
def test_each_listed_step_happens_and_gets_half_of_its_time(rig, step_s, times):
    played = rig.play([fault("pause", 1), fault("kill", 3), fault("kill", 7)], step_s)
    assert played == [*zip(["pause", "resume", "kill", "start", "end"], times, strict=True)]


def test_a_late_schedule_still_starts_each_kind(rig):
    assert [f for f, _ in rig.play([], step_s=7)] == ["pause", "kill", "end"]


@pytest.mark.parametrize(
    ("plan", "is_for_each", "count"),
    [
        ([fault("kill", 1)], False, 2),
        ([fault("kill", 1, hold_s=99)], False, 2),
        ([fault("kill", 1), fault("kill", 3)], True, 3),
        ([fault("kill", 1), fault("kill", 3)], False, 2),
        ([fault("pause", 1)], True, 4),  # Nothing starts the node, so every try fails.
    ],
)
def test_a_fault_that_found_its_node_dead_is_tried_again(rig, plan, is_for_each, count):
    rig.system.states["n1"] = State.DEAD
    assert [f for f, _ in rig.play(plan, is_for_each=is_for_each)].count(plan[0].kind) == count


@pytest.mark.parametrize("kind", ["kill", "pause"])
def test_a_fault_on_a_node_that_the_plan_keeps_down_is_not_repeated(rig, kind):
    assert rig.play([fault("kill", 1, hold_s=3), fault(kind, 2)])[-1] == ("end", 6)


def test_a_node_that_nobody_restarts_is_not_waited_for(rig):
    rig.system.states["n1"], rig.is_watched = State.DEAD, lambda node: False
    assert rig.play([fault("pause", 1)])[-1] == ("end", 6)


SLOW_FAULT = """
import time
from labrys.system import Fault

class Slow(Fault):
    def apply(self, node):
        time.sleep(2.5)
"""


@pytest.mark.parametrize(
    "env", [pytest.param(env, marks=marks_of(env)) for env in ("sim", "netns")]
)
def test_a_run_plays_a_late_pause_of_a_dead_node_twice_and_can_be_repeated(tmp_path, env):
    source = DIARY.read_text().replace("__file__", repr(str(DIARY)))
    (system := tmp_path / "diary.py").write_text(source + SLOW_FAULT)
    # The service leaves at its first write, and is not restarted while a fault is active.
    plan = "[{at_s: 0, hold_s: 1, kind: slow}, {at_s: 0.5, hold_s: 0.2, kind: pause}]"
    flags = ["--system", str(system), "--env", env, "--time-limit", "2", "--rate", "30"]
    flags += ["--system-option", "habit=leaves", "--system-option", "line=leaving for today"]
    done = labrys("test", *flags, "--fault-plan", plan, "--runs-dir", str(tmp_path), "--json")
    assert done.returncode == 0, done.stdout + done.stderr
    pauses = json.loads(done.stdout)["results"]["checkers"]["coverage"]["data"]["kinds"]["pause"]
    assert pauses["applied"] > pauses["bit"] == 1
    again = as_recorded(RunDirectory(tmp_path / "latest"), env)
    assert 2 < again.fault_plan[-1].at_s < again.operations[-1].at_s < again.time_limit


@pytest.mark.parametrize(
    ("overlaps", "done", "is_drawn", "is_repeated"),
    [
        (True, {"bit": False}, True, True),
        (False, {"bit": True, "no_leader": True}, True, True),
        (True, {"bit": True}, True, False),
        (False, {"bit": False}, True, False),
        (True, {"bit": False}, False, False),
    ],
)
def test_a_drawn_fault_that_had_no_chance_is_repeated_alone(
    rig, overlaps, done, is_drawn, is_repeated
):
    retries, by_f = Retries(tuple, is_for_each=False, is_drawn=is_drawn), rig.nemesis.by_f
    steps = [("pause", {"fault": 1, "bit": True})] * overlaps + [("kill", {"fault": 2, **done})]
    for f, value in steps:
        retries.see(by_f[f], generator.template(f), generator.template(f, value))
    played = []
    for step in (each for each in retries.script() if isinstance(each, Op)):
        played.append(step.f)
        value = {"fault": 1 if step.f == "resume" else 2, "bit": played[-2:] == ["start", "kill"]}
        retries.see(by_f[step.f], step, generator.template(step.f, value))
    assert played == (["resume"] * overlaps + ["start", "kill", "start"]) * is_repeated


def test_an_undo_that_has_failed_is_repeated_before_the_next_try(rig):
    retries, by_f = Retries(tuple, is_for_each=False, is_drawn=True), rig.nemesis.by_f
    for f, fault, error in [("pause", 1, None), ("resume", 1, "busy"), ("kill", 2, None)]:
        done = generator.template(f, {"fault": fault, "bit": fault == 1})
        retries.see(by_f[f], generator.template(f), msgspec.structs.replace(done, error=error))
    assert next(retries.script()).f == "resume"
