"""Tells the user when a finding concerns the object that a hunt has made unusually large."""

from collections.abc import Iterator

from labrys.control.judging.failures.names import failures_of
from labrys.control.scenario.stored import spec_of
from labrys.control.store.results import Results
from labrys.control.store.run_directory import RunDirectory


def growth_hints(run: RunDirectory, results: Results) -> Iterator[str]:
    """Yield a hint if the run has the option `grow_to`, and has failed on its largest object."""
    writes = spec_of(run).workload_options.get("grow_to")
    keys = (
        {finding.key for finding in failures_of(results).values() if finding.ops} if writes else ()
    )
    if not keys:
        return
    by_key = run.read_history().operations_by_key()
    if None in keys or max(by_key, key=lambda key: len(by_key[key])) in keys:
        yield (
            f"this seed gave one object up to {writes} writes (grow_to={writes}). If your test "
            "assumes small objects, pass --option grow_to=0, or state ops_per_key in Workload.of"
        )
