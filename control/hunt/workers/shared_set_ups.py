"""Gives the seeds of an application or a single server one set-up, which becomes a snapshot.

The seeds of a cluster keep their own, because that decides who leads first. So do those of programs
on the Python guest, which has no snapshots and usually starts at once. A system that reads its
`seed` may build another set-up from each one, so it shares none either.
"""

from typing import Final

from msgspec.structs import replace

from labrys.control.scenario.scenario import Scenario
from labrys.control.sim.native import requirements
from labrys.control.spec.spec import Spec
from labrys.control.systems.roles.stack import Stack
from labrys.control.systems.user_code.own_code import reads_attribute
from labrys.control.systems.user_code.start_command import starts_only_python

_SEEDS: Final = 20
"""This many seeds in a row have one set-up. Another one has other clocks, cores and hash seeds."""


def with_shared_set_up(spec: Spec) -> Spec:
    """Return the test of a seed with the set-up of its neighbours, if that saves time."""
    scenario = Scenario(spec)
    backend, system = scenario.backend, scenario.system
    is_of_programs = backend.is_simulated and backend.runs_programs and backend.has_network
    is_cluster = spec.nodes > 1 and not scenario.is_application
    if spec.setup_seed is not None or is_cluster or not is_of_programs:
        return spec
    if requirements.obstacle() is not None or reads_attribute(system, "seed"):
        return spec
    # A one-off job, such as a migration, costs more than the Python guest saves.
    has_job = issubclass(system, Stack) and any(role.once for role in system.roles.values())
    is_native = spec.native or backend.simulates_containers
    if not is_native and starts_only_python(system, spec.system_options, spec.node_names):
        if not has_job:
            return spec
        spec = replace(spec, native=True)
    return replace(spec, setup_seed=max(0, ((spec.seed or 0) - 1) // _SEEDS * _SEEDS + 1))
