"""Faults that overlap on a node: no undo ends another fault early, and the last one starts it."""

import random
import threading
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from tests.control.nemesis.nemesis_fakes import FIVE, FakeSystem, LimitedEnvironment

from labrys.checkers.op import NEMESIS, Op, OpType
from labrys.control.environments.process import State
from labrys.control.nemesis.faults.own import package_of
from labrys.control.nemesis.ledger import Ledger
from labrys.control.nemesis.nemesis import Nemesis, build_packages
from labrys.control.nemesis.package import KEPT_DOWN
from labrys.control.nemesis.registry import PACKAGES
from labrys.control.systems.user_code.own_fault import Fault

PLANS: dict[str, dict[str, Any]] = {
    "disk": {"mode": "slow", "slow_ms": 20},
    "power": {"unsynced": "lose", "seed": "x"},
    "restart-storm": {"up_ms": 1, "seed": "x"},
    "corrupt": {"damage": "lose-data"},
    "membership": {"mode": "replace"},
    "oom": {"room_mib": 4},
    "stop": {},
}


class Stop(Fault):
    """Stops the database, and leaves its start to labrys."""

    def apply(self, node: str) -> None:
        self.system.kill(node)

    def undo(self, node: str) -> None: ...

    def evidence(self, node: str) -> None: ...


class HealthyLayer:
    """Disks without any effect."""

    def __init__(self, *given: object) -> None: ...

    def command(self, node: str, do: str, **more: Any) -> dict[str, Any]:
        return {}

    def lift(self, node: str) -> dict[str, Any]:
        return {"failed": 0, "short": 0, "held": 0}

    def restore(self, node: str, *how: str) -> dict[str, Any]:
        return {}


class RecoveringSystem(FakeSystem):
    """A node that lost its data has it again once it runs."""

    def start(self, node: str) -> None:
        super().start(node)
        self.blank.discard(node)


class Rig:
    """A nemesis with all faults that stop or start databases."""

    def __init__(self, ledger: Ledger) -> None:
        self.system = RecoveringSystem()
        packages = {**PACKAGES, "stop": package_of("stop", Stop)}
        kinds = ["kill", *PLANS]
        built = build_packages(kinds, LimitedEnvironment(), self.system, packages)
        self._by_kind = {package.kind: package for package in built}
        self.nemesis = Nemesis(built, ledger, random.Random(1))

    def begin(self, kind: str, *nodes: str) -> Op:
        plan = {"targets": "named", "nodes": list(nodes), **PLANS.get(kind, {})}
        return self._play(self._by_kind[kind].start_f, plan)

    def end(self, kind: str) -> Any:
        return self._play(self._by_kind[kind].stop_f).value["done"]

    def _play(self, f: str, value: Any = None) -> Op:
        return self.nemesis.invoke(Op(type=OpType.INFO, process=NEMESIS, f=f, value=value))


@pytest.fixture
def rig(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Rig]:
    for module in ("disk", "power"):
        monkeypatch.setattr(f"labrys.control.nemesis.faults.{module}.Layer", HealthyLayer)
    monkeypatch.setattr("labrys.control.nemesis.faults.oom.DIES_WITHIN_S", 0)
    monkeypatch.setattr("labrys.control.nemesis.faults.corrupt.Corrupt._mark_of", _mark_of)
    with Ledger(tmp_path / "faults.jsonl", lambda: 0) as ledger:
        made = Rig(ledger)
        yield made
        made.nemesis.heal()


def _mark_of(package: Any, node: str) -> str:
    return "lose-data" if node in package.system.blank else ""


@pytest.mark.parametrize("other", ["disk", "power", "restart-storm", "corrupt", "oom", "stop"])
def test_undo_of_another_fault_leaves_a_killed_node_dead(rig: Rig, other: str) -> None:
    rig.begin(other, "n2")
    rig.begin("kill", "n1")
    rig.end(other)
    assert rig.system.states == {**dict.fromkeys(FIVE, State.RUNNING), "n1": State.DEAD}
    rig.end("kill")
    assert rig.system.states["n1"] is State.RUNNING


@pytest.mark.parametrize("stopping", ["power", "corrupt", "membership", "stop"])
def test_undo_of_a_kill_leaves_dead_what_another_fault_stopped(rig: Rig, stopping: str) -> None:
    rig.begin("kill", "n1")
    rig.begin(stopping, "n2")
    assert rig.system.states["n2"] is State.DEAD
    assert rig.end("kill")["n2"] == KEPT_DOWN
    assert rig.system.states == {**dict.fromkeys(FIVE, State.RUNNING), "n2": State.DEAD}
    rig.end(stopping)
    assert rig.system.states["n2"] is State.RUNNING


@pytest.mark.parametrize("order", [("kill", "power"), ("power", "kill")])
def test_node_that_two_faults_stopped_is_started_by_the_last_undo(
    rig: Rig, order: tuple[str, str]
) -> None:
    rig.begin("kill", "n1")
    rig.begin("power", "n1")
    first, last = order
    assert rig.end(first)["n1"] == KEPT_DOWN
    assert rig.system.states["n1"] is State.DEAD
    rig.end(last)
    assert rig.system.states["n1"] is State.RUNNING


def test_storm_starts_no_killed_node_and_goes_on_when_the_kill_ends(rig: Rig) -> None:
    rig.begin("restart-storm", "n1")
    rig.begin("kill", "n1")
    starts = rig.system.calls.count(("start", "n1"))
    time.sleep(0.02)
    assert rig.system.calls.count(("start", "n1")) == starts
    assert rig.system.states["n1"] is State.DEAD
    rig.end("kill")
    deadline = time.monotonic() + 20
    while rig.system.calls.count(("start", "n1")) < starts + 3:
        assert time.monotonic() < deadline, "the storm has ended"
        time.sleep(0.002)


def test_two_faults_never_start_a_node_at_once(rig: Rig, monkeypatch: pytest.MonkeyPatch) -> None:
    start, inside = rig.system.start, threading.Lock()
    at_once: list[str] = []

    def slow(node: str) -> None:
        if node != "n1":
            return start(node)
        if not inside.acquire(blocking=False):
            at_once.append(node)
            return None
        time.sleep(0.003)
        start(node)
        inside.release()

    monkeypatch.setattr(rig.system, "start", slow)
    rig.begin("restart-storm", "n1")
    for _ in range(20):
        rig.begin("disk", "n2")
        rig.end("disk")
    assert at_once == []


def test_heal_starts_every_node_whatever_faults_stopped_it(rig: Rig) -> None:
    for kind, node in (("kill", "n1"), ("power", "n1"), ("corrupt", "n2"), ("stop", "n3")):
        rig.begin(kind, node)
    rig.begin("membership", "n4")
    rig.begin("restart-storm", "n5")
    rig.nemesis.heal()
    assert set(rig.system.states.values()) == {State.RUNNING}
    assert rig.system.voters == FIVE


def test_node_that_ended_by_itself_is_started_by_any_undo(rig: Rig) -> None:
    rig.system.states["n4"] = State.DEAD
    rig.begin("disk", "n2")
    assert rig.end("disk")["n4"] == "database had stopped, restarted"
