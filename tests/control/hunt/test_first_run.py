"""A hunt begins with a short run without faults, and ends there if the system does not work."""

import json
from pathlib import Path

import pytest
from tests.control.hunt import sick_store
from tests.whole_runs import labrys

from labrys.control.hunt.search.first_run import FIRST_RUN
from labrys.control.hunt.trial import Trial
from labrys.control.scenario.resolve import resolve

simulates = pytest.mark.integration(needs="simulator")
SHORT = ("--no-swarm", "--time-limit", "1", "--rate", "20")


def hunt(folder: Path, habit: str, *words: str) -> tuple[int, str]:
    done = labrys(
        *("hunt", "--system", sick_store.FILE, "--system-option", f"habit={habit}", "--seed", "4"),
        *("--jobs", "1", "--runs-dir", str(folder), *words),
    )
    return done.returncode, done.stdout


@simulates
@pytest.mark.parametrize(
    ("habit", "code", "told"),
    [
        ("no-writes", 3, "AttributeError: 'dict' object has no attribute 'store' (store.py:"),
        ("no-start", 4, "FATAL the setting cluster-name is missing"),
    ],
)
def test_a_system_that_does_not_serve_ends_the_hunt_with_its_own_error(tmp_path, habit, code, told):
    ended, out = hunt(tmp_path, habit, "--findings", "0", "--rate", "5")
    (kept,) = tmp_path.glob("*/*Z-*")
    assert (ended, told in out, f"{kept}/report.html" in out) == (code, True, True), out
    assert "the hunt ends here, because the system fails even without faults\n1 of 100" in out


@simulates
def test_a_system_that_is_slow_to_begin_is_hunted(tmp_path):
    code, out = hunt(tmp_path, "slow-start", "--seeds", "1", "--rate", "3", "--faults", "pause")
    assert (code, "first run" in out) == (0, False), out


@simulates
def test_an_invalid_first_run_is_a_finding_with_the_line_of_the_first_seed(tmp_path):
    code, out = hunt(tmp_path, "lies", "--json")
    line, last = map(json.loads, out.splitlines())
    assert (code, line["seed"], line["is_first_run"], last["done"]) == (1, 4, True, 1)
    assert last["first_run"] == line
    assert labrys("replay", line["path"], "--runs-dir", str(tmp_path)).returncode == 1


@simulates
def test_a_hunt_that_goes_on_has_one_line_for_each_seed(tmp_path):
    _, out = hunt(tmp_path, "lies", *SHORT, "--json", "--seeds", "2", "--findings", "0")
    *lines, last = map(json.loads, out.splitlines())
    assert [(line["seed"], line["is_first_run"]) for line in lines] == [(4, False), (5, False)]
    assert (last["done"], last["first_run"]["verdict"]) == (2, "invalid")
    assert Path(last["first_run"]["path"], "report.html").exists()


def test_it_has_the_options_of_the_test_but_no_faults_and_no_limits_on_averages():
    given = {"env": "sim", "bug": "lose-tail", "workload_options": {"values": "small"}, "seed": 4}
    faults = {"faults": ["kill", "partition"], "fault_rounds": 9, "pivots": "logs"}
    first = Trial(resolve({**given, **faults, "availability": 0.9})).spec_of(FIRST_RUN)
    assert {name: getattr(first, name) for name in given} == given
    assert (first.fault_kinds, first.pivots, first.availability) == ((), None, None)
