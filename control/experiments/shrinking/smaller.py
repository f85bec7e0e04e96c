"""Makes smaller tests from a test whose faults and operations are lists.

Each function returns another spec and runs nothing. The caller finds out whether it still fails,
and also refuses a spec that cannot run.
"""

import re
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from itertools import accumulate, pairwise
from typing import Any, Final

import msgspec

from labrys.control.experiments.listed import with_listed_steps
from labrys.control.experiments.times import HOLD_MIN_S as HOLD_MIN_S
from labrys.control.experiments.times import in_milliseconds as in_milliseconds
from labrys.control.experiments.times import moments as moments
from labrys.control.experiments.times import operations_of as operations_of
from labrys.control.experiments.times import since as since
from labrys.control.experiments.times import until as until
from labrys.control.experiments.times import without_span as without_span
from labrys.control.migrations.specs import migrated_pattern
from labrys.control.nemesis.events.events import WITHIN_MAX_S
from labrys.control.nemesis.events.watches import place_of_request
from labrys.control.nemesis.timing.planned_fault import PlannedFault
from labrys.control.scenario.scenario import Scenario
from labrys.control.spec.spec import Spec
from labrys.control.store.run_directory import RunDirectory
from labrys.workloads.planned_operation import PlannedOperation

_GAP_MAX_S: Final = 0.01
"""Between two operations, while a fault waits for the place that they lead to."""
_FACTORS_OF_DELAY: Final = (0.5, 4, 0.25, 0.75, 0.125)
_GONE: Final = object()


def explicit(run: RunDirectory) -> Spec:
    """Return the test that repeats a run, with its faults and operations as lists.

    In the simulation that is the same run, up to the final reads.
    """
    return with_listed_steps(run)


def with_faults(spec: Spec, faults: Sequence[PlannedFault]) -> Spec:
    """Return the test with these faults only."""
    return msgspec.structs.replace(spec, fault_plan=list(faults))


def with_operations(spec: Spec, operations: Sequence[PlannedOperation]) -> Spec:
    """Return the test with these operations only, and the workers that they need."""
    concurrency = max([spec.concurrency, *(each.worker + 1 for each in operations)])
    return msgspec.structs.replace(spec, operations=list(operations), concurrency=concurrency)


def of_key(spec: Spec, key: str) -> Spec:
    """Return the test with the operations on one key only."""
    return with_operations(spec, [each for each in operations_of(spec) if each.key == key])


# ---- Time ----------------------------------------------------------------------------------------


def shifted_in_requests(spec: Spec) -> Iterator[Spec]:
    """Yield tests whose faults fall at other moments of the requests that they interrupt, if any.

    A request that no longer queues behind others reaches each of its steps sooner, and one that
    has to open its connection first reaches them later.
    """
    places = {place_of_request(each.f, each.key) for each in operations_of(spec)}

    def shifted(fault: PlannedFault, factor: float) -> PlannedFault:
        plan = fault.plan or {}
        pattern = migrated_pattern(plan.get("matching") or "")
        meets_one = any(re.search(pattern, place) for place in places)
        if not (plan.get("after_s") and meets_one):
            return fault
        after_s = round(plan["after_s"] * factor, 6)
        return msgspec.structs.replace(fault, plan={**plan, "after_s": after_s})

    for factor in _FACTORS_OF_DELAY:
        if (faults := [shifted(fault, factor) for fault in spec.fault_plan]) != [*spec.fault_plan]:
            yield with_faults(spec, faults)


def lying_in_wait(spec: Spec, fault: PlannedFault) -> Spec:
    """Return the test in which only this fault waits for its event, from the beginning, and the
    operations follow each other closely: no outage holds them up any more."""
    operations = operations_of(spec)
    gaps = (min(b.at_s - a.at_s, _GAP_MAX_S) for a, b in pairwise(operations))
    times = [round(at_s, 6) for at_s in accumulate(gaps, initial=0.0)]
    end_s = round(times[-1] + _GAP_MAX_S, 3)
    plan = {**(fault.plan or {}), "within_s": min(end_s, WITHIN_MAX_S)}
    return msgspec.structs.replace(
        spec,
        fault_plan=[msgspec.structs.replace(fault, at_s=0.0, hold_s=end_s, plan=plan)],
        operations=[
            msgspec.structs.replace(each, at_s=at_s)
            for each, at_s in zip(operations, times, strict=True)
        ],
        time_limit=end_s,
    )


# ---- Nodes and workers ---------------------------------------------------------------------------


def by_mention(spec: Spec) -> list[str]:
    """Return the nodes, sorted by their number of operations and then of faults.

    With roles, those that serve clients, in their order.
    """
    if spec.roles:
        return [*Scenario(spec).client_nodes]
    count: Counter[str] = Counter()
    for each in operations_of(spec):
        count[spec.node_names[each.worker % spec.nodes]] += 1000
    for fault in spec.fault_plan:
        count.update(set(_named(fault.plan, spec.node_names)))
    return sorted(spec.node_names, key=lambda node: (-count[node], spec.node_names.index(node)))


def on_nodes(spec: Spec, kept: Sequence[str], *, is_one_worker_each: bool = False) -> Spec:
    """Return the test on these nodes, which are renamed to n1, n2, ... in this order.

    Operations on other nodes are left out, and faults without a target. There are as many workers
    as the operations need, or one for each node. With roles all nodes stay, with their names.
    """
    served = Scenario(spec).client_nodes
    names = dict(zip(kept, spec.node_names, strict=False))
    if spec.roles:
        names = {node: node for node in spec.node_names}
    ranks: dict[str, dict[int, int]] = {node: {} for node in kept}
    operations = []
    for each in operations_of(spec):
        node = served[each.worker % len(served)]
        if node in names:
            rank = ranks[node].setdefault(each.worker, len(ranks[node]))
            worker = kept.index(node) + (0 if is_one_worker_each else rank * len(kept))
            operations.append(msgspec.structs.replace(each, worker=worker))
    plans = [(fault, _plan_on(fault.plan, names, spec.node_names)) for fault in spec.fault_plan]
    return msgspec.structs.replace(
        spec,
        nodes=len(names),
        concurrency=max([each.worker + 1 for each in operations], default=1),
        operations=operations,
        fault_plan=[
            msgspec.structs.replace(fault, plan=plan) for fault, plan in plans if plan is not None
        ],
    )


def rotated(spec: Spec, by: int, from_s: float) -> Spec:
    """Return the test in which faults and operations from this time on go `by` nodes further."""
    nodes = spec.node_names
    names = {node: nodes[(place + by) % len(nodes)] for place, node in enumerate(nodes)}

    def moved(worker: int) -> int:
        return worker - worker % len(nodes) + (worker + by) % len(nodes)

    operations = [
        msgspec.structs.replace(each, worker=moved(each.worker)) if each.at_s >= from_s else each
        for each in operations_of(spec)
    ]
    return msgspec.structs.replace(
        with_operations(spec, operations),
        fault_plan=[
            msgspec.structs.replace(fault, plan=_renamed(fault.plan, names, nodes))
            if fault.at_s >= from_s
            else fault
            for fault in spec.fault_plan
        ],
    )


def sparing(spec: Spec) -> Iterator[Spec]:
    """Yield the tests in which one fault has one target less."""
    for place, fault in enumerate(spec.fault_plan):
        for node in dict.fromkeys(_named(fault.plan, spec.node_names)):
            names = {name: name for name in spec.node_names if name != node}
            plan = _plan_on(fault.plan, names, spec.node_names, substitute=False)
            if plan is not None and plan != fault.plan:
                faults = [*spec.fault_plan]
                faults[place] = msgspec.structs.replace(fault, plan=plan)
                yield with_faults(spec, faults)


def _plan_on(
    plan: Mapping[str, Any] | None,
    names: Mapping[str, str],
    nodes: Sequence[str],
    *,
    substitute: bool = True,
) -> dict[str, Any] | None:
    """Return a plan with renamed nodes; None when one of its parts has no nodes any more.

    If it names a single node that was removed, the first of the others may replace it.
    """
    renamed: dict[str, Any] = {}
    for field, value in (plan or {}).items():
        found = _renamed(value, names, nodes)
        if found is _GONE and isinstance(value, str) and substitute:
            found = next(iter(names.values()))
        if found is _GONE:
            return None
        renamed[field] = found
    if plan and "targets" in plan and len(renamed.get("nodes", ())) != len(plan.get("nodes", ())):
        renamed["targets"] = "named"  # for example, there may be no minority any more
    return renamed


def _renamed(value: Any, names: Mapping[str, str], nodes: Sequence[str]) -> Any:
    if isinstance(value, str):
        return names.get(value, _GONE) if value in nodes else value
    if isinstance(value, list):
        kept = [found for each in value if (found := _renamed(each, names, nodes)) is not _GONE]
        return kept if kept or not value else _GONE
    if isinstance(value, dict):
        pairs = {
            _renamed(key, names, nodes): _renamed(each, names, nodes) for key, each in value.items()
        }
        left = {key: each for key, each in pairs.items() if _GONE not in (key, each)}
        return left if left or not value else _GONE
    return value


def _named(value: Any, nodes: Sequence[str]) -> Iterator[str]:
    if isinstance(value, str):
        if value in nodes:
            yield value
    elif isinstance(value, list):
        for each in value:
            yield from _named(each, nodes)
    elif isinstance(value, dict):
        for key, each in value.items():
            yield from _named(key, nodes)
            yield from _named(each, nodes)


# ---- What else there is --------------------------------------------------------------------------


def with_equal_clients(spec: Spec) -> Iterator[Spec]:
    """Yield the tests in which no client is patient, or all are, so that workers can be merged."""
    if spec.patient_timeout is not None:
        for timeout_s in (spec.op_timeout, spec.patient_timeout):
            yield msgspec.structs.replace(spec, op_timeout=timeout_s, patient_timeout=None)


def plainer(spec: Spec) -> Iterator[Spec]:
    """Yield the tests with one option less, with a smaller preload, or without thread delays."""
    yield from with_equal_clients(spec)
    if spec.preload:
        yield from (msgspec.structs.replace(spec, preload=n) for n in (0, spec.preload // 2))
    # The variations of a race need the delays, and several roles would have to be set up again.
    if spec.stall_every and spec.fault_kinds and not spec.roles:
        yield msgspec.structs.replace(spec, stall_every=None, preempt_every=None, cores=None)
    for field in ("workload_options", "system_options"):
        options: dict[str, Any] = getattr(spec, field)
        for name in options:
            if (field, name, options[name]) == ("workload_options", "level", "eventual"):
                continue  # without it, a store that only lags would fail, too
            rest = {key: value for key, value in options.items() if key != name}
            yield msgspec.structs.replace(spec, **{field: rest})
