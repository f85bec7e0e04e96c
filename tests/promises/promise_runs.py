"""Runs labrys on the services in `services/`, as a user does."""

import json
from pathlib import Path
from typing import Any, NamedTuple

from benchmarks.services import FOLDER
from tests import needs
from tests.control.systems.needs import needs_package_of
from tests.whole_runs import labrys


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


def run_service(folder: Path, service: str, bug: str, **fields: Any) -> Run:
    """Run `labrys test` with these fields of a spec, by default in the simulation."""
    system = {"system": str(FOLDER / f"{service}.py"), "system_options": {"bug": bug}}
    spec = {"env": "sim", "seed": 1, **system, **fields}
    if spec["env"] == "sim":
        needs_simulation_of(service)
    (folder / "spec.yaml").write_text(json.dumps(spec))
    words = (str(folder / "spec.yaml"), "--runs-dir", str(folder / "runs"))
    done = labrys("test", *words, timeout_s=280)
    path, output = (folder / "runs" / "latest").resolve(), done.stdout + done.stderr
    assert (path / "results.json").exists(), output
    return Run(path, json.loads((path / "results.json").read_text())["verdict"], output)
