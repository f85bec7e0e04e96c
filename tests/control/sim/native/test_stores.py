"""Programs as users write them, in C, C++ and Java, under faults: valid, and the same again."""

import shutil
import subprocess
from pathlib import Path

import pytest

from labrys.control.experiments.replay.replay import compared
from labrys.control.run.lifecycle import run_test
from labrys.control.run.options import RunOptions
from labrys.control.scenario.resolve import resolve

STORES = Path(__file__).with_name("stores")
BUILDS = {
    "c": ["cc", "-pthread", "-o", "store", STORES / "store.c"],
    "c++": ["c++", "-std=c++17", "-pthread", "-o", "store", STORES / "store.cpp"],
    "java": ["javac", "-d", ".", STORES / "Store.java"],
}


@pytest.mark.nightly
@pytest.mark.parametrize("language", BUILDS)
def test_a_correct_store_is_valid_and_repeats(language, tmp_path):
    if shutil.which(BUILDS[language][0]) is None:
        pytest.skip(f"there is no {BUILDS[language][0]}")
    built = tmp_path / "built"
    built.mkdir()
    subprocess.run(BUILDS[language], cwd=built, check=True)
    start = "java Store" if language == "java" else "./store"
    kinds = {"kill": {}, "power": {"targets": ["all"]}, "partition": {}, "pause": {}}
    plan = [
        {"at_s": 1 + 2 * at, "hold_s": 0.5, "kind": kind, "options": kinds[kind]}
        for at, kind in enumerate(kinds)
    ]
    spec = resolve(
        {
            **{"system": str(STORES / "stores.py"), "env": "sim", "nodes": 2, "seed": 1},
            **{"workload": "read-write", "time_limit": 9, "rate": 20, "fault_plan": plan},
            "system_options": {"built": str(built), "start": start},
        }
    )
    first, second = (run_test(spec, tmp_path, RunOptions(say=print, draw=False)) for _ in range(2))
    assert first.results.verdict == "valid"
    assert "simulation" not in first.results.as_dict()["checkers"]
    assert compared(first.run, second.run).startswith("identical")
