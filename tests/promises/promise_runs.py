"""Runs labrys on the services in `services/`, as a user does."""

import json
import subprocess
import sys
from pathlib import Path
from typing import Any, NamedTuple

from benchmarks.services import FOLDER
from tests import needs
from tests.control.systems.needs import needs_package_of
from tests.fork_server import MAY_BE_FORKED
from tests.whole_runs import labrys

_WITHOUT_SEARCH = f"""{MAY_BE_FORKED}
from labrys.control.cli.main import main
from labrys.control.experiments.regression import regression_search
regression_search.searched_around = lambda exact, *more: exact
main()
"""


class Run(NamedTuple):
    path: Path
    verdict: str
    output: str
    """What the terminal showed."""


def needs_simulation_of(service: str) -> None:
    """Skip the test if this machine cannot simulate the service."""
    needs.require("native" if service == "wallet" else "simulator")
    if service == "wallet":
        needs_package_of("postgres")
        needs_package_of("redis")


def run_service(
    folder: Path, service: str, bug: str, *, searches: bool = False, **fields: Any
) -> Run:
    """Run `labrys test` with these fields of a spec, by default in the simulation.

    A regression test plays only its exact steps, unless it `searches`.
    """
    system = {"system": str(FOLDER / f"{service}.py"), "system_options": {"bug": bug}}
    spec = {"env": "sim", "seed": 1, **system, **fields}
    if spec["env"] == "sim":
        needs_simulation_of(service)
    (folder / "spec.yaml").write_text(json.dumps(spec))
    words = (str(folder / "spec.yaml"), "--runs-dir", str(folder / "runs"))
    if spec.get("regression") and not searches:
        command = [sys.executable, "-c", _WITHOUT_SEARCH, "test", *words]
        done = subprocess.run(command, capture_output=True, text=True, timeout=280)
    else:
        done = labrys("test", *words)
    path, output = (folder / "runs" / "latest").resolve(), done.stdout + done.stderr
    assert (path / "results.json").exists(), output
    return Run(path, json.loads((path / "results.json").read_text())["verdict"], output)
