"""What a hunt leaves out because the system's file does not promise it. Explicit flags win."""

from collections.abc import Callable, Iterator, Sequence
from typing import Any

from labrys.checkers.fault_kinds import PASSING_FAILURES
from labrys.control.errors import UsageError
from labrys.control.hunt.strategies.subject import (
    only_by_name,
    users_kinds,
    wanted_kinds,
)
from labrys.control.nemesis.nemesis import possible
from labrys.control.nemesis.registry import packages_for
from labrys.control.scenario.scenario import Scenario
from labrys.control.spec.spec import Spec
from labrys.control.systems.process_system import ProcessSystem
from labrys.control.systems.roles.stack import Stack
from labrys.control.systems.stale_reads import asks_too_much, is_eventual
from labrys.control.systems.user_code.file_names import is_file
from labrys.workloads.builtin.set import Level
from labrys.workloads.workload import Workload


def levels(system: type[ProcessSystem], workload: Workload[Any]) -> tuple[str | None]:
    """Return the level at which a hunt checks the reads of a workload; None is its default."""
    return (Level.EVENTUAL.value if is_eventual(system, workload) else None,)


def promised(
    system: type[ProcessSystem], workloads: Sequence[Workload[Any]], say: Callable[[str], None]
) -> Sequence[Workload[Any]]:
    """Return the workloads that ask no more of reads than the system promises; all if none does."""
    kept = [each for each in workloads if not asks_too_much(system, each)] or workloads
    if others := ", ".join(each.name for each in workloads if each not in kept):
        say(f"left out {others}: {system.__name__} has allows_stale_reads")
    return kept


def lines(spec: Spec, *, chooses_faults: bool) -> list[str]:
    """Return the lines that say which faults and checks the seeds of a swarm go without.

    Raises UsageError if no fault is left to choose.
    """
    system, packages = Scenario(spec).deployed_system, packages_for(spec.system)
    name, found = system.__name__, []
    if system.allows_stale_reads and "level" not in spec.workload_options:
        found.append(
            f"{name} sets allows_stale_reads, so workloads that support level=eventual do not "
            "check for stale reads"
        )
    promises_power = system.survives_faults is None or "power" in system.survives_faults
    if chooses_faults and promises_power and is_file(spec.system):
        _, obstacles = possible(["power"], spec.env, spec.system, system)
        found += [f"power failures are not tested: {why}" for why in obstacles.values()]
    found += _own_fault_lines(spec, system) if chooses_faults else ()
    found += _spared_lines(system)
    if system.survives_faults is None or not chooses_faults:
        return found
    wanted = dict.fromkeys([*wanted_kinds(spec), *users_kinds(spec)])
    kinds = [kind for kind in wanted if packages[kind].refusal(system, {}) is None]
    own = [kind for kind in users_kinds(spec) if kind not in only_by_name(spec)]
    if all(
        packages[kind].nodes_min > spec.nodes
        for kind in possible([*PASSING_FAILURES, *own], spec.env, spec.system, system)[0]
    ):
        raise UsageError(
            f"{name}: survives_faults has no fault that a hunt can inject here; add one, such as "
            "kill, or give --faults"
        )
    if others := ", ".join(kind for kind in kinds if not packages[kind].is_survived_by(system)):
        found.append(
            f"left out the faults {others}, because {name}.survives_faults does not list them"
        )
    return found


def _own_fault_lines(spec: Spec, system: type[ProcessSystem]) -> Iterator[str]:
    """Yield a line about the user's faults that a hunt injects only by name."""
    kinds, listed = only_by_name(spec), system.survives_faults or ()
    if impossible := ", ".join(kind for kind in kinds if kind in listed):
        yield f"left out {impossible}, because run, upload and pid do not work in these containers"
    own = ",".join(kind for kind in kinds if kind not in listed)
    if own and system.survives_faults is None:
        yield (
            "left out those of your faults that the system does not say it survives; to inject "
            f"them, list them in survives_faults, or pass --faults {own}"
        )


def _spared_lines(system: type[ProcessSystem]) -> Iterator[str]:
    """Yield a line for each role that gets only some kinds of faults."""
    if not issubclass(system, Stack):
        return
    for name, role in system.roles.items():
        own = None if name == system.serving else system.classes[name].survives_faults
        if role.faults is not None or own is not None:
            kinds = ", ".join((own or ()) if role.faults is None else role.faults)
            source = f"{system.classes[name].__name__}.survives_faults"
            source = source if role.faults is None else "Role(faults=...)"
            yield f"{name} gets {f'only {kinds}' if kinds else 'no faults'}, because of {source}"
