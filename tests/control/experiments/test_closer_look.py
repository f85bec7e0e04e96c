"""`labrys replay --until`, `--diagram` and `--debug`, with each kind of simulated node."""

import io
import json
import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest
from click.testing import CliRunner
from tests import needs

from labrys.control.base.interruption import Interruption
from labrys.control.cli.replay import replay
from labrys.control.errors import UsageError
from labrys.control.experiments.debugging.command import Wish, look
from labrys.control.run.lifecycle import run_test
from labrys.control.run.options import RunOptions
from labrys.control.scenario.resolve import resolve
from labrys.control.store.run_directory import RunDirectory

pytestmark = pytest.mark.integration

LABRYS = str(Path(sys.executable).with_name("labrys"))
STORES = Path(__file__).parents[1] / "sim/native/stores"
NODE = """\
import os, socket, sys

def serve(line):
    word, *value = line.split()
    if word == "put":
        with open("data/new", "w") as file:
            file.write(value[1])
            file.flush()
            os.fsync(file.fileno())
        os.rename("data/new", "data/value")
    answer = "null"
    return answer

other = socket.socket(type=socket.SOCK_DGRAM)
other.bind(("", 9000))
door = socket.create_server(("", 8000))
while True:
    with door.accept()[0] as link:
        if line := link.recv(100).decode():
            other.sendto(line.encode(), ("10.0.0.2", 9000))
            link.sendall(serve(line).encode() + b"\\n")
"""
SYSTEM = """
from pathlib import Path
from stores import Client
from labrys.system import ProcessSystem

class Forgetful(ProcessSystem):
    offers = frozenset({"get", "put"})

    def install(self, node):
        program = Path(__file__).with_name("node.py").read_bytes()
        self.upload(node, {"node.py": program, "data/x": b""})

    def command(self, node):
        return [self.python(node), "node.py"]

    def data_dir(self, node):
        return f"{self.home(node)}/data"

    def client(self, node, access):
        return Client(self.endpoint(node), access.timeout_s)

    @classmethod
    def describe_message(cls, data):
        return "Nothing" if data == b"null\\n" else None
"""
WRITE_THEN_READ = [
    {"at_s": 0.1, "worker": 0, "f": "write", "key": "k0", "value": 7},
    {"at_s": 0.2, "worker": 0, "f": "read", "key": "k0"},
]
KILLS = [
    {"at_s": at_s, "hold_s": 0.02, "kind": "kill", "plan": {"targets": "one", "nodes": ["n1"]}}
    for at_s in (0.3, 0.34)
]
"""The second falls into the start after the first."""


def stored(folder, **fields):
    spec = resolve({"env": "sim", "seed": 1, **fields})
    how = {"interruption": Interruption(), "say": lambda line: None, "draw": False}
    return run_test(spec, folder, RunOptions(to_the_end=False, **how)).run


def looked(run, **wish):
    lines = []
    return look(run, Wish(**wish), lines.append), "\n".join(lines)


def native(folder, start="./store", **fields):
    needs.require("native")
    if shutil.which("gdb") is None:
        pytest.skip("there is no gdb")
    (built := folder / "built").mkdir()
    subprocess.run(["cc", "-g", "-pthread", "-o", built / "store", STORES / "store.c"], check=True)
    return stored(
        folder,
        system=str(STORES / "stores.py"),
        system_options={"built": str(built), "start": start},
        **{"nodes": 2, "workload": "read-write", "time_limit": 0.5, "concurrency": 2},
        operations=WRITE_THEN_READ,
        **fields,
    )


def in_gdb(run, until, commands):
    words = [LABRYS, "replay", run.path, "--until", until, "--debug", "n1"]
    commands = f"set width 0\n{commands}"  # It would wrap frames that have a long path.
    return subprocess.run(words, input=commands, capture_output=True, text=True, check=True).stdout


def rows_of(run):
    page = (run.path / "diagram.html").read_text()
    return json.loads(re.search(r'id="data">(.*?)</script>', page)[1])["rows"]


@pytest.fixture(scope="module")
def stale(tmp_path_factory):
    """A run of raftkv that ends at a broken invariant."""
    return stored(tmp_path_factory.mktemp("runs"), nodes=3, bug="stale-read", time_limit=5)


def on_the_python_guest(folder, **fields):
    needs.require("simulator")
    shutil.copy(STORES / "stores.py", folder)
    (folder / "node.py").write_text(NODE)
    (folder / "forgetful.py").write_text(SYSTEM)
    return stored(
        folder,
        system=str(folder / "forgetful.py"),
        **{"nodes": 2, "workload": "read-write", "time_limit": 0.5, "concurrency": 2},
        **fields,
    )


@pytest.fixture(scope="module")
def forgetful(tmp_path_factory):
    """A run whose read misses a write."""
    return on_the_python_guest(
        tmp_path_factory.mktemp("forgetful"),
        operations=WRITE_THEN_READ,
        fault_plan=[{"at_s": 0.15, "hold_s": 0.1, "kind": "partition"}],
    )


@pytest.fixture(scope="module")
def killed(tmp_path_factory):
    folder = tmp_path_factory.mktemp("killed")
    return on_the_python_guest(folder, operations=WRITE_THEN_READ[:1], fault_plan=KILLS)


def test_raftkv_stops_in_the_call_that_breaks_an_invariant(stale):
    told, text = looked(stale, until="violation", diagram=True)
    assert "Service.answer_reads  node/service.py:" in text
    assert told.difference is None
    assert [*Path(told.files).glob("n1/home/data/log-*")]
    assert "event=violation" in "".join(log.read_text() for log in Path(told.files).glob("*/log"))
    rows = rows_of(stale)
    assert any(row["text"].startswith("VoteRequest term=1 ") for row in rows)
    assert ["event=violation" in row["text"] for row in rows if "is_evidence" in row] == [True]
    assert [*stale.path.parent.glob("2*")] == [stale.path]


def test_raftkv_runs_to_a_breakpoint(stale, monkeypatch, capsys):
    monkeypatch.setattr(sys, "stdin", io.StringIO("break raft.step\ncontinue\nargs\nquit\n"))
    monkeypatch.setattr("builtins.input", lambda prompt: sys.stdin.readline())
    told, _ = looked(stale, until="0.3", debug="n2")
    assert "sender = 'n" in capsys.readouterr().out
    assert told.stopped_s > 0.3
    assert told.difference is None


@pytest.mark.parametrize("is_native", [False, True])
def test_each_stack_begins_with_the_programs_own_frame(tmp_path, is_native):
    if is_native:
        needs.require("native")
    run = on_the_python_guest(tmp_path, operations=WRITE_THEN_READ, native=is_native)
    told, text = looked(run, until="violation")
    assert re.search(r"\(inside socket.accept\)\n +<module>  node.py:18\n +\.\.\. \d", text)
    assert re.search(r"socket.accept .*\n +<module>", Path(told.files, "stacks.txt").read_text())


def test_tracing_a_program_leaves_the_run_as_it_was_and_shows_it_in_order(forgetful):
    told, _ = looked(forgetful, diagram=True, since="+0")
    assert told.difference is None
    found = [f"{row.get('fate', '')} {row['text']}".strip() for row in rows_of(forgetful)]
    first = found.index("put k0 7")
    assert found[first : first + 7] == [
        *("put k0 7", "put k0 7", "write new", "flush of new begins", "flush of new ends"),
        *("rename new to value", "Nothing"),
    ]
    assert "lost get k0" in found


def test_pdb_runs_a_program_to_its_guilty_line(forgetful, monkeypatch, capsys):
    commands = "threads\nbreak node.py:12\ncontinue\np line, answer\nquit\n"
    monkeypatch.setattr(sys, "stdin", io.StringIO(commands))
    told, text = looked(forgetful, until="+0.19", debug="n1")
    assert "waits in accept on listener on port 8000" in text
    assert Path(told.files, "n1/home/data/value").read_text() == "7"
    assert "('get k0\\n', 'null')" in capsys.readouterr().out
    assert told.difference is None


def test_the_end_of_the_input_ends_pdb_and_the_replay(forgetful, monkeypatch):
    monkeypatch.setattr(sys, "stdin", io.StringIO())
    told, _ = looked(forgetful, until="+0.19", debug="n1")
    assert told.stopped_s == pytest.approx(float(told.files.rpartition("-")[2]), abs=1e-6)
    assert told.difference is None


@pytest.mark.parametrize(
    ("until", "state"), [("+0.31", "is down"), ("+0.33", "is starting"), ("+0.37", "is starting")]
)
def test_pdb_opens_before_the_first_line(killed, monkeypatch, capsys, until, state):
    """The second start is killed before its first line, so the debugger waits for the third."""
    commands = "break node.py:16\ncontinue\np other.type.name\nclear 1\ncontinue\n"
    monkeypatch.setattr(sys, "stdin", io.StringIO(commands))
    told, text = looked(killed, until=until, debug="n1")
    assert f"n1 {state}\n" in text
    assert "before the first line of n1's program (start number 3, at " in text
    printed = capsys.readouterr().out
    assert "node.py(1)<module>()" in printed.splitlines()[0]
    assert "'SOCK_DGRAM'" in printed
    assert (told.stopped_s, told.difference) == (None, None)


def test_raftkv_is_debugged_from_where_it_opens_its_storage(stale, monkeypatch, capsys):
    monkeypatch.setattr(sys, "stdin", io.StringIO("break Engine.start\ncontinue\nquit\n"))
    monkeypatch.setattr("builtins.input", lambda prompt: sys.stdin.readline())
    told, text = looked(stale, until="0.01", debug="n2")
    assert "before the first line of n2's program (start number 1, at 0.0" in text
    assert re.search(r"\)open_storage\(\).*\)start\(\)", capsys.readouterr().out, re.DOTALL)
    assert told.difference is None


def test_raftkv_that_waits_for_the_disk_in_its_start_is_replayed_again(tmp_path, monkeypatch):
    disk = {
        "at_s": 0.1,
        "hold_s": 1,
        "kind": "disk",
        "plan": {"targets": "one", "nodes": ["n1"], "mode": "hang"},
    }
    run = stored(tmp_path, nodes=3, time_limit=1.2, rate=5, fault_plan=[disk, KILLS[0]])
    monkeypatch.setattr("builtins.input", lambda prompt: "quit")
    told, text = looked(run, until="+0.9", debug="n1")
    assert "before the first line of n1's program (start number 2," in text
    assert text.count("stopped ") == 1
    assert told.difference is None


def test_a_node_that_never_starts_again_is_refused_with_its_last_start(tmp_path):
    kill = KILLS[0] | {"at_s": 0, "hold_s": 5, "plan": {"targets": "one", "nodes": ["n5"]}}
    run = stored(tmp_path, nodes=5, bug="stale-read", time_limit=5, fault_plan=[kill])
    with pytest.raises(UsageError, match=r"--debug n5: the node is down at .* use --until 0\.0"):
        looked(run, until="+0.01", debug="n5")


@pytest.mark.nightly
@pytest.mark.parametrize("start", ["./store", "sh -c 'mkdir -p data; ./store $0; exit'"])
def test_gdb_opens_before_main(tmp_path, start):
    run = native(tmp_path, start=start, fault_plan=KILLS)
    printed = in_gdb(run, "+0.33", "break open_store\nbreak listen\nc\nbt\nc\ndelete\ncontinue\n")
    assert "first line of n1's program (start number 3," in printed  # the second never ran
    assert re.search(r"#0 +open_store .*\n#1 .* in main \(", printed)
    assert re.search(r"Breakpoint 3, .*listen ", printed)
    assert "replay     identical to" in printed


@pytest.mark.nightly
def test_gdb_shows_a_thread_and_runs_to_a_breakpoint(tmp_path):
    run = native(tmp_path)
    assert looked(run, diagram=True)[0].difference is None
    commands = "stack 100\nset follow-fork-mode child\nbreak answer\ncontinue\nquit\n"
    printed = in_gdb(run, "+0.05", commands)
    assert re.search(r"#1 .* in main \(", printed)
    assert '"put k0 7\\n"' in printed
    assert "replay     identical to" in printed


@pytest.mark.nightly
@pytest.mark.integration(needs="native")
def test_a_stripped_program_in_go_has_its_goroutines(tmp_path):
    system = Path(__file__).parents[3] / "benchmarks/yardstick/viewstamped/system.py"
    run = stored(tmp_path, system=str(system), nodes=3, time_limit=0.3, concurrency=2, rate=10)
    told, text = looked(run, until="+0.1")
    assert re.search(r"goroutine 1: waits in .*\n +main\.\S+ +viewstamped/\w+\.go:\d+", text)
    assert told.difference is None


def test_a_replay_that_differs_says_so_in_its_output_its_exit_code_and_its_page(stale, tmp_path):
    copy = RunDirectory(Path(shutil.copytree(stale.path, tmp_path / "copy")))
    copy.history.write_text(copy.history.read_text().replace('"phase"', '"other"', 1))
    for more in ([], ["--until", "violation"]):
        done = CliRunner().invoke(
            replay, [str(copy.path), "--diagram", "--json", *more], standalone_mode=False
        )
        assert done.return_value == 3
        assert "history.jsonl from line 1 on" in json.loads(done.stdout)["difference"]
        assert "does not show the stored run" in (copy.path / "diagram.html").read_text()


@pytest.mark.parametrize(
    ("words", "error"),
    [
        ("--until soon", "--until soon: must be seconds since the run began"),
        ("--until nan", "--until nan: must be seconds"),
        ("--until 999", "--until 999: the run ends at "),
        ("--diagram --since 0.5 --until 0.4", "--since 0.5: must be before --until"),
        ("--since 1", "add --diagram"),
        ("--debug n1", "add --until TIME"),
        ("--until 0.1 --debug n9", "n9"),
        ("--until 0.1 --debug n1 --json", "cannot be used with --json"),
        ("--diagram --env netns", "leave out --env"),
        ("--until 0.1 --count 2", "leave out --count"),
    ],
)
def test_wrong_flags_are_refused(stale, words, error):
    done = CliRunner().invoke(replay, [str(stale.path), *words.split()])
    assert isinstance(done.exception, UsageError)
    assert error in str(done.exception)


def test_a_run_on_real_nodes_is_refused_with_what_to_do(stale, tmp_path):
    copy = Path(shutil.copytree(stale.path, tmp_path / "copy"))
    (copy / "test.yaml").write_text((copy / "test.yaml").read_text().replace(": sim", ": netns"))
    with pytest.raises(UsageError, match=r"--diagram: .* ran in netns, .* --env sim"):
        looked(RunDirectory(copy), diagram=True)
