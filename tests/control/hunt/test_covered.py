"""A green hunt says what it has covered, and what never happened."""

import json

import pytest
from tests.control.hunt.test_strategies import CARDS
from tests.control.sim.interactions.test_interactions import MAIL
from tests.whole_runs import labrys

from labrys.control.hunt._search.coverage_summary import gaps_of, lines
from labrys.control.hunt._search.covered import Covered
from labrys.control.hunt._search.file_operations import FileOperations
from labrys.control.hunt._strategies import subject
from labrys.control.spec.spec import resolve

pytestmark = pytest.mark.usefixtures("assumed_kernel")

ONE = Covered(
    {"requests": 1},
    {"kill": {"db": 2, "app": 1}},
    {"reply": {"SET": 1, "GET": 0}},
    {"pay": {"ok": 9, "fail": 0, "info": 1}},
    {"app": 880.0},
)
OTHER = Covered(
    {"races": 1},
    {"pause": {"db": 4}},
    {"file": {"db: write log": 2}, "reply": {"SET": 0}},
    {"pay": {"ok": 1, "fail": 2, "info": 0}},
    {"app": 12.0},
    largest_value_bytes=9000,
)


def test_the_order_of_seeds_does_not_matter():
    assert ONE.plus(OTHER) == OTHER.plus(ONE)


def test_the_summary_adds_up_the_seeds():
    both, files = ONE.plus(OTHER), FileOperations()
    assert [*lines(both, files, gaps_of(both, files, None))] == [
        "covered:",
        "  strategies  races 1, requests 1",
        "  faults      pause (db 4), kill (app 1, db 2)",
        "  places      2 of 3 hit (67%): file 1 of 1, reply 1 of 2; not hit: GET",
        "  operations  pay 10 ok, 2 failed, 1 unknown; the largest value had 9000 bytes",
        "  never       the end of a timer of app that had 880 s left: "
        "pass --faults '{age: {hours: [0.3]}}'",
    ]


@pytest.mark.parametrize(
    ("fields", "files", "cure"),
    [
        ({"system": CARDS}, FileOperations(), "define data_dir"),
        ({"system": CARDS, "faults": ["kill"]}, FileOperations(), "leave out --faults"),
        ({"system": CARDS, "env": "netns"}, FileOperations(), "use --env sim"),
        ({"system": MAIL}, FileOperations(1), "check that the program keeps its data there"),
        ({"system": MAIL}, FileOperations(1, ["write log"]), "lower its thresholds"),
        ({"system": MAIL}, FileOperations(), "run 1"),
    ],
)
def test_each_gap_comes_with_its_cure(fields, files, cure):
    hunted = subject.Subject(resolve({"env": "sim", "seed": 1, **fields}), fields)
    assert any(cure in gap.cure for gap in gaps_of(ONE, files, hunted))


@pytest.mark.integration(needs="simulator")
def test_json_has_the_details(tmp_path):
    done = labrys(
        *("hunt", "--system", MAIL, "--seed", "1", "--seeds", "1", "--jobs", "1", "--json"),
        *("--fault-rounds", "6", "--rate", "15", "--runs-dir", str(tmp_path)),
    )
    assert done.returncode == 0, done.stdout + done.stderr
    seed, summary = map(json.loads, done.stdout.splitlines())
    covered = summary["covered"]
    assert covered == seed["covered"]
    assert covered["strategies"] == {"requests": 1}
    assert covered["faults"].keys() == {"kill", "pause", "answers"}
    assert any(covered["places"]["reply"].values())
    assert covered["operations"]["post"]["ok"] > 0
    assert "races" in summary["never"][0]["what"]
