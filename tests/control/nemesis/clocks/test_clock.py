"""Clocks as faults: as data, and applied and healed in network namespaces, with real processes."""

import json
import os
import platform
import random
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest
from tests.control.environments.inside import run_inside
from tests.control.nemesis.clocks.scenario import SCENARIO, assert_bites_and_heals
from tests.control.nemesis.nemesis_fakes import FIVE, FakeEnvironment, FakeSystem

from labrys.control.cli.doctor import machine as doctor
from labrys.control.environments import registry as environments
from labrys.control.environments.base import Output
from labrys.control.errors import InternalError, MachineError, UsageError
from labrys.control.nemesis import shim
from labrys.control.nemesis.clocks import clock_page
from labrys.control.nemesis.faults.clock import Clock, ClockOptions, Mode, WhichClock, took_effect
from labrys.control.nemesis.ledger import Ledger
from labrys.control.nemesis.nemesis import Nemesis, assert_possible, parse_faults
from labrys.control.nemesis.package import FaultPackage
from labrys.control.sim.native import requirements
from labrys.control.spec.spec import stream


def clock(env: FakeEnvironment | None = None, **options: Any) -> Clock:
    return Clock(env or FakeEnvironment(), FakeSystem(), ClockOptions(**options))


def test_plans_come_from_the_seed_alone_and_draw_every_mode_and_strength() -> None:
    plans = [clock().plan(turn, "seed") for turn in range(60)]
    assert plans == [clock().plan(turn, "seed") for turn in range(60)]
    assert plans != [clock().plan(turn, "other") for turn in range(60)]
    options = ClockOptions()
    assert {plan["jump_ms"] for plan in plans if "jump_ms" in plan} == {*options.jump_ms}
    assert {plan["rate"] for plan in plans if "rate" in plan} == {*options.rates}
    assert {plan["strobe_ms"] for plan in plans if "strobe_ms" in plan} == {*options.strobe_ms}
    assert {plan["targets"] for plan in plans} >= {"leader", "one", "minority"}
    assert json.loads(json.dumps(plans)) == plans


def test_every_mode_has_its_turn_once_in_a_round() -> None:
    fault = clock(modes=tuple(Mode))
    modes = [fault.plan(turn, "seed")["mode"] for turn in range(40)]
    for begin in range(0, 40, 4):
        assert sorted(modes[begin : begin + 4]) == sorted(Mode)


def test_default_stays_within_what_lease_reads_of_the_node_bear() -> None:
    """No clock a third faster than another, and no monotonic clock that skips."""
    options = ClockOptions()
    assert max(*options.rates, 1) / min(*options.rates, 1) < 4 / 3
    assert Mode.SKIP not in options.modes


@pytest.mark.parametrize(
    ("given", "told"),
    [
        ({"modes": []}, "modes: give at least one of jump, drift, strobe, skip"),
        ({"modes": ["leap"]}, "modes[0]: unknown value 'leap'; known: jump"),
        ({"clocks": []}, "clocks: give at least one of wall, monotonic"),
        (
            {"clocks": ["monotonic"]},
            "modes: jump changes the wall clock, but the `clocks` option lists only monotonic; "
            "set modes: "
            "[drift, skip]",
        ),
        ({"clocks": ["wall"], "modes": ["skip"]}, "modes: skip changes the monotonic clock"),
        ({"jump_ms": []}, "jump_ms: give at least one"),
        ({"jump_ms": [0]}, "jump_ms: must be at least 1 ms"),
        ({"strobe_ms": [0.5]}, "strobe_ms: must be at least 1 ms"),
        ({"rates": [0]}, "rates: give at least one value, each from 0.01 to 100"),
        ({"rates": [-1]}, "rates: give at least one value, each from 0.01 to 100"),
        (
            {"rates": [1]},
            "rates: each clock rate must differ from 1 (normal speed) by at least 0.001",
        ),
        (
            {"strobe_period_ms": [1]},
            "strobe_period_ms: give at least one value, each from 2 to 2000",
        ),
        ({"skip_ms": [-5]}, "skip_ms: give at least one value, each from 1 to"),
        ({"jumps_ms": [1]}, "did you mean 'jump_ms'?"),
        ({"targets": ["nobody"]}, "unknown target 'nobody'"),
    ],
)
def test_options_that_cannot_be_are_refused(given: dict[str, Any], told: str) -> None:
    with pytest.raises(UsageError) as refused:
        parse_faults({"clock": given}, FIVE)
    assert told in str(refused.value)


def test_without_a_compiler_the_fault_is_refused_before_there_are_nodes(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    shim.compile_c.cache_clear()
    monkeypatch.setattr(shim, "compiler", lambda: None)
    with pytest.raises(UsageError) as refused:
        assert_possible(["clock"], "docker")
    assert str(refused.value) == (
        "--faults clock: not available with --env docker on this machine: "
        "there is no C compiler `cc` to build clock_shim.c (apt install gcc libc6-dev)"
    )


@pytest.mark.integration
def test_doctor_tells_of_a_missing_compiler_and_a_test_can_run_all_the_same(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    shim.compile_c.cache_clear()
    monkeypatch.setattr(shim, "compiler", lambda: None)
    monkeypatch.setattr(environments, "obstacle", lambda name: None)
    # Past the cache, where the missing compiler would make later tests skip.
    monkeypatch.setattr(requirements, "obstacle", requirements.obstacle.__wrapped__)
    assert doctor.examine(None, tmp_path, quiet=False, as_json=False) == 0
    assert "NO  clocks     no clock faults: there is no C compiler `cc`" in capsys.readouterr().out


@pytest.mark.integration
def test_compiler_that_does_not_work_is_told(monkeypatch: pytest.MonkeyPatch) -> None:
    shim.compile_c.cache_clear()
    monkeypatch.setattr(shim, "compiler", lambda: "/bin/false")
    with pytest.raises(MachineError, match=r"/bin/false cannot compile clock_shim.c \(apt"):
        shim.build()


@pytest.mark.integration
def test_node_with_another_processor_is_refused(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(shim, "build", lambda: b"")
    env = FakeEnvironment()
    env.answers = dict.fromkeys(FIVE, Output(0, "pdp11\n", ""))
    with pytest.raises(MachineError, match="its processor is pdp11, but the clock shim was"):
        clock(env).set_up()


def test_node_whose_clock_does_not_obey_is_refused(monkeypatch: pytest.MonkeyPatch) -> None:
    env = FakeEnvironment()
    monkeypatch.setattr(shim, "build", lambda: b"")
    monkeypatch.setattr(platform, "machine", lambda: json.dumps(_seen()))
    env.answers = dict.fromkeys(FIVE, Output(0, json.dumps(_seen()), ""))
    with pytest.raises(
        MachineError,
        match=r"has no effect: the clock is \+0.0 ms off\. The node must be able to load",
    ):
        clock(env).set_up()


def test_undo_goes_to_all_nodes_even_if_one_does_not_answer() -> None:
    env = FakeEnvironment()
    env.broken.add("n4")
    outcome = clock(env).undo()
    assert set(outcome.errors) == {"n4"}
    assert outcome.done == dict.fromkeys({*FIVE} - {"n4"}, "clock was never changed")
    assert outcome.took_effect is None


def _seen(*, processes: int = 1, **found: Any) -> dict[str, Any]:
    right = {"wall_ns": 0, "monotonic_ns": 0}
    rates = {"wall_rate": 1.0, "monotonic_rate": 1.0, "strobe_ns": 0, "processes": processes}
    return {"before": right, "after": right | found, **rates, **found}


@pytest.mark.parametrize(
    ("plan", "found"),
    [
        ({"mode": "jump", "jump_ms": -1000}, {"wall_ns": -1_000_000_020}),
        ({"mode": "drift", "rate": 1.1, "clocks": ["wall"]}, {"wall_rate": 1.101}),
        ({"mode": "strobe", "strobe_ms": 200}, {"strobe_ns": 200_000_000}),
        ({"mode": "skip", "skip_ms": 1000}, {"monotonic_ns": 1_000_000_000}),
    ],
)
def test_fault_bit_if_the_clock_did_as_was_planned_and_somebody_lives_by_it(
    plan: dict[str, Any], found: dict[str, Any]
) -> None:
    assert took_effect(plan, _seen(**found))
    assert not took_effect(plan, _seen())
    assert not took_effect(plan, _seen(processes=0, **found)), "a database without the shim"


def test_drift_bites_only_if_all_its_clocks_drift() -> None:
    plan = {"mode": "drift", "rate": 0.9, "clocks": [*WhichClock]}
    assert took_effect(plan, _seen(wall_rate=0.9, monotonic_rate=0.9))
    assert not took_effect(plan, _seen(wall_rate=0.9))


def test_processes_that_may_not_be_looked_into_are_told(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def forbid(*_: object) -> None:
        raise PermissionError(13, "Permission denied")

    monkeypatch.setattr(clock_page, "open", forbid, raising=False)
    # Processes of other tests may belong to other users.
    monkeypatch.setattr(os, "listdir", lambda _: [str(os.getppid())])
    assert clock_page._processes(str(tmp_path)) == (0, [], None), "its own processes are protected"
    monkeypatch.setattr(os, "geteuid", lambda: 12345)
    users, others, hidden = clock_page._processes(str(tmp_path))
    assert (users, others) == (0, [])
    assert "grant it CAP_SYS_PTRACE" in str(hidden)


class Preloading(Clock):
    """Wants another library, and a page elsewhere if it is told to."""

    elsewhere = False

    def environ(self, node: str) -> dict[str, str]:
        page = {"LABRYS_CLOCK_PAGE": "/elsewhere"} if self.elsewhere else {}
        return {"LD_PRELOAD": "/other.so", **page}


def test_database_is_started_with_what_all_its_faults_need(tmp_path: Path) -> None:
    other = Preloading(FakeEnvironment(), FakeSystem(), ClockOptions())
    with Ledger(tmp_path / "faults.jsonl", lambda: 0) as ledger:

        def environ(*packages: FaultPackage) -> dict[str, str]:
            return Nemesis(packages, ledger, stream(1, "nemesis")).environ("n2")

        page = {"LABRYS_CLOCK_PAGE": "/home/n2/clock.page"}
        assert environ() == {}
        assert environ(clock()) == {"LD_PRELOAD": "/home/n2/clock_shim.so", **page}
        both = {"LD_PRELOAD": "/home/n2/clock_shim.so:/other.so", **page}
        assert environ(clock(), other) == both
        other.elsewhere = True
        with pytest.raises(InternalError, match="two faults set LABRYS_CLOCK_PAGE"):
            environ(clock(), other)


@pytest.mark.integration(needs="netns")
def test_clocks_bite_and_heal_in_namespaces(tmp_path: Path) -> None:
    code = f"""
sys.path.insert(0, {str(Path(__file__).parents[4])!r})
import json
from tests.control.nemesis.probes import Sleepers

env = environment(3)
env.provision()
system = Sleepers(env, leader="n3")
{SCENARIO}
"""
    assert_bites_and_heals([json.loads(line) for line in run_inside(tmp_path, code).splitlines()])


@pytest.mark.parametrize("seed", range(10))
def test_rates_are_measured_correctly_by_a_process_that_is_preempted(seed, monkeypatch):
    rng, now_ns = random.Random(seed), 0

    def true_ns(clock):
        nonlocal now_ns
        now_ns += 20_000_000 if rng.random() < 0.2 else 100
        return now_ns

    at_half_speed = SimpleNamespace(
        CLOCK_MONOTONIC=1, clock_gettime_ns=lambda clock: true_ns(clock) // 2, sleep=lambda s: None
    )
    monkeypatch.setattr(clock_page, "time", at_half_speed)
    assert clock_page._rates(true_ns) == pytest.approx(
        {"wall_ns": 0.5, "monotonic_ns": 0.5}, abs=0.001
    )
