"""A worse store never gets a greener night: no broken limit becomes a kept one."""

import random

import msgspec
import pytest
from tests.control.suite.suite_command import Suite
from tests.control.suite.suite_summaries import result, summary
from tests.results import results_from

from labrys.checkers.checker import Evidence
from labrys.checkers.history import MAIN, Operation
from labrys.checkers.op import OpType
from labrys.checkers.run.facts.calm import FaultPeriods
from labrys.control.judging.judge import checkers_of
from labrys.control.nemesis.ledger import read_ledger
from labrys.control.scenario.scenario import Scenario
from labrys.control.scenario.stored import spec_of
from labrys.control.store.figures import figures_of
from labrys.control.store.run_directory import RunDirectory
from labrys.control.suite.trends.limits import LIMITS

pytestmark = pytest.mark.integration

SECOND_NS = 10**9
NIGHT = """
test: {env: sim, nodes: 3, rate: 20, time_limit: 20, workload: read-write}
include:
  - {name: calm}
  - name: faults
    fault_plan:
      - {at_s: 4, hold_s: 2, kind: kill, options: {targets: [leader]}}
      - {at_s: 12, hold_s: 1, kind: pause, options: {targets: [all]}}
"""


class Run:
    """A recorded run, whose figures can be taken again after a change to its operations."""

    def __init__(self, path):
        run = RunDirectory(path)
        self.results, history = run.results_json(), run.stored_history()
        self.phases, self.operations = history.phases, history.operations
        self.checkers = [
            it for it in checkers_of(Scenario(spec_of(run))) if it.name in ("availability", "perf")
        ]
        faults = self.results["checkers"]["availability"]["data"]["faults"]
        leaders = {each["id"]: each["leader"] for each in faults if "leader" in each}
        self.evidence = Evidence(read_ledger(run.ledger), leaders=leaders)
        self.periods = FaultPeriods(self.evidence.faults)

    def figures(self, operations):
        checks = {}
        for checker in self.checkers:
            measure = checker.measure(self.evidence, self.phases)
            for each in operations:
                measure.see(each, self.phases.of(each.call))
            checks[checker.name] = measure.result()
        return figures_of(results_from(self.results | {"checkers": checks}))

    def is_near_fault(self, operation):
        spans = zip(self.periods.starts_ns, self.periods.ends_ns, strict=True)
        at_ns = operation.invoke.time
        return any(a - 2 * SECOND_NS <= at_ns <= b + 2 * SECOND_NS for a, b in spans)


def ending_after(operation, took_ns):
    """Return a success that has taken at least this long, or the timeout that it became."""
    invoke, end = operation.invoke, operation.completion
    if took_ns >= 2 * SECOND_NS:
        end = msgspec.structs.replace(end, type=OpType.INFO, error="no-response")
    end_ns = max(end.time, invoke.time + min(took_ns, 2 * SECOND_NS))
    return Operation(invoke, msgspec.structs.replace(end, time=end_ns))


def worsened(run, operations, rng, *, spares_faults):
    """Slow some operations, turn some into timeouts, or lengthen an outage."""
    share, how = rng.choice([0.02, 0.2, 0.9]), rng.choice(["slower", "timeouts", "outage"])
    start_ns = rng.choice([*run.periods.starts_ns, *run.periods.ends_ns, 17 * SECOND_NS])
    end_ns = start_ns + rng.randrange(5 * SECOND_NS)
    for each in operations:
        took_ns, sent_ns = 0, each.invoke.time
        if how == "outage":
            took_ns = end_ns - sent_ns if sent_ns >= start_ns else 0
        elif rng.random() < share:
            took_ns = 2 * SECOND_NS if how == "timeouts" else rng.randrange(SECOND_NS)
        if spares_faults and run.is_near_fault(each):
            took_ns = min(took_ns, 2 * SECOND_NS - 1)
        is_changed = each.is_ok and run.phases.of(each.call) == MAIN
        yield ending_after(each, took_ns) if is_changed else each


@pytest.fixture(scope="module")
def runs(tmp_path_factory):
    suite = Suite(tmp_path_factory.mktemp("night"), NIGHT)
    assert suite.run("--seed", "1", "--count", "2", "--keep", "all").returncode == 0
    return [Run(path) for path in sorted(suite.runs_dir.glob("*/*Z-*"))]


def broken(runs, histories, limits):
    results = [
        result(run.results["name"], figures=run.figures(operations))
        for run, operations in zip(runs, histories, strict=True)
    ]
    return {
        (each.test, each.key, each.limit)
        for limit in limits
        for each in summary(*results, limits={"calm": limit, "faults": limit}).broken_limits
    }


def test_the_figures_that_are_taken_again_are_the_stored_ones(runs):
    assert [run.figures(run.operations) for run in runs] == [
        figures_of(results_from(run.results)) for run in runs
    ]


# A timeout during a fault has no latency, so only the other limits have to notice it.
@pytest.mark.parametrize("spares_faults", [False, True], ids=["service", "latency too"])
def test_no_broken_limit_becomes_a_kept_one(runs, spares_faults):
    keys = {key for key in LIMITS if spares_faults or "_ms" not in key} - {"max_memory_mib"}
    limits = [dict.fromkeys(keys, 0.01 * 1.4**step) for step in range(37)]
    recorded = [run.operations for run in runs]
    at_first, newly_broken = broken(runs, recorded, limits), set()
    for seed in range(15):
        rng, histories, before = random.Random(seed), recorded, at_first
        for _ in range(4):
            histories = [
                [*worsened(run, its, rng, spares_faults=spares_faults)]
                for run, its in zip(runs, histories, strict=True)
            ]
            after = broken(runs, histories, limits)
            assert not before - after, (seed, before - after)
            newly_broken |= {key for _, key, _ in after - before}
            before = after
    assert newly_broken == keys
