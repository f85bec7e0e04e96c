"""Disks and power as faults: as data, and with real file systems in network namespaces."""

import json
import os
import signal
from pathlib import Path
from typing import Any

import pytest
from tests.control.environments.inside import run_inside
from tests.control.nemesis.disks.disk_scenarios import ALWAYS, EXPECTED, INSTALLED, PLANS
from tests.control.nemesis.nemesis_fakes import FIVE, FakeEnvironment, FakeSystem
from tests.whole_runs import LIGHT, WholeRun, eventually, labrys

from labrys.control.environments.base import Output
from labrys.control.errors import ClusterError, UsageError
from labrys.control.nemesis.disks import fuse, layer
from labrys.control.nemesis.faults.disk import Disk, DiskOptions
from labrys.control.nemesis.faults.power import Power, PowerOptions
from labrys.control.nemesis.nemesis import needs_of, parse_faults
from labrys.control.nemesis.registry import PACKAGES

real = [pytest.mark.integration(needs=("netns", "fuse"))]


def test_plans_come_from_the_seed_alone_and_every_mode_has_its_turn() -> None:
    def plans(seed: str) -> list[dict[str, Any]]:
        disk = Disk(FakeEnvironment(), FakeSystem(), DiskOptions())
        return [disk.plan(turn, seed) for turn in range(40)]

    assert plans("seed") == plans("seed") != plans("other")
    modes = DiskOptions().modes
    for start in range(0, 40, len(modes)):
        one_round = plans("seed")[start : start + len(modes)]
        assert sorted(plan["mode"] for plan in one_round) == sorted(modes)
    by_mode = {plan["mode"]: set(plan) - {"targets", "nodes", "fallback"} for plan in plans("s")}
    assert by_mode == {
        "full": {"mode", "room_bytes"},
        "error": {"mode", "operation"},
        "slow": {"mode", "slow_ms"},
        "readonly": {"mode"},
        "hang": {"mode"},
    }


def test_power_failures_are_planned_from_the_seed_alone() -> None:
    def plans(seed: str) -> list[dict[str, Any]]:
        power = Power(FakeEnvironment(), FakeSystem(), PowerOptions())
        return [power.plan(turn, seed) for turn in range(40)]

    assert plans("seed") == plans("seed") != plans("other")
    assert {plan["unsynced"] for plan in plans("seed")} == {"lose", "tear"}
    assert len({plan["seed"] for plan in plans("seed")}) == 40


@pytest.mark.parametrize(
    ("given", "told"),
    [
        ({"disk": {"modes": []}}, "modes: give at least one of full, error, slow, readonly, hang"),
        ({"disk": {"modes": ["ful"]}}, "unknown mode 'ful'; did you mean 'full'?"),
        ({"disk": {"operations": []}}, "operations: give at least one of read, write, fsync"),
        ({"disk": {"operations": ["flush"]}}, "unknown operation 'flush'"),
        (
            {"disk": {"slow_ms": [0]}},
            "slow_ms: give at least one value, each above 0 and at most 60000",
        ),
        ({"disk": {"targets": ["nobody"]}}, "unknown target 'nobody'"),
        ({"power": {"unsynced": []}}, "unsynced: give at least one of lose, tear, holes, keep"),
        ({"power": {"unsynced": ["loose"]}}, "did you mean 'lose'?"),
        ({"power": {"names": "ext5"}}, "unknown names 'ext5'; known: journal, posix"),
        ({"power": {"expire_s": 0}}, "expire_s: must be above 0 and at most 3600, not 0"),
        (
            {"power": {"writeback_ms": 0}},
            "writeback_ms: must be above 0 and at most 3600000, not 0",
        ),
        ({"power": {"lie": "maybe"}}, "lie: must be true or false, not a string"),
    ],
)
def test_options_that_cannot_be_are_refused(given: dict[str, Any], told: str) -> None:
    with pytest.raises(UsageError) as refused:
        parse_faults(given, FIVE)
    assert told in str(refused.value)


def test_only_faults_of_disks_and_clocks_need_more_than_usual_of_nodes() -> None:
    assert needs_of(["disk"]) == needs_of(["power", "kill"]) == {"fuse"}
    assert needs_of(["clock"]) == {"ptrace"}
    assert needs_of(set(PACKAGES) - {"disk", "power", "clock"}) == frozenset()


def test_missing_device_is_told_with_the_mend(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(layer, "DEVICE", Path("/nowhere/fuse"))
    monkeypatch.delenv("DOCKER_HOST", raising=False)
    assert Disk.obstacle("netns") == "there is no /nowhere/fuse; load it with: sudo modprobe fuse"
    assert Disk.obstacle("docker") == Disk.obstacle("netns")
    monkeypatch.setenv("DOCKER_HOST", "tcp://far:2375")
    assert Disk.obstacle("docker") is None, "nobody here can know"
    assert Power.obstacle("netns") == Disk.obstacle("netns")


_PRELUDE = f"""
sys.path.insert(0, {str(Path(__file__).parents[4])!r})
import json
from tests.control.nemesis.disks.disk_scenarios import Scenarios

env = environment(2)
env.provision()
play = Scenarios(env)

def tell(found):
    say(json.dumps(found))
"""


def inside(tmp_path: Path, code: str) -> list[Any]:
    return [json.loads(line) for line in run_inside(tmp_path, _PRELUDE + code).splitlines()]


class TestInNamespaces:
    pytestmark = real

    @pytest.mark.parametrize("mode", fuse.MODES)
    def test_spoiled_disk_is_felt_where_it_is_and_mended(self, tmp_path: Path, mode: str) -> None:
        found = inside(tmp_path, f"tell(play.spoiled({mode!r}, **{PLANS[mode]!r}))")
        assert found == [{**ALWAYS, **EXPECTED[mode]}]

    def test_disk_hides_nothing_that_was_installed(self, tmp_path: Path) -> None:
        assert inside(tmp_path, "tell(play.installed())") == [INSTALLED]

    def test_data_that_does_not_fit_is_refused(self, tmp_path: Path) -> None:
        code = """
from labrys.control.errors import UsageError
env.run("n1", "cd " + env.home("n1") + " && mkdir -p data && truncate -s 2G data/large")
try:
    play.layer.mount("n1")
except UsageError as error:
    tell(str(error))
"""
        (said,) = inside(tmp_path, code)
        assert "data/large to the faulty disk: it holds at most 1 GiB" in said

    def test_only_a_kill_interrupts_the_wait_for_a_hung_disk(self, tmp_path: Path) -> None:
        found = inside(tmp_path, "tell(play.signalled_on_a_hung_disk())")
        assert found == [{"frozen": True, "interrupted": 0, "goes on": True}]

    def test_process_on_a_hung_disk_can_be_killed(self, tmp_path: Path) -> None:
        found = inside(tmp_path, "tell(play.killed_on_a_hung_disk())")
        assert found == [{"killed": "dead", "goes on": True}]

    def test_power_failure_loses_what_was_not_flushed_and_nothing_else(
        self, tmp_path: Path
    ) -> None:
        code = "tell(play.without_power('lose')); tell(play.without_power('keep'))"
        lost, kept = inside(tmp_path, code)
        common = {
            "state": "dead",
            "nothing that was flushed is lost": True,
            "bit": True,
            "goes on": True,
            "errors": {},
        }
        assert lost == {
            **common,
            "left": ["flushed", "log", "old"],
            "lost names": 2,
            "lost bytes": True,
        }
        assert kept["left"] == ["log", "moved", "unflushed", "old", "new"]
        assert kept["lost names"] == 0

    def test_a_journal_keeps_names_that_were_not_flushed(self, tmp_path: Path) -> None:
        (found,) = inside(tmp_path, "tell(play.without_power('lose', names='journal'))")
        assert found["left"] == ["log", "moved", "unflushed", "old"]
        assert found["lost names"] == 0
        assert found["lost bytes"] is True

    def test_process_with_a_mapped_file_can_lose_its_power(self, tmp_path: Path) -> None:
        (found,) = inside(tmp_path, "tell(play.without_power_and_with_a_mapped_file())")
        assert found == {"errors": {}, "bit": True, "left": "flushed"}

    def test_a_synchronous_write_flushes_only_its_page(self, tmp_path: Path) -> None:
        found = inside(tmp_path, "tell(play.without_power_after_synchronous_writes())")
        assert found == [{"left": "one,two"}]

    def test_what_was_being_written_when_the_power_went_may_be_there(self, tmp_path: Path) -> None:
        found = inside(tmp_path, "tell(play.killed_in_the_middle_of_a_write())")
        assert found == [{"lines more than told": 1}]

    def test_disk_that_lies_loses_what_it_said_was_flushed(self, tmp_path: Path) -> None:
        (found,) = inside(tmp_path, "tell(play.without_power('lose', lie=True))")
        assert found["nothing that was flushed is lost"] is False
        assert found["left"] == []
        assert found["goes on"] is True

    def test_one_dead_disk_does_not_keep_the_others_from_being_mended(self, tmp_path: Path) -> None:
        (found,) = inside(tmp_path, "tell(play.served_by_nobody())")
        assert found == {
            "errors": ["n1"],
            "mended": ["n2"],
            "others go on": True,
            "set up again": True,
        }

    def test_disk_that_a_dead_rig_left_is_replaced(self, tmp_path: Path) -> None:
        (found,) = inside(tmp_path, "tell(play.left_by_a_dead_rig())")
        assert found == {"empty": True, "mounts": [1, 1], "goes on": True}

    def test_nothing_is_left_at_the_end(self, tmp_path: Path) -> None:
        code = """
tell(play.torn_down())
play.left_by_a_dead_rig()
env.destroy()
tell([os.path.exists(env.home(node)) for node in env.nodes])
tell([line for line in Path("/proc/mounts").read_text().splitlines() if "labrys-disk" in line])
"""
        found, homes, mounts = inside(tmp_path, code)
        assert found == {
            "running": {"mounts": [1, 1], "goes on": True},
            "mounts": [0, 0],
            "processes": ["dead", "dead"],
        }
        assert homes == [False, False]
        assert mounts == []

    def test_same_as_any_file_system_for_random_operations(self, tmp_path: Path) -> None:
        code = """
from tests.control.nemesis.disks.file_operations import differences
play.layer.mount("n1")
plain = Path("/run/plain")
plain.mkdir()
tell([differences(Path(play.system.data_dir("n1"), f"r{seed}"), plain / f"r{seed}", seed)
      for seed in range(20)])
"""
        assert inside(tmp_path, code) == [[[]] * 20]

    def test_killed_run_leaves_no_mount_and_no_process(self, tmp_path: Path) -> None:
        faults = "{disk: {modes: [hang]}, power: {}}"
        run = WholeRun(tmp_path, "--env", "netns", "--faults", faults, "--time-limit", "60")
        run.await_fault()
        os.kill(run.process.pid, signal.SIGKILL)
        run.process.communicate()
        eventually(lambda: not run.processes(), "all processes are gone")
        assert "labrys-disk" not in Path("/proc/mounts").read_text()

    def test_whole_run_is_valid_and_both_faults_bite(self, tmp_path: Path) -> None:
        run = WholeRun(
            tmp_path,
            *("--env", "netns", "--faults", "disk,power", "--fault-rounds", "4"),
            *("--seed", "3", *LIGHT),
        )
        out = run.end()
        assert run.process.returncode == 0, out
        kinds = run.results()["checkers"]["coverage"]["data"]["kinds"]
        assert all(kinds[kind]["bit"] for kind in ("disk", "power")), kinds


@pytest.mark.parametrize("said", ["", '{"token": "1", "fai'])
def test_a_lost_response_is_not_taken_for_a_missing_disk(said: str) -> None:
    env = FakeEnvironment()
    env.answers = {"n1": Output(0, said, ""), "n2": Output(0, "{}", "")}
    disks = layer.Layer(env, FakeSystem())
    assert disks.lift("n2") == {}
    with pytest.raises(ClusterError, match="response to the command lift was lost"):
        disks.lift("n1")


def test_a_process_that_may_have_survived_a_power_failure_is_killed_before_the_power_is_back():
    env, system = FakeEnvironment(), FakeSystem()
    env.answers = dict.fromkeys(FIVE, Output(0, '{"token": "1"}', ""))
    power = Power(env, system, PowerOptions(targets=(("n1",),)))
    system.refusing.add(("kill", "n1"))
    assert power.apply(power.settle(power.plan(0, "seed"))).errors
    system.refusing.clear()
    system.calls.clear()
    assert not power.undo().errors
    assert system.calls.index(("kill", "n1")) < system.calls.index(("start", "n1"))


@pytest.mark.integration(needs=("netns", "fuse"))
def test_disks_work_with_a_cat_that_reads_nothing_from_their_control_files(tmp_path, monkeypatch):
    cat = tmp_path / "cat"
    cat.write_text('#!/bin/sh\n[ $# = 0 ] && [ -f /dev/stdin ] || exec /bin/cat "$@"\n')
    cat.chmod(0o755)
    monkeypatch.setenv("PATH", f"{tmp_path}:{os.environ['PATH']}")
    plan = "[{at_s: 0.5, hold_s: 1, kind: disk, options: {modes: [readonly], targets: [[n2]]}}]"
    flags = ["--env", "netns", "--nodes", "3", "--rate", "40", "--time-limit", "3"]
    done = labrys("test", *flags, "--fault-plan", plan, "--runs-dir", str(tmp_path / "runs"))
    assert done.returncode == 0, done.stdout + done.stderr
