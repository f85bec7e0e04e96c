"""A hunt on a cluster sends the user's files to workers that cannot see them."""

import json
import os
import shutil
import subprocess
import sys
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import NamedTuple

import pytest
from tests.control.hunt.dask_cluster import dask_cluster
from tests.whole_runs import eventually, labrys

from labrys.control.base.forking import children
from labrys.control.errors import UsageError
from labrys.control.hunt.dask import own_files as choice
from labrys.control.hunt.dask.own_files import own_files
from labrys.control.scenario.resolve import resolve
from labrys.control.sim.programs.requirements import isolated

pytestmark = pytest.mark.integration(needs="simulator")

SERVICES = Path(__file__).parents[2] / "promises/services"
NODE = Path(__file__).parents[1] / "maelstrom/node.py"
SYSTEM = """\
from pathlib import Path
from labrys.system import ProcessSystem

HERE = Path(__file__).parent

class Client(dict):
    def open(self): pass
    def close(self): pass
    def put(self, key, value): pass

class MyDb(ProcessSystem):
    only_nodes = 1
    offers = {"get", "put"}
    def install(self, node):
        read = [HERE / name for name in ("../settings", "build/made", ".env")]
        files = {file.name: file.read_bytes() for file in read}
        self.upload(node, {**files, "db.py": b"import time; time.sleep(1e6)"})
    def command(self, node): return [self.python(node), "db.py"]
    def health(self, node): return None
    def client(self, node, access): return Client()
"""
FILES = {
    "settings": "",
    "mine/mydb.py": SYSTEM,
    "mine/build/made": "",
    "mine/.env": "TOKEN=1",
}


class Remote(NamedTuple):
    address: str
    home: Path
    """The user's folder, which is empty for the worker."""
    worker: int


@pytest.fixture(scope="module")
def remote(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Remote]:
    home = tmp_path_factory.mktemp("home")
    with dask_cluster(tmp_path_factory.mktemp("dask")) as cluster:
        yield Remote(cluster.address, home, cluster.add_worker(without=home).pid)


def write(folder: Path, files: Mapping[str, str]) -> None:
    for name, text in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text)


def git(*words: str) -> str:
    user = ("-c", "user.name=a", "-c", "user.email=a@example.com")
    return subprocess.check_output(["git", *user, *words], text=True).strip()


def assert_replays(run: str = "latest") -> None:
    replay = labrys("replay", run)
    assert (replay.returncode, "replay     identical to" in replay.stdout) == (1, True), replay


def test_a_system_of_labrys_has_no_files_to_send(tmp_path: Path) -> None:
    assert own_files(resolve({"env": "sim"}), tmp_path) is None


def test_used_files_and_neighbours_are_sent_but_nothing_private(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    sent = {"mine/src/store.py": "", "mine/data/seed.json": "", "mine/node_modules/a/a.js": ""}
    left_out = (
        *("venv/pyvenv.cfg", "venv/bin/tool", "target/CACHEDIR.TAG", "target/debug/db"),
        *("old/1/test.yaml", "old/1/system.py", "runs/notes", "build/unused", "local.yaml"),
        *("id_rsa", "tls/server.key", "aws-credentials.json", ".aws/config", "../unrelated"),
    )
    ignore = {"mine/.gitignore": "build\nlocal.yaml\nnode_modules\n"}
    write(tmp_path, FILES | sent | ignore | {f"mine/{name}": "" for name in left_out})
    monkeypatch.chdir(tmp_path / "mine")
    git("init", "--quiet")
    for link, target in (
        ("link", "data/seed.json"),
        ("in", ".aws/config"),
        ("out", "../unrelated"),
    ):
        Path(link).symlink_to(target)
    own = own_files(resolve({"env": "sim", "system": "./mydb.py"}), Path("runs"))
    assert own is not None
    names = {os.path.relpath(file, tmp_path) for file in own.tree.files if str(tmp_path) in file}
    assert names == {*FILES, *sent, "mine/link"} - {"mine/.env"}
    assert not [file for file in own.tree.files if file.startswith((sys.base_prefix, "/usr/"))]
    assert "but the test reads ./.env" in [*own.lines()][-1]


def test_too_much_is_refused_before_anything_runs(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    write(tmp_path, FILES | {f"mine/many/{number}": "" for number in range(9)})
    monkeypatch.chdir(tmp_path / "mine")
    monkeypatch.setattr(choice, "forked_map", None)
    spec = resolve({"env": "sim", "system": "./mydb.py"})
    with open("dump", "wb") as dump:
        dump.truncate(300 << 20)
    with pytest.raises(UsageError, match=r"limit of 256 MiB .*; \./dump alone has 300\.0 MiB"):
        own_files(spec, Path("runs"))
    os.remove("dump")
    monkeypatch.setattr(choice, "_FILES_MAX", 8)
    with pytest.raises(UsageError, match=r"\./many alone has at least \d files"):
        own_files(spec, Path("runs"))


@pytest.mark.parametrize("is_root", [True, False])
def test_files_appear_in_a_folder_that_the_worker_lacks(tmp_path: Path, is_root: bool) -> None:
    write(tmp_path, {"kept": "theirs", "both": "theirs"})
    program = f"""
import os, subprocess
from labrys.control.hunt.dask.mounts import File, Tree, is_here, show
script = File(b"#!/bin/sh\\ncat kept both; ls -A; cat .env", 0o700, 0)
files = {{"/labrys-elsewhere/a/run": script, "{tmp_path}/both": File(b" ours ", 0o600, 0)}}
tree = Tree(files, ["{tmp_path}/empty"], ["{tmp_path}/.env"])
assert not is_here(tree)
show(tree)
assert is_here(tree)
subprocess.run("/labrys-elsewhere/a/run", cwd="{tmp_path}")
"""
    around = isolated(is_root and os.geteuid() == 0)
    done = subprocess.run(
        [*around, sys.executable, "-c", program], capture_output=True, text=True, check=False
    )
    assert sorted(done.stdout.split()) == [".env", "both", "empty", "kept", "ours", "theirs"], done
    assert ".env: No such file" in done.stderr
    assert {file.name: file.read_text() for file in tmp_path.iterdir()} == dict.fromkeys(
        ("kept", "both"), "theirs"
    )
    assert not os.path.lexists("/labrys-elsewhere")


def test_a_finding_is_that_of_the_users_files_and_nothing_stays(
    remote: Remote, monkeypatch: pytest.MonkeyPatch
) -> None:
    project = remote.home / "my shop"
    project.mkdir()
    monkeypatch.chdir(project)
    for name in ("cards_model.py", "cards_service.py", "tiny.py", "tiny_system.py"):
        shutil.copy(SERVICES / name, project)
    write(remote.home, {"checks/cards.py": (SERVICES / "cards_model.py").read_text()})
    git("init", "--quiet")
    git("add", ".")
    git("commit", "--quiet", "--message", "first")
    words = ("hunt", "--system", "./cards_model.py", "--workload", "../checks/cards.py")
    words += ("--no-swarm", "--time-limit", "2", "--rate", "30", "--seed", "1", "--seeds", "1")
    correct = labrys(*words, "--cluster", remote.address)
    assert correct.returncode == 0, correct

    service = project / "cards_service.py"
    service.write_text(service.read_text().replace("] - amount", "] - amount - 1"))
    edited = labrys(*words, "--cluster", remote.address)
    assert edited.returncode == 1, edited
    results = json.loads(Path("runs/latest/results.json").read_text())
    assert "--system ./cards_model.py" in results["rerun"]
    tested = json.loads(Path("runs/latest/tested.json").read_text())
    assert (tested["project"], tested["commit"]) == (str(project), git("rev-parse", "HEAD"))
    assert tested["dirty_files"] == ["cards_service.py"]
    assert_replays()
    eventually(lambda: not children(remote.worker), "the worker has ended the hunt's process")
    assert not os.listdir(f"/proc/{remote.worker}/root{remote.home}")


def test_a_maelstrom_node_keeps_its_neighbours_and_executable_bits(
    remote: Remote, monkeypatch: pytest.MonkeyPatch
) -> None:
    files = {
        "run": '#!/bin/sh\ncd "${0%/*}" && exec ./node.py "$(cat data/how)"',
        "node.py": f"#!{sys.executable}\nimport served",
        "served.py": NODE.read_text(),
        "data/how": "stale",
        ".env": "",
    }
    write(remote.home / "node", files)
    monkeypatch.chdir(remote.home / "node")
    for name in ("run", "node.py"):
        os.chmod(name, 0o755)
    words = ("maelstrom", "hunt", "-w", "lin-kv", "--bin", "./run", "--seed", "4", "--seeds", "1")
    done = labrys(*words, "--cluster", remote.address)
    assert done.returncode == 1, done
    assert_replays()


@pytest.mark.nightly
def test_the_time_budget_ends_a_seed_with_the_users_files(remote: Remote) -> None:
    system = str(shutil.copytree(SERVICES, remote.home / "services") / "cards.py")
    words = ("--no-swarm", "--time-limit", "10h", "--time-budget", "15s")
    runs = ("--runs-dir", str(remote.home / "runs"))
    labrys("hunt", "--system", system, *words, *runs, "--cluster", remote.address)
    eventually(lambda: not children(remote.worker), "the worker has ended the seed")


@pytest.mark.nightly
def test_a_worker_that_lacks_a_file_runs_no_seed(
    remote: Remote, monkeypatch: pytest.MonkeyPatch
) -> None:
    write(remote.home, FILES)
    monkeypatch.chdir(remote.home / "mine")
    done = labrys("hunt", "--system", "./mydb.py", "--cluster", remote.address)
    assert done.returncode == 4, done
    assert "the test behaves differently on the worker" in done.stderr
    assert f"No such file or directory: '{remote.home}/mine/.env'" in done.stderr
