"""The key `hunt` of a suite: last night's failures run first, and a hunt gets the spare time."""

import os
import shlex
import time
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from itertools import count
from pathlib import Path
from typing import Final

import msgspec
import yaml

from labrys.checkers.text import counted
from labrys.checkers.verdict import Verdict
from labrys.control.base.interruption import Interruption
from labrys.control.environments.backends import backend_of
from labrys.control.hunt.strategies.draw import LAP
from labrys.control.hunt.trial import Hunted
from labrys.control.judging.failures.causes import stored_causes
from labrys.control.judging.failures.names import named_reason
from labrys.control.scenario.stored import spec_of
from labrys.control.spec.project.secret_options import fields_without_secrets
from labrys.control.spec.spec import stream
from labrys.control.store.run_directory import REGRESSION, REPORT, RunDirectory, write_atomically
from labrys.control.suite.cells import Cell, Hunt, value_text
from labrys.control.suite.command import run_labrys
from labrys.control.suite.earlier import earlier_nights
from labrys.control.suite.plan import SEED_BELOW, Run
from labrys.control.suite.record import replay_command
from labrys.control.suite.summary import Result
from labrys.control.suite.trends.nights import AGAIN, Past
from labrys.control.systems.user_code.file_names import short_name

HUNT: Final = "hunt"
"""The name of the hunt among the tests of a suite."""
_REPEATED_MAX: Final = 3
"""The number of failed seeds of each test that the next night repeats."""
_FINDINGS_MAX: Final = 5
_SEEDS_MIN: Final = 5
"""A hunt that had time for fewer seeds does not fail just because all were inconclusive."""


class _Smallest(msgspec.Struct):
    why: str


class _Group(msgspec.Struct):
    name: str
    is_set_aside: bool
    smallest: _Smallest


class _End(msgspec.Struct):
    """The last line of `labrys hunt --json`."""

    hunt: Verdict
    done: int
    groups: list[_Group]


def last_failures(
    folder: Path, seed: int, renamed: Mapping[str, str], branch: str | None
) -> list[Past]:
    """Return the runs that found bugs in the last night before the suite with this `seed`.

    A killed night may not have repeated the failures of the night before it, so they count too.
    """
    failed: list[Past] = []
    for _, night in earlier_nights(folder, renamed, branch):
        if night.runs and night.seed != seed:
            invalid = (run for run in night.runs if run.verdict is Verdict.INVALID)
            failed += (r for r in invalid if not r.is_accepted and r.expect is not r.verdict)
            if night.has_ended:
                break
    return failed


def repeated_runs(cells: Sequence[Cell], failed: Sequence[Past]) -> list[Run]:
    """Return the runs that repeat failures of tests which draw their seeds."""
    return [
        Run(msgspec.structs.replace(cell, name=cell.name + AGAIN), number, seed)
        for cell in cells
        if cell.spec.seed is None
        for number, seed in enumerate(_seeds_of(cell.name, failed), start=1)
    ]


def _seeds_of(test: str, failed: Sequence[Past]) -> list[int]:
    seeds = (run.seed for run in failed if run.cell in (test, test + AGAIN))
    return [seed for seed in dict.fromkeys(seeds) if seed is not None][:_REPEATED_MAX]


class Hunting:
    """Runs `labrys hunt` for a suite, and turns what it prints into results."""

    def __init__(
        self, hunt: Hunt, folder: Path, runs_dir: Path, jobs: int, interruption: Interruption
    ) -> None:
        """Write the hunt's fields into `folder`, which belongs to the suite.

        Raises MachineError.
        """
        self._workload = hunt.workload or HUNT
        self._spec = hunt.spec
        self._folder = folder
        self._interruption = interruption
        self._numbers = count(1)
        file = folder / "hunt.yaml"
        fields = fields_without_secrets({"name": HUNT, **hunt.fields})
        write_atomically(file, yaml.safe_dump(fields).encode())
        self._words = [os.path.relpath(file), "--swarm", f"--runs-dir={runs_dir}"]
        if backend_of(hunt.spec.env).is_simulated:
            self._words.append(f"--jobs={jobs}")

    def repeat(self, failed: Sequence[Past]) -> Iterator[Result]:
        """Run the seeds again that failed in last night's hunt."""
        for seed in _seeds_of(HUNT, failed):
            yield from self._hunt(seed, "--seeds=1")

    def search(self, suite_seed: int, shard: int, seconds: float) -> Iterator[Result]:
        """Hunt new seeds for this long."""
        lap = stream(suite_seed, f"{HUNT}/{shard}").randrange(SEED_BELOW)
        return self._hunt(lap * LAP + 1, f"--time-budget={seconds:.0f}s")

    def _hunt(self, seed: int, limit: str) -> Iterator[Result]:
        if self._interruption.count:
            return
        words = [*self._words, f"--seed={seed}", limit, f"--findings={_FINDINGS_MAX}"]
        began_s = time.monotonic()
        printed = run_labrys(HUNT, words, self._interruption)
        seeds, end = [], None
        for line in printed.json.splitlines():
            with suppress(msgspec.DecodeError):
                seeds.append(msgspec.json.decode(line, type=Hunted))
            with suppress(msgspec.DecodeError):
                end = msgspec.json.decode(line, type=_End)
        groups = end.groups if end else []
        hidden = {each.name: each.smallest.why for each in groups if each.is_set_aside}
        whole = Result(
            cell=HUNT,
            number=0,
            env=self._spec.env,
            nodes=0,
            workload=self._workload,
            bug=self._spec.bug,
            faults=HUNT,
            seed=seed,
            verdict=Verdict.ERROR if end is None else end.hunt,
            why=printed.complaint if end is None else counted(end.done, "seed"),
            seconds=round(time.monotonic() - began_s, 3),
            rerun=shlex.join(["labrys", HUNT, *words]),
            system=short_name(self._spec.system),
            interrupted=self._interruption.count > 0,
            known_bugs=[*hidden],
            hidden=hidden,
            seeds=sum(each.verdict is Verdict.VALID for each in seeds),
        )
        kept = [each for each in seeds if each.is_finding or (each.is_suspect and each.path)]
        results = [self._of_seed(each, whole) for each in kept]
        if not results and end is not None and end.hunt is Verdict.UNKNOWN:
            why = f"none of {counted(end.done, 'seed')} was conclusive"
            whole = msgspec.structs.replace(whole, why=why)
            if end.done < _SEEDS_MIN:
                return
        for result in results or [whole]:
            yield msgspec.structs.replace(result, number=next(self._numbers))

    def _of_seed(self, hunted: Hunted, whole: Result) -> Result:
        result = msgspec.structs.replace(
            whole,
            seed=hunted.seed,
            verdict=hunted.verdict,
            why=hunted.why,
            seconds=0.0,
            seeds=1,
            rerun=hunted.rerun or whole.rerun,
            causes=named_reason(hunted.verdict, hunted.why),
        )
        if hunted.path is None:
            return result
        run = Path(hunted.path)
        spec, path = spec_of(RunDirectory(run)), os.path.relpath(run, self._folder.resolve())
        result = msgspec.structs.replace(
            result,
            nodes=spec.nodes,
            workload=spec.workload,
            faults=value_text("faults", [*spec.fault_kinds]),
            path=path,
            report=f"{path}/{REPORT}" if (run / REPORT).exists() else None,
        )
        if hunted.verdict is not Verdict.INVALID:
            return result
        causes = {n: it for n, it in stored_causes(run).items() if n not in hunted.accepted_as}
        has_test = (run / REGRESSION).exists()
        return msgspec.structs.replace(
            result,
            causes=causes,
            applied_faults=[*spec.fault_kinds],
            replay=replay_command(run, spec.env),
            remarks=[f"regression test: {path}/{REGRESSION}"] if has_test else [],
        )
