"""Hunts lower the limits for snapshots and logs, and say what to do if they saw no snapshot."""

from pathlib import Path
from typing import ClassVar

import pytest
from tests.control.run.loopback import LoopbackEnvironment
from tests.whole_runs import labrys

from labrys.control.cli.new.command import write
from labrys.control.errors import UsageError
from labrys.control.hunt.search.coverage_summary import _SWARM_LINE
from labrys.control.hunt.swarm import vary
from labrys.control.scenario.resolve import resolve
from labrys.control.systems.example.mydb import MyDb
from labrys.control.systems.registry import find_system

pytestmark = pytest.mark.usefixtures("assumed_kernel")

JOURNAL = Path(__file__).parent / "operated" / "journal.py"
WITH_LIMITS = "consul etcd galera mongodb mysql patroni pysyncobj rabbitmq redis valkey zookeeper"


def options_of(system, **given):
    spec = resolve({"system": str(system), "env": "sim", "seed": 1, **given})
    return [vary(spec, seed, given).system_options for seed in range(1, 11)]


@pytest.mark.parametrize("name", WITH_LIMITS.split())
def test_limits_are_options_that_keep_the_program_s_default(name):
    system = find_system(name)
    limits = system.swarm_options(with_limits=True)
    assert limits
    for option, values in limits.items():
        assert system.parse_options({})[option] == 0
        value = values[-1 if option == "progress-notify-ms" else 0]  # The first seed has none.
        assert system.parse_options({option: value})[option] == value > 0
        with pytest.raises(UsageError, match="must be above 0"):
            system.parse_options({option: -1})


def test_first_seed_and_most_others_lower_the_limit_of_a_scaffold(tmp_path):
    system, _ = write("mydb", tmp_path)
    limits = [options.get("snapshot-every") for options in options_of(system)]
    assert limits[0] == 10
    assert limits.count(None) == 2
    assert {*limits} == {10, 100, None}


def test_option_of_a_subclass_does_not_reach_the_example_service(tmp_path):
    class Extended(MyDb):
        option_defaults: ClassVar = {**MyDb.option_defaults, "own": 1}

    command = Extended(LoopbackEnvironment(("n1",), tmp_path, print)).command("n1")
    assert command[-2:] == ["--strict=False", "--snapshot-every=100000"]


@pytest.mark.parametrize("base", ["example.mydb.MyDb", "builtin.consul.Consul"])
def test_subclass_with_other_options_gets_no_limit_of_its_base(tmp_path, base):
    module = f"labrys.control.systems.{base.rpartition('.')[0]}"
    text = f"class Own(labrys.control.systems.{base}):\n    option_defaults = {{'version': None}}\n"
    text += "    def command(self, node): return ['own']\n"  # Consul's would download it.
    (tmp_path / "own.py").write_text(f"import {module}\n\n{text}")
    assert options_of(tmp_path / "own.py", nodes=3) == [{}] * 10


def test_limit_that_the_user_has_set_stays(tmp_path):
    system, _ = write("mydb", tmp_path)
    drawn = options_of(system, system_options={"snapshot-every": 7})
    assert {options["snapshot-every"] for options in drawn} == {7}


def test_line_that_the_summary_suggests_works(tmp_path):
    line = _SWARM_LINE.replace("OPTION", "limit")
    text = JOURNAL.read_text().replace('"none"}', f'"none", "limit": 1000}}\n    {line}')
    (tmp_path / "journal.py").write_text(text)
    assert options_of(tmp_path / "journal.py")[0] == {"limit": 10}


@pytest.mark.integration(needs="simulator")
def test_scaffold_keeps_its_data_across_snapshots(tmp_path):
    system, _ = write("mydb", tmp_path)
    done = labrys(
        *("test", "--system", str(system), "--env", "sim", "--nodes", "1", "--faults", "kill"),
        *("--system-option", "snapshot-every=3", "--time-limit", "8", "--fault-interval", "1"),
        *("--rate", "20", "--seed", "1", "--runs-dir", str(tmp_path)),
    )
    assert done.returncode == 0, done.stdout + done.stderr
