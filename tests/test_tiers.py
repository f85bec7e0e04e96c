"""The tiers and their shards lose no case, and follow from the costs that a run records."""

import json
import re
import subprocess
import sys
from pathlib import Path

import pytest
from hypothesis import given
from hypothesis import strategies as st
from tests import costs
from tests.costs import Case, Cost
from tests.tiers import PIECE_S, Entry, shards_of, tier_of

CASES = st.builds(Case, st.sampled_from("ab"), st.from_regex(r"[fg]\[\d\]", fullmatch=True))
COSTS = st.builds(Cost, st.floats(0.05, 2), st.floats(0, 100))
ENTRIES = st.builds(Entry, st.just("integration"), st.sampled_from("xyz"), COSTS)

_CONFTEST = """
from tests import costs, tiers

def pytest_addoption(parser):
    tiers.add_options(parser)
    costs.add_options(parser)

def pytest_configure(config):
    config.pluginmanager.register(tiers.Tiers(config, config.rootpath))
    config.pluginmanager.register(costs.Recorder(config, config.rootpath / "durations.json"))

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
@pytest.mark.xdist_group("apart")
@pytest.mark.parametrize("kind", ["listed", "other"])
def test_process(kind): pass

@pytest.mark.smoke
@pytest.mark.integration
def test_smoke(): pass

@pytest.mark.nightly
def test_long(): pass

@pytest.mark.parametrize("user", [1, 2])
def test_shares(shared, user): pass
"""
_RECORD = {"test_sizes[1]": [0.3, 1], "test_sizes[2]": [9, 9], "test_gone": [1, 1]}
_GATE = "# A comment\n\ntest_it.py::test_process[listed]\ntest_it.py::test_long\n"


@pytest.mark.parametrize(
    ("marks", "cost", "unlisted", "listed"),
    [
        (set(), None, "test", "test"),
        (set(), Cost(0.1, 0.1), "gate", "gate"),
        (set(), Cost(1, 1), "integration", "gate"),
        ({"integration"}, None, "integration", "gate"),
        ({"integration"}, Cost(0.1, 0.1), "integration", "gate"),
        ({"integration", "smoke"}, Cost(9, 9), "test", "test"),
        ({"nightly", "smoke"}, None, "nightly", "nightly"),
    ],
)
def test_the_tier_of_a_case(marks, cost, unlisted, listed):
    assert [tier_of(marks, cost, is_listed) for is_listed in (False, True)] == [unlisted, listed]


@given(st.dictionaries(CASES, ENTRIES), st.integers(1, 5))
def test_the_shards_have_each_case_once_whatever_the_order(entries, count):
    shards = shards_of(entries, count)
    assert len(shards) == count
    assert sorted(case for shard in shards for case in shard) == sorted(entries)
    assert shards == shards_of(dict(reversed(entries.items())), count)


def test_only_a_long_group_is_divided_among_the_shards():
    def sizes(wall_s):
        entry = Entry("integration", "one group", Cost(1, wall_s))
        entries = {Case("file", str(number)): entry for number in range(30)}
        return sorted(map(len, shards_of(entries, 3)))

    assert sizes(PIECE_S / 100) == [0, 0, 30]
    assert sizes(PIECE_S) == [10, 10, 10]


def test_noise_does_not_change_the_record():
    a, b, c, d = (Case("file", name) for name in "abcd")
    recorded = dict.fromkeys([a, b, c, d], Cost(1, 2))
    measured = {a: Cost(1.2, 1.7), b: Cost(2.345, 2), c: Cost(0.001, 0.001)}
    assert costs.merged(recorded, measured) == {a: Cost(1, 2), b: Cost(2.3, 2), d: Cost(1, 2)}


@pytest.mark.integration
def test_the_tiers_together_run_every_case_once(tmp_path):
    def names(*words):
        lines = run_pytest(tmp_path, "--collect-only", "-k", "not shares", *words).splitlines()
        return sorted(line.partition("::test_")[2] for line in lines if "::" in line)

    assert names("--tier", "test") == ["new", "sizes[3]", "smoke"]
    assert names("--tier", "gate") == ["process[listed]"]
    integration = ["process[listed]", "process[other]", "sizes[1]"]
    assert names("--tier", "integration") == integration
    by_day = sorted(["new", "sizes[3]", "smoke", *integration])
    assert names("--tier", "test", "--tier", "integration") == by_day
    first, second = (names("--tier", "integration", "--shard", part) for part in ("1/2", "2/2"))
    assert (first, second) == (["sizes[1]"], ["process[listed]", "process[other]"])
    assert names("--tier", "nightly") == ["long", "sizes[2]"]
    assert names() == by_day
    assert names("test_it.py::test_long") == ["long"]


@pytest.mark.integration
def test_workers_record_what_they_ran_and_forget_what_is_gone(tmp_path):
    workers = ("-p", "xdist", "-n", "1", "--dist", "loadgroup")
    said = run_pytest(tmp_path, *workers, "--record-durations", "-k", "shares")
    assert "cost by folder" in said
    names = {case.name for case in costs.read(tmp_path / "durations.json")}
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
    (folder / "gate.txt").write_text(_GATE)
    root = f"pythonpath={Path(__file__).parents[1]}"
    command = [sys.executable, "-m", "pytest", "--disable-plugin-autoload", "-q", "-o", root]
    command += ["-p", "timeout"]
    done = subprocess.run([*command, *words], cwd=folder, capture_output=True, text=True)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout
