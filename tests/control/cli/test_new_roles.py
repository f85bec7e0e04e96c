"""`labrys new NAME --compose FILE` for an application in front of its database."""

import json
import shlex

import pytest

from labrys.control.cli.new.command import write_for_compose, write_job
from labrys.control.environments.docker.containers import compose, from_image
from labrys.control.scenario.resolve import resolve
from labrys.control.suite.cells import read_suite
from labrys.control.systems.registry import find_system

APP = {"build": "web", "expose": [9000]}
DONE = {"condition": "service_completed_successfully"}


@pytest.fixture
def written(tmp_path, monkeypatch, capsys):
    monkeypatch.setattr(compose, "command", lambda: None)
    monkeypatch.setattr(from_image, "ports", lambda image: [])
    monkeypatch.chdir(tmp_path)

    def write(services):
        (file := tmp_path / "compose.yaml").write_text(json.dumps({"services": services}))
        write_for_compose("shop", tmp_path, file)
        return shlex.split(capsys.readouterr().out)

    return write


def published(port, **more):
    return {"build": f"./{port}", "ports": [f"1{port}:{port}"], **more}


POSTGRES, WORKER = {"image": "postgres:16"}, {"build": "w", "depends_on": ["db", "redis"]}


@pytest.mark.parametrize(
    ("services", "roles", "serving", "port"),
    [
        ({"db": POSTGRES, "api": published(8080)}, "db api", "api", 8080),
        (
            {"db": POSTGRES, "redis": {"image": "redis"}, "api": published(81), "worker": WORKER},
            "db redis worker api",
            "api",
            81,
        ),
        (
            {"frontend": published(3000, depends_on=["api"]), "api": published(81), "db": POSTGRES},
            "db api frontend",
            "api",
            81,
        ),
        (
            {"nginx": published(80, depends_on=["app"]), "app": {"build": "."}, "db": POSTGRES},
            "db app nginx",
            "nginx",
            80,
        ),
        (
            {
                "adminer": {"image": "adminer", "ports": ["8080:8080"]},
                "db-setup": {"image": "tool"},
                "db": POSTGRES | {"ports": ["5432:5432"]},
                "shop": {"image": "shop", "ports": ["9229:9229", "4000:4000"]},
            },
            "db shop",
            "shop",
            4000,
        ),
    ],
)
def test_every_server_and_worker_gets_a_role(written, tmp_path, services, roles, serving, port):
    printed = " ".join(written(services))
    system = find_system(str(tmp_path / "shop.py"))
    assert (" ".join(system.roles), system.serving, system.port) == (roles, serving, port)
    assert f"clients go to {serving}, which publishes a port" in printed
    assert ("no faults for" in printed) == (len(services) > len(system.roles))


@pytest.mark.parametrize(
    ("services", "nodes", "ports"),
    [
        (
            {"app1": APP | {"depends_on": ["db"]}, "app2": APP, "db": {"image": "redis:7"}},
            {"db": "db", "app1": "app1", "app2": "app2"},
            [6379, 9000],
        ),
        (
            {
                "my-api": APP | {"depends_on": {"migrate": DONE, "s3": {}}},
                "migrate": APP | {"depends_on": ["pg-a"]},
                **{name: {"image": "pg", "expose": [1]} for name in ("pg-a", "pg-b")},
                "s3": {"image": "s3", "expose": [2]},
                "grafana": {"image": "grafana", "depends_on": ["my-api"]},
            },
            {"pg1": "pg-a", "pg2": "pg-b", "s": "s3", "my_api": "my-api"},
            [1, 2, 9000],
        ),
        (
            {"client": APP | {"depends_on": ["import"]}, "import": {"image": "x", "expose": [3]}},
            {"import_nodes": "import", "client_nodes": "client"},
            [3, 9000],
        ),
    ],
)
def test_a_service_and_what_it_depends_on_are_roles(written, tmp_path, services, nodes, ports):
    assert "--services" not in written(services)
    spec = resolve({"system": "./shop.py", "compose": "compose.yaml"})
    assert [*zip(spec.node_names, spec.services, strict=True)] == [*nodes.items()]
    assert [each.port for each in find_system(spec.system).classes.values()] == ports


def test_a_port_that_nothing_tells_is_taken_from_the_name_or_asked_for(written, tmp_path):
    built = {name: {"image": f"our-{len(name)}"} for name in ("postgres", "db")}
    written({"app": APP | {"depends_on": [*built]}, **built})
    source = (tmp_path / "shop.py").read_text()
    assert "postgres = Role(port=5432)\n" in source
    assert "db = Role()  # if it listens, add its port=\n" in source
    assert "app = Role()\n" in source


def test_a_tool_beside_a_database_is_no_application(written):
    database = {"image": "db", "volumes": ["data:/data"]}
    assert "--services" in written({"ui": {"image": "ui", "depends_on": ["db"]}, "db": database})


@pytest.mark.integration
def test_the_nightly_suite_of_an_application_has_its_roles(written, tmp_path):
    written({"app": APP | {"depends_on": ["db"], "scale": 2}, "db": {"image": "postgres"}})
    write_job("gitlab", "shop", tmp_path, compose=[tmp_path / "compose.yaml"])
    cells = read_suite(tmp_path / "shop-nightly.yaml").cells
    assert {cell.spec.node_names for cell in cells} == {("db", "app1", "app2")}
    assert cells[0].spec.name == "shop-client-partition-docker", "the file has the replicas"
