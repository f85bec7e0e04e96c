"""Runs the commands of one labrys, today's or that of a commit, and counts their CPU time."""

import json
import math
import subprocess
import sys
from collections.abc import Callable, Iterator, Mapping, Sequence
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any, NamedTuple

import yaml
from benchmarks._measuring.commits import install_commit
from benchmarks._measuring.running import has_announced_finding, json_lines, run_until

from labrys.control.judging.failures.names import sentences_of
from labrys.control.store.results import decode_results


class Run(NamedTuple):
    """The outcome of one seed."""

    seed: int
    verdict: str
    failures: Sequence[str] = ()
    """The names of its failures, such as `linearizable:lost`."""
    why: str = ""
    path: Path | None = None
    """Where a hunt has stored it."""

    def spec(self) -> dict[str, Any]:
        """Return the test of a stored run."""
        assert self.path is not None
        return yaml.safe_load((self.path / "test.yaml").read_text())


class Shrunk(NamedTuple):
    """What is left of a finding. Both sizes are infinite if shrinking has stored no run."""

    faults: float
    operations: float
    cpu_s: float
    on_key: int | None = None
    """The operations on the failing key, if the finding is about one."""


class Hunt(NamedTuple):
    """The seeds that a hunt finished within its budget, and its CPU time."""

    runs: Sequence[Run]
    cpu_s: float
    finding: Run | None = None
    """The invalid run that counts as finding the bug, because it needs that bug."""
    shrunk: Shrunk | None = None


class Labrys(NamedTuple):
    """An installed labrys."""

    name: str = "now"
    python: Path = Path(sys.executable)
    without: str | None = None
    """The part of the hunt that is turned off; see the module `without`."""
    path: str | None = None
    """Where it looks for programs, instead of this process's PATH."""

    def test(self, spec: Mapping[str, Any]) -> Run:
        """Simulate one run."""
        with TemporaryDirectory(prefix="benchmark-") as folder:
            path = Path(folder, "spec.yaml")
            path.write_text(yaml.safe_dump({**spec, "env": "sim"}))
            command = self._command("test", str(path), "--runs-dir", folder)
            done = subprocess.run(command, capture_output=True, text=True, check=False)
        results = json.loads(done.stdout or "{}").get("results")
        if results is None:
            return Run(spec["seed"], "error", (), done.stderr.strip())
        failures = (
            [*sentences_of(decode_results(json.dumps(results)))]
            if results["verdict"] == "invalid"
            else []
        )
        return Run(spec["seed"], results["verdict"], failures, "; ".join(results["errors"]))

    def hunt(
        self,
        words: Sequence[str],
        seed: int,
        budget_s: float,
        runs_dir: Path,
        *,
        is_endless: bool,
        wants_cause: bool = False,
        watch: Callable[[float], None] = lambda cpu_s: None,
    ) -> Hunt:
        """Hunt until labrys stops, the budget is used up or, unless `is_endless`, a seed fails.

        Until then, `watch` gets the CPU time so far, several times a second. A hunt that prints a
        finding before it has run that seed a second time is charged only until then. Unless the
        caller `wants_cause`, it is stopped there; other commits might lose their finding that way.
        """
        command = self._command("hunt", "--seed", str(seed), "--jobs", "1")
        command += ["--runs-dir", str(runs_dir), *words, *(["--findings", "0"] * is_endless)]

        announced_s: float | None = None
        stops_at_finding = self.python == Path(sys.executable) and not (wants_cause or is_endless)

        def is_over(printed: str, cpu_s: float) -> bool:
            nonlocal announced_s
            watch(cpu_s)
            if announced_s is None and has_announced_finding(Path(folder)):
                announced_s = cpu_s
            has_failed = any(run.verdict == "invalid" for run in _runs(printed))
            is_due = cpu_s >= budget_s if announced_s is None else stops_at_finding
            return is_due or (has_failed and not is_endless)

        with TemporaryDirectory(prefix="benchmark-") as folder:
            ended = run_until(is_over, command, Path(folder))
        runs = _runs(ended.in_time if announced_s is None else ended.printed)
        if not runs and not ended.was_stopped:
            runs = [Run(seed, "error", (), ended.errors.strip())]
        return Hunt(runs, announced_s or ended.cpu_s)

    def shrink(self, run: Path, budget_s: float, folder: Path) -> Shrunk:
        """Shrink a run. When it is stopped at the budget, labrys keeps the smallest test so far."""
        command = self._command("shrink", str(run), "--jobs", "1", "--runs-dir", str(folder))
        command += ["--time", "3600"]  # On a busy machine its own limit would come first.
        ended = run_until(lambda _, cpu_s: cpu_s >= budget_s, command, folder)
        sizes = [line["after"] for line in json_lines(ended.printed) if "after" in line]
        if not sizes:
            return Shrunk(math.inf, math.inf, ended.cpu_s)
        size = sizes[-1]
        return Shrunk(size["faults"], size["operations"], ended.cpu_s, size.get("on_key"))

    def _command(self, command: str, *words: str) -> list[str]:
        module = ["benchmarks._measuring.without", self.without] if self.without else ["labrys"]
        before = ["env", f"PATH={self.path}"] if self.path else []
        return [*before, str(self.python), "-m", *module, command, "--json", *words]


def continued(hunt: Callable[[int, float], Hunt], seed: int, budget_s: float) -> Iterator[Hunt]:
    """Yield hunts until the budget is used up, each from the seed after the last one.

    `hunt` gets a first seed and a budget. The CPU time of each includes that of the earlier ones.
    """
    cpu_s = 0.0
    while cpu_s < budget_s:
        last = hunt(seed, budget_s - cpu_s)
        cpu_s += last.cpu_s
        yield last._replace(cpu_s=cpu_s)
        if all(run.verdict == "error" for run in last.runs):
            return
        seed = max(run.seed for run in last.runs) + 1


def rigs(before: str | None, folder: Path, without: Sequence[str] = ()) -> list[Labrys]:
    """Return today's labrys, preceded by the versions that it is compared with.

    These are the labrys of a commit, which is installed in `folder`, and one without each part.
    """
    earlier = [Labrys(before, install_commit(before, folder))] if before else []
    return [*earlier, *(Labrys(f"no-{part}", without=part) for part in without), Labrys()]


def _runs(printed: str) -> list[Run]:
    return [
        Run(one["seed"], one["verdict"], [*one.get("failures", ())], one["why"], _path(one["path"]))
        for one in json_lines(printed)
        if "seed" in one and "verdict" in one
    ]


def _path(text: str | None) -> Path | None:
    return Path(text) if text else None
