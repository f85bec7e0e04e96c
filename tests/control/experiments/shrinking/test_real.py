"""Shrinking on real nodes: how often a run fails decides how many tries a smaller one gets."""

import itertools
import re
import time
from contextlib import suppress
from pathlib import Path
from typing import Any

import pytest
from tests.results import results_from
from tests.whole_runs import WholeRun, labrys

from labrys.checkers.verdict import Verdict
from labrys.control.base.interruption import Interruption
from labrys.control.experiments.attempt import Ended
from labrys.control.experiments.shrinking.real import REPLAYS_MAX, Rate, Runs, replay, search
from labrys.control.experiments.shrinking.search import Search
from labrys.control.experiments.sightings import Sighting
from labrys.control.experiments.trials import Found, Over, Trials
from labrys.control.judging.failures.names import Failure
from labrys.control.scenario.resolve import resolve
from labrys.control.spec.spec import Spec
from labrys.control.store.run_directory import RunDirectory


@pytest.mark.parametrize(("failed", "replayed", "tries"), [(2, 2, 2), (2, 3, 3), (1, 6, 9)])
def test_run_that_fails_rarely_gets_more_tries(failed: int, replayed: int, tries: int) -> None:
    assert Rate(failed, replayed, 1.0).tries == tries


@pytest.mark.parametrize(
    ("fails", "failed", "replayed"),
    [([True, True], 2, 2), ([False, True, False, True], 2, 4), ([False] * REPLAYS_MAX, 0, 6)],
)
def test_run_is_replayed_until_its_rate_is_clear(
    fails: list[bool], failed: int, replayed: int
) -> None:
    outcomes = iter(fails)
    found, rate = replay(Spec(), lambda spec: Sighting("", None, 1.0) if next(outcomes) else None)
    assert (rate.failed, rate.replayed) == (failed, replayed)
    assert (found is not None) is (failed > 0)


def test_replays_end_when_the_time_is_over() -> None:
    asked = iter([False, False, True])
    found, rate = replay(Spec(), lambda spec: None, lambda: next(asked))
    assert (found, rate.replayed) == (None, 2)


def searched(until_s: float, fails: list[bool]) -> tuple[Search | None, int, list[str]]:
    """Search for less than four reads; each run that fails does so at the second, after 1 s."""
    outcomes = iter(fails)

    def attempt(spec: Spec) -> Sighting | None:
        return Sighting("", "k0", 1.01) if next(outcomes, False) else None

    reads = [{"at_s": at_s, "worker": 0, "f": "read", "key": "k0"} for at_s in (0.5, 1, 1.5, 8)]
    spec = resolve({"env": "netns", "seed": 1, "time_limit": 9.0, "operations": reads})
    lines: list[str] = []
    how: dict[str, Any] = {"until_s": until_s, "say": lines.append, "show": lambda line: None}
    return *search(attempt, spec, Interruption(), tries_max=2, **how), lines


def test_the_first_replays_count_towards_the_time_limit() -> None:
    assert searched(time.monotonic() - 1, [True]) == (None, 0, [])


def test_what_comes_after_the_failure_is_left_out_without_a_try() -> None:
    found, _, lines = searched(time.monotonic() + 60, [True, False, True])
    assert found is not None
    best = found.best.spec
    assert [each.at_s for each in best.operations or ()] == [0.5, 1]
    assert best.time_limit == 1.06
    words = [line.partition(";")[0] for line in lines]
    assert words[:3] == [
        "replay     failed after 1.0 s",
        "replay     did not fail",
        "replay     failed after 1.0 s",
    ]
    assert words[3].startswith("replayed   2 of 3 failed, 0 s each")
    assert lines[0].endswith(" s left")


def test_what_came_before_the_failing_key_goes_first() -> None:
    times = {"k1": (1, 7.6), "k0": (8, 8.1)}
    reads = [
        {"at_s": at_s, "worker": 0, "f": "read", "key": key} for key in times for at_s in times[key]
    ]
    spec = resolve({"env": "netns", "seed": 1, "time_limit": 9.0, "operations": reads})
    tried: list[float] = []

    def attempt(tested: Spec) -> Sighting | None:
        tried.append(tested.time_limit)
        assert [each.at_s for each in tested.operations or ()] == [0.1, 0.5, 0.6]
        return Sighting("", "k0", tested.time_limit)

    trials = Trials(attempt, is_over=lambda: len(tried) == 1)
    with suppress(Over):
        Search(Found(spec, Sighting("", "k0", 9.0)), trials, tries_max=1).run()
    assert tried == [1.5]


def test_of_several_runs_only_the_last_that_failed_is_kept(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    numbers = itertools.count(1)

    def run_forked(
        spec: Spec, runs_dir: Path, interruption: Interruption, *, to_the_end: bool
    ) -> Ended:
        assert not to_the_end
        run = RunDirectory(runs_dir / str(next(numbers)))
        run.path.mkdir()
        run.write_results(results_from({"verdict": "invalid"}))
        return Ended(Verdict.INVALID, path=str(run.path))

    def sighting_of(failure: Failure, run: RunDirectory, results: object) -> Sighting | None:
        return Sighting("", None, 1.0) if run.path.name in "13" else None

    monkeypatch.setattr("labrys.control.experiments.shrinking.real.run_forked", run_forked)
    monkeypatch.setattr("labrys.control.experiments.shrinking.real.sighting_of", sighting_of)
    runs = Runs(Failure("linearizable", ""), tmp_path, Interruption())
    assert [runs.attempt(Spec()) is not None for _ in range(4)] == [True, False, True, False]
    assert runs.failed is not None
    assert list(tmp_path.iterdir()) == [runs.failed.path] == [tmp_path / "3"]


@pytest.mark.integration(needs="netns")
@pytest.mark.nightly
@pytest.mark.timeout(400)
def test_stale_read_of_real_nodes_is_shrunk_to_a_smaller_test(tmp_path: Path) -> None:
    plan = (
        "[{at_s: 0.5, hold_s: 1, kind: pause}, "
        "{at_s: 2, hold_s: 3, kind: partition, options: {shapes: [isolate-leader]}}]"
    )
    words = ("--env", "netns", "--nodes", "3", "--bug", "stale-read", "--fault-plan", plan)
    run = WholeRun(tmp_path, *words, "--time-limit", "6", "--seed", "1", "--to-the-end")
    assert "INVALID" in run.end()
    shrunk = labrys("shrink", "latest", "--runs-dir", str(run.runs_dir), "--time", "60")
    assert shrunk.returncode == 0, shrunk.stdout + shrunk.stderr
    assert "before     2 faults" in shrunk.stdout
    assert re.search("^after      [01] faults?, ", shrunk.stdout, re.MULTILINE), shrunk.stdout
