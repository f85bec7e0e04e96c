"""From a compose file to the line of its bug, in the simulation."""

import json
import os
import shutil
import subprocess
import sys
from pathlib import Path
from secrets import token_hex

import pytest
from tests.containers.compose_command import needed
from tests.containers.engine import simulate_containers
from tests.containers.images import built_from
from tests.containers.own_cluster import docker
from tests.control.hunt.dask_cluster import DaskCluster
from tests.control.sim.snapshots.branching import compare_branches
from tests.whole_runs import labrys

MATRIX = Path(__file__).parents[1] / "matrix"
OF_COMPOSE = ("--compose", "compose.yaml", "--services", "n1", "--system", "./system.py")
SHORT = ("--workload", "set", "--rate", "20", "--seed", "1")
TEST = ("test", *OF_COMPOSE, *SHORT, "--env", "sim", "--time-limit", "2")
# The default date changes every day, and the run of a seed changes with it.
DATE = ("--date", "2026-12-28")
HANDSHAKE = """
import socket, ssl, sys, threading
sys.excepthook = threading.excepthook = print
server, (one, other) = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER), socket.socketpair()
server.load_cert_chain("/cert", "/key")
threading.Thread(target=server.wrap_socket, args=(one, True), daemon=True).start()
ssl.create_default_context(cafile="/cert").wrap_socket(other, server_hostname="a")
"""


@pytest.fixture
def write_compose(image, tmp_path, monkeypatch, tmp_path_factory):
    """Make a project with the store of the matrix; return what writes its compose file."""
    needed()
    simulate_containers(monkeypatch, tmp_path_factory)
    monkeypatch.chdir(tmp_path)
    for name in ("store.py", "system.py"):
        shutil.copy(MATRIX / name, name)
    Path("data").mkdir()
    Path("data/mine").write_text("mine")

    def write(flaw="none", others=None, **more):
        store = {
            "image": image,
            "user": "1000",
            "command": ["python3", "/store.py", "n1", "n1", "/data/lists/of/n1", flaw],
            "volumes": ["./store.py:/store.py", "./data:/data"],
        }
        services = {"n1": store | more, **(others or {})}
        Path("compose.yaml").write_text(json.dumps({"services": services}))

    return write


def files_with(content, *folders):
    files = (file for folder in folders for file in folder.rglob("*") if not file.is_symlink())
    return [file for file in files if file.is_file() and content in file.read_bytes()]


def test_a_run_stores_only_what_it_changed_in_a_mounted_folder(write_compose):
    write_compose("lost-write")
    Path("data/server.key").write_text("DUMMY-KEY")
    assert labrys(*TEST, "--faults", "kill", "--fault-interval", "0.3").returncode == 1
    stored = Path("runs/latest/data/n1/data")
    assert [path.name for path in stored.iterdir()] == ["lists"]
    assert files_with(b"DUMMY-KEY", Path("runs")) == []


def results():
    return json.loads(Path("runs/latest/results.json").read_text())


def test_a_bug_is_hunted_shrunk_drawn_shown_at_its_line_and_gone_after_the_fix(
    write_compose, image
):
    peer = {
        "image": image,
        "command": "bash -c 'while :; do echo >/dev/tcp/n1/8000; sleep 1; done'",
    }
    write_compose("no-flush", others={"visitor": peer | {"restart": "always"}})
    hunted = labrys("hunt", *OF_COMPOSE, *SHORT, "--faults", "power", "--jobs", "1", *DATE)
    assert hunted.returncode == 1, hunted.stdout + hunted.stderr
    assert "repeatable: a second run made the same system calls" in hunted.stdout
    assert "--env sim --compose ./compose.yaml" in results()["rerun"]

    labrys("shrink", "latest", "--time", "3", "--jobs", "1")
    shrunk = str(Path("runs/latest").resolve())
    assert results()["verdict"] == "invalid"
    stopped = labrys("replay", shrunk, "--until", "violation", "--diagram")
    assert "identical to" in stopped.stdout, stopped.stdout + stopped.stderr
    line = len(Path("store.py").read_text().splitlines())
    assert f"/store.py:{line}" in stopped.stdout
    assert "visitor" in Path(shrunk, "diagram.html").read_text()

    write_compose("none")
    fixed = labrys("replay", shrunk)
    assert fixed.returncode == 0, fixed.stdout
    assert "compose.yaml (" in fixed.stdout
    assert [*Path("data").iterdir()] == [Path("data/mine")]


def test_a_container_continues_from_a_snapshot_with_the_files_that_it_had(write_compose, image):
    traces = "echo $RANDOM >>/var/log/a; touch /usr/share/$RANDOM /run/$RANDOM; cat /var/log/a"
    loop = f"while :; do {traces}; ls /run /usr/share; sleep 0.2; done &"
    store = "exec python3 /store.py n1 n1 /data/lists/of/n1 none"
    command = ["bash", "-c", f"{loop} {store}".replace("$", "$$")]
    write_compose(command=command, user="0", tmpfs=["/run"])
    fields = {"compose": "compose.yaml", "services": ["n1"], "system": "./system.py"}
    kinds = ["kill", None, "power"]
    assert compare_branches(fields | {"workload": "set"}, kinds, Path("runs")) == (3, 1)


@pytest.mark.nightly
def test_a_build_leaves_the_users_image_alone_and_a_replay_names_a_new_one(write_compose, image):
    mine = f"labrys-test-mine:{token_hex(4)}"
    Path("Dockerfile").write_text(f"FROM {image}\nRUN touch /{mine}\n")
    docker("build", "-q", "-t", mine, ".")
    before = docker("images", "-q", mine)
    try:
        Path("Dockerfile").write_text(f"FROM {mine}\nENV VERSION=1\n")
        write_compose(image=mine, build=".")
        assert labrys(*TEST).returncode == 0
        assert "despite" not in labrys("replay", "latest").stdout
        old = json.loads(Path("runs/latest/tested.json").read_text())["images"]["n1"]
        Path("Dockerfile").write_text(f"FROM {mine}\nENV VERSION=2\n")
        assert f"image n1 ({old[:19]}, now sha256:" in labrys("replay", "latest").stdout
        assert docker("images", "-q", mine) == before
        docker("rmi", old)
    finally:
        docker("rmi", "-f", *built_from(mine), mine)


def test_certificates_of_today_are_valid_unless_the_spec_has_another_date(write_compose, image):
    make = "openssl req -x509 -newkey ed25519 -nodes -days 2 -subj /CN=a -keyout key -out cert"
    subprocess.run(make.split(), check=True, capture_output=True)
    verify = {"image": image, "command": ["python3", "-c", HANDSHAKE]}
    write_compose(others={"verify": verify | {"volumes": ["./cert:/cert:ro", "./key:/key:ro"]}})
    assert labrys(*TEST).returncode == 0
    assert "\ndate: '20" in Path("runs/latest/test.yaml").read_text()
    early = labrys(*TEST, "--date", "2001-01-01")
    assert early.returncode == 4
    assert "certificate is not yet valid" in early.stdout


@pytest.mark.parametrize("is_killed", [True, False])
def test_only_a_stopped_container_has_no_route(write_compose, image, is_killed):
    knock = "while :; do echo >/dev/tcp/$$at/1; sleep 1; done"
    find = "until at=$$(getent ahostsv4 n1); do sleep 0.1; done; at=$${at%% *}"
    command = ["bash", "-c", f"{find}; {knock}"]
    write_compose(others={"visitor": {"image": image, "command": command}})
    Path("plan.yaml").write_text("[{at_s: 1, hold_s: 6, kind: kill}]")
    faults = ("--fault-plan", "plan.yaml") if is_killed else ("--faults", "none")
    labrys("test", *OF_COMPOSE, *SHORT, "--env", "sim", "--time-limit", "9", *faults)
    assert files_with(b"/1: Connection refused", Path("runs"))
    assert bool(files_with(b"/1: No route to host", Path("runs"))) is is_killed


def test_what_the_simulation_lacks_is_refused_before_the_start(write_compose):
    write_compose(volumes=["./store.py:/store.py"])
    refused = labrys(*TEST, "--faults", "power")
    assert (refused.returncode, Path("runs").exists()) == (2, False)
    assert "no node has a volume of its own" in refused.stderr
    write_compose(devices=["/dev/null"])
    refused = labrys("hunt", *OF_COMPOSE)
    assert (refused.returncode, Path("runs").exists()) == (2, False)
    assert "does not support devices; remove that, or use --env docker" in refused.stderr


def test_a_node_that_docker_would_restart_is_restarted_and_has_still_crashed(write_compose):
    crashes = "[ -e /data/once ] || { touch /data/once; timeout 2 $$0; exit 3; }; exec $$0"
    store = "python3 /store.py n1 n1 /data/lists none"
    write_compose(command=["sh", "-c", crashes, store], restart="on-failure")
    done = labrys(*TEST, "--time-limit", "4", "--to-the-end")
    assert "n1: its container ended with exit code 3" in done.stdout
    verdicts = {name: its["verdict"] for name, its in results()["checkers"].items()}
    assert (verdicts["logs"], verdicts["evidence"]) == ("invalid", "valid"), done.stdout


@pytest.mark.parametrize(
    ("ending", "signal"),
    [
        ("os.abort()", "SIGABRT"),
        ("ctypes.string_at(0)", "SIGSEGV"),
        ("signal.raise_signal(signal.SIGABRT) or ctypes.string_at(0)", "SIGSEGV"),
    ],
)
def test_an_abort_of_process_1_is_not_taken_for_a_memory_error(write_compose, ending, signal):
    program = f"""
import ctypes, os, runpy, signal, threading
threading.Timer(1.5, lambda: {ending}).start()
runpy.run_path("/store.py", run_name="__main__")
"""
    write_compose(command=["python3", "-c", program, "n1", "n1", "/data/lists", "none"])
    labrys(*TEST, *DATE)
    assert results()["checkers"]["logs"]["data"]["ends"][0]["how"] == f"signal {signal}"


@pytest.mark.nightly
def test_a_run_repeats_without_root_and_a_stored_one_is_checked_without_docker(write_compose):
    write_compose()
    assert (
        labrys(*TEST, "--time-limit", "6", "--faults", "power", "--fault-interval", "1").returncode
        == 0
    )
    other_user = ("unshare", "--user", "--map-user=1234", "--map-group=1234")
    command = [sys.executable, "-m", "labrys"]
    again = subprocess.run([*other_user, *command, "replay", "latest"], capture_output=True)
    assert b"identical to" in again.stdout, again
    bare = {**os.environ, "PATH": "/nowhere"}
    assert subprocess.run([*command, "check", "latest"], env=bare).returncode == 0


@pytest.mark.nightly
def test_a_worker_without_docker_gets_the_image_once(write_compose, tmp_path_factory, monkeypatch):
    write_compose("lost-write", environment={"DB_PASSWORD": "dummy-password"})
    Path("data/server.key").write_text("DUMMY-KEY")
    folder = tmp_path_factory.mktemp("cluster")
    cluster = DaskCluster(folder)
    try:
        with monkeypatch.context() as of_worker:
            of_worker.setenv("XDG_CACHE_HOME", str(folder / "cache"))
            of_worker.setenv("DOCKER_HOST", f"unix://{folder}/no-engine")
            cluster.start()
            cluster.add_worker(without=Path.cwd())
        words = ("hunt", *OF_COMPOSE, *SHORT, "--faults", "kill", "--cluster", cluster.address)
        first, second = labrys(*words, timeout_s=250), labrys(*words, timeout_s=250)
        assert files_with(b"DUMMY-KEY", folder, Path("runs")) == []
    finally:
        cluster.end()
    assert "./data/server.key" in second.stderr
    assert "$DB_PASSWORD of n1" in second.stderr
    assert (first.returncode, second.returncode) == (1, 1), first.stdout + first.stderr
    assert "sending image-" in first.stderr
    assert "sending image-" not in second.stderr
    assert "identical to" in labrys("replay", "latest").stdout
