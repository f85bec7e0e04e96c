"""The benchmark of applications counts each fault that took effect once."""

import json
import shutil
from contextlib import ExitStack

from benchmarks.applications.__main__ import Ledgers


def write_ledger(run, *events):
    run.mkdir(parents=True)
    lines = (json.dumps({"id": id_, "kind": kind, "bit": bit}) for id_, kind, bit in events)
    (run / "faults.jsonl").write_text("".join(f"{line}\n" for line in lines))


def test_the_faults_of_removed_runs_count_but_not_those_of_an_abandoned_attempt(tmp_path):
    first, second = tmp_path / "test/2026-1", tmp_path / "test/2026-2"
    attempts = [
        (first, [(1, "pause", True)]),
        (first, [(1, "kill", None), (1, "kill", True), (1, "kill", True), (2, "kill", False)]),
        (second, [(1, "kill", True)]),
    ]
    with ExitStack() as files:
        ledgers = Ledgers(tmp_path, files)
        for run, events in attempts:
            write_ledger(run, *events)
            ledgers.look()
            shutil.rmtree(run)
        assert ledgers.effective() == {"kill": 2}
