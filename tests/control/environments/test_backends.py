"""One table describes the backends, and nothing else compares their names."""

import ast
import re
from pathlib import Path
from pkgutil import resolve_name

import pytest

from labrys.control.environments import backends as table
from labrys.control.nemesis.events.events import EVENTS
from labrys.control.nemesis.registry import PACKAGES
from labrys.control.scenario.scenario import Scenario
from labrys.control.spec.spec import Spec

CONTROL = Path(table.__file__).parents[1]
NAMES = {backend.env for backend in table.BACKENDS}
NOT_ABOUT_A_BACKEND = {
    "spec/compose/supported.py": "the driver of a volume",
    "cli/new/ci/origins.py": "the scheme of a URL",
    "environments/docker/containers/isolation.py": "the driver of a volume",
    "migrations/specs.py": "the name as earlier releases stored it",
    "systems/user_code/own_file.py": "validates only_env",
}
WITH_IMAGE = """
from labrys.system import ProcessSystem
class Db(ProcessSystem):
    image = "db"
    def client(self, node, access): ...
"""


def compares_a_name(text):
    def is_name(node):
        if isinstance(node, ast.Tuple | ast.List | ast.Set):
            return any(map(is_name, node.elts))
        if isinstance(node, ast.Attribute):  # such as SIM.env
            return node.attr == "env" and getattr(node.value, "id", "").isupper()
        return isinstance(node, ast.Constant) and node.value in NAMES

    return any(
        isinstance(node, ast.Compare) and any(map(is_name, (node.left, *node.comparators)))
        for node in ast.walk(ast.parse(text))
    )


@pytest.mark.parametrize(
    ("code", "is_found"),
    [
        ('spec.env == "sim"', True),
        ('env.name not in ("netns", other)', True),
        ("spec.env != SIM.env", True),
        ('which("docker") is None', False),
        ("backend_of(spec.env).is_simulated", False),
    ],
)
def test_a_comparison_with_a_name_is_recognized(code, is_found):
    assert compares_a_name(code) is is_found


def test_no_module_compares_the_name_of_an_environment():
    may_name_one = re.compile(rf"""["']({"|".join(NAMES)})["']|[A-Z]\.env""")
    found = {
        str(path.relative_to(CONTROL))
        for path in CONTROL.rglob("*.py")
        if may_name_one.search(text := path.read_text()) and compares_a_name(text)
    }
    # `placement` turns the flags into the environment, before there is a backend.
    assert found == {*NOT_ABOUT_A_BACKEND, "scenario/placement.py"}


def test_every_backend_is_chosen_by_an_environment_and_a_system(tmp_path):
    (tmp_path / "db.py").write_text(WITH_IMAGE)
    chosen = {
        ("netns", "raftkv"): "netns",
        ("docker", "raftkv"): "docker",
        ("docker", str(tmp_path / "db.py")): "image",
        ("containers", str(tmp_path / "db.py")): "compose",
        ("attached", "etcd"): "attach",
        ("ssh", "raftkv"): "ssh",
        ("local", "maelstrom"): "local",
        ("sim", "raftkv"): "sim-raftkv",
        ("sim", "etcd"): "sim-programs",
        ("sim", "maelstrom"): "sim-maelstrom",
    }
    assert chosen == {
        (env, system): Scenario(Spec(env=env, system=system)).backend.name for env, system in chosen
    }
    containers = Scenario(Spec(env="sim", compose="compose.yaml")).backend.name
    assert [*chosen.values(), containers] == [backend.name for backend in table.BACKENDS]


def test_the_table_names_only_things_that_exist():
    for backend in table.BACKENDS:
        for name in filter(None, (backend.environment_class, backend.probe)):
            assert callable(resolve_name(name))
        assert {*backend.refused_faults} <= {*PACKAGES}
        assert {*backend.refused_events} <= {*EVENTS}


@pytest.mark.parametrize("env", ["auto", "of-a-later-release", None])
def test_an_unknown_environment_is_taken_for_real_machines(env):
    backend = table.backend_of(env)
    assert not any((backend.is_simulated, backend.shares_files, backend.can_draw_messages))
