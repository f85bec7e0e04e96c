"""A hunt prints the errors that the program survived."""

import json

import pytest
from tests.control.hunt import sick_store
from tests.whole_runs import labrys

from labrys.checkers.checker import Evidence
from labrys.checkers.history import History
from labrys.checkers.logs.checker import LogPatterns
from labrys.checkers.logs.marks import STARTED, End
from labrys.control.hunt.search.survived import Error, Errors

TRACE = ["Traceback (most recent call last):", '  File "db.py", line 7, in put', "KeyError: 1"]


def error_lines(*lines: str) -> dict[str, int]:
    result = LogPatterns(harmless=["known"]).check(
        History(()), Evidence(logs={"n1": [STARTED, *lines]})
    )
    return {group["error"]: group["count"] for group in result.data.get("error_lines", ())}


@pytest.mark.parametrize(
    "line",
    [
        "12:00:01 ERROR raft: no peer 3",
        '{"level":"error","msg":"no peer 3"}',
        "time=12 level=error msg=3",
        "E0203 12:00:01 peer.go:3] no peer",
        "[error] no peer 3",
    ],
)
def test_error_lines_are_grouped_by_their_words(line):
    assert error_lines(line, "INFO no error", line.replace(" 3", " 4")) == {line: 2}


def test_an_error_line_does_not_count_if_it_is_harmless_or_told_in_another_way():
    assert not error_lines("ERROR known", "ERROR in put", *TRACE)
    assert error_lines("ERROR early", "FATAL no disk", End(life=1, code=1).line()) == {
        "ERROR early": 1
    }


def test_the_errors_of_seeds_are_added_up_and_those_with_a_place_come_first():
    errors = Errors()
    errors.add(4, [Error("ERROR no peer 3", None, 90), Error("KeyError: 1", "db.py:7", 2)])
    errors.add(5, [Error("KeyError: 2", "db.py:7", 3)])
    assert [*errors.lines()] == [
        "errors that the program survived:",
        "  KeyError: 1 (db.py:7)",
        "    5 times in 2 seeds, first in seed 4",
        "  ERROR no peer 3",
        "    90 times in 1 seed, first in seed 4",
    ]


@pytest.mark.integration(needs="simulator")
@pytest.mark.parametrize(
    "env",
    [
        "sim",
        pytest.param("netns", marks=[pytest.mark.integration(needs="netns"), pytest.mark.nightly]),
    ],
)
def test_a_valid_hunt_tells_them_although_it_keeps_no_run(tmp_path, env):
    done = labrys(
        *("hunt", "--system", sick_store.FILE, "--system-option", "habit=complains", "--json"),
        *("--no-swarm", "--time-limit", "1", "--rate", "30", "--seeds", "1", "--seed", "1"),
        *("--env", env, "--runs-dir", str(tmp_path)),
    )
    seed, last = map(json.loads, done.stdout.splitlines())
    (group,) = last["survived"]
    assert (done.returncode, [*tmp_path.glob("*/*")]) == (0, [])
    assert "ERROR cannot report write" in group["error"]
    assert group["count"] == seed["survived"][0]["count"] > 5
