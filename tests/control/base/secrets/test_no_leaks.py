"""Dummy secrets are planted everywhere, and none of them appears in any output."""

import base64
import contextlib
import io
import re
import shutil
import subprocess
import sys
import zlib
from pathlib import Path

import pytest
from tests.ci_runner import Runner
from tests.control.hunt.dask_cluster import DaskCluster
from tests.whole_runs import labrys

from labrys.control.base.secrets import compressed

pytestmark = pytest.mark.integration(needs="native")

SYSTEM = ("--system", "./leaky.py", "--system-option", "database=pg://app:DUMMY-in-url@db/shop")
SHORT = ("--time-limit", "1", "--rate", "40", "--seed", "1")
PLANTED = {
    "PING_URL": "https://ping.example.invalid/DUMMY-5f2c-91ab-7e3d",
    "ROOT_PASSWORD": "a'DUMMY\"$root",
    "SEAT": "DUMMY-seat-7",
    "TENANT_OPTION": "DUMMYx8Kq2Lm9Zt4",
}
FIXTURE_TEST = """
import pytest

@pytest.mark.labrys(system="./leaky.py", env="sim")
def test_stock(cluster):
    client = cluster.client("n1")
    for _ in range(7):
        client.invoke("never_negative", {}, key="k")
"""


@pytest.fixture(autouse=True)
def project(tmp_path, monkeypatch):
    (project := tmp_path / "shop").mkdir()
    monkeypatch.chdir(project)
    for name in ("leaky.py", "leaky_service.py", "tenant.py", "tenant_service.py"):
        shutil.copy(Path(__file__).with_name(name), name)
    Path(".env").write_text("DB_PASSWORD=DUMMY-in-dotenv\n")
    Path("server.key").write_text("DUMMY-key-file\n")
    monkeypatch.setenv("SHOP_TOKEN", "DUMMY-token" + "-long" * 40)  # a message cuts it short
    monkeypatch.setenv("SHOP_API_KEY", "DUMMY-it's-late")
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))


def contents(file):
    """Yield the bytes of a file, and all that is packed into it."""
    yield (data := file.read_bytes())
    if format_ := compressed.format_of(file.name, data):
        yield b"".join(compressed.unpacked(io.BytesIO(data), format_))
    for text in re.findall(rb"[A-Za-z0-9+/]{200,}={0,2}", data):
        with contextlib.suppress(ValueError, zlib.error):
            yield zlib.decompress(base64.b64decode(text), wbits=47)


def files_with(word, folder):
    files = (file for file in Path(folder).rglob("*") if file.is_file())
    return [str(file) for file in files if any(word in each for each in contents(file))]


def without_leak(*words, code):
    done = labrys(*words)
    assert done.returncode == code, done.stdout + done.stderr
    assert "DUMMY" not in done.stdout + done.stderr
    assert files_with(b"DUMMY", "runs") == []
    return done.stdout + done.stderr


@pytest.mark.nightly_cases("netns")
@pytest.mark.parametrize(
    "env", ["sim", pytest.param("netns", marks=pytest.mark.integration(needs="netns"))]
)
def test_a_test_and_what_reads_its_run(env):
    said = without_leak("test", *SYSTEM, *SHORT, "--env", env, code=1)
    assert "[masked:SHOP_TOKEN]" in said
    run = Path("runs/latest")
    log = (run / "nodes/n1/log").read_text()
    assert {"SHOP_API_KEY", "DB_PASSWORD", "server.key", "1"} < {*re.findall(r"masked:(.*?)]", log)}
    assert str(run / "report.html") in files_with(b"[masked:server.key]", run)
    assert {f.name: f.stat().st_mode & 0o777 for f in run.glob("data/n1/*")} == {"wal": 0o600}
    without_leak("check", "latest", "--json", code=1)
    without_leak("show", "latest", code=0)
    without_leak("export", "latest", "--format", "html", "--output", "runs/page.html", code=0)


@pytest.mark.integration(needs="netns")
def test_a_hunt_on_real_nodes():
    flags = ("--env", "netns", "--no-swarm", "--faults", "none", "--seeds", "1", "--json")
    without_leak("hunt", *SYSTEM, *SHORT, *flags, code=1)


def test_a_finding_is_replayed_drawn_and_shrunk(tmp_path, monkeypatch):
    without_leak("hunt", *SYSTEM, *SHORT, "--no-swarm", "--seeds", "1", "--json", code=1)
    found = str(Path("runs/latest").resolve())
    assert "identical to" in without_leak("replay", found, code=1)
    said = without_leak("replay", found, "--until", "violation", "--diagram", code=0)
    assert "identical to" in said
    without_leak("shrink", found, "--time", "3", "--jobs", "1", code=0)

    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "another machine"))
    without_leak("check", found, code=1)
    (name,) = re.findall(r"environment variable (\w+)", without_leak("replay", found, code=2))
    monkeypatch.setenv(name, "DUMMY-in-url")
    assert "identical to" in without_leak("replay", found, code=1)


@pytest.mark.integration(needs="netns")
def test_nothing_that_a_generated_job_uploads_has_a_variable_of_the_test(monkeypatch):
    for name, value in PLANTED.items():
        monkeypatch.setenv(name, value)
    Path("tenant-nightly.yaml").write_text(
        "test: {system: ./tenant.py, time_limit: 1, rate: 40}\nmatrix: {env: [netns, sim]}\n"
    )
    assert "kept" in without_leak("new", "tenant", "--ci", "github", code=0)
    runner = Runner("github", Path.cwd())
    runner.secrets, runner.effort = PLANTED, "--seed 1"
    night = runner.night()
    assert (night.code, "DUMMY" in night.log) == (1, False), night.log
    assert files_with(b"DUMMY", night.folder.parent) == []
    assert "[masked:session_id]" in night.file("summary.md")
    transcripts = [file.read_text() for file in night.artifact.rglob("transcript.json")]
    assert len(transcripts) >= 2
    for text in (*transcripts, next(night.artifact.rglob("bug-report.md")).read_text()):
        assert {*re.findall(r"masked:(\w+)", text)} == {*PLANTED, "session_id"}
        assert "?object_key=scans/p1.png" in text


def test_the_pytest_fixture():
    Path("test_shop.py").write_text(FIXTURE_TEST)
    words = [sys.executable, "-m", "pytest", "-p", "no:randomly", "test_shop.py"]
    done = subprocess.run(words, capture_output=True, text=True, check=False)
    assert "[masked:SHOP_TOKEN]" in done.stdout, done.stdout
    assert "DUMMY" not in done.stdout + done.stderr
    assert Path("runs/latest/history.jsonl").is_file()
    assert files_with(b"DUMMY", "runs") == []


def test_a_worker_gets_the_variables_and_keeps_nothing(tmp_path, monkeypatch):
    Path(".env").unlink()
    subprocess.run(["git", "init", "-q"], check=True)
    Path(".gitignore").write_text("mine.py\n")
    Path("mine.py").write_text("# DUMMY notes\n")
    Path("leaky.py").write_text(f"{Path('leaky.py').read_text()}import mine\n")
    (folder := tmp_path / "cluster").mkdir()
    cluster = DaskCluster(folder)
    try:
        with monkeypatch.context() as of_worker:
            of_worker.delenv("SHOP_TOKEN")
            of_worker.delenv("SHOP_API_KEY")
            of_worker.setenv("XDG_STATE_HOME", str(folder / "state"))
            cluster.start()
            cluster.add_worker(without=Path.cwd())
        flags = ("--no-swarm", "--seeds", "1", "--cluster", cluster.address)
        said = without_leak("hunt", *SYSTEM, *SHORT, *flags, code=1)
    finally:
        cluster.end()
    assert "./server.key, $SHOP_API_KEY, $SHOP_TOKEN" in said
    assert files_with(b"DUMMY", folder) == []
    assert "identical to" in without_leak("replay", "latest", code=1)


@pytest.mark.nightly_cases("native")
@pytest.mark.parametrize("flags", [(), ("--native",)], ids=["guest", "native"])
def test_only_the_variables_that_a_client_reads_change_a_run(flags, monkeypatch):
    def history():
        without_leak("test", *SYSTEM, *SHORT, "--env", "sim", *flags, code=1)
        return Path("runs/latest/history.jsonl").read_text()

    before = history()
    monkeypatch.setenv("UNREAD", "x" * 2000)
    monkeypatch.setenv("http_proxy", "http://127.0.0.1:9")
    assert history() == before
    assert "[masked:SHOP_TOKEN]" in before


@pytest.mark.nightly
def test_a_suite_with_a_hunt_that_cannot_remember_its_option(monkeypatch):
    monkeypatch.setenv("XDG_STATE_HOME", "/dev/null")
    Path("suite.yaml").write_text(
        "test: {system: ./leaky.py, env: sim, time_limit: 1, rate: 40}\n"
        "matrix: {system_options: [{database: 'pg://app:DUMMY-cell@db'}]}\n"
        "hunt: {system: ./leaky.py, system_options: {database: 'pg://app:DUMMY-hunt@db'}}\n"
    )
    without_leak("suite", "suite.yaml", "--seed", "1", "--time-budget", "30s", code=1)
    assert not [*Path("runs").rglob("*DUMMY*")]
    assert [*Path("runs/hunt").glob("2*/results.json")]
