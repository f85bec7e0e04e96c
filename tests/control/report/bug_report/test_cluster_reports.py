"""The steps of a cluster's report name roles, and have commands that cause the faults."""

import re
import subprocess
import sys
from pathlib import Path

import pytest
from msgspec.structs import replace
from tests.whole_runs import labrys

from labrys.checkers.fault import FaultEvent, FaultStage
from labrys.checkers.fault_kinds import KINDS
from labrys.checkers.verdict import Finding
from labrys.control.base.transcript.probes import needed_for_set_up
from labrys.control.base.transcript.traffic import Exchange
from labrys.control.environments.scripts import search_path
from labrys.control.report.bug_report.case import Case, case_of
from labrys.control.report.bug_report.document import bug_report, report_of
from labrys.control.report.bug_report.fault_commands import fault_commands
from labrys.control.report.bug_report.machines import Containers, Namespaces
from labrys.control.report.bug_report.messages import announced_versions
from labrys.control.report.bug_report.roles import leader_changes
from labrys.control.report.bug_report.selection import Fault
from labrys.control.report.bug_report.shell import Shell
from labrys.control.report.bug_report.steps import Steps
from labrys.control.store.files.roles import RoleChange, append_roles
from labrys.control.store.files.transcript import Transcript
from labrys.control.store.run_files import RunFiles, read_run

S = 10**9
NODES = ("n1", "n2", "n3")
ISOLATED = {"n1": ["n2"], "n2": ["n1", "n3"], "n3": ["n2"]}
N2_LEADS = (RoleChange(0, "n2", "leader"),)


def planned(kind, **plan):
    return FaultEvent(1, FaultStage.PLANNED, 2 * S, kind, ("n2",), plan)


def steps(event, leaders=N2_LEADS, machines=Namespaces):
    fault = Fault(event, replace(event, stage=FaultStage.APPLIED), 5 * S)
    case = Case("", Finding(""), "", NODES, [], 0, [fault], 0, [], [], Transcript(), 1, [*leaders])
    return [*Steps(case, Shell({}, machines(NODES))).blocks()][1:]


@pytest.mark.parametrize("kind", [*sorted(KINDS.keys() - {"age"}), "compact"])
def test_every_kind_of_fault_names_the_role_of_its_target(kind):
    first = steps(planned(kind))[0]
    assert "the leader (n2)" in first
    assert ("own fault" in first) is (kind not in KINDS)


@pytest.mark.parametrize(
    ("grudge", "words"),
    [
        (ISOLATED, "cut off the leader (n2) from the followers (n1, n3)."),
        ({"n1": ["n3"], "n3": ["n1"]}, "cut off a follower (n1) from a follower (n3)."),
        ({"n2": ["n1", "n3"]}, "drop the packets from the followers (n1, n3) to the leader (n2)."),
    ],
)
def test_a_partition_names_its_sides(grudge, words):
    assert f"s, {words}\n" in steps(planned("partition", grudge=grudge))[0]


def test_an_election_is_a_step(tmp_path):
    earlier = [RoleChange(0, "n1", "leader"), RoleChange(1, "n1")]
    append_roles(
        tmp_path, [*earlier, RoleChange(S, "n2", "leader"), RoleChange(3 * S, "n3", "leader")]
    )
    leaders = leader_changes(RunFiles(tmp_path), 2 * S, 9 * S)
    kill, election, start = steps(planned("kill"), leaders, Containers)
    assert 'docker kill "$n2"' in kill
    assert election == "2. At 3.000 s, wait until n3 has become the new leader."
    assert "start the former leader (n2) again" in start


@pytest.mark.parametrize("no_leader", [False, True])
def test_without_a_record_only_a_fault_that_found_the_leader_names_it(no_leader):
    event = planned("pause", targets="leader", nodes=["n2"], no_leader=no_leader)
    assert ["leader" in step for step in steps(event, ())] == [not no_leader, False]


def test_a_health_check_gives_the_version_but_is_a_step_only_if_it_sets_something_up():
    response = b'HTTP/1.1 200 OK\r\nX-Db-Version: v8.1\r\n\r\n{"version": "8.1.2", "load": 0.5}'
    create, insert = (
        Exchange(0, "", 80, 1, None, b"POST / HTTP/1.1\r\n\r\n" + sql, response, is_probe=True)
        for sql in (b"CREATE TABLE kv", b"INSERT INTO kv")
    )
    assert needed_for_set_up([create, insert]) == [create]
    assert [*announced_versions(insert)] == ["X-Db-Version: v8.1", "version: 8.1.2"]


@pytest.mark.integration(needs="netns")
@pytest.mark.parametrize(("rejects", "error"), [(False, "timed out"), (True, "No route")])
def test_the_commands_of_a_partition_cut_and_heal_it(rejects, error):
    machines = Namespaces(NODES)
    network = "\n".join([*machines.preparation()][1].split("\n")[1:-2])
    cut, heal = fault_commands(planned("partition", grudge=ISOLATED, rejects=rejects), machines)

    def connect(source, timeout_s):
        program = f"import socket; socket.create_connection(('10.77.0.2', 9), {timeout_s})"
        return f'ip netns exec {source} {sys.executable} -c "{program}" 2>&1 | tail -1'

    across = connect("n1", 30 if rejects else 0.3)
    lines = [network, cut, connect("clients", 30), across, heal, connect("n1", 30)]
    script = "\n".join(["mount -t tmpfs none /run", *lines])
    words = ["unshare", "--map-root-user", "--mount", "--net", "bash", "-ec", script]
    said = subprocess.check_output(words, text=True, env={"PATH": search_path()})
    assert re.findall("refused|timed out|No route", said) == ["refused", error, "refused"]


@pytest.mark.integration
def test_the_roles_of_raftkv_come_from_its_logs(tmp_path):
    words = "--env sim --nodes 3 --bug early-ack --faults partition:isolate-leader --no-invariants"
    labrys(
        "test", *words.split(), "--rate=30", "--time-limit=10", "--seed=1", f"--runs-dir={tmp_path}"
    )
    report = bug_report((tmp_path / "latest").resolve())
    leader = re.search(r"cut off the leader \((n\d)\)", report)[1]
    assert re.search(rf"calls .* on the (former )?leader \({leader}\)", report)
    assert "Server version: `raftkv " in report


@pytest.mark.integration(needs="simulator")
def test_the_steps_of_a_lost_preloaded_key_write_and_read_it(tmp_path, monkeypatch):
    monkeypatch.setenv("SHELF_TOKEN", "none")
    system = Path(__file__).with_name("numbers_shelf.py")
    words = "--env sim --preload 20 --time-limit 1 --rate 0.01 --seed 1 --option unusual=false"
    words += " --workload read-write"
    done = labrys("test", f"--system={system}", *words.split(), f"--runs-dir={tmp_path}")
    assert done.returncode == 1, done.stdout + done.stderr
    run = read_run((tmp_path / "latest").resolve())
    report = report_of(run, case_of(run, "preload", run.results.checkers["preload"].findings[0]))
    loop = re.search(r"(?s)for n in.*?done", report)[0].replace("curl", "echo")
    sent = subprocess.check_output(["sh", "-c", loop], text=True)
    assert re.findall(r"/k5(\d+) .* (\d+)\n", sent) == [(f"{n:08}", str(n)) for n in range(1, 21)]
    assert re.search(r"read `(k5\d+)` on n1.*instead of.*\n\n.*\n *curl -i \S+/\1", report)
