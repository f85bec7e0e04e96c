"""`labrys shrink`: the smallest faults and operations that still fail in the same way."""

import itertools
import json
import os
import re
import signal
import subprocess
import sys
from collections.abc import Callable, Sequence
from contextlib import closing, suppress
from pathlib import Path
from threading import Event
from typing import Any

import msgspec
import pytest
from hypothesis import given
from hypothesis import strategies as st
from tests.control.report.report_runs import make_run
from tests.results import results_from

from labrys.checkers.fault import FaultEvent, FaultStage
from labrys.control.cli.test import with_project_defaults
from labrys.control.errors import MachineError, UsageError
from labrys.control.experiments.regression.survivable import promised_kinds
from labrys.control.experiments.runner import Runner
from labrys.control.experiments.shrinking import smaller
from labrys.control.experiments.shrinking.command import _chosen, shrink_and_print
from labrys.control.experiments.shrinking.ddmin import ddmin
from labrys.control.experiments.shrinking.first_test import _in_few_rounds
from labrys.control.experiments.shrinking.regression import _is_small
from labrys.control.experiments.shrinking.search import Search
from labrys.control.experiments.shrinking.size import size_of_spec
from labrys.control.experiments.shrinking.story import story
from labrys.control.experiments.shrinking.test_file import in_yaml
from labrys.control.experiments.sightings import Sighting, _planned, failure_of, sighting_of
from labrys.control.experiments.trials import Attempt, Found, Over, Trials
from labrys.control.experiments.unfinished import unfinished_runs
from labrys.control.experiments.written import as_written
from labrys.control.judging.failures.names import Failure
from labrys.control.run import lifecycle
from labrys.control.run.lifecycle import run_test
from labrys.control.run.options import RunOptions
from labrys.control.scenario import stored
from labrys.control.scenario.resolve import resolve
from labrys.control.scenario.spec_file import read_spec
from labrys.control.spec.spec import Spec
from labrys.control.store.results import Results
from labrys.control.store.run_directory import RunDirectory

LABRYS = str(Path(sys.executable).with_name("labrys"))

# ---- Delta debugging -----------------------------------------------------------------------------

Part = frozenset[int]


def parts(items: Sequence[int]) -> list[Part]:
    return [
        frozenset(part)
        for size in range(len(items) + 1)
        for part in itertools.combinations(items, size)
    ]


def shrunk(items: list[int], fails: Callable[[Part], bool]) -> list[int]:
    asked = 0

    def counted(part: list[int]) -> bool:
        nonlocal asked
        asked += 1
        assert part == sorted(part), "the order is kept"
        return fails(frozenset(part))

    found = ddmin(items, counted)
    assert asked <= len(items) ** 2 + 3 * len(items) + 1
    return found


@given(cores=st.lists(st.frozensets(st.integers(0, 6)), min_size=1, max_size=4))
def test_where_more_never_hides_a_failure_a_smallest_part_is_found(cores: list[Part]) -> None:
    items = list(range(7))

    def fails(part: Part) -> bool:
        return any(core <= part for core in cores)

    failing = [part for part in parts(items) if fails(part)]
    smallest = [part for part in failing if not any(other < part for other in failing)]
    assert frozenset(shrunk(items, fails)) in smallest


@given(failing=st.sets(st.frozensets(st.integers(0, 4)), max_size=20), count=st.integers(1, 5))
def test_whatever_fails_no_single_item_of_the_result_can_be_left_out(
    failing: set[Part], count: int
) -> None:
    items = list(range(count))
    failing.add(frozenset(items))
    found = frozenset(shrunk(items, lambda part: part in failing))
    assert found in failing
    assert len(found) <= 1 or not any(found - {item} in failing for item in found)
    assert (found == frozenset()) == (frozenset() in failing)


def test_of_a_long_list_with_one_cause_few_parts_are_tried() -> None:
    asked: list[int] = []

    def fails(part: list[int]) -> bool:
        asked.append(len(part))
        return 700 in part

    assert ddmin(range(1000), fails) == [700]
    assert len(asked) < 40


# ---- Smaller tests -------------------------------------------------------------------------------


def spec_of(faults: list[dict[str, Any]], operations: list[dict[str, Any]], **fields: Any) -> Spec:
    given = {"env": "sim", "seed": 1, "time_limit": 10.0, **fields}
    return resolve({**given, "fault_plan": faults, "operations": operations})


def kill(at_s: float, *nodes: str, hold_s: float = 1.0) -> dict[str, Any]:
    plan = {"targets": "minority" if len(nodes) > 1 else "named", "nodes": list(nodes)}
    return {"at_s": at_s, "hold_s": hold_s, "kind": "kill", "plan": plan}


def write(at_s: float, worker: int, value: int = 1, key: str = "k0") -> dict[str, Any]:
    return {"at_s": at_s, "worker": worker, "f": "write", "key": key, "value": value}


def times(spec: Spec) -> list[tuple[float, float]]:
    return [(fault.at_s, fault.hold_s) for fault in spec.fault_plan]


def at(spec: Spec) -> list[float]:
    return [each.at_s for each in smaller.operations_of(spec)]


def test_a_test_can_be_cut_after_a_moment() -> None:
    spec = spec_of(
        [kill(1, "n1"), kill(4, "n2", hold_s=3), kill(8, "n1")], [write(1, 0), write(6, 0)]
    )
    cut = smaller.until(spec, 5.0)
    assert (times(cut), at(cut), cut.time_limit) == ([(1, 1), (4, 1)], [1], 5)
    resolve(msgspec.to_builtins(cut))


def test_a_span_of_time_is_taken_out_of_everything() -> None:
    spec = spec_of(
        [kill(1, "n1", hold_s=4), kill(7, "n2")], [write(2, 0), write(3.5, 0), write(9, 0)]
    )
    assert smaller.moments(spec) == [0, 1, 2, 3.5, 5, 7, 8, 9, 10]
    short = smaller.without_span(spec, 3.0, 4.0)
    assert times(short) == [(1, 3), (6, 1)]
    assert at(short) == [2, 3, 8]
    assert short.time_limit == 9


@given(
    moments=st.lists(st.floats(0, 9), min_size=1, max_size=6, unique=True),
    span=st.tuples(st.floats(0, 10), st.floats(0, 10)),
)
def test_nothing_overtakes_anything_when_time_is_taken_out(
    moments: list[float], span: tuple[float, float]
) -> None:
    spec = spec_of([], [write(at_s, 0) for at_s in moments])
    short = smaller.without_span(spec, min(span), max(span))
    resolve(msgspec.to_builtins(short))
    before = sorted(range(len(moments)), key=lambda place: at(spec)[place])
    assert [at(short)[place] for place in before] == sorted(at(short))
    assert all(new <= round(old, 9) for old, new in zip(at(spec), at(short), strict=True))


def test_a_smaller_cluster_has_other_names_and_no_faults_of_nobody() -> None:
    grudge = {"n1": ["n2", "n5"], "n2": ["n1"], "n5": ["n1"]}
    faults = [
        kill(1, "n1", "n4"),
        kill(3, "n1"),
        {"at_s": 5, "hold_s": 1, "kind": "kill", "plan": {"targets": "leader", "fallback": "n3"}},
        {
            "at_s": 5,
            "hold_s": 1,
            "kind": "partition",
            "plan": {"shape": "halves", "grudge": grudge},
        },
    ]
    # Workers 3 and 8 talk to n4, 4 to n5, 0 to n1.
    operations = [write(1, 3), write(2, 8), write(3, 4), write(4, 0)]
    spec = spec_of(faults, operations)
    assert smaller.by_mention(spec)[:3] == ["n4", "n1", "n5"]
    small = smaller.on_nodes(spec, ["n4", "n5", "n2"])
    resolve(msgspec.to_builtins(small))
    assert (small.nodes, small.concurrency) == (3, 4)
    assert [each.worker for each in smaller.operations_of(small)] == [0, 3, 1]
    assert [fault.plan for fault in small.fault_plan] == [
        {"targets": "named", "nodes": ["n1"]},
        {"targets": "leader", "fallback": "n1"},
    ]
    merged = smaller.on_nodes(spec, spec.node_names, is_one_worker_each=True)
    assert merged.concurrency == 5
    assert [each.worker for each in smaller.operations_of(merged)] == [3, 3, 4, 0]


def test_a_fault_can_spare_a_node() -> None:
    spec = spec_of([kill(1, "n1", "n4"), kill(3, "n2")], [])
    spared = [[fault.plan for fault in each.fault_plan] for each in smaller.sparing(spec)]
    one, other, rest = (kill(1, node)["plan"] for node in ("n4", "n1", "n2"))
    assert spared == [[one, rest], [other, rest]]


# ---- Trials and search ---------------------------------------------------------------------------


def sees(fails: Callable[[Spec], bool], key: str | None = None) -> Attempt:
    return lambda spec: Sighting("it fails", key, 99.0) if fails(spec) else None


def test_seeds_are_tried_in_order_and_none_twice() -> None:
    tried: list[int | None] = []

    def fails(spec: Spec) -> bool:
        tried.append(spec.seed)
        return spec.seed == 7

    trials = Trials(sees(fails))
    spec = spec_of([], [])
    assert trials.search(spec, 3) is None
    found = trials.search(spec, 10)
    assert found is not None
    assert found.spec == msgspec.structs.replace(spec, seed=7)
    assert tried == [1, 2, 3, 4, 5, 6, 7]
    assert trials.count == 7


def test_several_at_once_find_the_same_seed() -> None:
    for at_once in (1, 2, 3, 50):
        trials = Trials(sees(lambda spec: spec.seed in (5, 6, 30)), at_once=at_once)
        found = trials.search(spec_of([], []), 20)
        assert found is not None
        assert found.spec.seed == 5


def test_nothing_is_tried_any_more_when_time_is_over() -> None:
    trials = Trials(sees(lambda spec: False), is_over=lambda: trials.count >= 3)
    with pytest.raises(Over):
        trials.search(spec_of([], []), 20)
    assert trials.count == 3
    with pytest.raises(Over):
        trials.search(spec_of([], [write(1, 0)]), 20)
    assert trials.count == 3


def test_what_cannot_be_run_is_not_tried() -> None:
    trials = Trials(sees(lambda spec: True))
    spec = spec_of([], [write(1, 3)])
    assert trials.search(msgspec.structs.replace(spec, concurrency=2), 5) is None
    assert trials.count == 0


def needs(spec: Spec) -> bool:
    """It takes a kill of n2 and a later write at n4, five nodes, and a third of all seeds."""
    hurt = [f.until_s for f in spec.fault_plan if "n2" in (f.plan or {}).get("nodes", [])]
    late = [o for o in smaller.operations_of(spec) if o.worker % spec.nodes == 3 and o.key == "k0"]
    is_late = any(o.at_s >= min(hurt, default=99) for o in late)
    return is_late and spec.nodes >= 5 and (spec.seed or 0) % 3 == 0


def busy() -> Spec:
    faults = [kill(2 * turn, "n1", f"n{turn + 1}", hold_s=1) for turn in range(5)]
    operations = [
        write(0.09 * turn, turn % 10, turn + 1, f"k{turn // 4 % 2}") for turn in range(110)
    ]
    return spec_of(faults, operations, seed=3, system_options={"snapshot-entries": 50})


def test_the_search_leaves_what_it_takes_and_no_more() -> None:
    found = Found(busy(), Sighting("it fails", "k0", 9.9))
    assert needs(found.spec)
    search = Search(found, Trials(sees(needs, "k0")), tries_max=9)
    search.run()
    best = search.best.spec
    assert needs(best)
    assert [fault.plan for fault in best.fault_plan] == [kill(0, "n2")["plan"]]
    assert [each.worker for each in smaller.operations_of(best)] == [3]
    assert (best.nodes, best.concurrency, best.system_options) == (5, 4, {})
    assert best.time_limit < 0.1
    assert resolve(msgspec.to_builtins(best)) == best


def limited(attempts: int) -> Trials:
    trials = Trials(sees(needs, "k0"), is_over=lambda: trials.count >= attempts)
    return trials


def test_the_search_can_end_at_any_time_with_the_smallest_so_far() -> None:
    sizes = []
    for attempts in (0, 1, 3, 10, 30, 100):
        trials = limited(attempts)
        search = Search(Found(busy(), Sighting("it fails", "k0", 9.9)), trials, tries_max=9)
        with suppress(Over):
            search.run()
        assert trials.count <= attempts
        assert needs(search.best.spec)
        best = search.best.spec
        sizes.append((len(best.fault_plan), len(smaller.operations_of(best))))
    assert sizes[0] == (5, 110)
    assert sizes == sorted(sizes, reverse=True)


def test_the_last_fault_alone_is_found_in_few_tries_though_another_node_leads_then() -> None:
    """Each kill of the leader makes the next node lead. It takes one, and a write after it."""

    def attempt(spec: Spec) -> Sighting | None:
        leader, killed_s = 0, None
        for fault in spec.fault_plan:
            if (fault.plan or {})["nodes"] == [spec.node_names[leader]]:
                leader, killed_s = (leader + 1) % spec.nodes, fault.at_s
        last = [each for each in smaller.operations_of(spec) if each.value == 99]
        if spec.nodes < 3 or killed_s is None or not last or not 0 < last[0].at_s - killed_s < 1:
            return None
        return Sighting("it fails", "k0", last[0].at_s, evidence=(last[0],))

    faults = [kill(turn, f"n{turn % 3 + 1}", hold_s=0.5) for turn in range(9)]
    spec = spec_of(faults, [write(turn / 12, turn % 9, turn) for turn in range(110)], nodes=3)
    sighting = attempt(spec)
    assert sighting is not None
    trials = Trials(attempt, is_over=lambda: trials.count >= 8)
    search = Search(Found(spec, sighting), trials, tries_max=3)
    with pytest.raises(Over):
        search.run()
    best = size_of_spec(search.best.spec)
    assert (best.faults, best.operations) == (1, 1)
    assert best.seconds < 1


@pytest.mark.parametrize(
    ("alone_s", "with_others_s"), [(0, 0.04), (0.21, 0.04)], ids=["no queue", "no connection"]
)
def test_a_fault_follows_a_request_that_takes_another_time_alone(alone_s, with_others_s) -> None:
    def attempt(spec: Spec) -> Sighting | None:
        keys = [each.key for each in smaller.operations_of(spec)]
        queued_s = with_others_s if "k1" in keys else alone_s
        delays = [fault.plan["after_s"] - queued_s for fault in spec.fault_plan]
        has_hit = "k0" in keys and any(0.005 < delay_s < 0.02 for delay_s in delays)
        writes = tuple(smaller.operations_of(spec))
        return Sighting("it fails", "k0", spec.time_limit, writes=writes) if has_hit else None

    fault = kill(0, "n1")
    fault["plan"] |= {"at": "request", "within_s": 1, "after_s": 0.055}
    spec = spec_of([fault], [write(0.1, 0, 1, "k1"), write(0.1, 1, 2, "k0")])
    search = Search(Found(spec, attempt(spec)), Trials(attempt), tries_max=1)
    search.run()
    assert [each.key for each in smaller.operations_of(search.best.spec)] == ["k0"]


@pytest.mark.parametrize(("matching", "is_shifted"), [("^write on k0$", True), ("on k1$", False)])
def test_a_fault_is_not_shifted_in_a_request_that_is_gone(matching, is_shifted) -> None:
    fault = kill(0, "n1")
    fault["plan"] |= {"at": "request", "within_s": 1, "after_s": 0.055, "matching": matching}
    spec = spec_of([fault], [write(0.1, 0, 1, "k0")])
    assert bool([*smaller.shifted_in_requests(spec)]) == is_shifted


def test_the_search_ends_although_placing_a_fault_and_rounding_its_time_undo_each_other() -> None:
    def attempt(spec: Spec) -> Sighting | None:
        at = {"place": "write on k0", "waited_s": 0.4, "after_s": 0.01 + trials.count / 1e6}
        waits = (FaultEvent(1, FaultStage.PLANNED, 0, "kill", at=at),)
        has_both = spec.fault_plan and spec.operations
        return Sighting("it fails", "k0", spec.time_limit, waits=waits) if has_both else None

    fault = kill(0, "n1")
    fault["plan"] |= {"at": "request", "within_s": 1}
    spec = spec_of([fault], [write(0.1, 0, 1, "k0")])
    trials = Trials(attempt, is_over=lambda: trials.count >= 200)
    Search(Found(spec, attempt(spec)), trials, tries_max=1).run()
    assert trials.count < 50


@pytest.mark.parametrize(("faults", "delays"), [([kill(0, "n1")], [None]), ([], [])])
def test_only_a_test_with_faults_is_tried_without_thread_delays(faults, delays) -> None:
    spec = msgspec.structs.replace(spec_of(faults, []), stall_every=300)
    assert [each.stall_every for each in smaller.plainer(spec)] == delays


@pytest.mark.parametrize(("count", "begins_anew"), [(12, False), (13, True)])
def test_only_a_run_that_needs_many_faults_gives_way_to_another(count, begins_anew) -> None:
    long = spec_of([kill(turn / 2, "n1", hold_s=0.1) for turn in range(count)], [])
    other = Found(spec_of([kill(0, "n2")], []), Sighting("it fails", None, 99))
    found = Found(long, other.sighting)
    search = Search(found, Trials(lambda spec: None), tries_max=1, anew=lambda: [other])
    search.run()
    assert search.best == (other if begins_anew else found)


def test_no_try_is_without_faults_if_experiments_have_shown_that_they_are_needed() -> None:
    sighting, sizes = Sighting("it fails", "k0", 9.9), set()

    def attempt(spec: Spec) -> Sighting:
        sizes.add(len(spec.fault_plan))
        return sighting

    Search(Found(busy(), sighting), Trials(attempt), tries_max=1, needs_faults=True).run()
    assert min(sizes) == 1


def test_a_failure_after_the_heal_needs_no_fault_after_its_cause() -> None:
    def attempt(spec: Spec) -> Sighting | None:
        is_same = spec.fault_plan[:3] == busy().fault_plan[:3] and spec.nodes == 5
        return Sighting("no recovery", None, spec.time_limit + 30) if is_same else None

    trials = Trials(attempt, is_over=lambda: trials.count >= 3)
    search = Search(Found(busy(), Sighting("no recovery", None, 40)), trials, tries_max=3)
    with pytest.raises(Over):
        search.run()
    assert search.best.spec == smaller.until(busy(), 5.05)


def at_file(at_s: float, hold_s: float) -> dict[str, Any]:
    fault = kill(at_s, "n2", hold_s=hold_s)
    return fault | {"plan": fault["plan"] | {"at": "file", "within_s": 0.5}}


def fell(place: str) -> tuple[FaultEvent, ...]:
    at = {"event": "file", "waited_s": 0.1, "node": "n2", "place": place}
    return (FaultEvent(1, FaultStage.APPLIED, 0, "kill", at=at),)


def after_tries(count: int, attempt: Attempt, spec: Spec) -> Spec:
    sighting = attempt(spec)
    assert sighting is not None
    trials = Trials(attempt, is_over=lambda: trials.count >= count)
    search = Search(Found(spec, sighting), trials, tries_max=1, anew=list)
    with suppress(Over):
        search.run()
    return search.best.spec


def test_a_fault_that_began_as_the_cause_ended_is_not_taken_for_the_last() -> None:
    def attempt(spec: Spec) -> Sighting | None:
        is_hurt = any(fault.kind == "kill" and fault.hold_s == 0.7 for fault in spec.fault_plan)
        return Sighting("no recovery", None, spec.time_limit + 30) if is_hurt else None

    pause = kill(5.7, "n1") | {"kind": "pause"}
    spec = spec_of([kill(1, "n1"), kill(5, "n2", hold_s=0.7), pause], [], time_limit=5.75)
    assert times(after_tries(3, attempt, spec)) == [(0.5, 0.7)]


def test_a_fault_keeps_its_place_only_when_something_else_goes() -> None:
    """Waiting for the place makes another run, in which the failure may not come."""
    spec = spec_of([at_file(1, 1), kill(3, "n1"), kill(5, "n3")], [])
    tried: list[Spec] = []

    def attempt(other: Spec) -> Sighting | None:
        tried.append(other)
        is_same = other.fault_plan[:2] == spec.fault_plan[:2]
        return Sighting("no recovery", None, 40, waits=fell("rename")) if is_same else None

    assert after_tries(12, attempt, spec).fault_plan == spec.fault_plan[:2]
    alone = [each.fault_plan[0].plan or {} for each in tried if len(each.fault_plan) == 2]
    assert {plan.get("matching") for plan in alone} == {None, "rename"}


def test_a_fault_at_a_place_that_takes_many_writes_waits_for_it_alone() -> None:
    """The 60th write begins a snapshot; half of those during a fault are lost."""

    def attempt(spec: Spec) -> Sighting | None:
        faults = spec.fault_plan
        done = [
            op.at_s
            for number, op in enumerate(smaller.operations_of(spec))
            if number % 2 or not any(f.at_s <= op.at_s < f.until_s for f in faults[:-1])
        ]
        plan = (faults[-1].plan or {}) if faults and len(done) >= 60 else {}
        if "at" in plan and 0 <= done[59] - faults[-1].at_s <= plan["within_s"]:
            return Sighting("no recovery", None, 40, waits=fell("create log"))
        return None

    faults = [kill(0, "n1", hold_s=3), kill(3, "n3", hold_s=3), at_file(8.7, 1.25)]
    spec = spec_of(faults, [write(turn / 10, 0, turn) for turn in range(100)])
    best = after_tries(6, attempt, spec)
    assert [(fault.plan or {}).get("matching") for fault in best.fault_plan] == [r"create\ log"]
    assert best.time_limit <= 1


# ---- Whole runs ----------------------------------------------------------------------------------


def run(folder: Path, **fields: Any) -> tuple[RunDirectory, Results]:
    spec = resolve({"env": "sim", "nodes": 3, "time_limit": 4.0, "rate": 20.0, "seed": 1, **fields})
    outcome = run_test(spec, folder, RunOptions())
    return outcome.run, outcome.results


@pytest.fixture(scope="module")
def torn(tmp_path_factory: pytest.TempPathFactory) -> tuple[RunDirectory, Results]:
    """A run in which nodes lose the tails of their logs."""
    return run(
        tmp_path_factory.mktemp("runs"), bug="lose-tail",
        faults={"kill": {"targets": ["all"]}, "pause": {}}, fault_interval=1.0,
    )  # fmt: skip


@pytest.fixture(scope="module")
def stale(tmp_path_factory: pytest.TempPathFactory) -> tuple[RunDirectory, Results]:
    """A run with stale reads, which are what was asked for: no promise is broken."""
    options = {"consistency": "stale"}
    return run(tmp_path_factory.mktemp("runs"), workload_options=options, rate=100.0)


def labrys(*words: str) -> "subprocess.CompletedProcess[str]":
    return subprocess.run([LABRYS, *words], capture_output=True, text=True, check=False)


@pytest.mark.integration
def test_a_failure_is_its_checker_and_its_kind(
    torn: tuple[RunDirectory, Results], stale: tuple[RunDirectory, Results]
) -> None:
    broken = failure_of(torn[1])
    assert broken is not None
    assert broken.checker == "raft"
    sighting = sighting_of(broken, *torn)
    assert sighting is not None
    assert f"({broken.kind}): " in sighting.headline  # the name of a promise
    assert 0 < sighting.ended_s < torn[1].duration_s
    assert sighting_of(broken, *stale) is None
    assert failure_of(stale[1]) == Failure("linearizable", "", "stale")
    seen = sighting_of(Failure("linearizable", ""), *stale)
    assert seen is not None
    assert seen.key is not None
    assert f" for {seen.key}" in seen.headline
    assert failure_of(results_from({"checkers": {"stats": {"verdict": "unknown"}}})) is None


@pytest.mark.integration
def test_a_broken_promise_is_shrunk_to_a_spec_that_breaks_it_again(
    torn: tuple[RunDirectory, Results], tmp_path: Path
) -> None:
    words = ("--tries", "3", "--jobs", "1", "--json", "--runs-dir", str(tmp_path))
    done = labrys("shrink", str(torn[0].path), *words)
    assert done.returncode == 0, done.stdout + done.stderr
    told = json.loads(done.stdout)
    failure = failure_of(torn[1])
    assert failure is not None
    assert told["failure"] == msgspec.to_builtins(failure)
    assert told["after"]["faults"] == 1
    assert told["before"]["faults"] > 1
    assert told["after"]["operations"] < told["before"]["operations"]
    page = Path(told["diagram"]).read_text()
    assert "kill of n1" in page
    assert "does not show the stored run" not in page
    assert told["difference"] is None
    assert [line for line in told["story"] if " kill: n1" in line and " (killed)" in line]
    assert (tmp_path / "latest").resolve() == Path(told["path"])
    assert (Path(told["path"]) / "report.html").exists()
    again = run_test(resolve(read_spec(Path(told["spec"]))), tmp_path / "again", RunOptions())
    assert failure_of(again.results) == failure
    assert (
        story(again.run, again.results, _seen(failure, again.run, again.results)) == told["story"]
    )


@pytest.mark.integration
def test_a_failure_after_many_rounds_is_looked_for_in_few(tmp_path: Path) -> None:
    fields = {"env": "sim", "nodes": 3, "bug": "skip-fsync", "no_invariants": True}
    fields |= {"workload": "append", "rate": 100, "faults": ["partition", "power"]}
    fields |= {"fault_rounds": 20, "pivots": "logs"}
    outcomes = (
        run_test(spec, tmp_path, RunOptions(draw=False))
        for spec in (resolve(fields | {"seed": seed}) for seed in range(1, 20))
    )
    long = next(each for each in outcomes if each.results.verdict == "invalid")
    failure = failure_of(long.results)
    with unfinished_runs("shrink") as begun:
        runs = Runner(failure, tmp_path, begun, jobs=1, stop=Event(), to_the_end=True)
        with closing(runs):
            *_, short = _in_few_rounds(
                stored.spec_of(long.run), runs, Trials(lambda s: runs.attempt_all([s])[0])
            )
            assert stored.spec_of(runs.failed) == as_written(short.spec)
    assert short.spec.fault_rounds is None
    assert len(short.spec.fault_plan) < len(smaller.explicit(long.run).fault_plan) / 2


def _seen(failure: Failure, run: RunDirectory, results: Results) -> Sighting:
    sighting = sighting_of(failure, run, results)
    assert sighting is not None
    return sighting


@pytest.mark.integration
def test_stale_reads_are_shrunk_to_few_operations_and_told_as_a_story(
    stale: tuple[RunDirectory, Results], tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    code = shrink_and_print(
        str(stale[0].path), tmp_path, tries=3, seconds=60, jobs=1, as_json=False
    )
    assert code == 0
    lines = capsys.readouterr().out.splitlines()
    assert lines[1] == "failure    linearizable: stale"
    assert lines[3].startswith("after      0 faults, ")
    spec_file = Path(next(line for line in lines if line.startswith("re-run")).split()[-1])
    spec = resolve(read_spec(spec_file))
    assert len(smaller.operations_of(spec)) <= 4
    text = spec_file.read_text()
    assert "becomes leader in term" in text
    assert "read k" in text
    assert re.search(r"#\s+\d+\.\d+ s  (Stale read|Lost write): ", text)


def test_story_of_a_long_run_has_what_shows_the_failure_and_counts_the_rest(
    tmp_path: Path,
) -> None:
    run = RunDirectory(make_run(tmp_path / "run", operation_count=2400))
    results = run.read_results()
    assert results is not None
    seen = _seen(Failure("linearizable", ""), run, results)
    lines = story(run, results, seen)
    operations = run.read_history().operations
    assert len([each for each in operations if each.key == seen.key]) > 100
    for each in operations:
        if each.call in seen.ops:
            who = f"client {each.process}: {each.f} {each.key}"
            value = f" {each.invoke.value}," if each.f == "write" else f" -> {each.value},"
            assert [line for line in lines if f"{who}{value}" in line], f"{who}{value}"
    told = sum(": client " in line for line in lines)
    left_out = [
        int(count) for count in re.findall(r"^\.\.\. (?:and )?(\d+) ", "\n".join(lines), re.M)
    ]
    assert told + sum(left_out) == len(operations)


@pytest.mark.integration
def test_story_counts_failed_operations_and_equal_final_reads(tmp_path: Path) -> None:
    cas = {"at_s": 0.2, "worker": 1, "f": "cas", "key": "k0", "value": [7, 8]}
    done, results = run(tmp_path, operations=[write(0.1, 0), cas], time_limit=0.3)
    reads = [each.call for each in done.read_history().operations if each.f == "read"]
    assert len(reads) > 3, "the others play no part in the failure"
    lines = story(done, results, Sighting("it fails", "k0", 9.0, ops=tuple(reads[:3])))
    assert [line.split()[5] for line in lines if ": client " in line] == ["write", "read"]
    assert lines[-2:] == [
        "... and 1 operation that failed",
        "... and 2 final reads with the same result",
    ]


@pytest.mark.integration
def test_the_shrunk_run_is_a_regression_test_for_a_suite_and_a_replay(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    failed, _ = run(tmp_path / "runs", bug="stale-read", no_invariants=True, rate=100.0)
    monkeypatch.chdir(tmp_path)
    assert (
        shrink_and_print(str(failed.path), Path("runs"), tries=3, seconds=60, jobs=1, as_json=False)
        == 0
    )
    shrunk = (tmp_path / "runs" / "latest").resolve()
    text = (shrunk / "shrunk.yaml").read_text()
    (tmp_path / "kept.yaml").write_text(text)
    (tmp_path / "fixed.yaml").write_text(text.replace("bug: stale-read\n", ""))
    (tmp_path / "suite.yaml").write_text(
        "test: {nodes: 5, faults: kill}\n"
        "include: [{name: kept, spec: kept.yaml}, {name: fixed, spec: fixed.yaml}]\n"
    )
    done = labrys("suite", "suite.yaml", "--count", "1", "--json")
    *runs, _ = map(json.loads, done.stdout.splitlines())
    assert {each["cell"]: each["verdict"] for each in runs} == {"kept": "invalid", "fixed": "valid"}

    stored = shrunk / "test.yaml"
    stored.write_text(stored.read_text().replace("bug: stale-read\n", ""))
    replayed = labrys("replay", str(shrunk))
    assert replayed.returncode == 0, replayed.stdout


@pytest.mark.integration
def test_the_stored_run_its_replay_and_its_file_are_one_test(tmp_path: Path) -> None:
    options = {"consistency": "stale"}
    failed, _ = run(tmp_path, workload_options=options, rate=300.0, time_limit=0.5)
    words = ("--runs-dir", str(tmp_path), "--json")
    told = json.loads(
        labrys("shrink", str(failed.path), "--tries", "1", "--jobs", "1", *words).stdout
    )
    shrunk = RunDirectory(Path(told["path"]))
    fields = read_spec(Path(told["spec"]))
    assert fields.pop("variation_faults") == promised_kinds(stored.spec_of(shrunk))
    assert resolve(fields) == stored.spec_of(shrunk)
    assert stored.spec_of(shrunk).regression
    assert "identical to" in labrys("replay", told["path"], *words).stderr
    again = json.loads(labrys("test", told["spec"], *words).stdout)
    assert RunDirectory(Path(again["path"])).history.read_bytes() == shrunk.history.read_bytes()


@pytest.mark.parametrize(
    ("project", "fields"),
    [
        ("{fault_plan: [{at_s: 0, hold_s: 1, kind: kill}]}", {}),
        ("{moves: 5}", {}),
        ("{}", {"system": "./both.py", "workload": "register"}),
    ],
    ids=["a plan", "moves", "another default workload"],
)
def test_the_file_states_what_its_reader_would_choose_differently(
    project: str, fields: dict[str, Any], tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    Path("labrys.yaml").write_text(project)
    Path("both.py").write_text(BOTH)
    spec = as_written(spec_of([], [], **fields))
    Path("shrunk.yaml").write_text(in_yaml(spec, Failure("logs", ""), size_of_spec(spec), []))
    read = with_project_defaults(read_spec(Path("shrunk.yaml")), to_stderr=True)
    assert read.pop("variation_faults") == promised_kinds(spec)
    assert resolve(read) == spec


BOTH = """
from labrys.system import JsonClient, ProcessSystem, creates, invariant

class Client(JsonClient):
    @creates
    def add(self, key): ...
    @invariant
    def exists(self, key): assert self.get(key)
    def get(self, key): ...
    def put(self, key, value): ...
    def cas(self, key, expect, value): ...

class Both(ProcessSystem):
    offers = frozenset({"get", "put", "cas"})
    def command(self, node): return ["true"]
    def client(self, node, access): return Client(self.url(node), access.timeout_s)
"""


@pytest.mark.integration
def test_every_command_leads_with_the_same_finding(tmp_path: Path) -> None:
    """The checker finds a stale read first, and a lost write on another key."""
    cut = {"partition": {"shapes": ["isolate-leader"]}}
    fields = {"env": "sim", "nodes": 3, "bug": "early-ack", "no_invariants": True, "seed": 1}
    fields |= {"faults": cut, "fault_interval": 1.5, "time_limit": 5, "rate": 60}
    (tmp_path / "spec.yaml").write_text(json.dumps(fields))
    words = ("--runs-dir", str(tmp_path))
    printed = [labrys("test", str(tmp_path / "spec.yaml"), *words).stdout]
    printed += [labrys(command, "latest", *words).stdout for command in ("show", "check")]
    printed.append((tmp_path / "latest" / "junit.xml").read_text())
    found = [re.findall("Lost write|Stale read", text) for text in printed]
    assert {(each[0], "Stale read" in each) for each in found} == {("Lost write", True)}
    assert _chosen(RunDirectory(tmp_path / "latest").read_results(), None).cause == "lost"


def test_the_spec_names_files_below_this_folder_as_one_would_type_them(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    spec = msgspec.structs.replace(spec_of([], []), system=f"{tmp_path}/my/kv.py:Kv")
    text = in_yaml(spec, Failure("linearizable", ""), size_of_spec(spec), [])
    assert "system: ./my/kv.py:Kv\n" in text
    assert str(tmp_path) not in text


@pytest.mark.integration
@pytest.mark.parametrize("is_long", [False, True])
def test_a_signal_keeps_the_smallest_so_far(
    is_long: bool,
    torn: tuple[RunDirectory, Results],
    tmp_path: Path,
    capsys: pytest.CaptureFixture[str],
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    parent, set_up, begun = os.getpid(), lifecycle._Run.set_up, tmp_path / "begun"

    def second_is_endless(run: Any) -> None:
        with begun.open("a") as file:
            file.write("x")
        if begun.read_text() == "xx":
            os.kill(parent, signal.SIGINT)
            signal.pause()
        set_up(run)

    monkeypatch.setattr(lifecycle._Run, "set_up", second_is_endless)
    if is_long:
        monkeypatch.setattr("labrys.control.experiments.shrinking.command._QUICK_MAX", -1)
    code = shrink_and_print(str(torn[0].path), tmp_path, tries=3, seconds=60, jobs=1, as_json=False)
    assert code == 130
    assert begun.read_text() == "xx"
    assert [*tmp_path.glob("*/*Z-*")] == [(tmp_path / "latest").resolve()]
    assert "2 tries" in (told := capsys.readouterr().out)
    assert "interrupted: this is the smallest test so far" in told
    assert ("no report was written; to create it" in told) is is_long
    assert (tmp_path / "latest/report.html").exists() is not is_long
    assert len(list(tmp_path.glob("*/*Z-*/shrunk.yaml"))) == 1


@pytest.mark.integration
@pytest.mark.parametrize("step", ["write_report", "look"])
def test_a_signal_while_drawing_keeps_the_result(step, torn, tmp_path, capsys, monkeypatch):
    monkeypatch.setattr(
        f"labrys.control.experiments.shrinking.command.{step}",
        lambda *_, **__: signal.raise_signal(signal.SIGINT),
    )
    try:
        shrink_and_print(str(torn[0].path), tmp_path, tries=1, seconds=0.01, jobs=1, as_json=True)
    except KeyboardInterrupt:
        pytest.fail("the result was not printed")
    told = json.loads(capsys.readouterr().out)
    assert (told["exit"], told["diagram"], Path(told["spec"]).is_file()) == (130, None, True)


@pytest.mark.integration
@pytest.mark.parametrize("env", ["sim", "netns"])
def test_tries_whose_processes_die_are_told(
    torn: tuple[RunDirectory, Results],
    tmp_path: Path,
    capsys: pytest.CaptureFixture[str],
    monkeypatch: pytest.MonkeyPatch,
    env: str,
) -> None:
    spec = msgspec.structs.replace(stored.spec_of(torn[0]), env=env)
    monkeypatch.setattr(stored, "_resolved", lambda run, fields: spec)
    monkeypatch.setattr("labrys.control.experiments.attempt.fetch_for", lambda spec: os._exit(7))
    monkeypatch.setattr(lifecycle._Run, "set_up", lambda run: os._exit(7))
    with pytest.raises(MachineError, match="every attempt ended without a verdict"):
        shrink_and_print(str(torn[0].path), tmp_path, tries=6, seconds=600, jobs=2, as_json=False)
    told = capsys.readouterr().err
    tries = 6 + (env == "sim")  # there the first ends at the failure
    assert f"{tries} tries without a verdict: the process of the run died: exit code 7" in told
    assert not [*tmp_path.glob("*/*Z-*")]


@pytest.mark.integration
def test_a_run_that_does_not_fail_again_is_told(
    torn: tuple[RunDirectory, Results], tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    """As if the version of labrys that made it had the bug."""
    other = RunDirectory(tmp_path / "run")
    other.path.mkdir()
    for name in ("history.jsonl", "faults.jsonl", "results.json", "nodes"):
        (other.path / name).symlink_to(torn[0].path / name)
    text = (torn[0].path / "test.yaml").read_text()
    (other.path / "test.yaml").write_text(text.replace("bug: lose-tail", "bug: null"))
    code = shrink_and_print(str(other.path), tmp_path, tries=2, seconds=600, jobs=1, as_json=False)
    assert code == 3
    assert "could not reproduce the failure with 3 tries" in capsys.readouterr().err


@pytest.mark.integration
def test_evidence_stays_at_the_node_to_which_its_client_had_moved(tmp_path: Path) -> None:
    operations = [write(0.1 * turn, 0, turn) for turn in range(1, 20)]
    how = {"fault_plan": [kill(0, "n1", hold_s=2)], "operations": operations, "time_limit": 2}
    done, _ = run(tmp_path, follow_leader=True, **how)
    history = done.read_history()
    moved = next(each for each in history.operations if each.invoke.node != "n1")
    (evidence,), _ = _planned(done, history, [moved.call])
    assert stored.spec_of(done).node_names[evidence.worker % 3] == moved.invoke.node
    assert evidence.value == moved.invoke.value


@pytest.mark.integration
@pytest.mark.parametrize(("failed_s", "is_small"), [(1.5, True), (0.05, False)])
def test_calls_that_were_skipped_do_not_make_a_test_large(tmp_path, failed_s, is_small) -> None:
    system = str(Path(__file__).parents[3] / "promises" / "services" / "stock.py")
    cancel = {"worker": 0, "f": "cancel", "key": "k0", "value": {"order": {"result_of": 1}}}
    operations = [
        {"at_s": 0, "worker": 0, "f": "add", "key": "k0", "value": {"stock": 1}},
        {"at_s": 0.02, "worker": 0, "f": "place", "key": "k0", "value": {"quantity": 3, "as": 1}},
        *(cancel | {"at_s": turn / 10} for turn in range(1, 11)),
    ]
    spec = resolve({"env": "sim", "system": system, "operations": operations, "time_limit": 2})
    done = run_test(spec, tmp_path, RunOptions(say=print, draw=False)).run
    assert _is_small(Found(spec, Sighting("it fails", "k0", failed_s)), done) == is_small


@pytest.mark.integration
def test_the_first_part_of_its_name_chooses_a_failure(
    stale: tuple[RunDirectory, Results],
) -> None:
    assert _chosen(stale[1], "linearizable").name == "linearizable:stale"


@pytest.mark.integration
def test_a_failure_that_the_run_does_not_have_is_refused(
    stale: tuple[RunDirectory, Results], tmp_path: Path
) -> None:
    how: dict[str, Any] = {"tries": 1, "seconds": 1, "jobs": 1, "as_json": False}
    with pytest.raises(UsageError, match="--failure logs: the run has only linearizable:stale"):
        shrink_and_print(str(stale[0].path), tmp_path, failure_name="logs", **how)


@pytest.mark.integration
def test_what_cannot_be_shrunk_is_refused(tmp_path: Path) -> None:
    fine, _ = run(tmp_path, time_limit=1.0)

    def refused(reference: str) -> str:
        with pytest.raises(UsageError) as caught:
            shrink_and_print(reference, tmp_path, tries=1, seconds=1, jobs=1, as_json=False)
        return str(caught.value)

    assert "only an invalid run can be shrunk" in refused(str(fine.path))
    assert "no such run" in refused("nowhere")
    fine.results.unlink()
    assert "has no verdict" in refused(str(fine.path))
    (fine.path / "test.yaml").unlink()
    assert "it has no test.yaml, only a history" in refused(str(fine.path))


def test_level_eventual_is_kept_or_a_store_that_lags_would_fail() -> None:
    spec = Spec(workload="set", workload_options={"level": "eventual", "ops_per_key": 20})
    assert [each.workload_options for each in smaller.plainer(spec)] == [{"level": "eventual"}]
