"""With an engine in a virtual machine, labrys runs itself in a container."""

import json
import os
import re
import signal
import subprocess
import sys

import pytest
from tests.containers.own_cluster import docker
from tests.control.cli.test_restricted_machines import LIKE_MACOS
from tests.whole_runs import eventually

pytestmark = pytest.mark.xdist_group("control container")

ENDLESS = ("test", "--env", "docker", "--nodes", "1", "--rate", "20", "--time-limit", "600")
SYSTEM = """
import os
from pathlib import Path

import pytest_timeout  # It is installed beside labrys, which does not need it.
from labrys.system import ProcessSystem

Path("seen").write_text(" ".join(sorted(name for name in os.environ if name.endswith("_OF_TEST"))))
os.environ["READ_OF_TEST"]

class Db(ProcessSystem):
    offers = {"get", "put"}
    only_nodes = 1
    def install(self, node): self.upload(node, {"server": bytes.fromhex("cffaedfe0c000001")})
    def command(self, node): return ["./server"]
    def health(self, node): return None
    def client(self, node, access): return Client()

class Client:
    def open(self): ...
    def close(self): ...
    def put(self, key, value): ...
    def get(self, key): ...
"""


class Mac:
    """Runs labrys in a project's folder, as if on macOS."""

    def __init__(self, folder, cache, built):
        self.folder, self._built = folder, built
        self._variables = {**os.environ, "XDG_CACHE_HOME": str(cache)}

    def start(self, *words, **variables):
        return subprocess.Popen(
            [sys.executable, "-c", LIKE_MACOS, *words],
            cwd=self.folder,
            env=self._variables | variables,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
        )

    def end(self, process):
        said = process.communicate(timeout=1200)[0]
        self._built.update(re.findall(r"building (labrys-control:\w+)", said))
        assert "Traceback" not in said
        return process.returncode, said

    def run(self, *words, **variables):
        return self.end(self.start(*words, **variables))

    def started(self):
        """Return an endless test, once it has recorded something."""
        process = self.start(*ENDLESS)
        history = self.folder / "runs" / "latest" / "history.jsonl"
        has_begun = lambda: history.is_file() and '"ok"' in history.read_text()  # noqa: E731
        eventually(has_begun, "an operation succeeds", timeout_s=1200, alive=process)
        return process

    def controllers(self):
        return docker("ps", "--all", "--quiet", f"--filter=volume={self.folder}").split()

    def nodes(self):
        run = (self.folder / "runs" / "latest").resolve()
        return docker("ps", "--all", "--quiet", f"--filter=label=labrys.run={run}").split()


@pytest.fixture(scope="module")
def built():
    """The tags of the images that these tests have built."""
    tags = set()
    yield tags
    if tags:
        docker("rmi", *tags)


@pytest.fixture
def mac(tmp_path, built):
    (folder := tmp_path / "a project, with a comma").mkdir()
    return Mac(folder, tmp_path / "cache", built)


def test_a_test_runs_with_few_rights_and_ends_in_order_at_ctrl_c(mac, tmp_path):
    process = mac.started()
    (facts,) = json.loads(docker("inspect", *mac.controllers()))
    process.send_signal(signal.SIGINT)
    code, said = mac.end(process)
    assert code == 130, said
    assert said.count("this command runs in a container\n") == 1
    assert not facts["HostConfig"]["Privileged"]
    assert not facts["HostConfig"]["CapAdd"]
    cache = tmp_path / "cache" / "labrys" / "container"
    mounted = {mount["Destination"] for mount in facts["Mounts"]}
    assert mounted == {str(mac.folder), str(cache), "/var/run/docker.sock"}
    assert mac.controllers() == mac.nodes() == []
    results = mac.folder / "runs" / "latest" / "results.json"
    assert results.stat().st_uid == os.getuid()
    assert "container" not in mac.run("show", "latest")[1].replace(str(tmp_path), "")


def test_heal_removes_the_nodes_after_labrys_was_killed(mac):
    process = mac.started()
    process.kill()
    mac.end(process)
    eventually(lambda: not mac.controllers(), "the control container is gone")
    code, said = mac.run("heal")  # That of another test may have come first.
    assert code == 0, said
    assert mac.nodes() == []


def test_a_simulation_gets_the_privileges_that_it_needs(mac):
    mac.run("new", "shop", "--app")
    words = ("--system", "./shop.py", "--env", "sim", "--faults", "none", "--time-limit", "3")
    code, said = mac.run("test", *words, "--seed", "1")
    assert code == 0, said
    assert "restarts with the privileges" in said


def test_a_system_gets_its_packages_and_variables_but_no_program_for_macos(mac):
    (mac.folder / "db.py").write_text(SYSTEM)
    words = ("test", "--env", "docker", "--system", "./db.py")
    code, said = mac.run(*words, READ_OF_TEST="1", SECRET_OF_TEST="2")
    assert code == 4, said
    assert "./server was built for macOS" in said
    assert (mac.folder / "seen").read_text() == "READ_OF_TEST"


def test_runs_that_would_be_lost_with_the_container_are_refused(mac, tmp_path):
    code, said = mac.run("test", "--runs-dir", str(tmp_path / "elsewhere"))
    assert code == 2
    assert f"sees only {mac.folder}" in said
