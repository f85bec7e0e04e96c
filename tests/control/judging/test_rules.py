"""The rules that amend results, and what a scripted test shares with a run."""

import importlib
import inspect
import pkgutil
from itertools import product

import pytest
from msgspec.structs import replace
from tests.any_size import facts_of
from tests.checkers.played_run import Played

import labrys.checkers.run
from labrys.checkers import kinds
from labrys.checkers.by_key import LOST_AT
from labrys.checkers.checker import Evidence, Limits
from labrys.checkers.history import HEAL, PHASE, History
from labrys.checkers.logs.checker import LogPatterns
from labrys.checkers.logs.marks import TOO_EARLY
from labrys.checkers.op import NEMESIS, Op, OpType
from labrys.checkers.run.facts.losses import FileLoss, PowerLoss
from labrys.checkers.run.liveness import NotRecovered
from labrys.checkers.run.measure import Measuring
from labrys.checkers.support.reads import is_of_run
from labrys.checkers.verdict import CheckResult, Finding, Verdict
from labrys.control.judging import judge
from labrys.control.judging.rules.causes import hint_at_cache
from labrys.control.judging.rules.expiry import _reads_of_unwritten_values
from labrys.control.judging.rules.order import EXPLANATIONS
from labrys.control.judging.rules.remarks import LOG, Awaited, EndOfWait, Remark, Wait
from labrys.control.scenario.resolve import resolve
from labrys.control.scenario.scenario import Scenario

SPEC = resolve({"env": "sim", "nodes": 3, "seed": 1, "no_invariants": True})


def history_of(run):
    return History([replace(op, index=at) for at, op in enumerate(run.ops)])


def scripted(run, spec=SPEC, **more):
    main = judge.main_checker(Scenario(spec))
    given = {"logs": {}, "end_states": {}, "budget": Limits(), "faults": run.faults} | more
    return judge.judge_run(Scenario(spec), history_of(run), of_script=main, **given)


def all_results():
    """Yield results that give every explanation work, with every combination of verdicts."""
    findings = (
        Finding("Lost write", ops=(1,), key="k", moment=2, kind=kinds.LOST),
        Finding("Broken", key="k", kind=kinds.VIOLATION, data={"node": "n1", "line": 1}),
    )
    keys = {"holds": False, "read": 0, "unread": ["k"]}
    templates = {
        "main": CheckResult(Verdict.VALID, "", findings=findings, data={LOST_AT: [2]}),
        "assertions": CheckResult(Verdict.VALID, ""),
        "stats": CheckResult(Verdict.VALID, "", data={"always_failed": ["cas"]}),
        "liveness": CheckResult(Verdict.VALID, ""),
        "evidence": CheckResult(Verdict.VALID, "", data={"keys": keys}),
    }
    for verdicts in product(Verdict, repeat=len(templates)):
        yield {
            name: replace(result, verdict=verdict, saw_too_little=True)
            for (name, result), verdict in zip(templates.items(), verdicts, strict=True)
        }


@pytest.mark.parametrize("explain", EXPLANATIONS)
def test_an_explanation_never_changes_a_verdict(explain):
    run = Played().op("write").fault("power", ["n1"], 0, 1, observed={"n1": {"never_flushed": 1}})
    run.ops[0] = replace(run.ops[0], key="k", value=0)  # an unusual operation
    run.ops[1] = replace(run.ops[1], key="k", value=0)
    remark = Remark(wait=Wait(Awaited.WORK, EndOfWait.IN_TIME, 900, 3600)).as_value()
    run.ops.append(Op(OpType.INFO, NEMESIS, LOG, value=remark, time=run.ops[-1].time))
    logs = {"n1": ["labrys: unknown system call 425", f"{TOO_EARLY} answers first"]}
    losses = [PowerLoss(1, "n1", 1, (FileLoss("data/log", "gone"),))]
    evidence = Evidence(run.faults, logs=logs)
    facts = facts_of(SPEC, history_of(run), evidence, main="main", losses=losses)
    if explain is hint_at_cache:
        run.fault("kill", ["n1"], 1, 2).ops.append(
            Op(OpType.INFO, NEMESIS, PHASE, value=HEAL, time=10**9)
        )
        facts = facts_of(SPEC, history_of(run), Evidence(run.faults), main="main", is_scripted=True)

    def not_valid(results):
        return {name: its.verdict for name, its in results.items() if its.verdict != "valid"}

    has_explained = False
    for before in all_results():
        after = explain(dict(before), facts)
        assert not_valid(after) == not_valid(before)
        has_explained |= [*after.items()] != [*before.items()]
    assert has_explained, "add a case that gives this explanation something to do"


@pytest.mark.parametrize(("promised_s", "verdict"), [(2, "invalid"), (4, "valid")])
def test_a_scripted_test_is_held_to_the_promised_progress(promised_s, verdict):
    run = Played().op("write", value=1).fault("kill", ["n3"], 0.1, 9)
    for _ in range(30):
        run.op("read", error="no-leader")
    results = scripted(run, replace(SPEC, progress_within=promised_s))
    assert results["liveness"].verdict == verdict


def test_a_scripted_test_that_does_not_recover_is_invalid():
    results = scripted(Played(), not_recovered=NotRecovered({"n1": "dead"}, 30))
    assert results["liveness"].findings[0].kind == kinds.NOT_RECOVERED
    assert results["liveness"].verdict == "invalid"


def test_a_scripted_test_with_a_final_phase_has_to_read_its_keys():
    run = Played().op("write", value=1).op("read", value=1)
    assert {result.verdict for result in scripted(run).values()} == {"valid"}
    assert "not read after the heal: k" in scripted(run.heal())["evidence"].summary
    assert scripted(run.op("read", value=1))["evidence"].verdict == "valid"


def test_every_checker_of_runs_declares_what_it_reads():
    found = pkgutil.walk_packages(labrys.checkers.run.__path__, "labrys.checkers.run.")
    classes = {
        cls
        for module in found
        for _, cls in inspect.getmembers(importlib.import_module(module.name), inspect.isclass)
        if cls.__module__ == module.name and hasattr(cls, "check") and cls is not Measuring
    }
    classes.add(LogPatterns)
    assert [cls for cls in classes if not is_of_run(cls.__new__(cls))] == []


def test_a_subclass_of_a_user_may_read_anything():
    class Own(LogPatterns):
        pass

    assert not is_of_run(Own())


EXPIRING = """
from labrys.system import ProcessSystem
class Db(ProcessSystem):
    offers, keeps_data_s, progress_within_s = frozenset({"get", "put"}), 5, 2
    def command(self, node): return ["db"]
    def client(self, node, access): ...
"""


@pytest.mark.parametrize(("value", "found"), [(None, []), (1, []), (987, ["unwritten"])])
def test_an_expiry_explains_a_missing_value_but_not_an_invented_one(value, found, tmp_path):
    (tmp_path / "db.py").write_text(EXPIRING)
    spec = resolve({"system": str(tmp_path / "db.py"), "env": "netns", "nodes": 1})
    run = Played().op("write", value=1).op("read", value=1)
    run.now = 10**10
    results = scripted(run.op("read", value=value), spec)
    failed = (check for check in results.values() if check.verdict is Verdict.INVALID)
    assert [finding.kind for check in failed for finding in check.findings] == found


@pytest.mark.parametrize(("value", "count"), [([1, 2], 1), ([1, 3], 0), ({"to": 2}, 0), (None, 0)])
def test_only_a_cas_of_the_usual_form_shows_what_was_written(value, count):
    run = Played().op("cas", value=value).op("read", value=3)
    assert len([*_reads_of_unwritten_values(history_of(run))]) == count


@pytest.mark.parametrize(("value", "count"), [([1, 2], 0), ([2], 0), (None, 0), ([1, 3], 1)])
def test_an_expiry_explains_no_invented_element_of_a_list(value, count):
    run = Played().op("append", value=1).op("append", value=2).op("read", value=value)
    assert len([*_reads_of_unwritten_values(history_of(run))]) == count


@pytest.mark.parametrize(("refusals", "found"), [(0, []), (30, ["stall"])])
def test_an_expiry_that_explains_a_failed_recovery_hides_no_stall(refusals, found, tmp_path):
    (tmp_path / "db.py").write_text(EXPIRING)
    spec = resolve({"system": str(tmp_path / "db.py"), "env": "netns", "nodes": 1})
    run = Played()
    for value in range(100):
        is_refused = 1 <= value <= refusals
        run.op("write", value=value, error="unavailable" if is_refused else None)
    run.heal().op("read", error="not-found")
    results = judge.judge_run(
        Scenario(spec),
        history_of(run),
        **{"faults": (), "logs": {}, "end_states": {}, "budget": Limits()},
        not_recovered=NotRecovered({"n1": "not found"}, 30),
    )
    failed = (check for check in results.values() if check.verdict is Verdict.INVALID)
    assert [finding.kind for check in failed for finding in check.findings] == found
