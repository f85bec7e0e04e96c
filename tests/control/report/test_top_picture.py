"""What the top of a report and `labrys show` say about a finding."""

from tests.control.report import anomaly_runs
from tests.workloads.promises.in_memory import TIMEOUT, history_of

from labrys.checkers.verdict import Finding
from labrys.control.judging.failures.names import sentences_of
from labrys.control.report.anomaly import Exhibit
from labrys.control.report.data.operations import Timeline
from labrys.control.report.data.witness import with_open_calls
from labrys.control.report.terminal.text import run_page
from labrys.control.store.run_directory import RunDirectory


def test_the_picture_adds_the_timed_out_calls_and_counts_what_it_omits():
    calls = [("pay", {"amount": 5}, outcome) for outcome in (95, TIMEOUT, 85)]
    drawn = Timeline(history_of(*calls, ("balance", {}, 80)).ops).operations
    wrong = Exhibit(op=3, is_wrong=True)
    shown = with_open_calls([wrong], Finding("Wrong.", key="k0"), drawn, {"k0": [0, 1, 2, 3]})
    assert shown == ([wrong, Exhibit(op=1)], 2)


def test_show_states_a_finding_once(tmp_path):
    run = anomaly_runs.write_run(tmp_path / "run", anomaly_runs.stale().ops, "register")
    (sentence,) = sentences_of(RunDirectory(run).read_results()).values()
    assert run_page(run).count(sentence) == 1
