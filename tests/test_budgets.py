"""Each tier fits into its time. These tests add up recorded costs, and time nothing."""

import re
import subprocess
import sys
from collections import Counter
from pathlib import Path

import pytest
import yaml
from tests import tiers
from tests.costs import Case, Cost
from tests.tiers import Entry

ROOT = Path(__file__).parents[1]
SHARDS = {
    tier.lower(): int(count)
    for tier, count in re.findall(r"(?m)^(\w+)_SHARDS *:= (\d+)", (ROOT / "Makefile").read_text())
}
BUDGETS = {"test": 110, "gate": 950, "integration": 950, "nightly": 850}
"""The weight that a tier, or each of its shards, may have. On two cores, a unit of weight takes
about 0.6 s, and 0.8 s with the fewer workers of `make nightly`. The rest of each time limit is for
installation, collection and slower machines."""
ADVICE = {
    "test": "Remove a `smoke` mark, or move slow cases to the gate with `make test RECORD=1`",
    "gate": "Take cases out of tests/gate.txt; `make integration` still runs them",
    "integration": "Mark repetitions `nightly`, or raise INTEGRATION_SHARDS in the Makefile",
    "nightly": "Split the heaviest case, or raise NIGHTLY_SHARDS in the Makefile",
}


def excesses(entries):
    """Yield a complaint for each tier or shard that is over its budget."""
    for tier, budget in BUDGETS.items():
        chosen = {case: each for case, each in entries.items() if each.tier in tiers.INCLUDES[tier]}
        for number, shard in enumerate(tiers.shards_of(chosen, SHARDS.get(tier, 1)), 1):
            weights = Counter()
            for case in shard:
                weights[f"{case.file}::{case.name.partition('[')[0]}"] += entries[case].cost.weight
            if weights.total() > budget:
                command = f"make {tier}" + f" SHARD={number}" * (tier in SHARDS)
                heaviest = (f"\n{weight:7.1f}  {test}" for test, weight in weights.most_common(10))
                yield (
                    f"`{command}` weighs {weights.total():.0f}, but its budget is {budget}. "
                    f"{ADVICE[tier]}. Its heaviest tests are:{''.join(heaviest)}"
                )


def unused_lines(entries):
    """Yield a complaint for each line of the gate's list that selects nothing for it."""
    in_gate = (case for case, entry in entries.items() if entry.tier == "gate")
    used = {name for case in in_gate for name in tiers.names_of(case)}
    for line in sorted(tiers.read_gate(ROOT / "tests/gate.txt") - used):
        yield f"tests/gate.txt: {line} does not exist, or runs in another tier"


@pytest.mark.smoke
@pytest.mark.integration
def test_the_tiers_are_within_budget_and_the_gate_is_complete(request):
    if request.config.args != request.config.getini("testpaths"):  # only some files are collected
        command = [sys.executable, "-m", "pytest", "--quiet", "-k", request.node.name]
        done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True)
        complaints = [done.stdout + done.stderr] if done.returncode else []
    else:
        entries = request.config.stash[tiers.ENTRIES]
        complaints = [*excesses(entries), *unused_lines(entries)]
    if complaints:
        pytest.fail("\n\n".join(complaints), pytrace=False)


@pytest.mark.parametrize("tier", BUDGETS)
def test_a_tier_over_its_budget_is_told_what_to_move(tier):
    def complaints(cpu_s):
        entry = Entry(tier, "group", Cost(cpu_s / 2, 0))
        return [*excesses({Case("test_it.py", f"test_dear[{n}]"): entry for n in (1, 2)})]

    assert complaints(BUDGETS[tier]) == []
    first = complaints(BUDGETS[tier] + 1)[0]
    assert first.startswith(f"`make {tier}")
    assert ADVICE[tier] in first
    assert first.endswith(f"{BUDGETS[tier] + 1:.1f}  test_it.py::test_dear")


def test_a_listed_test_that_is_gone_is_named():
    file = "tests/released/test_stored.py"
    assert any(file in line for line in unused_lines({}))
    entries = {Case(file, "test_it"): Entry("gate", file, Cost())}
    assert not any(file in line for line in unused_lines(entries))


@pytest.mark.parametrize(
    ("workflow", "job", "tier", "others"),
    [
        ("pull-request", "integration", "integration", []),
        ("nightly", "restricted", "integration", []),
        ("nightly", "tests", "nightly", ["examples", "lowest"]),
    ],
)
def test_the_workflows_run_every_shard(workflow, job, tier, others):
    jobs = yaml.safe_load((ROOT / f".github/workflows/{workflow}.yaml").read_text())["jobs"]
    assert jobs[job]["strategy"]["matrix"]["shard"] == [*range(1, SHARDS[tier] + 1), *others]
    assert jobs[job]["steps"][-1]["run"] == f'make {tier} SHARD="$SHARD"'
