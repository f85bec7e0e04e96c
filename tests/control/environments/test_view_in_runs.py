"""Whole runs in the private view: the shared folder, shared data, and machines without a view."""

import json
import shutil
import subprocess
import sys
from pathlib import Path

import pytest
from tests.whole_runs import LABRYS

from labrys.control.environments.view.landlock import Landlock

TESTS = Path(__file__).parents[2]
SHORT = ("--seed", "1", "--time-limit", "1", "--rate", "40")
BUILDS = """
class Db(store_system.Store):
    shared_folder = "cache"

    def install(self, node):
        super().install(node)
        self.run(node, f"echo built >>{HERE}/cache/builds; echo lost >{HERE}/other")
"""
MIXES = """
class Db(store_system.Store):
    shared_folder = {shared!r}

    def data_dir(self, node):
        return {folder}
"""
WITHOUT_NAMESPACES = (
    "echo 0 >/proc/sys/user/max_user_namespaces && "
    'exec setpriv --bounding-set=-all --inh-caps=-all "$@"'
)


def run(folder, text, *words):
    shutil.copy(TESTS / "matrix/store.py", folder)
    shutil.copy(TESTS / "matrix/system.py", folder / "store_system.py")
    (folder / "db.py").write_text(f"import store_system\nHERE = {str(folder)!r}\n{text}")
    command = [LABRYS, "test", "--system", "db.py:Db", "--workload", "set", *SHORT, *words]
    done = subprocess.run(command, cwd=folder, capture_output=True, text=True)
    return done.returncode, done.stdout + done.stderr


@pytest.mark.parametrize(
    "env",
    [
        pytest.param("sim", marks=pytest.mark.integration(needs="simulator")),
        pytest.param("netns", marks=pytest.mark.integration(needs="netns")),
    ],
)
def test_only_the_shared_folder_outlasts_a_run(env, tmp_path):
    code, said = run(tmp_path, BUILDS, "--env", env, "--nodes", "1")
    assert code == 0, said
    assert (tmp_path / "cache/builds").read_text() == "built\n"
    assert not (tmp_path / "other").exists()


@pytest.mark.integration(needs="native")
@pytest.mark.parametrize(
    ("folder", "shared", "code"),
    [
        ("f'{HERE}/data'", None, 3),
        ("f'{HERE}/data/{node}'", None, 1),
        ("f'{HERE}/data'", "data", 1),
    ],
)
def test_nodes_that_mix_their_data_outside_their_homes_are_not_convicted(
    folder, shared, code, tmp_path
):
    text = MIXES.format(folder=folder, shared=shared)
    words = "--env", "sim", "--nodes", "2", "--system-option", "flaw=internal-error"
    ended, said = run(tmp_path, text, *words)
    assert ended == code, said
    checkers = json.loads((tmp_path / "runs/latest/results.json").read_text())["checkers"]
    is_doubted = "shared-file" in [each.get("cause") for each in checkers.values()]
    assert is_doubted is (code == 3)
    assert (f"reads the file {tmp_path}/data/journal" in said) is is_doubted


@pytest.mark.integration(needs="netns")
def test_a_local_node_cannot_write_outside_even_without_namespaces(tmp_path):
    try:
        Landlock([])
    except OSError:
        pytest.skip("this Linux has no Landlock")
    (precious := tmp_path / "precious").write_text("mine")
    (node := tmp_path / "node.sh").write_text(
        f"#!/bin/sh\necho $$ >{precious}\nrm {precious}\necho own >own || exit\n"
        f"exec {sys.executable} {TESTS}/challenges/echo.py\n"
    )
    node.chmod(0o755)
    words = [LABRYS, "maelstrom", "test", "-w", "echo", "--bin", node, *SHORT]
    isolated = ["unshare", "--map-root-user", "sh", "-c", WITHOUT_NAMESPACES, "sh"]
    done = subprocess.run([*isolated, *words], cwd=tmp_path, capture_output=True, text=True)
    assert done.returncode == 0, done.stdout + done.stderr
    assert precious.read_text() == "mine"
    assert "Permission denied" in (tmp_path / "runs/latest/nodes/n1/log").read_text()
