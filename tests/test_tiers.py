"""The tiers lose no case, and follow from the costs that a run records."""

import json
import re
import subprocess
import sys
from pathlib import Path

import pytest
from hypothesis import given
from hypothesis import strategies as st
from tests import tiers
from tests.tiers import QUICK_S, Case, Cost, tiers_of

CASES = st.builds(Case, st.sampled_from("ab"), st.from_regex(r"[fg]\[\d\]", fullmatch=True))
MARKS = st.sets(st.sampled_from(["nightly", "integration", "smoke"]))
COSTS = st.builds(Cost, st.floats(0.05, 2), st.floats(0, 20))

_CONFTEST = """
from tests import tiers

pytest_addoption = lambda parser: tiers.add_options(parser)

def pytest_configure(config):
    config.pluginmanager.register(tiers.Tiers(config, config.rootpath / "durations.json"))

def pytest_timeout_set_timer(item, settings):
    print(f"{item.name} may take {settings.timeout:g} s")
    return True
"""
_TESTS = """
import time
import pytest

@pytest.fixture(scope="module")
def shared():
    time.sleep(1.2)

@pytest.mark.nightly_cases("^2$")
@pytest.mark.parametrize("size", [1, pytest.param(2, marks=pytest.mark.timeout(10)), 3])
def test_sizes(size): pass

def test_new(): pass

@pytest.mark.integration
def test_process(): pass

@pytest.mark.smoke
@pytest.mark.integration
def test_smoke(): pass

@pytest.mark.nightly
def test_long(): pass

@pytest.mark.parametrize("user", [1, 2])
def test_shares(shared, user): pass
"""
_RECORD = {"test_sizes[1]": [0.3, 1], "test_sizes[2]": [9, 9], "test_gone": [1, 1]}


@given(st.dictionaries(CASES, MARKS), st.dictionaries(CASES, COSTS))
def test_every_case_runs_by_day_unless_it_is_marked_nightly(marks, costs):
    chosen = tiers_of(marks, costs)
    assert chosen.keys() == marks.keys()
    by_day = [case for case in marks if "nightly" not in marks[case]]
    assert [case for case in marks if chosen[case] != "nightly"] == by_day
    for case in by_day:
        is_marked = bool(marks[case] & {"integration", "smoke"})
        assert (chosen[case] == "check") is (case not in costs and not is_marked)
        if "smoke" in marks[case]:
            assert chosen[case] == "test"
        elif "integration" in marks[case] or costs.get(case, Cost()).cpu_s >= QUICK_S:
            assert chosen[case] == "integration"
        else:
            assert chosen[case] != "integration"


def test_noise_does_not_change_the_record():
    a, b, c, d = (Case("file", name) for name in "abcd")
    recorded = dict.fromkeys([a, b, c, d], Cost(1, 2))
    measured = {a: Cost(1.2, 1.7), b: Cost(2.345, 2), c: Cost(0.001, 0.001)}
    assert tiers.merged(recorded, measured) == {a: Cost(1, 2), b: Cost(2.3, 2), d: Cost(1, 2)}


@pytest.mark.integration
def test_the_tiers_together_run_every_case_once(tmp_path):
    def names(*words):
        lines = run_pytest(tmp_path, "--collect-only", "-k", "not shares", *words).splitlines()
        return sorted(line.partition("::test_")[2] for line in lines if "::" in line)

    assert names("--tier", "check") == ["new", "sizes[3]"]
    assert names("--tier", "test") == ["new", "sizes[3]", "smoke"]
    assert names("--tier", "integration") == ["process", "sizes[1]"]
    by_day = ["new", "process", "sizes[1]", "sizes[3]", "smoke"]
    assert names("--tier", "test", "--tier", "integration") == by_day
    assert names("--tier", "nightly") == ["long", "sizes[2]"]
    assert names() == by_day
    assert names("test_it.py::test_long") == ["long"]


@pytest.mark.integration
def test_workers_record_what_they_ran_and_forget_what_is_gone(tmp_path):
    workers = ("-p", "xdist", "-n", "1", "--dist", "loadgroup")
    said = run_pytest(tmp_path, *workers, "--record-durations", "-k", "shares")
    assert "cost by folder" in said
    names = {case.name for case in tiers.read(tmp_path / "durations.json")}
    assert names == {"test_sizes[1]", "test_sizes[2]", "test_shares[1]", "test_shares[2]"}


@pytest.mark.integration
@pytest.mark.parametrize(
    ("option", "timeouts"), [("2", ["4", "36", "2"]), ("20", ["20", "36", "20"]), ("0", ["36"])]
)
def test_the_recorded_time_extends_a_timeout_but_never_shortens_it(tmp_path, option, timeouts):
    said = run_pytest(tmp_path, "--timeout", option, "-s", "-k", "sizes", "--tier", "all")
    assert re.findall(r"may take (\d+) s", said) == timeouts


def run_pytest(folder, *words):
    (folder / "conftest.py").write_text(_CONFTEST)
    (folder / "test_it.py").write_text(_TESTS)
    (folder / "durations.json").write_text(json.dumps({"test_it.py": _RECORD}))
    root = f"pythonpath={Path(__file__).parents[1]}"
    command = [sys.executable, "-m", "pytest", "--disable-plugin-autoload", "-q", "-o", root]
    command += ["-p", "timeout"]
    done = subprocess.run([*command, *words], cwd=folder, capture_output=True, text=True)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout
