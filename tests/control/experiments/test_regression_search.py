"""A regression test plays its exact steps, and then searches around them."""

import json
from itertools import chain, islice, repeat

import msgspec
import pytest
from benchmarks.yardstick._stores import system
from tests.promises.promise_runs import run_service
from tests.promises.test_bugs import call
from tests.results import results_from

from labrys.checkers.fault_kinds import USUAL
from labrys.checkers.verdict import Cause, CheckResult, Finding, Verdict, combine
from labrys.control.base.interruption import Interruption
from labrys.control.errors import UsageError
from labrys.control.experiments import player
from labrys.control.experiments.regression import regression_search, survivable
from labrys.control.experiments.regression.variations import (
    WIDE,
    sort_of,
    variations_of,
    with_other_faults,
)
from labrys.control.experiments.shrinking.test_file import in_yaml
from labrys.control.run.lifecycle import RunOutcome
from labrys.control.scenario import timing
from labrys.control.scenario.rerun import rerun_command
from labrys.control.scenario.resolve import resolve
from labrys.control.scenario.spec_file import read_spec
from labrys.control.store.run_directory import RunDirectory
from labrys.node.storage.version import RELEASE

READ = {"at_s": 0.1, "worker": 0, "f": "read", "key": "k0"}
CLUSTER = {"env": "sim", "nodes": 3, "seed": 4, "regression": True, "time_limit": 1}
KILL = {"at_s": 0.2, "hold_s": 0.1, "kind": "kill", "plan": {"targets": "one", "nodes": ["n1"]}}
PLACE = {"at": "request", "within_s": 0.1, "draw": "a/kill/0", "optional": True}
LOST_KILL = {**KILL, "plan": {**KILL["plan"], **PLACE, "matching": "^renamed$"}}


@pytest.mark.parametrize(
    "steps",
    [
        {"operations": [READ]},
        {"operations": [READ], "fault_plan": [LOST_KILL]},
        {"moves": [{"away": ["partition"]}, {"restart": "kill"}]},
    ],
    ids=["no faults", "a fault plan", "moves"],
)
def test_variations_are_fixed_and_have_only_the_faults_of_the_test(steps):
    spec = resolve({**CLUSTER, **steps})
    first = [*islice(variations_of(spec), 9)]
    assert first == [*islice(variations_of(spec), 9)]
    assert len({each.seed for each in [spec, *first]}) == 10
    assert {frozenset(each.fault_kinds) for each in first} == {frozenset(spec.fault_kinds)}
    assert [each.regression for each in first[:3]] == [False, True, False]


def test_a_wide_variation_keeps_the_targets_and_a_long_outage():
    fault = {**KILL, "hold_s": 40, "plan": {"targets": "majority", "nodes": ["n1", "n2"]}}
    spec = resolve({**CLUSTER, "operations": [READ], "fault_plan": [fault], "time_limit": 50})
    options = next(variations_of(spec)).faults["kill"]
    assert (options["targets"], options["hold_s"]) == ([["n1", "n2"]], 80)


def _wide_ones(**steps):
    spec = resolve({**CLUSTER, **steps})
    wide = [each for each in variations_of(spec) if sort_of(each) == WIDE]
    assert len(wide) == 6
    return wide


@pytest.mark.parametrize(
    ("kind", "plan", "options"),
    [
        ("partition", {"shape": "bridge", "grudge": {"n1": ["n2"]}}, {"shapes": ["bridge"]}),
        ("kill", {"targets": "named", "nodes": ["n2"]}, {"targets": [["n2"]]}),
        (
            "loss",
            {"targets": "leader", "fallback": "n1", "percent": 5},
            {"targets": ["leader"], "percent": [5]},
        ),
        (
            "clock",
            {"targets": "one", "nodes": ["n1"], "mode": "jump", "jump_ms": 9},
            {"targets": ["one"], "modes": ["jump"], "jump_ms": [9]},
        ),
    ],
)
def test_wide_variations_have_only_the_targets_and_shapes_of_the_file(kind, plan, options):
    for wide in _wide_ones(operations=[READ], fault_plan=[{**KILL, "kind": kind, "plan": plan}]):
        assert wide.moves is None
        assert options.items() <= wide.faults[kind].items()


@pytest.mark.parametrize(("at_s", "at_once"), [(0.25, None), (0.5, 1)])
def test_faults_overlap_only_if_they_do_in_the_file(at_s, at_once):
    faults = [KILL, {**KILL, "kind": "pause", "at_s": at_s}]
    wide = _wide_ones(operations=[READ], fault_plan=faults)
    assert {each.faults_at_once for each in wide} == {at_once}


@pytest.mark.parametrize(("other", "is_under_load"), [("power", True), ("fragment", False)])
def test_a_variation_that_waits_for_maintenance_ends_early(other, is_under_load):
    waiting = {**KILL, "plan": {**KILL["plan"], "at": "maintenance", "within_writes": 50}}
    second = {**waiting, "kind": other} if is_under_load else {**KILL, "kind": other}
    store = {"system": system("lsm"), "nodes": 1, "operations": []}
    wide = _wide_ones(**store, fault_plan=[waiting, second])[0]
    assert (timing.is_under_load(wide), wide.time_limit > 10) == (is_under_load, is_under_load)
    assert wide.faults["kill"]["within_writes"] == 50


def test_a_test_with_a_long_text_is_varied_with_longer_ones():
    write = {**READ, "f": "write", "value": "x" * 5000}
    assert _wide_ones(operations=[write])[0].workload_options["values"] == "large"


def test_drawn_moves_isolate_and_crash_nodes_only_as_the_listed_ones_do():
    listed = [{"away": ["pause"]}, {"restart": "kill"}, {"restart": "lose"}]
    drawn = [move for wide in _wide_ones(moves=listed) for move in wide.moves]
    assert {move.away for move in drawn if move.away} == {("pause",)}
    assert {how for move in drawn for how in (move.restart, move.crash)} == {None, "kill", "lose"}


VALID = CheckResult(Verdict.VALID, "fine")
HARMLESS = CheckResult(Verdict.UNKNOWN, "no effect", cause=Cause.FAULT_WITHOUT_EFFECT)
SUSPECT = CheckResult(Verdict.UNKNOWN, "strange", cause=Cause.EXCUSED)
ERROR = CheckResult(Verdict.ERROR, "KeyError")
INVALID = CheckResult(Verdict.INVALID, "", findings=(Finding("x is gone", kind="lost"),))


@pytest.fixture
def search(tmp_path, monkeypatch):
    """Searches around a valid run. The wide variations end as given, and the last end repeats."""
    monkeypatch.chdir(tmp_path)

    def searched(*ends, duration_s=300, env="sim", exactly=(VALID,), accepts=True):
        wide, played, said = chain(ends, repeat(ends[-1])), [], []

        def run_test(spec, runs_dir, options=None):
            checks = [next(wide) if sort_of(spec) == WIDE else VALID] if played else exactly
            results = {
                **{
                    "verdict": combine([each.verdict for each in checks]).value,
                    "interrupted": False,
                    "errors": [],
                },
                **{"nodes": ["n1", "n2", "n3"], "duration_s": duration_s, "timings": {}},
                "checkers": msgspec.to_builtins(
                    dict(zip(("coverage", "stats"), checks, strict=False))
                ),
            }
            played.append(sort_of(spec))
            return RunOutcome(RunDirectory(tmp_path / str(len(played))), results_from(results), 0)

        monkeypatch.setattr(player, "run_test", run_test)
        monkeypatch.setattr(regression_search, "with_other_faults", lambda *_: ())
        spec = resolve({**CLUSTER, "name": "lost", "env": env, "operations": [READ]})
        exact, hidden = run_test(spec, tmp_path), {}
        ended = regression_search.searched_around(
            exact,
            spec,
            tmp_path,
            Interruption(),
            said.append,
            accept=hidden.update if accepts else None,
        )
        return ended.results.verdict, played[1:], [*said, *hidden.items()]

    return searched


@pytest.mark.parametrize(
    ("ends", "verdict", "count"),
    [
        ([VALID], "valid", 2),
        ([HARMLESS, HARMLESS, VALID], "valid", 4),
        ([HARMLESS, HARMLESS, INVALID], "invalid", 3),
        ([HARMLESS], "unknown", 6),
        ([SUSPECT, VALID], "unknown", 3),
        ([SUSPECT, INVALID], "invalid", 2),
        ([VALID, ERROR], "error", 2),
    ],
)
def test_variations_are_judged_like_the_seeds_of_a_hunt(search, ends, verdict, count):
    found, played, _ = search(*ends)
    assert (found, played.count(WIDE)) == (verdict, count)


def test_the_number_of_variations_follows_from_their_simulated_work(search):
    assert [len(search(VALID, duration_s=s)[1]) for s in (1, 20, 50)] == [16, 9, 5]
    assert len(search(VALID, duration_s=30_000)[1]) == 5  # Idle hours cost next to nothing.


def test_a_search_says_what_a_known_bug_has_hidden(search, tmp_path):
    (tmp_path / "labrys.yaml").write_text("known_bugs: [coverage:lost]")
    verdict, _, said = search(INVALID)
    assert verdict == "valid"
    assert ("coverage:lost", "x is gone") in said
    said = search(INVALID, accepts=False)[2]
    assert "regression test lost: known bug coverage:lost: x is gone" in said


@pytest.mark.parametrize("other", [VALID, HARMLESS], ids=["in place", "out of place"])
def test_a_known_bug_in_the_exact_steps_does_not_end_the_search(search, tmp_path, other):
    (tmp_path / "labrys.yaml").write_text("known_bugs: [coverage:lost]")
    assert search(ERROR, exactly=(INVALID, other))[0] == "error"
    verdict = search(VALID, exactly=(INVALID, other))[0]
    assert verdict == ("invalid" if other is VALID else "valid")


def test_on_real_nodes_a_test_says_by_name_that_it_does_not_search(search):
    verdict, played, (line,) = search(INVALID, env="netns")
    assert (verdict, played) == ("valid", [])
    assert line.startswith("regression test lost: only the exact steps were played in netns")


def _run(folder, bug, **more):
    steps = [call(0.01, 0, "create"), call(0.02, 0, "status")]
    fields = {"operations": steps, "regression": True, "time_limit": 0.5, "concurrency": 1}
    return run_service(folder, "orders", bug, searches=True, **fields | more)


@pytest.mark.integration
@pytest.mark.parametrize(("bug", "verdict"), [("cancel", "invalid"), ("none", "valid")])
def test_a_fault_that_misses_its_place_is_replaced_by_a_search(tmp_path, bug, verdict):
    run = _run(tmp_path, bug, fault_plan=[LOST_KILL])
    assert "the kill never met its place" in run.output
    assert run.verdict == verdict
    assert json.loads((run.path / "results.json").read_text())["seed"] != 1


@pytest.mark.integration
def test_a_slow_program_still_gets_all_listed_operations(tmp_path):
    run = _run(tmp_path, "none", operations=[call(0, 0, f) for f in ("create", *["status"] * 5)],
               time_limit=0.001)  # fmt: skip
    results = json.loads((run.path / "results.json").read_text())
    assert (results["seed"], results["checkers"]["stats"]["data"]["main"]["ok"]) == (1, 6)


def test_a_written_test_states_its_release_and_the_faults_of_its_variations(tmp_path, monkeypatch):
    spec = resolve({**CLUSTER, "operations": [READ]})
    today = survivable.survivable_kinds(spec)
    (file := tmp_path / "test.yaml").write_text(in_yaml(spec, "failure", "size", []))
    assert f"# Written by labrys {RELEASE}." in file.read_text()
    monkeypatch.setattr(survivable, "USUAL", (*USUAL, "clock"))  # a later release
    assert survivable.survivable_kinds(spec) == [*today, "clock"]
    assert survivable.survivable_kinds(resolve(read_spec(file))) == today


@pytest.mark.parametrize("listed", [[], ["pause"], ["clock", "kill"]])
def test_variations_add_only_the_listed_faults(listed):
    spec = resolve({**CLUSTER, "operations": [READ], "variation_faults": listed})
    assert [kind for each in with_other_faults(spec, [], ()) for kind in each.fault_kinds] == listed
    assert f"--variation-faults {','.join(listed) or 'none'}" in rerun_command(spec)


def test_a_misspelled_fault_of_the_variations_is_refused():
    with pytest.raises(UsageError, match="did you mean 'kill'"):
        resolve({**CLUSTER, "operations": [READ], "variation_faults": ["kil"]})
