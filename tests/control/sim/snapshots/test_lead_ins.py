"""Runs that differ only from their first fault on continue from a snapshot before that fault."""

from contextlib import closing

import pytest
from msgspec.structs import replace
from tests.control.sim.snapshots.branching import KEEPER, SHORT, assert_equal_runs
from tests.control.systems.needs import needs_package_of

from labrys.control.run.branches.branches import Branches
from labrys.control.scenario import lead_in
from labrys.control.scenario.resolve import resolve

native = pytest.mark.integration(needs="native")
WRITES = [
    {"at_s": round(0.03 * n, 2), "worker": n % 2, "f": "write", "key": f"k{n % 3}", "value": n}
    for n in range(24)
]


@pytest.fixture(autouse=True)
def _short_lead_ins_pay(monkeypatch):
    monkeypatch.setattr("labrys.control.run.branches.branches._REPEATED_OPERATIONS", 1)


def listed(fields, kind, **more):
    fault = {"at_s": 0.5, "hold_s": 0.2, "kind": kind, "options": {"at": ["request"]}}
    steps = {"operations": WRITES, "fault_plan": [fault], "time_limit": 1, "regression": True}
    return resolve({**SHORT, **fields, "seed": 2, **steps, **more})


def count_resumed(specs, folder):
    """Compare each test with its straight run, and count those that skipped their lead-in."""
    with closing(Branches()) as branches:
        for spec in specs:
            assert_equal_runs(spec, branches, folder)
        return branches.skipped_s / 0.5


@native
def test_other_faults_and_later_operations_share_a_lead_in(tmp_path):
    specs = [listed(KEEPER, "pause"), listed(KEEPER, "kill")]
    specs += [listed(KEEPER, "answers", operations=WRITES[:20], time_limit=2)]
    assert count_resumed(specs, tmp_path) == 2


@pytest.mark.nightly
@native
@pytest.mark.parametrize("system", ["sqlite", "postgres", "redis", "etcd"])
def test_each_kind_continues_exactly(tmp_path, system):
    fields = KEEPER | {"stall_every": 100_000}
    if system != "sqlite":
        needs_package_of(system)
        fields = {"system": system, "nodes": 3 if system == "etcd" else 1}
    of_peers = set() if system == "etcd" else {"partition", "delay", "loss", "reset"}
    kinds = [*sorted(lead_in.PASSIVE_KINDS - of_peers), "power", "power", "power"]
    assert count_resumed([listed(fields, kind) for kind in kinds], tmp_path) == len(kinds) - 2


def test_whatever_changes_the_start_of_a_run_gives_another_lead_in():
    spec = listed({}, "kill", setup_seed=None)
    (fault,), key = spec.fault_plan, lead_in.key_of(spec, 0.5)
    later = replace(fault, kind="pause", at_s=0.7)
    assert lead_in.key_of(replace(spec, fault_plan=[later], time_limit=9), 0.5) == key
    for change in (
        {"seed": 3},
        {"concurrency": 3},
        {"time_limit": 0.4},
        {"operations": spec.operations[1:]},
        {"fault_plan": []},
        {"fault_plan": [replace(fault, at_s=0.4)]},
        {"fault_plan": [replace(fault, kind="power")]},
        {"fault_plan": [replace(fault, kind="age")]},
    ):
        assert lead_in.key_of(replace(spec, **change), 0.5) != key, change
