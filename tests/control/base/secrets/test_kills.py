"""The runs folder never has a secret, whenever labrys is killed."""

import os
import random
import shutil
import subprocess
import sys
import time
import zipfile
from pathlib import Path

import pytest
from tests.containers.engine import node_image
from tests.control.base.secrets.test_no_leaks import files_with
from tests.whole_runs import LABRYS, eventually, labrys

from labrys.control.spec.project.tested import read_tested
from labrys.control.store import dead_runs

pytestmark = pytest.mark.integration

TEST = ("test", "--system", "./chatty.py", "--seed", "1", "--rate", "30")
SIM = pytest.param("sim", marks=pytest.mark.integration(needs="simulator"))
NETNS = pytest.param("netns", marks=pytest.mark.integration(needs="netns"))

LISTING = """
import chatty

class Listing(chatty.Chatty):
    offers = frozenset({"get", "put"})
    client = chatty.ProcessSystem.client

    def client_command(self, node):
        return ["sh", "-c", "env >&2; read request; echo nonsense"]
"""
BY_HAND = """
import os, pytest

@pytest.mark.labrys(system="./chatty.py", env="%s")
def test_it(cluster):
    client = cluster.client("n1")
    client.invoke("greet", {}, key=os.environ["SHOP_VISITOR"])
    client.invoke("is_silent", {}, key=os.environ["SHOP_VISITOR"])
"""


@pytest.fixture(autouse=True)
def project(tmp_path, monkeypatch):
    for name in ("shop", "tmp"):
        (tmp_path / name).mkdir()
    monkeypatch.chdir(tmp_path / "shop")
    for name in ("chatty.py", "chatty_service.py"):
        shutil.copy(Path(__file__).with_name(name), name)
    Path("chatty_settings.py").write_text('UPSTREAM = "DUMMYq7Hw2Lx9Vt4Z"\n')
    Path("my_settings.txt").write_text("DUMMY notes")
    Path(".gitignore").write_text("*_settings.*\n")
    subprocess.run(["git", "init", "-q"], check=True)
    given = {"SHOP_TOKEN": "DUMMY-token-1", "SHOP_MODE": "named", "PIP_TIMEOUT": "17"}
    for name, value in (given | {"CHAT_HOOK": "DUMMY-hook", "TMPDIR": tmp_path / "tmp"}).items():
        monkeypatch.setenv(name, str(value))


def leaks():
    in_base64 = b"c2hvcDpEVU1N"
    return files_with(b"DUMMY", "runs") + files_with(in_base64, "runs")


def log():
    file = Path("runs/latest/nodes/n1/log")
    return file.read_text() if file.exists() else ""


def killed(*words, when, after_s=0.0):
    with subprocess.Popen([LABRYS, *words], stdout=subprocess.DEVNULL) as process:
        try:
            eventually(when, "the moment has come", alive=process)
            time.sleep(after_s)
        finally:
            process.kill()


@pytest.mark.parametrize("env", [SIM, NETNS])
def test_a_whole_run_has_no_secret_and_can_be_checked(env):
    captured = ["--capture-packets"] if env == "netns" else []
    done = labrys(*TEST, "--env", env, "--time-limit", "1", *captured)
    assert done.returncode == 1, done.stdout + done.stderr
    assert ("DUMMY" in done.stdout + done.stderr, leaks()) == (False, [])
    run = Path("runs/latest")
    assert [file.name for file in run.glob("data/n1/*")] == ["wal"]
    with zipfile.ZipFile(run / "sources.zip") as sources:
        assert sorted(sources.namelist()) == ["chatty.py", "chatty_service.py"]
    assert len(read_tested(run).files["chatty_settings.py"]) == 4
    assert "CHAT_HOOK" not in log()
    of_node, of_script = (line for line in log().splitlines() if "PATH" in line)
    assert ("PIP_TIMEOUT" in of_node, "PIP_TIMEOUT=17" in of_script) == (False, True)
    assert of_node.endswith("named" if env == "netns" else "None")
    assert not captured or b'"access_token": "*****' in (run / "packets/n1.pcap").read_bytes()
    assert labrys("check", "latest").returncode == 1
    if env == "sim":
        assert "identical to" in labrys("replay", "latest").stdout
        labrys("replay", "latest", "--until", "violation")
        home = {file.name for file in Path("runs").glob("chatty*/*/until-*/n1/home/*")}
        assert ("service.py" in home, "mine.txt" in home, leaks()) == (True, False, [])
    for file in Path().glob("*.py"):
        file.unlink()
    assert "it needs chatty_settings.py, but" in labrys("check", "latest", "--trust-run").stderr


@pytest.mark.parametrize("env", [SIM, NETNS])
def test_a_test_with_the_fixture_has_no_secret(env, monkeypatch):
    monkeypatch.setenv("SHOP_VISITOR", "DUMMY-visitor-7")
    Path("test_shop.py").write_text(BY_HAND % env)
    words = [sys.executable, "-m", "pytest", "--disable-plugin-autoload", "-p", "labrys"]
    done = subprocess.run(words, capture_output=True, text=True, check=False)
    assert "is_silent" in done.stdout
    assert ("[masked:SHOP_VISITOR]" in log(), "issued [masked:" in log()) == (True, True)
    assert leaks() == []


@pytest.mark.integration(needs="netns")
def test_a_client_program_logs_no_variable_that_looks_random(monkeypatch):
    monkeypatch.setenv("CHAT_HOOK", "https://chat.example.invalid/DUMMYx81Kq7Pw3Nb5")
    Path("listing.py").write_text(LISTING)
    labrys("test", "--system", "./listing.py", "--env", "netns", "--time-limit", "0.5")
    assert "CHAT_HOOK=[masked:" in Path("runs/latest/clients.log").read_text()
    assert leaks() == []


@pytest.mark.fresh_interpreter
@pytest.mark.parametrize("seed", [0, *(pytest.param(n, marks=pytest.mark.nightly) for n in (1, 2))])
@pytest.mark.parametrize("env", [SIM, NETNS])
def test_a_kill_at_any_moment_leaves_no_secret(env, seed):
    rng = random.Random(seed)
    for span_s in (0.5, 1.0, 2.0):
        shutil.rmtree("runs", ignore_errors=True)
        words = (*TEST, "--env", env, "--time-limit", "1", "--to-the-end")
        killed(*words, when=Path("runs/latest").exists, after_s=rng.uniform(0, span_s))
        assert leaks() == []


@pytest.mark.fresh_interpreter
@pytest.mark.integration(needs="netns")
def test_a_killed_run_keeps_its_logs_and_the_next_one_removes_the_originals():
    words = (*TEST, "--env", "netns", "--time-limit", "200", "--to-the-end")
    killed(*words, when=lambda: "issued" in log())
    assert ("issued [masked:access_token]" in log(), leaks()) == (True, [])
    (private,) = Path(os.environ["TMPDIR"]).glob("labrys-unmasked-*")
    assert private.stat().st_mode & 0o777 == 0o700
    assert labrys("test", "--env", "sim", "--time-limit", "0.1").returncode == 0
    assert not private.exists()


@pytest.mark.fresh_interpreter
@pytest.mark.integration(needs="docker")
@pytest.mark.xdist_group("heal")
def test_heal_masks_the_logs_of_containers_without_the_variables_of_their_run(monkeypatch):
    node_image()
    history = Path("runs/latest/history.jsonl")
    words = (*TEST, "--env", "docker", "--time-limit", "200", "--to-the-end")
    killed(*words, when=lambda: history.exists() and b'"ok"' in history.read_bytes())
    monkeypatch.delenv("SHOP_TOKEN")
    assert labrys("heal").returncode == 0
    assert ("[masked:SHOP_TOKEN]" in log(), leaks()) == (True, [])
    assert files_with(b"DUMMY", os.environ["TMPDIR"]) == []
    assert dead_runs._credentials_of(Path("runs/latest")) is None


def test_an_env_file_that_is_not_text_stops_only_commands_that_need_it():
    Path(".env").write_bytes(b"DB_PASSWORD=caf\xe9-DUMMY\n")
    done = labrys(*TEST, "--env", "sim")
    assert (done.returncode, Path("runs").exists()) == (2, False)
    assert ".env:1: is not valid UTF-8 text" in done.stderr
    assert labrys("--help").returncode == 0
