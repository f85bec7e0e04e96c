"""The final writes of a whole run, and of a test with the fixture."""

from pathlib import Path

import pytest

import labrys
from labrys.control.report.terminal.text import reason
from labrys.control.run import lifecycle
from labrys.control.run.options import RunOptions
from labrys.control.scenario.resolve import resolve

pytestmark = pytest.mark.integration(needs="simulator")

SYSTEM = {"system": str(Path(__file__).with_name("restarted.py")), "env": "sim", "nodes": 2}
WRITES = [(0, "a"), (1, "b"), (1, "b")]
LISTED = {
    "operations": [
        {"at_s": n / 10, "worker": worker, "f": "write", "key": key, "value": n}
        for n, (worker, key) in enumerate(WRITES)
    ],
    "fault_plan": [{"at_s": 0.4, "hold_s": 0.1, "kind": "kill", "options": {"targets": ["all"]}}],
    "regression": True,
    "concurrency": 2,
    "time_limit": 1,
}
CASES = [
    ("none", "valid", ""),
    ("a", "unknown", "a could not be written after the heal"),
    ("n2", "unknown", "n2 accepted no write after the heal"),
    ("all", "invalid", "n1, n2 did not recover"),
    ("lost", "invalid", "Lost write"),
    ("late", "invalid", "Stale read"),
]


@pytest.fixture(autouse=True)
def short_waits(monkeypatch):
    monkeypatch.setattr(lifecycle, "FINAL_TIMEOUT_S", 1.0)


@pytest.mark.parametrize(("flaw", "verdict", "words"), CASES)
def test_a_run_finds_what_only_a_write_after_the_heal_shows(tmp_path, flaw, verdict, words):
    spec = resolve(SYSTEM | LISTED | {"seed": 1, "system_options": {"flaw": flaw}})
    results = lifecycle.run_test(spec, tmp_path, RunOptions(draw=False)).results
    assert results.verdict == verdict
    assert words in reason(results)


@pytest.mark.parametrize(("flaw", "verdict", "words"), CASES[:4])
def test_the_fixture_finds_it_too(tmp_path, flaw, verdict, words):
    with labrys.cluster(**SYSTEM, seed=1, system_options={"flaw": flaw}, runs_dir=tmp_path) as db:
        for node, key in (("n1", "a"), ("n2", "b")):
            db.client(node).put(key, "text")
            db.client(node).get(key)
        db.restart("n1")
    assert db.judged.verdict == verdict
    assert words in db.judged.reason


@pytest.mark.parametrize(
    ("flaw", "verdict", "words"),
    [("none", "valid", ""), ("cas at n2", "unknown", "n2 answered no cas after the heal")],
)
def test_node_whose_last_cas_failed_has_to_answer_one(tmp_path, flaw, verdict, words):
    operations = [
        {"at_s": at_s, "worker": 1, "f": "cas", "key": "b", "value": [expect, expect + 1]}
        for at_s, expect in ((0.3, 2), (0.45, 3))  # the second one meets the kill
    ]
    fields = {"seed": 1, "system_options": {"flaw": flaw}}
    spec = resolve(SYSTEM | LISTED | fields | {"operations": LISTED["operations"] + operations})
    results = lifecycle.run_test(spec, tmp_path, RunOptions(draw=False)).results
    assert results.verdict == verdict
    assert words in reason(results)
