"""Workers in any position, roles that run once, spared roles, and clients inside the nodes."""

from types import SimpleNamespace

import pytest

from labrys.control.errors import UsageError
from labrys.control.hunt.swarm import vary
from labrys.control.nemesis.nemesis import build_packages, possible
from labrys.control.scenario.resolve import resolve
from labrys.control.scenario.scenario import Scenario
from labrys.control.scenario.timing import fault_options
from labrys.control.systems.hosting.system import host_of
from labrys.control.systems.registry import find_system

API, WORKER = "api = Role(command=['api'], port=80)", "worker = Role(command=['work'])"
TO_NODE = "def client(self, node, access): return Marked(self.url(node))"
TO_API = "def client(self, node, access): return Marked(self.url('api'))"
IN_NODE = "def client(self, node, access): return Marked(self.home(node))"
COMMAND = "def command(self, node): return ['app']"
BEFORE = """
class Marked:
    def __init__(self, place): pass
    @creates
    def make(self, key): pass
    @invariant
    def holds(self, key): assert key
class _Silent(ProcessSystem):
    port = None
    def command(self, node): return ['silent']
class _Fragile(ProcessSystem):
    survives_faults = ['pause']
    def command(self, node): return ['fragile']
"""


@pytest.fixture
def file_with(tmp_path):
    def write(*lines):
        body = "\n    ".join(lines)
        path = tmp_path / "shop.py"
        path.write_text(
            f"from labrys.system import *\n{BEFORE}\nclass Shop(ProcessSystem):\n    {body}\n"
        )
        return str(path)

    return write


@pytest.mark.parametrize(
    ("lines", "serving", "without_port"),
    [
        ([API, WORKER, TO_NODE], "api", ["worker"]),
        ([API, "other = Role(command=['x'])", TO_API], "api", ["other"]),
        (["api = Role()", "other = Role(command=['x'])", COMMAND, TO_NODE], "api", ["other"]),
        ([API, "front = Role(command=['x'])", TO_NODE], "front", []),
        ([API, WORKER, "port = 8000", TO_NODE], "worker", []),
        ([API, WORKER, "def install(self, node): pass", TO_API], "worker", ["worker"]),
        (["api = Role('redis')", "other = Role(command=['x'])", TO_API], "other", ["other"]),
        (["db = Role(command=['x'], port=1)", "api = Role(command=['x'])", TO_API], "api", []),
        (["quiet = Role(_Silent)", API, TO_NODE], "api", ["quiet"]),
        ([API, "seed_data = Role(command=['x'], once=True)", TO_NODE], "api", []),
    ],
)
def test_the_serving_role_and_the_workers(file_with, lines, serving, without_port):
    system = find_system(file_with(*lines))
    assert (system.serving, system.without_port) == (serving, without_port)


@pytest.mark.parametrize(
    ("lines", "problem"),
    [
        (["job = Role(command=['x'], once=True)"], "one has to serve"),
        (["job = Role(command=['x'], once=True, port=1)", API], "remove `port`"),
        (["fake = Role(command=['x'], faults='kill')", API], "faults must be a list"),
        (["fake = Role(command=['x'], faults=['kil'])", API], "role fake: faults"),
    ],
)
def test_a_mistake_in_such_a_role_is_refused(file_with, lines, problem):
    with pytest.raises(UsageError, match=problem):
        resolve({"system": file_with(*lines, TO_NODE)})


SPARED = (
    "fake = Role(command=['x'], port=1, faults=['answers'])",
    "fragile = Role(_Fragile)",
    "job = Role(command=['x'], once=True)",
    API,
    TO_NODE,
)


def hit_by(system, faults):
    spec = resolve({"system": system, "faults": faults})
    env = SimpleNamespace(name="netns", nodes=spec.node_names)
    (package,) = build_packages(fault_options(spec), env, find_system(system)(env))
    return {node for turn in range(40) for node in package.plan(turn, "seed")["nodes"]}


@pytest.mark.parametrize(
    ("faults", "nodes"),
    [
        (["kill"], {"api"}),
        (["restart"], {"api"}),
        (["pause"], {"api", "fragile"}),
        ({"kill": {"targets": ["fake"]}}, {"fake"}),
    ],
)
def test_a_role_is_spared_unless_it_is_named(file_with, faults, nodes):
    assert hit_by(file_with(*SPARED), faults) == nodes


def test_a_role_that_runs_once_cannot_be_named(file_with):
    with pytest.raises(UsageError, match="job runs only once"):
        resolve({"system": file_with(*SPARED), "faults": {"kill": {"targets": ["job"]}}})


def test_a_fault_is_left_out_only_if_all_roles_are_spared(file_with):
    system = file_with(*SPARED[:3], "api = Role(command=['x'], port=1, faults=['kill'])", TO_NODE)
    assert possible(["kill", "answers", "clock"], "sim", system)[0] == ["kill", "answers"]


@pytest.mark.usefixtures("assumed_kernel")
def test_no_seed_of_a_hunt_hits_a_spared_role(file_with):
    system = file_with(*SPARED)
    spec = resolve({"system": system, "env": "sim"})
    drawn = {
        (kind, tuple(options.get("targets", ())))
        for seed in range(1, 30)
        for kind, options in vary(spec, seed, ()).faults.items()
    }
    hit = {
        (kind, node)
        for kind, targets in drawn
        if kind in ("kill", "pause", "restart")
        for node in hit_by(system, {kind: {"targets": [*targets]} if targets else {}})
    }
    assert hit == {("kill", "api"), ("restart", "api"), ("pause", "api"), ("pause", "fragile")}
    named = {(kind, target) for kind, targets in drawn for target in targets}
    spared = {(kind, target) for kind, target in named if target in ("fake", "fragile", "job")}
    assert spared <= {("answers", "fake"), ("pause", "fragile")}


@pytest.mark.parametrize(
    ("lines", "nodes"),
    [([IN_NODE], ("n1",)), ([API, "app = Role(count=2)", IN_NODE], ("app1", "app2"))],
)
def test_a_marked_client_without_a_command_runs_in_the_nodes(file_with, lines, nodes):
    scenario = Scenario(resolve({"system": file_with(*lines)}))
    assert host_of(scenario.system) is not None
    assert (scenario.client_nodes, scenario.spec.env) == (nodes, "netns")


@pytest.mark.parametrize(
    ("lines", "fields", "problem"),
    [
        ([TO_NODE], {}, "has no method command"),
        (["port = 1", IN_NODE], {}, "has no method command"),
        ([IN_NODE], {"env": "docker"}, "runs inside the nodes"),
        (["processes = 0", IN_NODE], {}, "processes must be a whole number"),
    ],
)
def test_what_cannot_run_in_the_nodes_is_refused(file_with, lines, fields, problem):
    with pytest.raises(UsageError, match=problem):
        resolve({"system": file_with(*lines), **fields})
