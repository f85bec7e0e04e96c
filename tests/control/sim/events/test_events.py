"""Kills and power failures at events, in whole runs of `notes.py`."""

from pathlib import Path
from typing import Any

import msgspec
import pytest
from tests import needs
from tests.whole_runs import WholeRun

from labrys.control.experiments.shrinking.smaller import explicit, with_faults
from labrys.control.nemesis.ledger import read_ledger
from labrys.control.nemesis.timing.fault_plan import at_their_places
from labrys.control.report.data.faults import fault_lives
from labrys.control.run.lifecycle import RunOutcome, run_test
from labrys.control.run.options import RunOptions
from labrys.control.scenario.resolve import resolve
from labrys.control.spec.spec import Spec
from labrys.control.systems import example

pytestmark = pytest.mark.integration

SYSTEM = str(Path(__file__).with_name("notes_system.py"))
MYDB = str(Path(example.__file__).with_name("mydb.py"))
GUESTS = [False, pytest.param(True, marks=pytest.mark.nightly)]


def spec_of(mode: str, faults: Any, **more: Any) -> Spec:
    needs.require("native" if more.get("native") else "simulator")
    fields = {"env": "sim", "system": SYSTEM, "system_options": {"mode": mode}, "faults": faults}
    fields |= {"workload": "read-write", "workload_options": {"threads_per_key": 1}, "seed": 1}
    fields |= {"concurrency": 2, "rate": 100, "op_timeout": 0.3, "time_limit": 1.5}
    return resolve(fields | {"fault_interval": 0.1, "fault_quiet": 0.6} | more)


def played(spec: Spec, folder: Path) -> RunOutcome:
    return run_test(spec, folder, RunOptions(draw=False))


def events_of(outcome: RunOutcome) -> list[dict[str, Any]]:
    return [event.at for event in read_ledger(outcome.run.ledger) if event.at]


@pytest.mark.parametrize("native", GUESTS)
@pytest.mark.parametrize(
    ("mode", "kind", "options", "place"),
    [
        ("answer-first", "kill", {"at": ["ack"]}, "write"),
        ("answer-first", "kill", {"at": ["log"], "matching": "^answered"}, "answered "),
        ("flush-last", "power", {"at": ["unflushed"]}, "to a client, with state.new"),
        (
            "remove-first",
            "kill",
            {"at": ["file"], "matching": "^before rename.*flush"},
            "before rename state.new, after flush state.new and remove state",
        ),
    ],
)
def test_a_fault_at_its_event_loses_a_write(
    mode: str, kind: str, options: dict[str, Any], place: str, native: bool, tmp_path: Path
) -> None:
    outcome = played(spec_of(mode, {kind: options}, native=native), tmp_path)
    checkers = outcome.results.as_dict()["checkers"]
    assert checkers["linearizable"]["verdict"] == "invalid"
    first = events_of(outcome)[0]
    assert (first["event"], first["node"]) == (options["at"][0], "n1")
    assert first["place"].startswith(place)
    assert place in fault_lives(read_ledger(outcome.run.ledger), ["n1"])[0].plan
    assert place in outcome.run.history.read_text()
    assert ("flushes" in checkers) == (mode == "flush-last")


@pytest.mark.parametrize(
    ("native", "place"),
    [(False, "notes.py:32"), pytest.param(True, "stat", marks=pytest.mark.nightly)],
)
def test_a_stalled_thread_lets_another_save_half_a_change(
    native: bool, place: str, tmp_path: Path
) -> None:
    faults = {"kill": {"at": ["stall"], "matching": place}}
    outcome = played(spec_of("counts-without-lock", faults, native=native), tmp_path)
    assert outcome.results.verdict == "invalid"
    assert "half a write" in str(outcome.results.as_dict()["checkers"]["logs"])
    assert place in events_of(outcome)[0]["place"]


@pytest.mark.parametrize("native", GUESTS)
def test_a_correct_store_survives_the_mix_and_its_list_of_faults_is_the_same_run(
    native: bool, tmp_path: Path
) -> None:
    spec = spec_of(
        "right", ["kill", "power"], native=native, time_limit=4, faults_at_once=1, fault_quiet=0.4
    )
    outcome = played(spec, tmp_path)
    assert outcome.results.verdict == "valid"
    assert "flushes" not in outcome.results.as_dict()["checkers"]
    assert {at["event"] for at in events_of(outcome) if "place" in at} >= {"file", "ack"}
    again = played(explicit(outcome.run), tmp_path)
    assert events_of(again) == events_of(outcome)


@pytest.mark.parametrize("native", GUESTS)
def test_setting_a_size_is_an_event_and_is_never_torn(native: bool, tmp_path: Path) -> None:
    places = [
        "^before truncate.*and flush extents",
        "^before truncate",
        "^before flush ext",
    ]
    options = [{"at": ["file"], "matching": each, "unsynced": ["always-tear"]} for each in places]
    plan = [
        {"at_s": 0.5 * turn, "hold_s": 0.1, "kind": "power", "options": each}
        for turn, each in enumerate(options)
    ]
    outcome = played(spec_of("extends", [], fault_plan=plan, native=native, time_limit=2), tmp_path)
    assert outcome.results.verdict == "valid"
    assert ["place" in at for at in events_of(outcome)] == [True] * len(places)


def test_a_fault_that_is_pinned_falls_at_its_place_without_the_others(tmp_path: Path) -> None:
    outcome = played(spec_of("right", {"kill": {"at": ["file"], "within_s": 0.2}}), tmp_path)
    spec = explicit(outcome.run)
    pinned = at_their_places(spec.fault_plan, read_ledger(outcome.run.ledger))
    again = played(resolve(msgspec.to_builtins(with_faults(spec, pinned[1:2]))), tmp_path)
    assert [at["place"] for at in events_of(again)] == [events_of(outcome)[1]["place"]]


@pytest.mark.parametrize("native", GUESTS)
def test_a_power_failure_waits_for_a_flush_that_it_can_tear(native: bool, tmp_path: Path) -> None:
    options = {"at": ["file"], "matching": "across sectors", "unsynced": ["always-tear"]}
    plan = [{"at_s": 0, "hold_s": 0.1, "kind": "power", "options": options}]
    many_keys = {"threads_per_key": 1, "ops_per_key": 2}
    spec = spec_of("right", [], fault_plan=plan, workload_options=many_keys, native=native)
    outcome = played(msgspec.structs.replace(spec, rate=300), tmp_path)
    assert outcome.results.verdict == "valid"
    assert events_of(outcome)[0]["place"].startswith("before flush state.new across sectors")
    (evidence,) = [each for each in read_ledger(outcome.run.ledger) if each.took_effect]
    assert evidence.observed["n1"]["torn_files"] == 1


@pytest.mark.parametrize("native", GUESTS)
def test_a_node_falls_right_after_it_has_promised_something(native: bool, tmp_path: Path) -> None:
    plan = [{"at_s": 0.1, "hold_s": 0.1, "kind": "kill", "options": {"at": ["send"]}}]
    fields = {"system": MYDB, "system_options": {}, "nodes": 3, "native": native}
    outcome = played(spec_of("", [], fault_plan=plan, concurrency=3, **fields), tmp_path)
    (event,) = events_of(outcome)
    assert event["place"].startswith("to a peer, having changed ")
    assert f"killed right after {event['node']} sent to a peer" in outcome.run.history.read_text()


@pytest.mark.parametrize(("optional", "verdict"), [(False, "unknown"), (True, "valid")])
def test_an_event_that_never_came_was_not_tested(
    optional: bool, verdict: str, tmp_path: Path
) -> None:
    options = {"at": ["unflushed"], "within_s": 0.1, "optional": optional}
    plan = [{"at_s": 0.3, "hold_s": 0.2, "kind": "power", "options": options}]
    outcome = played(spec_of("right", [], fault_plan=plan), tmp_path)
    assert outcome.results.verdict == verdict
    assert events_of(outcome) == [{"event": "unflushed", "waited_s": 0.1}]
    assert "lost power after the wait for the event" in outcome.run.history.read_text()


def test_the_hint_needs_no_fault_and_is_no_verdict(tmp_path: Path) -> None:
    results = played(spec_of("flush-last", []), tmp_path).results.as_dict()
    assert results["verdict"] == "valid"
    said = "n1 nearly always answered clients while writes to state.new were unflushed"
    assert results["checkers"]["flushes"]["summary"] == said


@pytest.mark.nightly
def test_raftkv_is_killed_at_an_acknowledgement_and_at_a_line(tmp_path: Path) -> None:
    plan = [
        {
            "at_s": 0.1,
            "hold_s": 0.1,
            "kind": "kill",
            "options": {"at": ["ack"], "targets": ["leader"]},
        },
        {
            "at_s": 0.2,
            "hold_s": 2,
            "kind": "kill",
            "options": {"at": ["log"], "matching": "leader", "targets": ["all"]},
        },
    ]
    fields = {"env": "sim", "nodes": 3, "seed": 1, "rate": 50, "time_limit": 3, "fault_plan": plan}
    outcome = played(resolve(fields), tmp_path)
    assert outcome.results.verdict == "valid"
    ack, line = events_of(outcome)
    assert ack["place"] in ("write", "cas")
    assert "leader" in line["place"]


@pytest.mark.integration(needs="netns")
@pytest.mark.nightly
def test_real_nodes_are_killed_after_an_acknowledgement_and_a_line(tmp_path: Path) -> None:
    events = ("[ack]", "[log], matching: answered")
    faults = (
        f"{{at_s: {at_s}, hold_s: 0.1, kind: kill, options: {{at: {at}, within_s: 20}}}}"
        for at_s, at in zip((0.5, 0.6), events, strict=True)
    )
    run = WholeRun(
        tmp_path,
        *("--env", "netns", "--system", SYSTEM, "--system-option", "mode=answer-first"),
        *("--workload", "read-write", "--rate", "20", "--time-limit", "15", "--to-the-end"),
        *("--fault-plan", f"[{', '.join(faults)}]"),
    )
    run.end()
    ack, line = (event.at for event in read_ledger(run.directory / "faults.jsonl") if event.at)
    assert (ack["place"], line["place"].split()[0]) == ("write", "answered")


@pytest.mark.parametrize("kind", ["kill", pytest.param("power", marks=pytest.mark.nightly)])
@pytest.mark.integration(needs="netns")
@pytest.mark.integration(needs="fuse")
def test_real_nodes_fall_between_two_operations_of_their_disk(kind: str, tmp_path: Path) -> None:
    keep = ", unsynced: [keep]" if kind == "power" else ""
    options = f"{{at: [file], matching: ^before rename.*remove, within_s: 20{keep}}}"
    # Each key is written once, so that no later write can hide the loss. The fault starts to wait
    # after the first writes, because a crash during the very first one would lose nothing.
    writes = (f"{{at_s: {n / 10}, worker: 0, f: write, key: k{n}, value: 1}}" for n in range(35))
    run = WholeRun(
        tmp_path,
        *("--env", "netns", "--system", SYSTEM, "--system-option", "mode=remove-first"),
        *("--workload", "read-write", "--concurrency", "1", "--op-timeout", "20"),
        *("--operations", f"[{', '.join(writes)}]", "--time-limit", "4", "--seed", "1"),
        *("--fault-plan", f"[{{at_s: 1, hold_s: 0.1, kind: {kind}, options: {options}}}]"),
    )
    said = run.end()
    ledger = read_ledger(run.directory / "faults.jsonl")
    assert [event.at["place"][:23] for event in ledger if event.at] == ["before rename state.new"]
    assert run.results()["verdict"] == "invalid", said


@pytest.mark.integration(needs="netns")
@pytest.mark.nightly
@pytest.mark.integration(needs="fuse")
def test_a_real_disk_knows_the_flushes_that_can_be_torn(tmp_path: Path) -> None:
    options = "{at: [file], matching: across sectors, within_s: 20}"
    write = f"{{at_s: 1, worker: 0, f: write, key: {'k' * 600}, value: 1}}"
    run = WholeRun(
        tmp_path,
        *("--env", "netns", "--system", SYSTEM, "--workload", "read-write", "--concurrency", "1"),
        *("--operations", f"[{write}]", "--time-limit", "2"),
        *("--fault-plan", f"[{{at_s: 0, hold_s: 0.1, kind: power, options: {options}}}]"),
    )
    run.end()
    (at,) = [event.at for event in read_ledger(run.directory / "faults.jsonl") if event.at]
    assert at["place"].startswith("before flush state.new across sectors")


@pytest.mark.parametrize(
    "kind",
    [
        "partition",
        "clock",
        *(pytest.param(kind, marks=pytest.mark.nightly) for kind in ("delay", "loss", "bandwidth")),
    ],
)
def test_network_and_clock_faults_wait_for_an_event_if_asked(kind, tmp_path):
    fields = {"env": "sim", "nodes": 3, "seed": 1, "time_limit": 3, "fault_interval": 0.4}
    outcome = played(resolve(fields | {"faults": {kind: {"at": ["ack"]}}}), tmp_path / "first")
    assert outcome.results.verdict == "valid"
    assert events_of(outcome)[0]["place"] in ("write", "cas", "delete")
    again = played(explicit(outcome.run), tmp_path / "listed")
    assert events_of(again)[0] == events_of(outcome)[0]
