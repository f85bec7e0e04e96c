"""The cells of the matrix; see `table`. pytest prints what they ended in."""

import json
import re
from itertools import combinations
from operator import itemgetter

import pytest
from tests.matrix import starts, table
from tests.matrix.table import CELLS, PARTITION, REFUSED, ROWS, SAMPLE


def cases(cells):
    params = [pytest.param(*cell, marks=table.marks_of(cell[1])) for cell in cells]
    return pytest.mark.parametrize(("row", "place", "start"), params)


@pytest.fixture
def flaw(row):
    return ROWS[row].flaw


@pytest.fixture
def assert_cell(row, place, start, store_fields, tmp_path, request):
    def assert_it():
        rate = 40 if place in table.SIMULATED else 100  # there a flaw that shows once always does
        plan = {"fault_plan": [PARTITION, ROWS[row].fault], "time_limit": 4, "rate": rate}
        ended = getattr(starts, start)(tmp_path, store_fields | plan | ROWS[row].fields)
        request.node.user_properties.append(("matrix", (row, place, start, ended.outcome)))
        refusal = table.refusal(row, place, start)
        expected = REFUSED if refusal else ROWS[row].outcome
        if start == "hunt" and not expected.startswith("invalid"):
            expected = expected.partition(":")[0]  # it keeps no such run, and tells no more
        assert ended.outcome == expected, ended.said
        assert refusal is None or refusal in ended.said
        starts.assert_data_is_kept(tmp_path, ended, "n1")
        if expected == table.VALID:
            for file in tmp_path.rglob("results.json"):
                is_sampled = bool(json.loads(file.read_text())["peak_memory_bytes"])
                assert is_sampled == (place not in table.SIMULATED)
        if refusal is None and row in table.EVIDENCE:
            assert re.search(table.EVIDENCE[row], said := starts.evidence(tmp_path)), said

    return assert_it


@cases(sorted(SAMPLE))
def test_a_cell_of_the_sample(assert_cell):
    assert_cell()


@pytest.mark.nightly
@cases(table.cells_for_the_night())
def test_a_cell_of_the_night(assert_cell):
    assert_cell()


def test_every_pair_that_can_run_does_and_every_refusal_is_shown():
    cells = [*SAMPLE, *table.cells_for_the_night()]
    assert len(cells) == len(set(cells))
    for columns in combinations(range(3), 2):
        pair = itemgetter(*columns)
        possible = {pair(cell) for cell in CELLS if table.refusal(*cell) is None}
        assert {pair(cell) for cell in cells if table.refusal(*cell) is None} == possible
    assert {table.refusal(*cell) for cell in cells} == {table.refusal(*cell) for cell in CELLS}


def test_the_sample_runs_each_row_and_column():
    run = [cell for cell in SAMPLE if table.refusal(*cell) is None]
    touched = [set(names) for names in zip(*run, strict=True)]
    assert touched == [{*ROWS}, {*table.PLACES}, {*table.STARTS}]


def test_each_flaw_has_a_twin_without_it():
    sound = [(row.fault, row.fields) for row in ROWS.values() if row.outcome == table.VALID]
    assert all((row.fault, row.fields) in sound for row in ROWS.values())
