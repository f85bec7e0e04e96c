"""Whole runs in rounds, with clients that follow the leader."""

from pathlib import Path
from typing import Any

import msgspec
import pytest

from labrys.checkers.history import HEAL
from labrys.checkers.op import Op, OpType
from labrys.control.errors import UsageError
from labrys.control.experiments.replay.replay import as_recorded, compared
from labrys.control.experiments.shrinking.smaller import explicit
from labrys.control.nemesis.ledger import read_ledger
from labrys.control.nemesis.storage.corrupt_plan import FLIP
from labrys.control.nemesis.timing.fault_plan import at_their_places
from labrys.control.run.lifecycle import RunOutcome, run_test
from labrys.control.run.options import RunOptions
from labrys.control.scenario.rerun import rerun_command
from labrys.control.scenario.resolve import resolve
from labrys.control.scenario.stored import spec_of
from labrys.control.spec.spec import Spec
from labrys.control.spec.writing import to_yaml

pytestmark = pytest.mark.integration

SMALL = {"env": "sim", "nodes": 3, "rate": 20, "concurrency": 6, "seed": 1}
IN_ROUNDS = {"faults": ["partition", "kill"], "fault_rounds": 4, "follow_leader": True}
LEADER_ONLY = str(Path(__file__).with_name("leader_only.py"))


def run(spec: Spec, folder: Path) -> RunOutcome:
    return run_test(spec, folder, RunOptions(draw=False))


def small(folder: Path, **fields: Any) -> RunOutcome:
    return run(resolve(SMALL | fields), folder)


def main_phase(outcome: RunOutcome) -> list[Op]:
    ops = list(outcome.run.read_history().ops)
    return ops[: next(op.index for op in ops if op.value == HEAL)]


@pytest.fixture(scope="module")
def moved(tmp_path_factory: pytest.TempPathFactory) -> RunOutcome:
    return small(tmp_path_factory.mktemp("runs"), **IN_ROUNDS)


def test_a_short_run_is_valid_and_ends_after_its_rounds(moved: RunOutcome) -> None:
    assert moved.results.verdict == "valid"
    assert len({event.id for event in read_ledger(moved.run.ledger)}) == 4
    assert moved.results.duration_s < 20


def test_workers_move_but_no_process_does(moved: RunOutcome) -> None:
    places = {(op.process, op.node) for op in moved.run.read_history().ops if op.is_client}
    assert len({(process % 6, node) for process, node in places}) > 6
    assert len(places) == len({process for process, _ in places})


def test_its_spec_and_its_lists_repeat_it(moved: RunOutcome, tmp_path: Path) -> None:
    assert compared(moved.run, run(spec_of(moved.run), tmp_path).run).startswith("identical")
    listed = resolve(msgspec.to_builtins(explicit(moved.run)))
    assert main_phase(run(listed, tmp_path)) == main_phase(moved)
    assert as_recorded(moved.run, "netns").fault_rounds is None


def test_a_plan_with_an_at_of_its_own_names_no_event(tmp_path: Path) -> None:
    faults = {"corrupt": {"damages": [FLIP]}, "kill": {"at": ["ack"]}}
    outcome = small(tmp_path, faults=faults, fault_rounds=4)
    assert outcome.results.as_dict()["errors"] == []
    listed = resolve(msgspec.to_builtins(explicit(outcome.run)))
    pinned = at_their_places(listed.fault_plan, read_ledger(outcome.run.ledger))
    assert {(each.kind, "matching" in each.plan) for each in pinned} == {
        ("corrupt", False),
        ("kill", True),
    }


@pytest.mark.parametrize("away", ["partition", "pause"])
def test_rounds_with_pivots_are_valid_and_their_lists_repeat_them(
    away: str, tmp_path: Path
) -> None:
    fields = {"faults": [away, "power"], "pivots": "elections", "rate": 100, "concurrency": 12}
    outcome = small(tmp_path, **IN_ROUNDS | fields)
    assert outcome.results.verdict == "valid"
    listed = resolve(msgspec.to_builtins(explicit(outcome.run)))
    assert main_phase(run(listed, tmp_path)) == main_phase(outcome)


def test_the_clients_see_what_a_pivot_has_lost(tmp_path: Path) -> None:
    fields = {"faults": ["partition", "power"], "fault_rounds": 14, "pivots": "logs", "rate": 100}
    fields |= {"bug": "ack-before-disk", "no_invariants": True, "workload": "append"}
    verdicts = (small(tmp_path, **fields, seed=seed).results.verdict for seed in range(1, 9))
    assert "invalid" in verdicts


def test_a_single_round_goes_on_until_each_event_has_come(tmp_path: Path) -> None:
    outcome = small(tmp_path, faults={"kill": {"at": ["ack", "time"]}}, fault_rounds=1, seed=1)
    assert outcome.results.verdict == "valid"
    plans = [event.plan for event in read_ledger(outcome.run.ledger) if event.plan]
    assert [plan.get("at") for plan in plans] == [None, "ack"]


def test_the_fields_are_stored_and_told_only_if_they_are_set() -> None:
    assert "--fault-rounds 4 " in rerun_command(resolve(SMALL | IN_ROUNDS))
    assert "follow_leader: true" in to_yaml(resolve(SMALL | IN_ROUNDS))
    assert not any(name in to_yaml(resolve(SMALL)) for name in ("fault_rounds", "follow_leader"))


@pytest.mark.parametrize(
    ("fields", "told"),
    [
        ({"fault_rounds": 0}, "--fault-rounds 0: must be at least 1"),
        ({"fault_interval": 1}, "--fault-rounds, --fault-interval: use only one"),
        ({"fault_quiet": 0}, "--fault-rounds, --fault-quiet: use only one"),
        ({"operations": []}, "--fault-rounds, --operations: use only one"),
    ],
)
def test_rounds_are_refused_beside_other_times(fields: dict[str, Any], told: str) -> None:
    with pytest.raises(UsageError, match=told):
        resolve(SMALL | IN_ROUNDS | fields)


def aims(outcome: RunOutcome) -> list[dict[str, Any]]:
    plans = (event.plan for event in read_ledger(outcome.run.ledger))
    return [plan for plan in plans if plan.get("targets") == "leader"]


@pytest.mark.integration(needs="simulator")
def test_a_leader_that_is_named_is_found_and_its_faults_can_be_listed(tmp_path: Path) -> None:
    faults = {"kill": {"targets": ["leader"]}}
    outcome = small(tmp_path, system=LEADER_ONLY, faults=faults, fault_rounds=1)
    assert outcome.results.verdict == "valid"
    assert [(aim["nodes"], aim["leader_by"]) for aim in aims(outcome)] == [
        (["n2"], "acknowledgements")
    ]
    assert aims(run(explicit(outcome.run), tmp_path)) == aims(outcome)


@pytest.mark.integration(needs="simulator")
@pytest.mark.parametrize(("is_asked", "declares"), [(False, False), (True, False), (False, True)])
def test_clients_and_default_targets_go_to_the_leader_only_if_asked_or_declared(
    tmp_path: Path, *, is_asked: bool, declares: bool
) -> None:
    system, follows = tmp_path / "db.py", is_asked or declares
    text = Path(LEADER_ONLY).read_text()
    system.write_text(text.replace("refuse = True", f"refuse = {declares}"))
    pauses = {"faults": {"pause": {"hold_s": 0.05}}, "fault_interval": 0.7, "fault_quiet": 0}
    outcome = small(tmp_path, system=str(system), follow_leader=is_asked, time_limit=3, **pauses)
    assert {op.node for op in main_phase(outcome)[-60:] if op.is_client} > {"n2"}
    assert outcome.results.verdict == "valid"
    assert bool(aims(outcome)) is follows
    assert (outcome.results.checkers["availability"].data["answered_rate"] > 0.6) is follows
    history = outcome.run.read_history()
    # The final writes go through every node on purpose, so only the final reads count.
    final = [op for op in history.ops if history.phase_of(op.index) == "final"]
    assert (sum(op.type is OpType.FAIL for op in final) < 15) is follows


@pytest.mark.integration(needs="simulator")
def test_a_stale_read_at_a_follower_is_found_and_names_it(tmp_path: Path) -> None:
    options = {"followers_read": True}
    outcome = small(
        tmp_path, system=LEADER_ONLY, system_options=options, follow_leader=True, time_limit=1
    )
    findings = outcome.results.as_dict()["checkers"]["linearizable"]["findings"]
    finding = next(each for each in findings if each["kind"] == "stale")
    assert finding["message"].startswith(("Stale read: n1 answered", "Stale read: n3 answered"))


@pytest.mark.integration(needs="simulator")
def test_a_simulated_client_that_finds_the_leader_itself_names_it(tmp_path: Path) -> None:
    outcome = small(tmp_path, system=LEADER_ONLY, system_options={"redirects": True}, time_limit=1)
    assert {op.node for op in main_phase(outcome) if op.type is OpType.OK} == {"n2"}


@pytest.mark.integration(needs="simulator")
@pytest.mark.parametrize("follows", [True, False])
@pytest.mark.parametrize(
    ("declares", "error", "verdict"),
    [(True, "not-leader", "valid"), (False, "not-leader", "valid"), (False, "busy", "unknown")],
)
def test_the_final_reads_of_a_single_client_reach_the_leader(
    tmp_path: Path, error: str, verdict: str, *, follows: bool, declares: bool
) -> None:
    """A regression test need not show how followers refuse, if the system declares that they do."""
    system = tmp_path / "db.py"
    text = Path(LEADER_ONLY).read_text().replace("not-leader", error)
    system.write_text(text.replace("refuse = True", f"refuse = {declares}"))
    write = {"at_s": 0.1, "worker": 0, "f": "write", "key": "k0", "value": 1}
    listed = {
        "operations": [write, write | {"at_s": 0.3, "value": 2}],
        "fault_plan": [{"at_s": 0, "hold_s": 0.05, "kind": "pause"}],
        "regression": True,
    }
    outcome = small(
        tmp_path, system=str(system), concurrency=1, time_limit=1, follow_leader=follows, **listed
    )
    assert outcome.results.verdict == verdict
    ops = outcome.run.read_history().ops
    assert ("read", "n2") in {(op.f, op.node) for op in ops if op.type is OpType.OK}
