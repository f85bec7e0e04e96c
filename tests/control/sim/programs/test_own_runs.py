"""Whole runs of users' programs in the simulation."""

import os
import shutil
import subprocess
import sys
from importlib.util import cache_from_source
from pathlib import Path

import pytest
from tests.control.sim.programs import digests
from tests.control.systems.own_db import DB, ON_DISK
from tests.whole_runs import WholeRun

import labrys
from labrys.control.sim.programs import clients
from labrys.control.store.run_directory import RunDirectory
from labrys.control.systems import example

FILES = [Path(example.__file__).with_name("mydb.py"), Path(__file__).with_name("aio.py")]


@pytest.mark.nightly_cases("file0")
@pytest.mark.parametrize("file", FILES)
def test_one_seed_is_one_run_to_the_byte(
    file: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    # As after an install: who compiles a module has another memory than who finds it compiled.
    Path(cache_from_source(clients.__file__)).unlink(missing_ok=True)
    runs = []
    for hash_seed, name in (("11", "a"), ("4242", "in/another/folder")):
        folder = _copied(file, tmp_path / name)
        monkeypatch.setenv("PYTHONHASHSEED", hash_seed)
        runs.append(
            WholeRun(
                folder,
                *("--system", str(folder / file.name), "--env", "sim", "--nodes", "3"),
                *(
                    "--faults",
                    ",".join(digests.FAULTS),
                    "--fault-interval",
                    "1",
                    "--time-limit",
                    "5",
                ),
                *("--rate", "50", "--seed", "5", "--to-the-end"),
            )
        )
    texts = [run.end() for run in runs]
    assert "failed" not in texts[0]
    first, second = (run.directory for run in runs)
    assert (first / "roles.jsonl").exists() == ("def leaders" in file.read_text())
    for recorded in ("history.jsonl", "faults.jsonl"):
        assert (first / recorded).read_bytes() == (second / recorded).read_bytes(), recorded
    assert digests.digest(RunDirectory(first)) == digests.digest(RunDirectory(second))
    assert len((first / "history.jsonl").read_text().splitlines()) > 200


def test_damaged_files_are_those_of_the_seed_and_a_node_that_refuses_them_stays_down(
    tmp_path: Path,
) -> None:
    text = f"import socket\n{DB}"
    # A run is not valid unless a client contacts a node.
    contact = "socket.create_connection(self.endpoint('n1')).close(); return Client()"
    changes = (*ON_DISK, (repr(sys.executable), "self.python(node)"), ("return Client()", contact))
    for before, after in changes:
        text = text.replace(before, after)
    (tmp_path / "db.py").write_text(text)
    runs = [
        WholeRun(
            tmp_path / name,
            *("--system", str(tmp_path / "db.py"), "--env", "sim", "--nodes", "3"),
            *("--faults", "{corrupt: {damages: [flip], targets: [[n3]]}}"),
            *("--fault-interval", "1", "--time-limit", "3", "--rate", "50", "--seed", "5"),
        )
        for name in "ab"
    ]
    texts = [run.end() for run in runs]
    assert "without n3, whose files were damaged" in texts[0]
    assert "VALID  exit 0" in texts[0]
    first, second = (run.directory for run in runs)
    assert (first / "faults.jsonl").read_bytes() == (second / "faults.jsonl").read_bytes()
    assert (first / "history.jsonl").read_bytes() == (second / "history.jsonl").read_bytes()


def test_an_error_of_the_set_up_is_printed_once_and_without_hints(tmp_path: Path) -> None:
    text = DB.replace(repr(sys.executable), 'self.python(node), "nowhere.py"')
    (tmp_path / "db.py").write_text(text)
    words = ("--system", str(tmp_path / "db.py"), "--env", "sim", "--nodes", "1")
    printed = WholeRun(tmp_path, *words, "--faults", "kill").end()
    assert printed.count("the cluster is not healthy") == 1, printed
    assert "hint" not in printed.replace(str(tmp_path), "")
    assert printed.endswith("ERROR  exit 4\n")


def test_a_test_injects_faults_into_a_program_itself(tmp_path: Path) -> None:
    program = {"system": str(FILES[0]), "env": "sim", "seed": 1}
    with labrys.cluster(runs_dir=tmp_path, **program) as cluster:
        primary, backup = cluster.leader(), "n3"
        cluster.client(primary).put("x", 1)
        cluster.restart("n2")
        cluster.heal()
        cluster.partition([backup])
        cluster.client(primary).put("x", 2)
        assert cluster.client(backup).get("x") == 1
    assert cluster.judged is not None
    assert cluster.judged.verdict == "invalid"


@pytest.mark.nightly
@pytest.mark.timeout(7200)
@pytest.mark.parametrize("file", FILES)
def test_two_hundred_seeds_are_the_same_in_two_processes(file: Path, tmp_path: Path) -> None:
    processes = []
    for hash_seed, name in (("11", "a"), ("4242", "in/another/folder")):
        copy = _copied(file, tmp_path / name) / file.name
        words = [sys.executable, "-m", digests.__name__, str(copy), "1", "200"]
        environ = {**os.environ, "PYTHONHASHSEED": hash_seed}
        processes.append(subprocess.Popen(words, stdout=subprocess.PIPE, text=True, env=environ))
    first, second = (process.communicate()[0].splitlines() for process in processes)
    assert len(set(first)) == 200
    assert first == second


def _copied(file: Path, folder: Path) -> Path:
    folder.mkdir(parents=True)
    for source in file.parent.glob(f"{file.stem}*.py"):
        shutil.copy(source, folder)
    return folder
