"""Simulated runs end soon after their first violation, always at the same event."""

from pathlib import Path

import pytest

from labrys.control.hunt.trial import Trial
from labrys.control.scenario.resolve import resolve
from labrys.control.store.run_directory import RunDirectory

pytestmark = pytest.mark.integration


def test_a_seed_of_a_hunt_ends_early_and_begins_like_the_whole_run(tmp_path: Path) -> None:
    spec = resolve(
        {
            "env": "sim", "nodes": 3, "time_limit": 15.0, "rate": 150.0, "fault_interval": 0.7,
            "faults": ["partition", "kill"], "workload": "queue", "bug": "cas-at-propose",
                "no_invariants": True,
        }
    )  # fmt: skip
    histories = []
    for to_the_end in (True, False, False):
        hunted = Trial(spec, to_the_end=to_the_end).run(tmp_path, seed=1)
        assert hunted.path is not None, "it is invalid"
        run = RunDirectory(Path(hunted.path))
        assert run.results_json()["ended_at_violation"] is not to_the_end
        histories.append(run.history.read_text().splitlines())
    whole, early, again = histories
    assert early == again
    pairs = enumerate(zip(whole, early, strict=False))
    same = next(place for place, (one, other) in pairs if one != other)
    healed = next(place for place, line in enumerate(early) if '"value":"heal"' in line)
    assert 0.9 * healed < same < 0.9 * len(whole), "then it was healed"


def test_stale_reads_of_a_set_are_not_called_a_loss_after_an_early_end(tmp_path: Path) -> None:
    cut = {"at_s": 0.5, "hold_s": 20, "kind": "partition"}
    fields = {"env": "sim", "nodes": 3, "workload": "set", "time_limit": 30.0, "fault_plan": [cut]}
    spec = resolve({**fields, "workload_options": {"consistency": "stale"}, "op_timeout": 0.05})
    results = RunDirectory(Path(Trial(spec, to_the_end=False).run(tmp_path, 1).path)).results_json()
    assert results["ended_at_violation"]
    found = results["checkers"]["set-full"]
    assert {finding["kind"] for finding in found["findings"]} == {"stale"}
    assert "lost" not in found.get("hint", "")
