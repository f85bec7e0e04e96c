"""A compose file or an image of somebody's own is a cluster for the time of a run."""

import json
from pathlib import Path

import pytest
from tests.containers import own_cluster
from tests.containers.compose_command import needed
from tests.containers.own_cluster import SERVICES, docker
from tests.whole_runs import WholeRun, labrys

from labrys.control.nemesis import shim

FAULTS = ("partition", "kill", "pause", *(["clock"] if shim.compiler() else []))
MANY = ("--faults", ",".join(FAULTS), "--fault-interval", "1")
IMAGE_SYSTEM = """
class Made(Store):
    image = {image!r}

    def data_dir(self, node):
        return "/data"

    def start(self, node):
        super().start(node)
        if "fuse" in self.env._needs:  # The disk must not hide the data of the image.
            assert self.env.run(node, "cat /data/seeded").out == "first\\n"

    def docker_options(self, node):
        return ["-e", "PYTHONUNBUFFERED=1"]

    def command(self, node):
        nodes = ",".join(f"{{each}}={{self.address(each)}}" for each in self.nodes)
        return ["--node", node, "--nodes", nodes]
"""


@pytest.mark.nightly
def test_an_image_is_a_cluster(store: str, tmp_path: Path) -> None:
    run = run_of_image(store, tmp_path, "--time-limit", "8")
    assert_valid(run)


@pytest.mark.nightly
@pytest.mark.integration(needs="compiler")
def test_power_failures_lose_what_a_database_in_an_image_never_flushed(
    store: str, tmp_path: Path
) -> None:
    plan = [{"at_s": 4, "hold_s": 1, "kind": "power", "options": {"targets": [["n1"]]}}]
    run = run_of_image(store, tmp_path, "--time-limit", "8", "--fault-plan", json.dumps(plan))
    out = run.end()
    assert run.process.returncode == 1, out
    assert "power failures discarded 1 file on n1 that the database never flushed" in out
    assert_nothing_left(run)


@pytest.mark.nightly
@pytest.mark.xdist_group("heal")
def test_heal_saves_the_logs_of_containers_and_removes_them(store: str, tmp_path: Path) -> None:
    run = run_of_image(store, tmp_path)
    run.await_fault()
    run.process.kill()
    run.process.communicate(timeout=30)
    healed = labrys("heal", "--runs-dir", str(run.runs_dir))
    assert healed.returncode == 0, healed.stdout + healed.stderr
    assert "n1 primary, 0 values" in (run.directory / "nodes" / "n1" / "log").read_text()
    assert_nothing_left(run)


def run_of_image(store: str, folder: Path, *more: str) -> WholeRun:
    system = own_cluster.write_system(folder)
    system.write_text(system.read_text() + IMAGE_SYSTEM.format(image=store))
    return WholeRun(
        folder,
        *("--system", f"{system}:Made", "--nodes", "3", "--seed", "3"),
        *(more if "--fault-plan" in more else (*more, *MANY)),
    )


def test_a_compose_file_is_started_tested_and_removed(store: str, tmp_path: Path) -> None:
    needed()
    services = {
        service: {
            "image": store,
            "command": own_cluster.command(service),
            "volumes": [f"{service}:/data"],
        }
        for service in SERVICES
    }
    file = tmp_path / "compose.yaml"
    file.write_text(json.dumps({"services": services, "volumes": dict.fromkeys(SERVICES)}))
    run = WholeRun(
        tmp_path,
        *("--compose", str(file), "--services", ",".join(SERVICES)),
        *("--system", str(own_cluster.write_system(tmp_path)), "--faults", ",".join(FAULTS)),
        *("--time-limit", "8", "--fault-interval", "1", "--rate", "50", "--seed", "3"),
    )
    assert_valid(run)


def assert_valid(run: WholeRun) -> None:
    """The run is valid, its faults had an effect, and nothing of it is left."""
    out = run.end()
    assert run.process.returncode == 0, out
    kinds = run.results()["checkers"]["coverage"]["data"]["kinds"]
    assert all(kinds[kind]["bit"] >= 1 for kind in FAULTS), kinds
    assert_nothing_left(run)


def assert_nothing_left(run: WholeRun) -> None:
    """The run has no containers, networks or volumes."""
    mine = ("--filter", f"label=labrys.run={run.directory}", "-q")
    assert docker("ps", "-a", *mine) == docker("network", "ls", *mine) == ""
    assert docker("volume", "ls", *mine) == ""
