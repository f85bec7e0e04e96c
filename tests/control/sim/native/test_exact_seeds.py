"""What earlier runs leave behind does not change a run."""

import sys

import pytest
from tests.control.sim.native.test_installation import make_venv, run
from tests.control.sim.programs.simulated_program import output_of
from tests.whole_runs import WholeRun

from labrys.control.experiments.replay.replay import difference_between
from labrys.control.sim.native import links
from labrys.control.store.new_run import create_runs_dir
from labrys.control.store.run_directory import RunDirectory

PROGRAM = """
import os, sys
sys.path.insert(0, "/dev/shm/system")
__import__("library")
os.mkdir("__pycache__")
print(sorted(os.listdir(sys.path[0])), "__pycache__" in os.listdir())
print(hash(tuple(map(id, ["a" * (size % 600) for size in range(6000)]))))
"""
SYSTEM = """
import os
from labrys.system import JsonClient, ProcessSystem, invariant, operation

class Files(ProcessSystem):
    port, only_nodes = 8000, 1
    def install(self, node): self.upload(node, {"key": os.urandom(SIZE).hex().encode()})
    def command(self, node): return [self.python(node), "-m", "http.server"]
    def client(self, node, access): return Reader(self.url(node), access.timeout_s)

class Reader(JsonClient):
    @operation
    def fetch(self, key): return str(self.call("GET", "/key", raw=True).content)
    @invariant
    def answers(self, key): assert self.call("GET", "/key", raw=True).status == 200
"""


@pytest.mark.parametrize("is_native", [False, True])
def test_runs_and_caches_in_the_project_move_no_object(tmp_path, is_native):
    def output():
        if is_native:
            return run(tmp_path, tmp_path, sys.executable, "-B", "-c", PROGRAM)[0][:2]
        return output_of(tmp_path, PROGRAM)[:2]

    (tmp_path / "library.py").touch()
    (tmp_path / "static").mkdir()
    (tmp_path / "static/.gitignore").write_text("*\n")
    before = output()
    assert before[0] == "['library.py', 'static'] True"
    for name in ("runs", "runs-of-yesterday"):
        create_runs_dir(tmp_path / name)
    for name in ("__pycache__", ".pytest_cache", ".mypy_cache", ".ruff_cache", ".hypothesis"):
        (tmp_path / name).mkdir()
    assert output() == before


def test_bytecode_in_the_venv_changes_no_inode_number(tmp_path, monkeypatch):
    code = "import library, os; print(os.fstat(os.open('new', os.O_CREAT)).st_ino)"
    links._site_packages()
    source = make_venv(tmp_path / "venv")
    monkeypatch.setattr(sys, "prefix", str(tmp_path / "venv"))
    before = run(tmp_path, None, sys.executable, "-B", "-c", code)
    assert before[0][0].isdigit()
    source.with_name("__pycache__").mkdir()
    assert run(tmp_path, None, sys.executable, "-B", "-c", code) == before


@pytest.mark.parametrize("random_bytes", [0, 8])
def test_install_is_blamed_only_if_its_files_differ(tmp_path, random_bytes):
    (system := tmp_path / "files.py").write_text(SYSTEM.replace("SIZE", str(random_bytes)))
    runs = []
    for seed in ("1", "1" if random_bytes else "2"):
        short = ("--faults", "none", "--time-limit", "1", "--rate", "20")
        whole = WholeRun(tmp_path, "--system", str(system), "--env", "sim", "--seed", seed, *short)
        whole.end()
        runs.append(RunDirectory(whole.directory))
    assert ("install() produced different files" in difference_between(*runs)) == bool(random_bytes)
