"""Runs tests and hunts of one version of a program, with today's labrys or that of a commit."""

import json
import subprocess
import sys
from collections.abc import Mapping, Sequence
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any, NamedTuple

import yaml
from benchmarks._measuring.running import json_lines, run_until
from benchmarks.published._catalogue import DEBIAN

from labrys.control.judging._failures.names import sentences_of


class Target(NamedTuple):
    """A system file with one version of its program."""

    system: Path
    version: str

    @property
    def options(self) -> dict[str, str]:
        """The system options that select the version."""
        return {} if self.version == DEBIAN else {"version": self.version}


class Run(NamedTuple):
    """The outcome of one seed."""

    seed: int
    verdict: str
    failures: Sequence[str]
    """The names of its failures, such as `linearizable:lost`."""
    why: str
    path: Path | None = None
    """Where a hunt has stored it."""


class Hunt(NamedTuple):
    """The seeds that a hunt finished within its budget, and its CPU time."""

    runs: Sequence[Run]
    cpu_s: float


class Labrys(NamedTuple):
    """An installed labrys."""

    name: str = "now"
    python: Path = Path(sys.executable)

    def test(self, target: Target, spec: Mapping[str, Any]) -> Run:
        """Simulate one run of the target, whichever system and version the spec names."""
        options = {**spec.get("system_options", {})}
        options.pop("version", None)
        spec = {**spec, "env": "sim", "system": str(target.system)}
        spec["system_options"] = options | target.options
        with TemporaryDirectory(prefix="published-") as folder:
            path = Path(folder, "spec.yaml")
            path.write_text(yaml.safe_dump(spec))
            command = self._command("test", str(path), "--runs-dir", folder)
            done = subprocess.run(command, capture_output=True, text=True, check=False)
        results = json.loads(done.stdout or "{}").get("results")
        if results is None:
            return Run(spec["seed"], "error", (), done.stderr.strip())
        failures = [*sentences_of(results)] if results["verdict"] == "invalid" else []
        return Run(spec["seed"], results["verdict"], failures, "; ".join(results["errors"]))

    def warm_up(self, target: Target) -> Run:
        """Run a short test, so that no hunt pays for downloading packages or compiling a kernel."""
        return self.test(target, {"time_limit": 1, "rate": 20, "seed": 1, "native": True})

    def hunt(
        self, target: Target, seed: int, budget_s: float, runs_dir: Path, *, is_endless: bool
    ) -> Hunt:
        """Hunt until labrys stops, the budget is used up or, unless `is_endless`, a seed fails."""
        command = self._command("hunt", "--system", str(target.system), "--seed", str(seed))
        command += ["--jobs", "1", "--runs-dir", str(runs_dir)]
        # Without the quotes, labrys would read a version such as 1.2 as a number.
        command += [f'--system-option={key}="{value}"' for key, value in target.options.items()]
        command += ["--findings", "0", "--seeds", "100000"] if is_endless else []

        def is_over(printed: str, cpu_s: float) -> bool:
            has_failed = any(run.verdict == "invalid" for run in _runs(printed))
            return cpu_s >= budget_s or (has_failed and not is_endless)

        with TemporaryDirectory(prefix="published-") as folder:
            ended = run_until(is_over, command, Path(folder))
        runs = _runs(ended.in_time)
        if not runs and not ended.was_stopped:
            runs = [Run(seed, "error", (), ended.errors.strip())]
        return Hunt(runs, ended.cpu_s)

    def _command(self, *words: str) -> list[str]:
        return [str(self.python), "-m", "labrys", *words, "--json"]


def _runs(printed: str) -> list[Run]:
    return [
        Run(one["seed"], one["verdict"], [*one["failures"]], one["why"], _path(one["path"]))
        for one in json_lines(printed)
        if "seed" in one and "verdict" in one
    ]


def _path(text: str | None) -> Path | None:
    return Path(text) if text else None
