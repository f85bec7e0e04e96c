"""Undoes the faults of a user's own that a dead run left on hosts which outlive it."""

from collections.abc import Callable

from labrys.control.environments.base import Environment
from labrys.control.nemesis.ledger import in_force, read_ledger
from labrys.control.nemesis.registry import RESERVED
from labrys.control.scenario.scenario import Scenario
from labrys.control.scenario.stored import spec_of
from labrys.control.store.run_directory import RunDirectory
from labrys.control.systems.registry import faults_in_file_of
from labrys.control.systems.roles.stack import as_written


def undo_own(run: RunDirectory, env: Environment) -> Callable[[str], None]:
    """Return a function that undoes on a node what the ledger of `run` has in force.

    Only faults in the system's file need that: labrys' own end with the processes and rules that it
    removes anyway.
    """
    kinds = {event.kind for event in in_force(read_ledger(run.ledger))} - RESERVED
    if not kinds:
        return lambda node: None
    spec = spec_of(run)
    system = Scenario(spec).system_on(env)
    own = faults_in_file_of(spec.system)
    faults = [own[kind](as_written(system)) for kind in sorted(kinds & own.keys())]

    def undo(node: str) -> None:
        for fault in faults:
            fault.undo(node)

    return undo
