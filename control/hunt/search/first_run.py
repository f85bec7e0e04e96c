"""The first run of a hunt: a few operations without faults, so that no seed is spent on a system
that does not work at all.

It is a round without a fault. That ends as soon as ten operations and one of each kind have
succeeded, and waits as long as any round for a system that is slow to begin.
"""

from collections.abc import Mapping
from typing import Any, Final

import msgspec

from labrys.checkers.run.stats import Stats
from labrys.checkers.verdict import Cause, CheckResult
from labrys.control.scenario.resolve import resolve
from labrys.control.spec.spec import Spec

FIRST_RUN: Final = -1
"""What stands for it among the seeds that a pool runs. No seed is negative."""
_RATE: Final = 20.0
_TIME_LIMIT_S: Final = 600.0
_OF_FAULTS: Final = ("fault", "pivots", "moves")
"""How the names of the fields begin that say which faults there are, and when."""
_OF_LONG_RUNS: Final = frozenset(
    {"availability", "max-messages-per-op", "stable_median_ms", "stable_max_ms"}
)
"""Limits on averages, which a correct system may exceed in a few operations."""


def first_spec(spec: Spec, nodes: int) -> Spec:
    """Return the first run of a hunt for this test, on at most `nodes` nodes."""
    fields = _without_limits(msgspec.to_builtins(spec))
    fields = {name: value for name, value in fields.items() if not name.startswith(_OF_FAULTS)}
    for name in ("system_options", "workload_options"):
        fields[name] = _without_limits(fields[name])
    sizes = {"nodes": min(spec.nodes, nodes), "rate": min(spec.ops_per_s, _RATE), "preload": 0}
    fields["regression"] &= spec.moves is None
    return resolve(fields | sizes | {"faults": [], "fault_rounds": 1, "time_limit": _TIME_LIMIT_S})


def does_not_serve(unknown: Mapping[str, CheckResult]) -> bool:
    """Whether these checks show a flood, or an operation that always fails without a fault."""
    never_works = Stats.name in unknown and unknown[Stats.name].cause is Cause.NOT_SERVING
    return never_works or any(check.cause is Cause.FLOOD for check in unknown.values())


def _without_limits(fields: Mapping[str, Any]) -> dict[str, Any]:
    return {name: value for name, value in fields.items() if name not in _OF_LONG_RUNS}
