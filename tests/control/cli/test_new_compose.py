"""`labrys new NAME --compose FILE`: a system file that fits the services."""

import json
import shlex
import subprocess
from pathlib import Path
from typing import Any

import pytest

from labrys.control.cli.new.command import write_for_compose
from labrys.control.cli.new.compose import nodes_among, port_of
from labrys.control.environments.docker.containers import compose
from labrys.control.environments.docker.containers import from_image as images
from labrys.control.scenario.resolve import resolve
from labrys.control.systems.builtin.etcd import Etcd
from labrys.control.systems.registry import find_system

DB: dict[str, Any] = {"image": "db:1", "expose": ["7000"]}
BARE = {"image": "db:1"}
AFTER = {"depends_on": ["a", "b"]}
UNTIL_DONE = {"condition": "service_completed_successfully"}
PORTS = images.ports


@pytest.fixture(autouse=True)
def no_docker(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(compose, "command", lambda: None)
    monkeypatch.setattr(images, "ports", lambda image: [5432] if image == "known" else [])


@pytest.mark.parametrize(
    ("services", "nodes"),
    [
        ({"web": {"image": "web"}, "b": DB, "a": DB}, ["b", "a"]),
        ({"web": {"build": "."}, "db": {"image": "db", "volumes": ["data:/data"]}}, ["db"]),
        ({"x": {"build": {"context": "x"}}, "y": {"build": {"context": "x"}}, "z": DB}, ["x", "y"]),
        ({"a": BARE, "b": BARE, "fill": {**BARE, "command": "x", **AFTER}}, ["a", "b"]),
        ({"a": {**BARE, "command": "a"}, "b": BARE, "migrate": {**BARE, **AFTER}}, ["a", "b"]),
        ({"first": DB, "a": {**DB, "depends_on": {"first": UNTIL_DONE}}}, ["a"]),
        ({"a": BARE, "b": BARE, "c": {**BARE, **AFTER}}, ["a", "b", "c"]),
        ({"a": BARE, "b": {**BARE, "command": "--join a", "depends_on": ["a"]}}, ["a", "b"]),
        ({"a": DB, "b": {**DB, "command": "b"}, "form": {**BARE, **AFTER}}, ["a", "b"]),
        ({"a": BARE, "b": BARE, "app": {"image": "app", "deploy": {"replicas": 3}}}, ["app"]),
    ],
)
def test_services_with_the_same_image_are_the_nodes(
    services: dict[str, Any], nodes: list[str]
) -> None:
    assert nodes_among(services) == nodes


@pytest.mark.parametrize(
    ("service", "port"),
    [
        ({"ports": ["127.0.0.1:80:9000/tcp"]}, 9000),
        ({"ports": [{"target": 9001, "published": "80"}], "expose": ["1"]}, 9001),
        ({"expose": [9002]}, 9002),
        ({"image": "known"}, 5432),
        ({"image": "unknown"}, 8000),
    ],
)
def test_the_port_is_that_inside_the_container(service: dict[str, Any], port: int) -> None:
    assert port_of(service) == port


def test_a_service_that_cannot_be_started_is_no_node() -> None:
    services = {"db": {"image": "a"}, "profiler": {"image": "a", "pid": "host"}}
    assert nodes_among(services) == ["db"]


def test_an_image_that_is_not_here_has_no_ports(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("shutil.which", lambda name: name)
    monkeypatch.setattr(images, "_docker", lambda *words: subprocess.CompletedProcess([], 1, "\n"))
    assert PORTS("absent") == []


@pytest.mark.parametrize(("image", "is_etcd"), [("db:1", False), ("quay.io/coreos/etcd:v3", True)])
def test_the_printed_command_is_a_test_of_the_written_file(
    tmp_path: Path, capsys: pytest.CaptureFixture[str], image: str, is_etcd: bool
) -> None:
    file = tmp_path / "my compose.yaml"
    file.write_text(json.dumps({"services": {"db1": {**DB, "image": image}, "db2": DB}}))
    assert write_for_compose("shop", tmp_path, file) == 0
    words = shlex.split(capsys.readouterr().out.splitlines()[1])[4:]
    flags = dict(zip(words[::2], words[1::2], strict=True))
    assert flags.pop("--compose") == str(file)
    system = find_system(flags["--system"])
    assert (system.__name__, system.port) == ("Shop", 2379 if is_etcd else 7000)
    assert issubclass(system, Etcd) is is_etcd
    services, faults = flags["--services"].split(","), flags["--faults"].split(",")
    fields = {"system": flags["--system"], "services": services, "faults": faults}
    assert resolve({**fields, "compose": str(file)}).env == "containers"


def test_the_printed_command_has_the_ports_and_leaves_out_what_is_refused(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    file, agent = tmp_path / "compose.yaml", {"image": "agent", "privileged": True}
    services = {"a": DB, "b": {**DB, "expose": [7001]}, "agent": agent}
    services["tool"] = {"image": "tool", "pid": "host", "profiles": ["debug"]}
    file.write_text(json.dumps({"services": services}))
    write_for_compose("shop", tmp_path, file)
    assert " --services a,b --ports 7000,7001 --without agent --system" in capsys.readouterr().out
