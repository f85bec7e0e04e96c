"""Every log line gets a time, and a report keeps the lines around its findings."""

import shutil
from datetime import UTC, datetime, timedelta
from pathlib import Path

from tests.control.report.report_runs import STARTED_AT, make_run

from labrys.checkers.long import long_history
from labrys.control.environments.scripts import LineWatch
from labrys.control.report.data.logs import line_at, with_logs_of_findings
from labrys.control.report.terminal.text import run_json
from labrys.control.store.files.arrivals import ARRIVALS
from labrys.control.store.run_files import read_run
from labrys.control.store.timed_logs import timed_logs

STORED = Path(__file__).parents[2] / "released/samples/arrivals-1.jsonl"
"""n1 had 1, 2, 3, 5 and 6 lines after 1, 2, 3, 4 and 5 seconds."""


def log_with(folder: Path, text: str):
    (folder / "nodes/n1").mkdir(parents=True)
    (folder / "nodes/n1/log").write_bytes(text.encode())
    shutil.copy(STORED, folder / ARRIVALS)
    (log,) = timed_logs(folder, datetime(2026, 1, 1, tzinfo=UTC), ())
    return log


def test_a_line_has_the_time_of_its_arrival_unless_it_states_a_better_one(tmp_path):
    lines = {
        "2026/01/01 00:00:00 as Go writes it": 1,
        "2026-01-01T00:00:01.990Z exact": 1.99,
        "2026-01-01 09:00:03.000 in another zone": 3,
        "2026-01-01T00:00:03Z in whole seconds": 4,
        "10%\r": 4,
        "100%": 4,
        "a traceback": 5,
        "2026-01-01T00:00:07.000Z after the last look": 7,
        "its second line": 7,
    }
    log = log_with(tmp_path, "".join(f"{line}\n" for line in lines).replace("\r\n", "\r"))
    assert [line.at_ns / 1e9 for line in log.lines()] == [*lines.values()]
    assert [line.at_ns for line in log.lines(last=3)] == [5e9, 7e9, 7e9]


def test_an_excerpt_has_the_lines_around_a_named_one(tmp_path):
    excerpt = log_with(tmp_path, "".join(f"{n}\n" for n in range(1, 5001))).excerpt(10, (), [2000])
    assert excerpt.numbers == (*range(1700, 2201), *range(4991, 5001))
    assert excerpt.lines[line_at("n1", 2000, [excerpt])[1]][1] == "2000"
    assert line_at("n1", 3000, [excerpt]) is None


def test_a_watch_counts_whole_lines_once(tmp_path):
    watch, log = LineWatch(), tmp_path / "log"
    try:
        assert watch.news(str(log)) == []
        log.write_text("one\ntwo\nhalf")
        assert [lines for _, lines in watch.news(str(log))] == [2]
        assert watch.news(str(log)) == []
        with log.open("a") as file:
            file.write(" a line\n")
        assert [lines for _, lines in watch.news(str(log))] == [3]
    finally:
        watch.end()


def test_a_report_has_the_lines_around_a_finding_however_long_the_log_is(tmp_path):
    path = make_run(tmp_path / "run", operation_count=200)
    moments = (STARTED_AT + timedelta(milliseconds=2 * n) for n in range(9_000))
    (path / "nodes/n1/log").write_text("".join(f"{at.isoformat()} chatter\n" for at in moments))
    run = read_run(path)
    (finding,) = run.results.checkers["linearizable"].findings
    at_ns = run.ops[max(finding.ops)].time

    def near(run) -> int:
        return sum(abs(at - at_ns) < 10**8 for at, _ in run.logs[0].lines)

    assert (near(run), near(with_logs_of_findings(run))) == (0, 100)


def test_show_explains_a_long_run_like_a_short_one(tmp_path, monkeypatch):
    path = make_run(tmp_path / "run", operation_count=400)
    (short,) = run_json(path)["anomalies"]
    monkeypatch.setattr(long_history, "LONG_BYTES", 0)
    (long,) = run_json(path)["anomalies"]
    assert long == short | {"witness_omits": 0}, "which counts only what was read"
