"""Runs the commands of one labrys, today's or that of a commit, and counts their CPU time."""

import json
import math
import subprocess
import sys
from collections.abc import Mapping, Sequence
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any, NamedTuple

import yaml
from benchmarks._measuring.commits import install_commit
from benchmarks._measuring.running import json_lines, run_until
from benchmarks.yardstick._stores import system, with_bug


class Seed(NamedTuple):
    """The outcome of one run."""

    seed: int
    verdict: str
    why: str
    """The kinds of its findings if it is invalid, else what labrys says."""
    run: Path | None = None
    """Where a hunt has stored an invalid seed."""


class Shrunk(NamedTuple):
    """What is left of a finding. Both sizes are infinite if shrinking has stored no run."""

    faults: float
    operations: float
    cpu_s: float


class Hunt(NamedTuple):
    """The seeds that a hunt finished, and what it cost."""

    seeds: list[Seed]
    cpu_s: float
    shrunk: Shrunk | None = None

    @property
    def is_found(self) -> bool:
        """Whether a seed was invalid. A run that ended with an error has found nothing."""
        return any(seed.verdict == "invalid" for seed in self.seeds)


class Labrys(NamedTuple):
    """An installed labrys."""

    name: str = "now"
    python: Path = Path(sys.executable)

    def test(self, store: str, spec: Mapping[str, Any], flaw: str | None = None) -> Seed:
        """Simulate one run, with this flaw or none, whatever the spec says."""
        spec = {**with_bug(store, spec, flaw), "env": "sim"}
        with TemporaryDirectory(prefix="yardstick-") as folder:
            path = Path(folder, "spec.yaml")
            path.write_text(yaml.safe_dump(spec))
            command = self._command("test", str(path), "--runs-dir", folder)
            done = subprocess.run(command, capture_output=True, text=True, check=False)
        results = json.loads(done.stdout or "{}").get("results")
        if results is None:
            sys.exit(f"labrys test of {store}: exit code {done.returncode}\n{done.stderr}")
        why = _kinds(results) if results["verdict"] == "invalid" else "; ".join(results["errors"])
        return Seed(spec["seed"], results["verdict"], why)

    def warm_up(self, store: str) -> None:
        """Let labrys and the store compile what they keep, so that no hunt pays for that."""
        run = self.test(store, {"time_limit": 1, "rate": 20, "seed": 1})
        if run.verdict == "error":
            sys.exit(f"{store} does not run with labrys {self.name}: {run.why}")

    def hunt(self, store: str, words: Sequence[str], budget_s: float, folder: Path) -> Hunt:
        """Hunt until labrys ends; with a budget, at most to the first invalid seed or its end."""
        command = self._command("hunt", "--system", system(store), "--jobs", "1")
        command += ["--runs-dir", str(folder), *words]

        def is_over(printed: str, cpu_s: float) -> bool:
            is_found = Hunt(_seeds(printed), cpu_s).is_found
            return cpu_s >= budget_s or (is_found and budget_s < math.inf)

        ended = run_until(is_over, command, folder)
        seeds = _seeds(ended.in_time)
        if not seeds and not ended.was_stopped:
            sys.exit(f"labrys hunt of {store} has finished no seed:\n{ended.errors}")
        return Hunt(seeds, ended.cpu_s)

    def shrink(self, run: Path, budget_s: float, folder: Path) -> Shrunk:
        """Shrink a run. When it is stopped at the budget, labrys keeps the smallest test so far."""
        command = self._command("shrink", str(run), "--jobs", "1", "--runs-dir", str(folder))
        command += ["--time", "3600"]  # On a busy machine its own limit would come first.
        ended = run_until(lambda _, cpu_s: cpu_s >= budget_s, command, folder)
        sizes = [line["after"] for line in json_lines(ended.printed) if "after" in line]
        if not sizes:
            return Shrunk(math.inf, math.inf, ended.cpu_s)
        return Shrunk(sizes[-1]["faults"], sizes[-1]["operations"], ended.cpu_s)

    def confirmed(self, store: str, seed: Seed) -> Seed:
        """Return the seed of a hunt; as a `false alarm` if it is invalid without the flaw too."""
        if seed.run is None:
            return seed
        without = self.test(store, yaml.safe_load((seed.run / "test.yaml").read_text()))
        return seed._replace(verdict="false alarm") if without.verdict == "invalid" else seed

    def _command(self, *words: str) -> list[str]:
        return [str(self.python), "-m", "labrys", *words, "--json"]


def of_commit(commit: str, folder: Path) -> Labrys:
    """Return the labrys of a commit, installed in an empty folder."""
    return Labrys(commit, install_commit(commit, folder))


def _seeds(printed: str) -> list[Seed]:
    return [_seed(line) for line in json_lines(printed) if "seed" in line and "verdict" in line]


def _seed(line: Mapping[str, Any]) -> Seed:
    if line["verdict"] != "invalid" or not line["path"]:
        return Seed(line["seed"], line["verdict"], line["why"])
    run = Path(line["path"])
    kinds = _kinds(json.loads((run / "results.json").read_text()))
    return Seed(line["seed"], "invalid", kinds, run)


def _kinds(results: Mapping[str, Any]) -> str:
    invalid = [one for one in results["checkers"].values() if one["verdict"] == "invalid"]
    return ", ".join(sorted({found["kind"] for one in invalid for found in one["findings"]}))
