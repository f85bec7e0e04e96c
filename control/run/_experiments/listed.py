"""Turns a recorded run into a test whose steps can be changed one by one."""

from msgspec.structs import replace

from labrys.control.spec.spec import Spec
from labrys.control.store.plans import faults_in, operations_in, time_limit_of
from labrys.control.store.run_directory import RunDirectory


def with_listed_steps(run: RunDirectory) -> Spec:
    """Return the test that repeats a run, with its faults and operations as lists.

    In the simulation that is the same run, up to the final reads.
    """
    default = Spec()
    return replace(
        run.spec(),
        faults=[],
        fault_plan=faults_in(run),
        operations=operations_in(run),
        time_limit=time_limit_of(run),
        # Fields that have no effect on lists.
        fault_timing=default.fault_timing,
        fault_interval=default.fault_interval,
        fault_quiet=default.fault_quiet,
        faults_at_once=default.faults_at_once,
        fault_rounds=default.fault_rounds,
        pivots=default.pivots,
        moves=default.moves,
        rate=default.rate,
    )
