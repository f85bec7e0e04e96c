"""Systems that are not ours, as a user tests them: by the command, in network namespaces."""

import re
from pathlib import Path

import pytest
from tests.control.suite.suite_files import ROOT
from tests.control.systems.needs import needs_package_of
from tests.whole_runs import LIGHT, WholeRun, find_flaw, labrys

from labrys.control.cli.new.command import write

pytestmark = [
    pytest.mark.integration(needs="netns"),
]
# Long enough for many reads at the node that is cut off, while the others go on writing.
PLAN = "[{at_s: 1, hold_s: 5, kind: partition, options: {shapes: [isolate-one]}}]"
CUT_OFF = ("--env", "netns", "--time-limit", "7", "--fault-plan", PLAN, "--seed", "1")
USUAL = ("--env", "netns", "--time-limit", "10", "--fault-interval", "2", "--seed", "1")


def assert_valid(run: WholeRun) -> None:
    out = run.end()
    assert run.results()["errors"] == [], out
    assert run.results()["checkers"]["linearizable"]["verdict"] == "valid", out


def test_what_new_writes_is_found_to_read_old_copies(tmp_path: Path) -> None:
    system, _ = write("mydb", tmp_path)
    run = find_flaw(tmp_path, "linearizable", "--system", str(system), *CUT_OFF, *LIGHT)
    assert (run.directory / "system.py").read_text() == system.read_text()


@pytest.mark.nightly
def test_what_new_writes_is_valid_once_it_is_strict(tmp_path: Path) -> None:
    system, _ = write("mydb", tmp_path)
    words = ("--system", str(system), "--option", "strict=true", "--faults", "partition,kill,pause")
    run = WholeRun(tmp_path, *words, *USUAL)
    out = run.end()
    # On a machine with much else to do, some kind may not get its turn: then it is vacuous.
    assert run.process.returncode in (0, 3), out
    assert run.results()["checkers"]["linearizable"]["verdict"] == "valid"


@pytest.mark.nightly
def test_our_node_as_goraft_is_valid_but_for_relaxed_reads(tmp_path: Path) -> None:
    words = ("--system", "goraft", "--option", "binary=labrys-node", "--workload", "read-write")
    assert_valid(WholeRun(tmp_path, *words, *CUT_OFF))
    find_flaw(tmp_path, "linearizable", *words, "--option", "relaxed=true", *CUT_OFF)


def test_program_that_ends_is_an_error_with_its_last_words(tmp_path: Path) -> None:
    program = tmp_path / "db"
    program.write_text("#!/bin/sh\necho no licence >&2\nexit 7\n")
    program.chmod(0o755)
    words = ("--system", "goraft", "--option", f"binary={program}", "--workload", "read-write")
    run = WholeRun(tmp_path, *words, *USUAL)
    out = run.end()
    assert run.process.returncode == 4, out
    assert "(the process is dead)" in out
    assert re.search(r"n1 logged\n +no licence", out), out


@pytest.mark.parametrize("system", ["etcd", pytest.param("consul", marks=pytest.mark.nightly)])
def test_a_system_is_linearizable_unless_it_is_told_not_to_be(tmp_path: Path, system: str) -> None:
    needs_package_of(system)
    words = ("--system", system, *CUT_OFF)
    assert_valid(WholeRun(tmp_path, *words, *LIGHT))
    find_flaw(tmp_path, "linearizable", *words, "--nodes", "3", "--option", "consistency=stale")


def test_etcd_tells_watchers_of_every_change(tmp_path: Path) -> None:
    needs_package_of("etcd")
    run = WholeRun(tmp_path, "--system", "etcd", "--workload", "watch", *LIGHT, *CUT_OFF)
    out = run.end()
    assert run.results()["errors"] == [], out
    found = run.results()["checkers"]["watch"]
    assert found["verdict"] == "valid", out


@pytest.mark.nightly
def test_pysyncobj_reads_what_is_old(tmp_path: Path) -> None:
    needs_package_of("pysyncobj")
    words = ("--system", "pysyncobj", "--option", "consistency=stale", "--nodes", "3")
    find_flaw(tmp_path, "linearizable", *words, *CUT_OFF)


@pytest.mark.parametrize("system", ["redis", pytest.param("valkey", marks=pytest.mark.nightly)])
def test_redis_loses_what_the_old_master_acknowledged(tmp_path: Path, system: str) -> None:
    needs_package_of(system)
    # Longer than a failover takes. Two sentinels may vote for themselves, and then all goes well.
    plan = "[{at_s: 1, hold_s: 7, kind: partition, options: {shapes: [isolate-leader]}}]"
    words = ("--system", system, "--workload", "set", *LIGHT, "--fault-plan", plan)
    run = find_flaw(
        tmp_path, "set-full", *words, "--env", "netns", "--time-limit", "9", "--to-the-end"
    )
    assert "is missing from all later reads" in labrys("check", str(run.directory)).stdout


def test_postgres_shows_what_read_committed_allows_and_nothing_above_it(tmp_path: Path) -> None:
    needs_package_of("postgres")
    plan = "[{at_s: 1.5, hold_s: 0.3, kind: kill, options: {targets: [all]}}]"
    words = ("--system", "postgres", "--option", "isolation=read-committed", "--fault-plan", plan)
    usual = ("--workload", "list-append", "--env", "netns", "--time-limit", "3", "--to-the-end")
    run = find_flaw(tmp_path, "transactions", *words, *usual, "--option", "level=serializable")
    judged = labrys("check", str(run.directory), "--level", "strong-read-committed")
    assert judged.returncode == 0, judged.stdout + judged.stderr


def test_what_a_system_cannot_get_is_told_before_anything_is_made(tmp_path: Path) -> None:
    system = tmp_path / "db.py"
    system.write_text(
        "from labrys.control.errors import MachineError\n"
        "from labrys.control.systems.process_system import ProcessSystem\n"
        "class Db(ProcessSystem):\n"
        "    offers = {'get', 'put', 'cas'}\n"
        "    def command(self, node): return ['true']\n"
        "    def client(self, node, access): ...\n"
        "    @classmethod\n"
        "    def fetch(cls, env, options): raise MachineError(f'no package for {env}; mend it')\n"
    )
    run = WholeRun(tmp_path, "--system", str(system), *USUAL)
    out = run.end()
    assert run.process.returncode == 4, out
    assert out.splitlines()[-1] == "labrys: error: no package for netns; mend it"
    assert not run.runs_dir.exists()


@pytest.mark.nightly
@pytest.mark.parametrize("name", ["nats-power-always-valid", "nats-log-power-always-valid"])
def test_nats_keeps_what_it_acknowledged_if_it_flushes_at_once(tmp_path: Path, name: str) -> None:
    """The suite's controls must leave NATS enough time to recover, or they are inconclusive."""
    needs_package_of("nats")
    suite = str(ROOT / "suites" / "systems.yaml")
    words = ("--only", name, "--seed", "1", "--retries", "0", "--runs-dir", str(tmp_path))
    done = labrys("suite", suite, *words, timeout_s=800)
    assert done.returncode == 0, done.stdout + done.stderr
    assert "1 of 1 valid" in done.stdout


@pytest.mark.nightly
def test_patroni_loses_what_a_primary_acknowledged_while_it_was_cut_off(tmp_path: Path) -> None:
    needs_package_of("patroni")
    plan = "[{at_s: 2, hold_s: 14, kind: partition, options: {shapes: [isolate-leader]}}]"
    words = ("--system", "patroni", "--workload", "set", "--nodes", "3", "--fault-plan", plan)
    find_flaw(tmp_path, "set-full", *words, "--env", "netns", "--time-limit", "18", "--rate", "50")


@pytest.mark.nightly
def test_galera_reads_what_is_old_without_any_fault(tmp_path: Path) -> None:
    needs_package_of("galera")
    words = ("--system", "galera", "--nodes", "3", "--faults", "none", "--rate", "2000")
    usual = ("--env", "netns", "--concurrency", "30", "--time-limit", "20")
    find_flaw(tmp_path, "linearizable", *words, *usual)


@pytest.mark.nightly
def test_rabbitmq_loses_messages_that_a_mirrored_queue_confirmed(tmp_path: Path) -> None:
    needs_package_of("rabbitmq")
    plan = "[{at_s: 2, hold_s: 14, kind: partition, options: {shapes: [isolate-one]}}]"
    options = ("--option", "queues=mirrored", "--option", "partition-handling=autoheal")
    words = ("--system", "rabbitmq", *options, "--nodes", "3", "--rate", "50")
    usual = ("--env", "netns", "--time-limit", "18", "--fault-plan", plan)
    find_flaw(tmp_path, "total-queue", *words, *usual)


@pytest.mark.nightly
def test_mongodb_loses_what_a_deposed_primary_acknowledged_alone(tmp_path: Path) -> None:
    needs_package_of("mongodb")
    plan = "[{at_s: 2, hold_s: 5, kind: partition, options: {shapes: [isolate-leader]}}]"
    words = ("--system", "mongodb", "--workload", "set", "--nodes", "3", "--fault-plan", plan)
    usual = ("--env", "netns", "--time-limit", "8")
    find_flaw(tmp_path, "set-full", *words, *usual, "--option", "majority-writes=false")
    run = WholeRun(tmp_path, *words, *usual, "--seed", "1")
    out = run.end()
    assert run.results()["errors"] == [], out
    assert run.results()["checkers"]["set-full"]["verdict"] == "valid", out


@pytest.mark.nightly
def test_dqlite_keeps_what_it_acknowledged(tmp_path: Path) -> None:
    needs_package_of("dqlite")
    words = ("--system", "dqlite", "--workload", "set", "--nodes", "3", "--faults", "kill,power")
    run = WholeRun(tmp_path, *words, *USUAL)
    out = run.end()
    assert run.results()["errors"] == [], out
    assert run.results()["checkers"]["set-full"]["verdict"] == "valid", out


@pytest.mark.nightly
def test_mysql_reads_what_is_old_on_a_primary_that_is_cut_off(tmp_path: Path) -> None:
    needs_package_of("mysql")
    plan = "[{at_s: 2, hold_s: 13, kind: partition, options: {shapes: [isolate-leader]}}]"
    words = ("--system", "mysql", "--nodes", "3", "--fault-plan", plan, "--rate", "200")
    usual = ("--env", "netns", "--time-limit", "16")
    find_flaw(tmp_path, "linearizable", *words, *usual)
    assert_valid(WholeRun(tmp_path, *words, *usual, "--option", "group-consistency=before"))
