"""Moves by every way to start a test, on a server that loses its file and on its correct twin."""

from pathlib import Path

import pytest
from tests.matrix import starts, table

JOURNAL = Path(__file__).parents[1] / "control/sim/maintenance/journal_system.py"


@pytest.mark.nightly
@pytest.mark.parametrize(("mode", "verdict"), [("in-place", "invalid"), ("right", "valid")])
@pytest.mark.parametrize("start", ["test", "suite", "hunt", "mark", "check"])
@pytest.mark.parametrize("place", [pytest.param("sim", marks=table.marks_of("sim"))])
def test_a_cell(place, start, mode, verdict, tmp_path):
    fields = {"system": str(JOURNAL), "system_options": {"mode": mode, "limit": 5}, "nodes": 1}
    fields |= {"env": place, "workload": "cells", "seed": 1, "faults": ["kill"], "moves": 48}
    ended = getattr(starts, start)(tmp_path, fields)
    assert ended.outcome.partition(":")[0] == verdict, ended.said
