"""One seed of a hunt."""

from pathlib import Path
from typing import Any

import pytest

from labrys.checkers.checker import Limits
from labrys.checkers.verdict import Verdict
from labrys.control.hunt.trial import MOVES_MAX, Trial
from labrys.control.judging import judge
from labrys.control.scenario.resolve import resolve


@pytest.mark.integration
def test_a_history_that_is_too_hard_to_judge_does_not_hold_up_the_others(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    real, given = judge.limits, []

    def limits(seconds: float, memory_mib: int, *moves: Any) -> Limits:
        given.extend(moves)
        return real(seconds, memory_mib, *moves)

    monkeypatch.setattr(judge, "limits", limits)
    spec = resolve({"env": "sim", "nodes": 3, "time_limit": 1, "rate": 20, "seed": 1})
    assert Trial(spec).run(tmp_path, 1).verdict is Verdict.VALID
    assert set(given) == {MOVES_MAX}
