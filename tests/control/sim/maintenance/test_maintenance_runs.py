"""Crashes during maintenance, in whole runs of `journal.py`."""

import json
from pathlib import Path
from typing import Any

import msgspec
import pytest
from tests import needs
from tests.control.sim.events.test_events import events_of, played
from tests.whole_runs import labrys

from labrys.control.errors import UsageError
from labrys.control.experiments.shrinking.smaller import explicit, with_faults
from labrys.control.nemesis.ledger import read_ledger
from labrys.control.nemesis.nemesis import assert_possible
from labrys.control.nemesis.timing.fault_plan import at_their_places
from labrys.control.report.data.faults import fault_lives
from labrys.control.scenario.resolve import resolve
from labrys.control.spec.spec import Spec

pytestmark = pytest.mark.integration

SYSTEM = str(Path(__file__).with_name("journal_system.py"))
LSM = str(Path(__file__).parents[4] / "benchmarks/yardstick/lsm/system.py")
nightly = pytest.mark.nightly


def spec_of(mode: str, kind: str, options: dict[str, Any] | None = None, **more: Any) -> Spec:
    needs.require("native" if more.get("native") else "simulator")
    waiting = {
        "at": ["maintenance"],
        "within_writes": 130,
        "prefer": "after (create|truncate|rename)",
    }
    waiting |= {"unsynced": ["lose"]} if kind == "power" else {}
    fields = {"env": "sim", "system": SYSTEM, "system_options": {"mode": mode, "limit": 60}}
    fields |= {"workload": "read-write", "faults": {kind: waiting | (options or {})}, "seed": 1}
    return resolve(fields | {"concurrency": 4, "rate": 400} | more)


@pytest.mark.parametrize(
    ("mode", "kind", "more"),
    [
        ("in-place", "kill", {}),
        pytest.param("in-place", "kill", {"native": True}, marks=nightly),
        pytest.param("in-place", "kill", {"workload": "cells"}, marks=nightly),
        pytest.param("no-flush", "power", {}, marks=nightly),
        # This bug shows only if a crash follows the compactions that finish during a rest.
        ("drops-deletes", "kill", {}),
    ],
)
def test_a_bug_in_the_compaction_is_found(mode, kind, more, tmp_path):
    outcome = played(spec_of(mode, kind, **more), tmp_path)
    assert outcome.results.checkers["linearizable"].verdict == "invalid"


@pytest.mark.parametrize(
    ("kind", "more"),
    [
        ("power", {}),
        pytest.param("kill", {"native": True}, marks=nightly),
        pytest.param("kill", {"workload": "cells"}, marks=nightly),
    ],
)
def test_a_correct_store_survives_and_its_lists_are_the_same_run(kind, more, tmp_path):
    outcome = played(spec_of("right", kind, {"within_writes": 70}, **more), tmp_path)
    assert outcome.results.verdict == "valid"
    first, *others = events_of(outcome)
    assert {"write log", "flush log"} <= {*first["routine"]}
    assert len({first["place"], *(each.get("place") for each in others)}) > 1
    assert first["place"] in fault_lives(read_ledger(outcome.run.ledger), ["n1"])[0].plan
    assert events_of(played(explicit(outcome.run), tmp_path)) == [first, *others]


@nightly
def test_a_fault_that_is_pinned_falls_at_its_place_without_the_others(tmp_path):
    outcome = played(
        spec_of("right", "kill", {"matching": "after (write|rename)"}, fault_rounds=2), tmp_path
    )
    spec = explicit(outcome.run)
    first, second = at_their_places(spec.fault_plan, read_ledger(outcome.run.ledger))
    alone = msgspec.structs.replace(second, at_s=first.at_s)
    again = played(resolve(msgspec.to_builtins(with_faults(spec, [alone]))), tmp_path)
    assert [at["place"] for at in events_of(again)] == [events_of(outcome)[1]["place"]]


def test_without_maintenance_the_run_ends_after_its_writes_and_is_unknown(tmp_path):
    outcome = played(spec_of("right", "kill", {"within_writes": 20}), tmp_path)
    assert [at["maintenance"] for at in events_of(outcome)] == [{}]
    assert (
        "no kill fault was triggered by the event maintenance"
        in outcome.results.checkers["coverage"].summary
    )
    assert outcome.results.verdict == "unknown"


@pytest.mark.integration(needs="simulator")
@pytest.mark.parametrize("as_json", [False, pytest.param(True, marks=nightly)])
def test_a_hunt_lists_the_file_operations(as_json, tmp_path):
    done = labrys(
        *("hunt", "--system", SYSTEM, "--workload", "read-write", "--seed", "1", "--seeds", "1"),
        *("--system-option", "limit=50", "--fault-rounds", "1", "--jobs", "1"),
        *("--faults", "{kill: {at: [maintenance], matching: after rename}}"),
        *("--runs-dir", str(tmp_path), *["--json"] * as_json),
    )
    assert done.returncode == 0, done.stdout + done.stderr
    if as_json:
        met = json.loads(done.stdout.splitlines()[-1])["file_operations"]
        assert (met["seeds"], met["routine"]) == (1, ["flush log", "write log"])
        assert met["maintenance"]["rename snapshot.new"] == 1
    else:
        assert ": maintenance 1 of " in done.stdout


@pytest.mark.parametrize(
    ("options", "message"),
    [
        ({"at": ["file"]}, "within_writes: has no effect without at: .maintenance."),
        ({"within_writes": 0}, "within_writes: must be at least 1"),
        ({"prefer": "("}, "prefer: not a regular expression"),
    ],
)
def test_wrong_options_are_refused(options, message):
    with pytest.raises(UsageError, match=message):
        spec_of("right", "kill", options)


@pytest.mark.parametrize(("env", "system"), [("netns", SYSTEM), ("sim", "raftkv")])
def test_it_is_refused_where_it_cannot_be_seen(env, system):
    with pytest.raises(UsageError, match="at: maintenance: not available"):
        assert_possible({"kill": {"at": ["maintenance"]}}, env, system)


@pytest.mark.parametrize(
    ("flaw", "verdict"),
    [("tombstone-dropped", "invalid"), pytest.param(None, "valid", marks=nightly)],
)
def test_a_slow_compaction_gets_time_to_finish_between_the_crashes(flaw, verdict, tmp_path):
    fields = {"system": LSM, "system_options": {"flaw": flaw} if flaw else {}, "time_limit": 120}
    outcome = played(spec_of("right", "kill", {"within_writes": 500}, **fields), tmp_path)
    assert sum("compacted" in line for line in outcome.run.node_logs()["n1"]) > 1
    assert outcome.results.verdict == verdict


def test_a_disk_error_takes_effect_even_if_no_maintenance_comes(tmp_path):
    options = {"modes": ["error"], "operations": ["write"], "optional": True, "within_writes": 20}
    never = {"mode": "right", "limit": 10**6}
    spec = spec_of("right", "disk", options, system_options=never, rate=50)
    assert played(spec, tmp_path).results.checkers["coverage"].verdict == "valid"
