"""A finding names the write that was lost or repeated, and its picture shows that write."""

import pytest
from tests.checkers.test_headlines import first, played, read

from labrys.checkers.verdict import CheckResult, Verdict
from labrys.control.report.data.build import report_data
from labrys.control.store.results import Results
from labrys.control.store.run_files import RunFiles

WRITES = {"append": "append", "set": "add", "set-full": "add", "list-append": "txn"}


def history_of(model, steps, *, times_out):
    """A number is a write, and a list is a read. The write of 2 is the second step."""
    rows = []
    for at, step in enumerate(steps, 1):
        end = None if step == 2 and times_out else at + 0.5
        is_read = isinstance(step, list)
        if model == "list-append":
            done = [["r" if is_read else "append", "x", step]]
            rows.append(("txn", [["r", "x", None]] if is_read else done, done, at, end))
        else:
            rows.append(read(step, at, end) if is_read else (WRITES[model], step, step, at, end))
    return played(*rows)


@pytest.mark.parametrize("times_out", [False, True])
@pytest.mark.parametrize("model", WRITES)
def test_a_duplicate_has_its_write_and_its_first_read(model, times_out, tmp_path):
    more = range(3, 14)
    steps = [1, 2, *more, [1, 2, *more, 2], 14, [1, 2, *more, 2, 14]]
    history = history_of(model, steps, times_out=times_out)
    finding = first(history, model)
    assert [*finding.ops] == [history.operations[place].call for place in (1, -3)]
    checkers = {model: CheckResult(Verdict.INVALID, "", findings=(finding,))}
    run = RunFiles(tmp_path, results=Results(checkers=checkers), ops=history.ops)
    exhibits = report_data(run).anomalies[0].witness
    assert [(each.op, each.is_wrong) for each in exhibits] == [(1, False), (13, True)]
    assert model == "list-append" or exhibits[1].label.endswith("[…2,…,2]")


@pytest.mark.parametrize("times_out", [False, True])
@pytest.mark.parametrize("model", WRITES)
def test_an_element_that_vanishes_after_a_read_has_its_write(model, times_out):
    history = history_of(model, [1, 2, [1, 2], 3, 4, [1, 3, 4]], times_out=times_out)
    assert history.operations[1].call in first(history, model).ops
