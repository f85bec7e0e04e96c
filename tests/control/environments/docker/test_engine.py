"""The Docker engine as labrys sees it, as far as that needs none."""

import json
import os
import socket
import subprocess
import sys
from http.client import HTTPResponse
from pathlib import Path
from typing import Any, ClassVar

import pytest
import requests
from docker.context import config
from docker.errors import APIError, NotFound

from labrys.control.environments import ownership
from labrys.control.environments.docker import engine, engines
from labrys.control.environments.docker import environment as docker
from labrys.control.environments.docker import node_image as image
from labrys.control.environments.shell import Shell
from labrys.control.errors import ClusterError, MachineError
from labrys.control.run.heal.docker import Healed, _Leftover, heal


class TestOwner:
    def test_this_process_lives(self, tmp_path: Path) -> None:
        assert ownership.lives(engine.labels(tmp_path)) is True

    @pytest.mark.integration
    def test_a_process_that_ended_does_not(self, tmp_path: Path) -> None:
        code = (
            "import json, pathlib; from labrys.control.environments.docker import engine;"
            "print(json.dumps(engine.labels(pathlib.Path('/x'))))"
        )
        told = subprocess.run([sys.executable, "-c", code], capture_output=True, check=True)
        labels = json.loads(told.stdout)
        assert ownership.lives(labels) is False

    @pytest.mark.integration
    def test_a_killed_process_that_nobody_has_reaped_does_not_either(self, tmp_path: Path) -> None:
        with subprocess.Popen(["sleep", "1000"]) as child:
            labels = engine.labels(tmp_path) | {
                ownership.OWNER: f"{child.pid}:{ownership.start_ticks(child.pid)}"
            }
            assert ownership.lives(labels) is True
            child.kill()
            os.waitid(os.P_PID, child.pid, os.WEXITED | os.WNOWAIT)  # dead, but not reaped
            assert ownership.lives(labels) is False

    def test_another_process_with_the_same_number_is_not_the_owner(self, tmp_path: Path) -> None:
        labels = engine.labels(tmp_path) | {ownership.OWNER: f"{os.getpid()}:1"}
        assert ownership.lives(labels) is False

    def test_a_process_of_another_process_table_is_not_for_us_to_judge(
        self, tmp_path: Path
    ) -> None:
        labels = engine.labels(tmp_path) | {ownership.PROCESS_TABLE: "elsewhere"}
        assert ownership.lives(labels) is None

    def test_labels_without_an_owner_belong_to_nobody_alive(self, tmp_path: Path) -> None:
        labels = engine.labels(tmp_path) | {ownership.OWNER: "garbage"}
        assert ownership.lives(labels) is False

    def test_a_process_hidden_from_us_is_not_for_us_to_judge(
        self, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
    ) -> None:
        # As for other users' processes where /proc is mounted with hidepid.
        def forbid(pid: int, number: int) -> None:
            raise PermissionError(1, "Operation not permitted")

        labels = engine.labels(tmp_path)
        monkeypatch.setattr(ownership, "start_ticks", lambda pid: None)
        monkeypatch.setattr(os, "kill", forbid)
        assert ownership.lives(labels) is None

    def test_labels_name_run_and_node(self, tmp_path: Path) -> None:
        labels = engine.labels(tmp_path, "n3")
        assert (labels[engine.LABEL], labels[engine.RUN]) == ("1", str(tmp_path))
        assert labels[engine.NODE] == "n3"


class TestWhichEngine:
    @pytest.fixture(autouse=True)
    def contexts(self, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
        """The context `desk`, which is the current one, as the `docker` command stores it."""
        monkeypatch.setenv("DOCKER_CONFIG", str(tmp_path))
        monkeypatch.delenv("DOCKER_CONTEXT", raising=False)
        monkeypatch.delenv("DOCKER_HOST", raising=False)
        (tmp_path / "config.json").write_text('{"currentContext": "desk"}')
        meta = Path(config.get_meta_file("desk"))
        meta.parent.mkdir(parents=True)
        docker_ = {"Host": f"unix://{tmp_path}/desk.sock"}
        meta.write_text(
            json.dumps({"Name": "desk", "Metadata": {}, "Endpoints": {"docker": docker_}})
        )

    def test_it_is_that_of_the_current_context(self, tmp_path: Path) -> None:
        with pytest.raises(MachineError, match=f"engine at unix://{tmp_path}/desk.sock: no such"):
            engine.connect()

    def test_variables_decide_as_for_the_docker_command(
        self, monkeypatch: pytest.MonkeyPatch
    ) -> None:
        monkeypatch.setenv("DOCKER_CONTEXT", "default")
        assert engine.endpoint()["base_url"] == "unix:///var/run/docker.sock"
        monkeypatch.setenv("DOCKER_HOST", "tcp://far:2375")
        assert engine.endpoint()["base_url"] == "tcp://far:2375"

    def test_a_context_that_is_missing_or_damaged_is_told(
        self, monkeypatch: pytest.MonkeyPatch
    ) -> None:
        Path(config.get_meta_file("desk")).write_text("{")
        assert "cannot read the Docker context desk" in str(docker.probe())
        monkeypatch.setenv("DOCKER_CONTEXT", "gone")
        assert "there is no Docker context gone" in str(docker.probe())


@pytest.mark.parametrize(("network", "is_here"), [("127.0.0", True), ("198.51.100", False)])
def test_an_engine_serves_only_if_its_containers_can_be_reached(
    monkeypatch: pytest.MonkeyPatch, network: str, is_here: bool
) -> None:
    done: list[str] = []

    class Engine:
        networks: Any = property(lambda self: self)
        attrs: ClassVar = {"Containers": {"ours": {}}}

        def create(self, name: str, **_: Any) -> Any:
            return self

        def reload(self) -> None: ...

        def disconnect(self, container: str, *, force: bool) -> None:
            done.append(f"{container} left")

        def remove(self) -> None:
            done.append("removed")

        def close(self) -> None:
            done.append("closed")

    monkeypatch.setattr(engine, "connect", Engine)
    monkeypatch.setattr(engines, "info", lambda: {"KernelVersion": os.uname().release})
    monkeypatch.setattr(docker, "_SUBNETS", (network,))
    reason = docker.probe()
    assert (reason is None) is is_here
    assert is_here or "cannot be reached from here" in str(reason)
    assert done == ["ours left", "removed", "closed"]


@pytest.mark.parametrize(
    ("mount", "joined"),
    [("hostname /etc/hostname", ["a" * 64]), ("mounts/shm /var/lib/docker/containers/shm", [])],
    ids=["in a container", "beside one"],
)
def test_only_the_container_that_labrys_runs_in_joins_the_nodes(
    monkeypatch: pytest.MonkeyPatch, mount: str, joined: list[str]
) -> None:
    asked: list[str] = []

    class Network:
        def connect(self, container: str, *, ipv4_address: str | None) -> None:
            asked.append(container)

    line = f"1 2 3:4 /var/lib/docker/containers/{'a' * 64}/{mount} rw - ext4 /dev/vda rw\n"
    monkeypatch.setattr(Path, "read_text", lambda self: line)
    network: Any = Network()
    assert docker.join(network) is bool(joined)
    assert asked == joined


class TestNoEngine:
    def test_a_missing_socket_is_told_with_the_mend(
        self, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
    ) -> None:
        monkeypatch.setenv("DOCKER_HOST", f"unix://{tmp_path}/none.sock")
        reason = docker.probe()
        assert reason is not None
        assert "no such socket" in reason
        assert "Install and start Docker" in reason
        with pytest.raises(MachineError, match="no Docker engine"):
            image.ensure_image(print)

    def test_an_engine_that_does_not_run_is_told_with_the_mend(
        self, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
    ) -> None:
        with socket.socket(socket.AF_UNIX) as unheard:
            unheard.bind(f"{tmp_path}/dead.sock")
        monkeypatch.setenv("DOCKER_HOST", f"unix://{tmp_path}/dead.sock")
        assert "the daemon is not running" in str(docker.probe())

    def test_a_lack_of_permission_is_told_with_the_mend(
        self, monkeypatch: pytest.MonkeyPatch
    ) -> None:
        def refuse(_socket: object, _path: str) -> None:
            raise PermissionError(13, "Permission denied")

        monkeypatch.setattr(socket.socket, "connect", refuse)
        assert "usermod -aG docker" in str(docker.probe())

    def test_an_engine_elsewhere_that_does_not_answer_is_told_with_its_address(
        self, monkeypatch: pytest.MonkeyPatch
    ) -> None:
        monkeypatch.setenv("DOCKER_HOST", "tcp://127.0.0.1:1")
        assert "no Docker engine at tcp://127.0.0.1:1" in str(docker.probe())

    def test_there_is_nothing_to_heal(
        self, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
    ) -> None:
        monkeypatch.setenv("DOCKER_HOST", f"unix://{tmp_path}/none.sock")
        assert heal(print) == Healed()

    def test_one_that_is_there_but_does_not_answer_may_hold_what_nobody_can_see(
        self, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
    ) -> None:
        with socket.socket(socket.AF_UNIX) as unheard:
            unheard.bind(f"{tmp_path}/dead.sock")
        monkeypatch.setenv("DOCKER_HOST", f"unix://{tmp_path}/dead.sock")
        (kept,) = heal(print).kept
        assert "the daemon is not running" in kept


class TestStrangers:
    @pytest.mark.parametrize("status", ["exited", "running"])
    def test_what_only_shares_our_label_is_never_taken_for_a_dead_run(self, status: str) -> None:
        class Container:
            pass

        stranger: Any = Container()
        stranger.status = status
        assert _Leftover({engine.LABEL: "1"}, [stranger]).is_dead is None


def test_logs_that_come_damaged_are_told_with_the_node(tmp_path: Path) -> None:
    class Container:
        name = "labrys-x-n1"

        def get_archive(self, path: str, **_: Any) -> tuple[list[bytes], dict[str, str]]:
            return [b"broken off" * 100], {}

    broken: Any = Container()
    with pytest.raises(ClusterError, match=r"labrys-x-n1: the archive of its logs is damaged"):
        docker.collect(broken, tmp_path)


def test_an_engine_that_went_away_is_told_and_not_the_script() -> None:
    class Gone:
        id = "1"

        def __getattr__(self, name: str) -> Any:
            return self

        def exec_create(self, *_: Any, **__: Any) -> None:
            raise requests.ConnectionError("refused")

    gone: Any = Gone()
    with pytest.raises(ClusterError) as caught:
        Shell("n1", lambda: docker._Exec("n1", gone)).run("a long script", 1)
    assert str(caught.value) == "n1: the engine cannot start a process in its container: refused"


def test_nothing_is_left_open_for_the_garbage_collector() -> None:
    # Since Python 3.13 a response that is collected after its socket was closed prints a traceback.
    here, there = socket.socketpair()
    there.sendall(b"HTTP/1.1 101 UPGRADED\r\nConnection: Upgrade\r\n\r\n")
    response = HTTPResponse(here)
    response.begin()
    stream: Any = response.fp.raw
    stream._response = response  # as the SDK does

    class Api:
        id = "1"
        client: Any = property(lambda self: self)
        api: Any = property(lambda self: self)

        def exec_create(self, *_: Any, **__: Any) -> dict[str, str]:
            return {"Id": "1"}

        def exec_start(self, *_: Any, **__: Any) -> Any:
            return stream

    container: Any = Api()
    docker._Exec("n1", container).close()
    assert response.isclosed()
    assert here.fileno() == -1
    there.close()


def test_a_subnet_that_is_taken_is_passed_over(tmp_path: Path) -> None:
    refusals = [
        "Pool overlaps with other one on this address space",
        "conflicts with network x (br-x): networks have overlapping IPv4",
    ]
    asked: list[str] = []

    class Engine:
        networks: Any = property(lambda self: self)

        def create(self, name: str, *, ipam: dict[str, Any], **_: Any) -> str:
            asked.append(ipam["Config"][0]["Subnet"])
            if len(asked) <= len(refusals):
                raise APIError(refusals[len(asked) - 1])
            return name

    engine_: Any = Engine()
    _, subnet = docker._make_network(engine_, "labrys-x", {})
    assert len(set(asked)) == 3
    assert asked[-1] == f"{subnet}.0/24"


class Contested:
    """A container that somebody else is removing, too."""

    id = name = "n1"

    def __init__(self, *statuses: int) -> None:
        self.statuses = list(statuses)

    def remove(self, *, force: bool, v: bool) -> None:
        response = requests.Response()
        response.status_code = self.statuses.pop(0)
        if response.status_code == 404:
            raise NotFound("gone", response)
        raise APIError("busy", response)


def test_container_that_another_heal_removes_at_the_same_time_is_waited_for(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    container = Contested(409, 500, 500, 404)
    engine.remove([container], [])  # type: ignore[list-item]  # it is no real one
    assert container.statuses == []
    monkeypatch.setattr(engine, "_GONE_WITHIN_S", 0)
    with pytest.raises(MachineError, match="cannot remove n1"):
        engine.remove([Contested(500, 500)], [])  # type: ignore[list-item]  # it is no real one
