"""The tutorial shows what its commands print, and the examples of the docs do what they say."""

import re
import runpy
import shlex
import shutil
import subprocess
import sys
from pathlib import Path

import pytest
from tests.whole_runs import LABRYS

from labrys.control.cli.new.command import write
from labrys.control.systems.builtin.etcd import Etcd

pytestmark = pytest.mark.integration

ROOT = Path(__file__).parent.parent
SOURCE = ROOT / "docs" / "tutorial.py"


def test_a_second_run_of_the_same_second_has_the_same_shape() -> None:
    shape = runpy.run_path(str(SOURCE))["shape"]
    assert shape("runs/a/20261226T093008Z-1-2/x") == shape("runs/a/20261225T020026Z-1/x")


def test_the_heartbeat_of_a_slow_run_is_left_out(tmp_path: Path) -> None:
    page = "```console\n$ echo 'running    30 s, main phase'; echo done\ndone\n```"
    assert runpy.run_path(str(SOURCE))["played"](page, tmp_path) == page


@pytest.mark.timeout(900)
@pytest.mark.nightly
def test_commands_print_what_stands_in_the_tutorial(tmp_path: Path) -> None:
    tutorial = runpy.run_path(str(SOURCE))
    stands = SOURCE.with_suffix(".md").read_text()
    shape = tutorial["shape"]
    now = shape(tutorial["played"](stands, tmp_path))
    assert shape(stands) == now, "play it again and read it: .venv/bin/python -m docs.tutorial"
    assert stands.count("\n$ labrys ") > 8


@pytest.mark.integration(needs="simulator")
@pytest.mark.parametrize(
    ("options", "told"),
    [
        ("", "Stale read: n3 answered null for x"),
        (', system_options={"strict": True}', "1 passed"),
    ],
)
def test_example_of_the_pytest_page_finds_the_stale_read(
    tmp_path: Path, options: str, told: str
) -> None:
    (example,) = re.findall(
        r"(?m)^```python\n(import pytest[^`]*mydb[^`]*)^```", (ROOT / "docs/pytest.md").read_text()
    )
    assert len([line for line in example.splitlines() if line]) == 7
    (tmp_path / "test_example.py").write_text(
        example.replace(', env="sim"', f', env="sim"{options}')
    )
    python = [sys.executable, "-m"]
    subprocess.run([*python, "labrys", "new", "mydb"], cwd=tmp_path, check=True)
    done = subprocess.run(
        [*python, "pytest", "-p", "no:hypothesispytest", "test_example.py"],
        cwd=tmp_path,
        capture_output=True,
        text=True,
        check=False,
    )
    assert told in done.stdout, done.stdout


@pytest.mark.integration(needs="simulator")
def test_own_system_shows_its_examples_whole_and_they_run(tmp_path: Path) -> None:
    page = (ROOT / "docs/own-system.md").read_text()
    system, _ = write("mydb", tmp_path)
    examples = [ROOT / "docs" / "examples" / name for name in ("mydb_driver.py", "one_key.py")]
    for file in (system, *examples):
        assert f"```python\n{file.read_text()}```" in page, file.name
    for file in examples:
        shutil.copy(file, tmp_path)
    (command,) = re.findall(r"(?m)^labrys (test .*mydb_driver.py .*one_key.py .*)$", page)
    done = subprocess.run(
        [LABRYS, *shlex.split(command)], cwd=tmp_path, capture_output=True, text=True, check=False
    )
    assert done.returncode == 0, done.stdout + done.stderr


@pytest.mark.integration(needs="native")
def test_cluster_example_is_shown_whole_and_its_command_meets_faults(tmp_path: Path) -> None:
    example = ROOT / "docs" / "examples" / "raft_store.py"
    assert f"```python\n{example.read_text()}```" in (ROOT / "docs/cluster.md").read_text()
    (tmp_path / "bin").mkdir()
    shutil.copy(Etcd._program("sim", {"version": None}), tmp_path / "bin" / "store")
    shutil.copy(example, tmp_path)
    words = ["hunt", "--system", "./raft_store.py", "--seed", "1", "--seeds", "1"]
    done = subprocess.run(
        [LABRYS, *words], cwd=tmp_path, capture_output=True, text=True, check=False
    )
    assert done.returncode == 0, done.stdout + done.stderr
    assert re.search(r"defragment met .*partition", done.stdout), done.stdout
