"""Whole runs of programs that speak lines: as real processes, and simulated."""

import json
import shutil
import subprocess
from functools import partial
from pathlib import Path
from tempfile import gettempdir

import pytest
from tests.whole_runs import WholeRun, eventually, labrys

from labrys import cluster
from labrys.control.scenario.stored import spec_of
from labrys.control.store.run_directory import find_run

pytestmark = pytest.mark.integration

NODE = Path(__file__).with_name("node.py")
PAXOS = Path(__file__).parents[3] / "docs/examples/paxos/main.go"
TO_ITSELF = json.dumps({"src": "n0", "dest": "n0", "body": {"text": "x" * 50_000}})


def run_of(folder, program, *words):
    options = ("--system", "maelstrom", "--system-option", f"bin={program}", "--seed", "1")
    return WholeRun(folder, *options, "--workload", "maelstrom-lin-kv", "--nodes", "2", *words)


def script(folder, text):
    (folder / "script").write_text(f"#!/bin/sh\n{text}\n")
    (folder / "script").chmod(0o755)
    return folder / "script"


def diagram_of(run):
    assert labrys("replay", str(run.directory), "--diagram", "--since", "0").returncode == 0
    page = (run.directory / "diagram.html").read_text()
    return json.JSONDecoder().raw_decode(page[page.index('{"lanes"') :])[0]


def test_real_nodes_that_use_a_service_are_valid_under_faults_and_drawn(tmp_path):
    kill = "{at_s: 0, hold_s: 0.3, kind: kill, options: {targets: [[n0]]}}"
    plan = f"[{kill}, {{at_s: 0, hold_s: 0.4, kind: partition}}]"
    run = run_of(tmp_path, NODE, "--fault-plan", plan, "--time-limit", "2", "--op-timeout", "3")
    out = run.end()
    assert run.process.returncode == 0, out
    assert "partition had no effect, because the nodes sent no messages" in out
    assert (run.directory / "nodes/n0/log").read_text().count("I am n0 of ['n0', 'n1']") == 2
    assert not run.processes()
    diagram = diagram_of(run)
    assert diagram["lanes"] == ["clients", "n0", "n1", "lin-kv"]
    assert {"init_ok", "write"} <= {row["text"].split()[0] for row in diagram["rows"]}


def test_a_node_that_does_not_start_gets_one_sentence(tmp_path):
    run = run_of(tmp_path, script(tmp_path, "test -p /dev/stderr && echo no libfoo >&2; exit 3"))
    said = "n0 did not start: its program ended with exit code 3 (nor did n1)\n    n0 logged\n"
    assert f"{said}      no libfoo\n" in run.end()
    assert run.process.returncode == 4


def test_no_process_and_no_folder_outlives_a_killed_labrys(tmp_path):
    stubborn = 'trap "" HUP TERM; (setsid sleep 300 &); : >started; kill -STOP $$'
    run = run_of(tmp_path, script(tmp_path, stubborn), "--nodes", "1")
    find = partial(Path(gettempdir()).glob, f"labrys-local-*-{run.process.pid}-*/n0/data/started")
    eventually(lambda: [*find()], "it starts", alive=run.process)
    (started,) = find()
    run.process.kill()
    run.end()
    eventually(lambda: not run.processes(), "all processes end")
    assert not started.parents[2].exists()


@pytest.mark.integration(needs="simulator")
def test_the_states_that_simulated_nodes_reach_are_counted(tmp_path):
    program = script(tmp_path, f"echo 'labrys: reached started' >&2; exec {NODE}")
    run = run_of(tmp_path, program, "--env", "sim", "--time-limit", "0.1")
    run.end()
    assert run.results()["probes"] == {"started": 2}


@pytest.mark.integration(needs="simulator")
def test_simulated_nodes_show_doubled_requests_and_do_so_again(tmp_path):
    doubled = "{duplicate: {targets: [[n0]], within_ms: [200]}}"
    words = ("--env", "sim", "--faults", doubled, "--fault-interval", "1", "--time-limit", "5")
    run = run_of(tmp_path, f"{NODE} leader", *words, "--concurrency", "2")
    out = run.end()
    assert run.results()["checkers"]["linearizable"]["verdict"] == "invalid", out
    assert not any("not show the stored run" in note for note in diagram_of(run)["notes"])


@pytest.mark.integration(needs="simulator")
def test_correct_nodes_survive_reordered_messages(tmp_path):
    words = ("--env", "sim", "--faults", "reorder", "--fault-interval", "1", "--time-limit", "3")
    run = run_of(tmp_path, f"{NODE} leader", *words, "--concurrency", "6", "--rate", "100")
    out = run.end()
    assert run.process.returncode == 0, out
    assert run.results()["checkers"]["coverage"]["data"]["kinds"]["reorder"]["bit"]


@pytest.mark.integration(needs="simulator")
@pytest.mark.nightly
@pytest.mark.parametrize("env", ["local", "sim"])
def test_a_line_that_is_no_message_is_invalid_also_when_checked_again(tmp_path, env):
    program = script(tmp_path, f"echo hello; exec {NODE}")
    run = run_of(tmp_path, program, "--env", env, "--time-limit", "1", "--no-invariants")
    said = (
        "Line 1 of the standard output of n0 is not a valid message, because "
        "it is not JSON: `hello`"
    )
    assert said in run.end()
    assert said in labrys("check", str(run.directory)).stdout


@pytest.mark.nightly
@pytest.mark.timeout(1200)
@pytest.mark.skipif(shutil.which("go") is None, reason="needs Go")
@pytest.mark.parametrize(
    ("words", "code"),
    [
        ("quick-reads", 1),
        ("", 0),
        ("store no-flush --faults power", 1),
        ("store --faults power,loss,duplicate,reorder,clock", 0),
    ],
)
def test_a_hunt_tells_the_bugs_of_a_compiled_node_from_its_right_form(tmp_path, words, code):
    subprocess.run(["go", "build", "-o", tmp_path / "paxos", PAXOS], check=True)
    limits = ("--seed", "1", "--seeds", "30" if code else "8", "--jobs", "1")
    flags = ("--bin", str(tmp_path / "paxos"), "--runs-dir", str(tmp_path / "runs"), *limits)
    said = labrys("maelstrom", "hunt", *flags, *words.split(), timeout_s=900)
    assert said.returncode == code, said.stdout
    assert not code or "repeatable: a second run made the same system calls" in said.stdout


@pytest.mark.parametrize(
    ("env", "loop", "why"),
    [
        ("local", "exec yes", "lines that are not valid messages"),
        *(
            pytest.param(*case, marks=pytest.mark.nightly)
            for case in [
                ("sim", "exec yes", "lines that are not valid messages"),
                ("local", "exec yes $(printf %09999d 0) >&2", "n0 has logged"),
                ("sim", "exec yes >&2", "n0 is flooding its log"),
                ("local", f"exec yes '{TO_ITSELF}'", "MiB of messages are still unread"),
            ]
        ),
    ],
    ids=lambda text: text[:12],
)
def test_a_flood_ends_the_run_long_before_its_time_limit(tmp_path, env, loop, why):
    program = script(tmp_path, f"head -n 1 | {NODE}; read -r request; {loop}")
    words = ("--env", env, "--nodes", "1", "--faults", "none", "--op-timeout", "0.5")
    run = run_of(tmp_path, program, *words, "--time-limit", "3600")
    assert why in run.end().partition("\nflood: ")[2].partition("\n")[0]
    assert run.results()["checkers"]["messages"]["verdict"] != "valid"


@pytest.mark.integration(needs="simulator")
def test_of_a_node_that_hangs_no_port_is_asked(tmp_path):
    program = script(tmp_path, f"head -n 1 | {NODE}; exec sleep 999999")
    out = run_of(tmp_path, program, "--env", "sim", "--nodes", "1", "--time-limit", "1").end()
    assert "hat n0 waits for" in out
    assert "listens on no port" not in out


@pytest.mark.integration(needs="simulator")
def test_a_moved_run_finds_the_files_in_its_command_and_names_a_missing_program(
    tmp_path, monkeypatch
):
    (ci := tmp_path / "ci").mkdir()
    shutil.copy(NODE, ci)
    flags = (
        "--env",
        "sim",
        "--seed",
        "1",
        "--node-count",
        "2",
        "--rate",
        "50",
        "--time-limit",
        "3",
    )
    monkeypatch.chdir(ci)
    assert labrys("maelstrom", "test", "--bin", "./node.py stale", *flags).returncode == 1
    monkeypatch.chdir(mine := ci.rename(tmp_path / "my copy"))
    assert (
        spec_of(find_run("latest", mine / "runs")).system_options["bin"]
        == f"'{mine}/node.py' stale"
    )
    (mine / "node.py").unlink()
    said = labrys("shrink", "latest")
    assert (said.returncode, "there is no such program" in said.stderr) == (2, True)


@pytest.mark.integration(needs="simulator")
@pytest.mark.parametrize(
    ("text", "doubt"),
    [
        ("#!/bin/sh\r\nexit 3\r\n", "the file has Windows line endings"),
        pytest.param(
            "def main():\n", "nor a script that begins with #!", marks=pytest.mark.nightly
        ),
    ],
    ids=["CRLF", "no first line"],
)
def test_a_script_that_its_first_line_cannot_start_is_told_so(tmp_path, text, doubt):
    (program := script(tmp_path, "")).write_text(text)
    assert doubt in run_of(tmp_path, program, "--env", "sim", "--nodes", "1").end()


@pytest.mark.integration(needs="simulator")
@pytest.mark.parametrize("env", ["sim", pytest.param("local", marks=pytest.mark.nightly)])
def test_a_cluster_for_the_faults_of_a_test(tmp_path, env):
    fields = {"system": "maelstrom", "system_options": {"bin": f"{NODE} leader"}, "env": env}
    with cluster(**fields, nodes=2, runs_dir=tmp_path) as nodes:
        nodes.client("n1").put("k0", 1)
        nodes.partition(["n0"])
        assert nodes.client("n1").invoke("read", None, key="k0").error == "timeout"
        nodes.restart("n1")
        nodes.heal()
        assert nodes.client("n1").get("k0") == 1
    assert nodes.judged.verdict == "valid", nodes.judged


@pytest.mark.integration(needs="simulator")
@pytest.mark.nightly
def test_a_suite_tells_a_stale_node_from_a_right_one_in_both_environments(tmp_path):
    programs = [{"bin": str(NODE), "args": how} for how in ("leader", "stale")]
    suite = {
        "test": {"system": "maelstrom", "nodes": 3, "rate": 100, "time_limit": 4, "faults": []},
        "matrix": {"env": ["sim", "local"], "system_options": programs},
    }
    (tmp_path / "suite.yaml").write_text(json.dumps(suite))
    said = labrys("suite", str(tmp_path / "suite.yaml"), "--runs-dir", str(tmp_path / "runs"))
    assert "2 invalid, 2 valid" in said.stdout
