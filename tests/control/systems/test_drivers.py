"""The drivers of the built-in databases are an extra."""

import re
import subprocess
import sys
import tomllib
from pathlib import Path

import pytest

from labrys.control.systems.registry import SYSTEMS, required_drivers

PROJECT = tomllib.loads(Path(__file__).parents[3].joinpath("pyproject.toml").read_text())["project"]
DRIVERS = {re.split(r"\W", line)[0] for line in PROJECT["optional-dependencies"]["databases"]}
WITHOUT_DRIVERS = f"import sys; sys.modules.update(dict.fromkeys({[*DRIVERS, 'bson']}))\n"
COMMAND = "from labrys.control.cli.main import main; main()"
SHOP = """
from labrys.system import ProcessSystem, Role

class Shop(ProcessSystem):
    offers = frozenset({"get", "put"})
    db = Role("postgres")
    app = Role()
    def command(self, node): return ["true"]
    def client(self, node, access): return object()
"""


def without_drivers(code, *words, folder=None):
    command = [sys.executable, "-c", WITHOUT_DRIVERS + code, *words]
    return subprocess.run(command, capture_output=True, text=True, cwd=folder)


def test_the_extra_has_exactly_the_drivers():
    assert {driver for name in SYSTEMS for driver in required_drivers(name)} == DRIVERS
    assert DRIVERS.isdisjoint(re.split(r"\W", line)[0] for line in PROJECT["dependencies"])


def test_a_role_needs_the_driver_of_its_database(tmp_path):
    (file := tmp_path / "shop.py").write_text(SHOP)
    assert required_drivers(str(file)) == {"pg8000"}


@pytest.mark.integration
def test_every_system_loads_without_them_so_that_its_runs_can_be_checked():
    done = without_drivers("from labrys.control.systems.registry import SYSTEMS; dict(SYSTEMS)")
    assert done.returncode == 0, done.stderr


@pytest.mark.integration(needs="native")
@pytest.mark.parametrize(
    "words",
    [
        "test --system mongodb --env sim",
        "hunt --system mongodb --seeds 1",
        "suite labrys-nightly.yaml",
        "new --ci github",
    ],
)
def test_a_missing_driver_is_a_usage_error_with_the_command(tmp_path, words):
    (tmp_path / "labrys-nightly.yaml").write_text("include: [{system: mongodb, env: sim}]")
    done = without_drivers(COMMAND, *words.split(), folder=tmp_path)
    assert (done.returncode, "-m pip install pymongo" in done.stderr) == (2, True), done.stderr


@pytest.mark.integration
@pytest.mark.parametrize(("system", "is_needed"), [("postgres", True), ("etcd", False)])
def test_the_ci_job_installs_a_driver_where_it_is_needed(tmp_path, system, is_needed):
    (tmp_path / "labrys-nightly.yaml").write_text(f"include: [{{system: {system}, env: netns}}]")
    command = [sys.executable, "-c", COMMAND, "new", "--ci", "gitlab"]
    subprocess.run(command, cwd=tmp_path, check=True, capture_output=True)
    assert ("pg8000==" in (tmp_path / ".gitlab-ci.yml").read_text()) is is_needed
