"""Short simulated runs that show which files the tests of a suite use.

Only the simulator is used, because its nodes cannot change the files of this machine. Containers
are never started: they may be in use, and their programs come with their images.
"""

from collections.abc import Iterator, Sequence
from functools import partial
from pathlib import Path
from typing import Final

import msgspec

from labrys.checkers.verdict import Verdict
from labrys.control.base.terminal import status
from labrys.control.cli.new.ci.opened import watch
from labrys.control.cli.new.ci.variables import variables_read
from labrys.control.environments.backends import SIM
from labrys.control.errors import LabrysError
from labrys.control.hunt.dask.rehearsal import rehearse
from labrys.control.hunt.search.first_run import first_spec
from labrys.control.scenario.resolve import fetch_for
from labrys.control.scenario.scenario import Scenario
from labrys.control.spec.spec import Spec
from labrys.control.systems.user_code.file_names import is_file, short_name
from labrys.control.systems.user_code.own_file import in_words
from labrys.workloads.registry import WORKLOADS

_WITHIN_S: Final = 120.0
"""A run must have time to compile the simulator, and to migrate a large application's database."""
_RUNS_MAX: Final = 6
_REASON_MAX: Final = 300


class Trial(msgspec.Struct, frozen=True):
    """What the runs have shown."""

    files: set[Path]
    """The real paths of the files that they opened or executed."""
    doubts: Sequence[str]
    """Why some files may be missing."""
    failed: Sequence[Spec] = ()
    """The tests that should have run, but did not work."""
    variables: set[str] = set()
    """The names of the environment variables that they read."""


def try_out(specs: Sequence[Spec]) -> Trial:
    """Run each of the user's systems among these tests once, without faults."""
    files: set[Path] = set()
    variables: set[str] = set()
    doubts, failed = [], []
    for number, spec in enumerate(_different(specs)):
        name = short_name(spec.system)
        if Scenario(spec).system.image is not None or spec.services:
            doubts.append(
                f"{name} runs in containers, so there was no trial run; the CI job may lack "
                "packages that the client loads indirectly, and programs that it starts"
            )
            continue
        with status(f"running {name} once to see what it needs"):
            is_due = number < _RUNS_MAX
            problem = _run(spec, files, variables) if is_due else "the suite has too many variants"
        if problem is not None:
            failed.append(spec)
            doubts.append(
                f"the CI job may lack packages and programs, because {name} did not complete a "
                f"trial run in the simulator: {problem.splitlines()[0][:_REASON_MAX]}"
            )
    return Trial(files, [*dict.fromkeys(doubts)], failed, variables)


def _different(specs: Sequence[Spec]) -> Iterator[Spec]:
    """Yield one test for each system, choice of options and workload of the user."""
    seen = []
    for spec in specs:
        variant = spec.system, spec.system_options, spec.workload in WORKLOADS or spec.workload
        if is_file(spec.system) and variant not in seen:
            seen.append(variant)
            yield spec


def _run(spec: Spec, files: set[Path], variables: set[str]) -> str | None:
    """Add the files and variables that a test uses. Return why it did not work, or None."""
    try:
        simulated = first_spec(msgspec.structs.replace(spec, env=SIM.env, seed=1), spec.nodes)
        fetch_for(simulated)  # The job downloads the same, so this is not watched.
        problem, read = watch(partial(_rehearsed, simulated), files, _WITHIN_S)
        variables |= read
        return problem
    except LabrysError as error:
        return str(error) or type(error).__name__
    except Exception as error:  # The user's code may raise anything; the job is still written.
        return in_words(error)


def _rehearsed(spec: Spec) -> tuple[str | None, set[str]]:
    with variables_read() as read:
        rehearsal = rehearse(spec)
    # A run that finds a bug has used the system, too.
    has_worked = Verdict(rehearsal.verdict) in (Verdict.VALID, Verdict.INVALID)
    problem = None if has_worked else rehearsal.why or rehearsal.verdict
    return problem, {*read, *rehearsal.variables}
