"""Graceful restarts and upgrades."""

import pytest
from tests.control.sim.routine.notes_runs import invalid, notes_with, run_notes
from tests.control.sim.sim_rig import running

from labrys.control.environments.docker.containers.lives import Lives
from labrys.control.environments.process import State
from labrys.control.errors import UsageError
from labrys.control.nemesis.faults.own import OwnFault
from labrys.control.nemesis.nemesis import parse_faults, possible
from labrys.control.nemesis.registry import packages_for

NATIVE = pytest.mark.integration(needs="native")
ENVS = [
    pytest.param("sim", marks=NATIVE),
    pytest.param("netns", marks=pytest.mark.integration(needs="netns")),
]
ONCE = (
    *("--time-limit", "1.5", "--fault-plan"),
    "[{at_s: 0.4, hold_s: 0.1, kind: restart, options: {modes: [together], at: [ack]}}]",
)


@NATIVE
def test_a_handler_that_deletes_data_is_found_and_the_stop_is_named(tmp_path):
    results, _ = run_notes(tmp_path, "wipes-on-exit", *ONCE)
    assert invalid(results) == {"assertions"}
    assert "graceful stop of n1" in results["checkers"]["assertions"]["findings"][0]["message"]


@pytest.mark.nightly_cases("netns")
@pytest.mark.parametrize("env", ENVS)
@pytest.mark.parametrize(
    ("habit", "code", "convicted_by"),
    [
        ("saves-on-exit", 0, set()),
        ("leaves-child", 0, set()),
        ("raises-on-exit", 1, set()),
        ("segfaults-on-exit", 139, {"logs"}),
    ],
)
def test_only_a_crash_during_the_shutdown_is_a_bug(tmp_path, env, habit, code, convicted_by):
    results, (seen,) = run_notes(tmp_path, habit, *ONCE, env=env)
    assert (seen["n1"]["exit_code"], seen["n1"]["grace_ran_out"]) == (code, False)
    assert invalid(results) == convicted_by
    assert results["verdict"] == ("invalid" if convicted_by else "valid")


@NATIVE
def test_a_program_that_outlasts_the_grace_period_is_killed(tmp_path):
    results, (seen,) = run_notes(tmp_path, "ignores-term", *ONCE)
    assert (results["verdict"], seen["n1"]["grace_ran_out"]) == ("valid", True)


@NATIVE
def test_clients_slow_down_while_a_node_waits_out_its_grace_period(tmp_path):
    rounds = ("--fault-timing", "application", "--faults", "restart", "--fault-rounds", "1")
    results, (seen,) = run_notes(tmp_path, "ignores-term", *rounds)
    assert (results["verdict"], seen["n1"]["grace_ran_out"]) == ("valid", True)
    at_full_rate = 30 * seen["n1"]["stop_s"]
    assert results["checkers"]["evidence"]["data"]["whole"]["operations"] < at_full_rate


@NATIVE
@pytest.mark.parametrize(("to", "verdict"), [("wipes-on-exit", "invalid"), ("plain", "valid")])
def test_a_simulated_upgrade_runs_the_other_version(tmp_path, to, verdict):
    plan = f"[{{at_s: 0.3, hold_s: 1, kind: upgrade, options: {{to: [{to}]}}}}]"
    results, _ = run_notes(tmp_path, "plain", "--time-limit", "2", "--fault-plan", plan)
    assert results["verdict"] == verdict


def test_a_rolling_restart_of_raftkv_stops_each_node_in_order():
    with running(faults=["restart"]) as rig:
        rig.put("n1", "x", 1)
        outcome = rig.fault("n1", "n2", "n3", mode="rolling")
        assert outcome.done == dict.fromkeys(("n1", "n2", "n3"), "stopped gracefully; restarted")
        assert all("event=stop code=0" in rig.log(node) for node in outcome.done)
        assert rig.get("n2", "x") == 1


def test_a_rolling_restart_ends_at_a_node_that_stays_unhealthy():
    with running(faults=["restart"]) as rig:
        rig.system.kill("n2")
        rig.system.kill("n3")
        assert [*rig.fault("n1", "n2", mode="rolling").done] == ["n1"]


def test_a_paused_node_can_stop_gracefully_and_stays_down_until_the_undo():
    with running(faults=["restart"]) as rig:
        rig.system.pause("n1")
        assert rig.fault("n1", mode="together").observed["n1"]["exit_code"] == 0
        assert rig.system.state("n1") is State.DEAD
        rig.package.undo()
        assert rig.system.state("n1") is State.RUNNING


@pytest.mark.parametrize(
    ("survived", "kinds"),
    [
        (None, ["kill", "restart"]),
        (["kill"], ["kill", "restart"]),
        (["restart"], ["restart"]),
        (["pause"], []),
    ],
)
def test_a_system_that_survives_kills_gets_restarts(tmp_path, survived, kinds):
    file = notes_with(tmp_path, f"survives_faults = {survived}")
    assert possible(["kill", "restart"], "sim", str(file))[0] == kinds


def test_a_users_fault_may_keep_the_name_restart(tmp_path):
    methods = "    def apply(self, node): ...\n    undo = evidence = apply"
    file = notes_with(
        tmp_path, more=f"from labrys.system import Fault\nclass Restart(Fault):\n{methods}"
    )
    assert issubclass(packages_for(str(file))["restart"], OwnFault)


def test_a_kill_with_a_signal_points_to_restart():
    with pytest.raises(UsageError, match="use the fault restart"):
        parse_faults({"kill": {"signal": "TERM"}})


@pytest.mark.parametrize(
    ("signals", "code", "is_recorded"),
    [(["3"], 0, False), (["3"], 131, False), (["3", "9"], 137, False), (["3"], 139, True)],
)
def test_only_an_unusual_end_of_a_stopped_container_is_recorded(signals, code, is_recorded):
    lives = Lives("SIGQUIT", lambda: None)
    events = [*(("kill", {"signal": each}) for each in signals), ("die", {"exitCode": code})]
    for action, facts in events:
        lives.see({"Action": action, "Actor": {"Attributes": facts}, "timeNano": 1})
    lives.join()
    (ending,) = lives.endings(1)
    assert (ending.end is not None and "graceful-stop" in ending.end.during) is is_recorded
