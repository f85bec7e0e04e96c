"""A worker of a cluster tests the user's files or nothing. An edit stands for another machine."""

import contextlib
import sys
from functools import cache
from pathlib import Path

import msgspec
import pytest
from tests.control.hunt.dask_cluster import dask_cluster
from tests.whole_runs import labrys

from labrys.control.errors import MachineError
from labrys.control.hunt._workers import own_files as _own_files
from labrys.control.hunt._workers.own_files import Worker, own_files
from labrys.control.sim.own import requirements
from labrys.control.spec.spec import resolve
from labrys.control.systems.registry import find_system

pytestmark = pytest.mark.skipif(requirements.obstacle() is not None, reason="no simulation here")

SYSTEM = """\
from pathlib import Path
from labrys.system import ProcessSystem
import neighbour_of_mydb

class Client(dict):
    def open(self): pass
    def close(self): pass
    def put(self, key, value): pass

class MyDb(ProcessSystem):
    only_nodes = 1
    offers = {"get", "put"}
    port = neighbour_of_mydb.PORT
    def install(self, node):
        settings = Path(__file__).parent.parent / "settings"
        self.upload(node, {"settings": settings.read_bytes(), "db.py": b"import time; time.sleep(1e6)"})
    def command(self, node): return [self.python(node), "db.py"]
    def health(self, node): return None
    def client(self, node, access): return Client()
"""  # noqa: E501 - a user's file


@pytest.fixture
def system(tmp_path, monkeypatch):
    files = {
        "settings": "sync",
        "mine/mydb.py": SYSTEM,
        "mine/neighbour_of_mydb.py": "PORT = 1",
        "mine/src/store.py": "",
        "mine/venv/pyvenv.cfg": "",
        "mine/venv/bin/tool.py": "",
        "mine/runs/test/1/test.yaml": "",
        "mine/runs/test/1/system.py": "",
    }
    for name, text in files.items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(text)
    imported = _own_files._imported
    # Not the modules of the tests themselves.
    monkeypatch.setattr(
        _own_files,
        "_imported",
        lambda: {name: file for name, file in imported().items() if str(tmp_path) in file},
    )
    monkeypatch.setattr(_own_files.own_file, "_load", cache(_own_files.own_file._load.__wrapped__))
    monkeypatch.setattr(sys, "path", [*sys.path])
    yield tmp_path / "mine/mydb.py"
    sys.modules.pop("neighbour_of_mydb", None)


def test_a_system_of_labrys_has_no_files_to_compare():
    assert own_files(resolve({"env": "sim"})) is None


def test_other_files_are_refused_and_edited_ones_are_loaded_again(system, tmp_path):
    own = own_files(resolve({"env": "sim", "system": str(system)}))
    names = [Path(file).name for file in own.checksums]
    assert names == ["mydb.py", "neighbour_of_mydb.py", "store.py"]
    worker = Worker()
    worker.assert_same("first", own)
    for file, said in (
        *((Path(file), f"has another {file}") for file in own.checksums),
        (tmp_path / "settings", "gets other files on its nodes from the `install`"),
    ):
        text = file.read_text()
        file.write_text(f"{text} ")
        with pytest.raises(MachineError, match=said):
            worker.assert_same("second", own)
        file.write_text(text)

    neighbour = system.with_name("neighbour_of_mydb.py")
    neighbour.unlink()
    with pytest.raises(MachineError, match="cannot read"):
        worker.assert_same("second", own)

    neighbour.write_text("PORT = 22")
    edited = {file: _own_files._checksum(file) for file in own.checksums}
    worker.assert_same("third", msgspec.structs.replace(own, checksums=edited))
    assert find_system(str(system)).port == 22


@pytest.mark.nightly
def test_a_hunt_on_a_cluster_compares_the_files(system, tmp_path):
    system.write_text(SYSTEM.replace('.parent.parent / "settings"', '.cwd() / "settings"'))
    with dask_cluster(tmp_path / "dask") as cluster, contextlib.chdir(tmp_path):
        cluster.add_worker()
        words = ("hunt", "--system", str(system), "--time-limit", "1", "--no-swarm", "--seeds", "1")
        (tmp_path / "dask/settings").write_text("other")
        other = labrys(*words, "--cluster", cluster.address)
        (tmp_path / "dask/settings").write_text("sync")
        same = labrys(*words, "--cluster", cluster.address)
    assert (other.returncode, "gets other files on its nodes" in other.stderr) == (4, True)
    assert same.returncode == 1, same.stderr
