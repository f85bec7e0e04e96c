"""`labrys new` for an application: a client with marked methods."""

import json
from pathlib import Path

import pytest
from click.testing import CliRunner
from tests.whole_runs import WholeRun

from labrys.control.cli.main import cli
from labrys.control.cli.new.ci import job as new_ci
from labrys.control.cli.new.ci import suite as _nightly_suite
from labrys.control.cli.new.ci.trial import Trial
from labrys.control.environments.docker.containers import compose, from_image
from labrys.control.scenario.resolve import resolve
from labrys.control.suite.cells import read_suite

pytestmark = pytest.mark.integration

MARKED, KEY_VALUE = "shop-client", "register"
POSTGRES = {"image": "postgres:16"}
KEPT = POSTGRES | {"volumes": ["data:/data"]}
STACK = {"web": {"build": ".", "depends_on": ["db"]}, "db": POSTGRES}


@pytest.fixture
def new(tmp_path, monkeypatch):
    monkeypatch.setattr(compose, "command", lambda: None)
    monkeypatch.setattr(from_image, "ports", lambda image: [])
    monkeypatch.setattr(new_ci, "_is_built_here", lambda image: False)
    monkeypatch.setattr(new_ci, "try_out", lambda specs: Trial(set(), ()))
    monkeypatch.chdir(tmp_path)

    def run(*words, services=None):
        if services:
            Path("compose.yaml").write_text(json.dumps({"services": services}))
            words += ("--compose", "compose.yaml")
        return CliRunner().invoke(cli, ["new", "shop", *words], catch_exceptions=False).output

    return run


@pytest.mark.nightly_cases("services[2-689]-|services1[01]")
@pytest.mark.parametrize(
    ("services", "words", "workload"),
    [
        (STACK, [], MARKED),
        (STACK, ["--database"], KEY_VALUE),
        ({"web": {"build": "."}}, [], MARKED),
        ({"api": {"image": "acme/api:2", "scale": 2}}, [], MARKED),
        ({"main": POSTGRES}, [], KEY_VALUE),
        ({"db": KEPT, "ui": {"image": "adminer", "depends_on": ["db"]}}, [], KEY_VALUE),
        (
            {"db": KEPT, "api": {"image": "acme/api", "depends_on": ["db"]}},
            ["--database"],
            KEY_VALUE,
        ),
        ({"db": {"build": "."}}, [], KEY_VALUE),
        ({name: {"build": "."} for name in "abc"}, [], KEY_VALUE),
        ({name: {"build": "."} for name in "abc"}, ["--app"], MARKED),
        ({"main": {"image": "etcd"}}, ["--app"], MARKED),
        (
            {
                **{name: {"image": "acme/patroni:4", "depends_on": ["etcd"]} for name in "ab"},
                "etcd": {"image": "etcd"},
            },
            [],
            KEY_VALUE,
        ),
    ],
)
def test_a_compose_file_gets_the_client_that_suits_it(new, services, words, workload):
    said = new(*words, "--ci", "github", services=services)
    workloads = {cell.spec.workload for cell in read_suite(Path("shop-nightly.yaml")).cells}
    assert workloads == {workload}
    assert ("fill in    the TODOs in shop.py" in said) is (workload == MARKED)
    assert Path("shop.py").read_text().count("# TODO") == (3 if workload == MARKED else 0)
    assert ("instead, delete shop.py and run this command again with --" in said) is (not words)


@pytest.mark.parametrize(
    ("services", "roles"),
    [
        ({"db": KEPT, "api": {"image": "acme/api", "depends_on": ["db"]}}, ["db", "api"]),
        ({"db": KEPT, "api": {"build": "."}}, ["db", "api"]),
        (
            STACK | {"worker": {"build": ".", "command": "celery -b redis://"}},
            ["db", "worker", "web"],
        ),
        ({"web": {"build": "."}, "worker": {"build": "."}}, ["worker", "web"]),
    ],
)
def test_the_clients_go_to_the_application_and_not_to_its_database_or_worker(new, services, roles):
    new("--ci", "github", services=services)
    spec = read_suite(Path("shop-nightly.yaml")).cells[0].spec
    assert (spec.workload, [*spec.services], [*spec.roles]) == (MARKED, roles, roles)
    assert "6379" not in Path("shop.py").read_text()


@pytest.mark.integration(needs="simulator")
def test_a_service_that_listens_only_on_loopback_is_told_where_to_listen(new, tmp_path):
    new("--app")
    service = tmp_path / "shop_service.py"
    service.write_text(service.read_text().replace('("", 8000)', '("127.0.0.1", 8000)'))
    run = WholeRun(tmp_path, "--env", "sim", "--system", str(tmp_path / "shop.py"))
    assert "make sure that it listens on 0.0.0.0" in run.end()
    assert run.results()["verdict"] == "error"


@pytest.mark.integration(needs="simulator")
@pytest.mark.parametrize("verdict", ["invalid", "valid"])
def test_only_the_fixed_example_survives_power_failures_and_disk_faults(new, tmp_path, verdict):
    new("--app")
    service = tmp_path / "shop_service.py"
    if verdict == "valid":
        service.write_text(service.read_text().replace("db.commit()  # BUG", "# BUG"))
    faults = ("--faults", "power,disk", "--fault-rounds", "12", "--rate", "10", "--seed", "1")
    run = WholeRun(tmp_path, "--env", "sim", "--system", str(tmp_path / "shop.py"), *faults)
    output = run.end()
    assert run.results()["verdict"] == verdict, output


def test_an_image_can_be_an_application(new):
    assert "fill in" in new("--app", "--image", "acme/api:2")
    assert resolve({"system": "./shop.py"}).workload == MARKED


def test_the_nightly_suite_of_the_example_has_only_faults_that_one_node_can_have(new):
    new("--app", "--ci", "gitlab")
    specs = [cell.spec for cell in read_suite(Path("shop-nightly.yaml")).cells]
    assert {spec.workload for spec in specs} == {MARKED}
    assert {kind for spec in specs for kind in spec.faults} == {"kill", "pause", "power"}
    assert "myapp" not in "".join(path.read_text() for path in Path().glob("*.py")).lower()


def test_the_nightly_suite_does_not_depend_on_traffic_between_the_nodes_of_an_application(new):
    new("--app")
    system = Path("shop.py")
    without_data = system.read_text().replace("def data_dir", "def _unused")
    system.write_text(without_data.replace("only_nodes = 1", "only_nodes = 3"))
    Path("suite.yaml").write_text(_nightly_suite.text({"system": "./shop.py"}, {"env": "sim"}))
    *alone, together = (cell.spec for cell in read_suite(Path("suite.yaml")).cells)
    assert [spec.fault_kinds for spec in alone] == [("kill",), ("pause",)]
    assert together.faults == {"partition": {"optional": True}, "kill": {}, "pause": {}}
