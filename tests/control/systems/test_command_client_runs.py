"""The example of docs/own-system.md, a client in Rust, in whole runs."""

import os
import re
import shlex
import shutil
import subprocess
import sys
from pathlib import Path

import pytest
from tests import needs
from tests.whole_runs import WholeRun, labrys

from labrys.control.cli.new.command import write
from labrys.control.hunt.dask.rehearsal import rehearse
from labrys.control.scenario.resolve import resolve

pytestmark = pytest.mark.integration

DOCS = Path(__file__).parents[3] / "docs"
PAGE = (DOCS / "own-system.md").read_text()
SMALL = ("--concurrency", "3", "--rate", "30", "--time-limit", "2", "--seed", "1")
MORE = """\
import mydb_rust

class Flawed(mydb_rust.MyDb):
    def upload(self, node, files):  # every cas succeeds
        wrong = {name: text.replace(b'there != body["expect"]', b"0") for name, text in files.items()}
        super().upload(node, wrong)

class Troubled(mydb_rust.MyDb):
    offers = {"request"}
    harmless_errors = ["client-ended"]
    def client_command(self, node):  # it starts slowly, and ends before its tenth answer
        return ["sh", "-c", "sleep 2; sed -u 10q | ./mydb_client; echo enough >&2; exit 7"]

class Slow(mydb_rust.MyDb):
    def client_command(self, node): return ["sh", "-c", "sleep 8; exec ./mydb_client"]
"""  # noqa: E501 - a user's file


@pytest.fixture(scope="module")
def project(tmp_path_factory: pytest.TempPathFactory) -> Path:
    if shutil.which("rustc") is None:
        (pytest.fail if os.environ.get("CI") == "true" else pytest.skip)("there is no rustc")
    folder = tmp_path_factory.mktemp("rust")
    write("mydb", folder)
    for name in ("mydb_rust.py", "mydb_client.rs"):
        shutil.copy(DOCS / "examples" / name, folder)
    (folder / "more.py").write_text(MORE)
    return folder


@pytest.fixture
def simulated() -> None:
    needs.require("native")


def ended(folder: Path, code: int, system: str, *words: str) -> WholeRun:
    run = WholeRun(folder, "--system", system, *words)
    out = run.end()
    assert run.process.returncode == code, out
    assert run.processes() == []
    return run


def test_the_page_shows_the_example_whole():
    assert f"```python\n{(DOCS / 'examples' / 'mydb_rust.py').read_text()}```" in PAGE


@pytest.mark.nightly_cases("netns")
@pytest.mark.parametrize(
    "env", [pytest.param("netns", marks=pytest.mark.integration(needs="netns")), "sim"]
)
def test_a_right_store_is_valid_and_a_flawed_one_is_not(project, tmp_path, env, request):
    if env == "sim":
        request.getfixturevalue("simulated")
    words = ("--env", env, "--nodes", "1", *SMALL)
    right = ended(tmp_path, 0, str(project / "mydb_rust.py"), *words)
    assert '"mydb_client"' in (right.directory / "tested.json").read_text()
    flawed = ended(tmp_path, 1, f"{project}/more.py:Flawed", *words)
    assert flawed.results()["checkers"]["linearizable"]["verdict"] == "invalid"


@pytest.mark.usefixtures("simulated")
def test_slow_starts_and_deaths_are_simulated_and_come_again(project, tmp_path):
    words = ("--env", "sim", "--nodes", "1", "--workload", "maelstrom-lin-kv", *SMALL)
    run = ended(tmp_path, 0, f"{project}/more.py:Troubled", *words, "--time-limit", "6")
    history = (run.directory / "history.jsonl").read_text()
    assert "client-starts" in history
    assert "ended with exit code 7; it logged: enough" in history
    assert re.search(r"Z c\d+ n1 enough\n", (run.directory / "clients.log").read_text())
    again = labrys("replay", str(run.directory), "--runs-dir", str(tmp_path / "again"))
    assert "identical to" in again.stdout, again.stdout + again.stderr


@pytest.mark.usefixtures("simulated")
def test_the_final_writes_wait_for_a_client_that_starts_slowly(project, tmp_path):
    words = ("--env", "sim", "--nodes", "1", *SMALL, "--time-limit", "12")
    run = ended(tmp_path, 0, f"{project}/more.py:Slow", *words)
    assert run.results()["checkers"]["evidence"]["data"]["writes"]["holds"] is True


@pytest.mark.nightly
@pytest.mark.usefixtures("simulated")
def test_the_commands_of_the_page_end_as_it_says(project, tmp_path, monkeypatch):
    monkeypatch.chdir(project)
    commands = re.findall(r"(?m)^labrys test --system (\./mydb_rust.*)$", PAGE)
    for code, command in zip((0, 1), commands, strict=True):
        ended(tmp_path, code, *shlex.split(command))


@pytest.mark.nightly
@pytest.mark.usefixtures("simulated")
def test_a_worker_of_a_hunt_with_another_program_is_refused(tmp_path):
    write("mydb", tmp_path)
    text = (tmp_path / "mydb.py").read_text()
    command = "def client_command(self, node): return ['sh', 'client.sh']\n    def _client("
    (tmp_path / "mydb.py").write_text(text.replace("def client(", command))
    (tmp_path / "client.sh").write_text("")
    spec = resolve({"env": "sim", "nodes": 1, "system": str(tmp_path / "mydb.py")})
    first = rehearse(spec)
    assert rehearse(spec).difference(first) is None
    (tmp_path / "client.sh").write_text("\n")
    assert rehearse(spec).difference(first) == "`client_command` names another program"


@pytest.mark.nightly
@pytest.mark.parametrize(
    "env", [pytest.param("netns", marks=pytest.mark.integration(needs="netns")), "sim"]
)
def test_the_fixture_waits_for_a_slow_start(project, tmp_path, env, request):
    if env == "sim":
        request.getfixturevalue("simulated")
    (tmp_path / "test_it.py").write_text(
        "import pytest\n"
        f"@pytest.mark.labrys(system='{project}/slow.py', env='{env}', nodes=2)\n"
        "def test_it(cluster):\n"
        "    cluster.client().put('x', 1)\n"
        "    assert cluster.client().get('x') == 1\n"
    )
    (project / "slow.py").write_text(
        "import mydb_rust\nclass Slow(mydb_rust.MyDb):\n"
        "    def client_command(self, node): return ['sh', '-c', 'sleep 3; exec ./mydb_client']\n"
    )
    done = subprocess.run(
        [sys.executable, "-m", "pytest"], cwd=tmp_path, capture_output=True, text=True, check=False
    )
    assert "1 passed" in done.stdout, done.stdout
