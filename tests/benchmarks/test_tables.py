"""The tables that the benchmarks of hunts write into the manual."""

import re
import shutil
from collections import Counter

import pytest
from benchmarks import etcd_record, goals, real_hunts
from benchmarks._measuring import page
from benchmarks._measuring.results import Result
from benchmarks._measuring.rig import Hunt, Labrys, Run, Shrunk
from benchmarks.applications import __main__ as applications
from benchmarks.nights import __main__ as nights
from benchmarks.nights import _regressions
from benchmarks.published import __main__ as published
from benchmarks.published._catalogue import catalogue


def found(bug, cpu_s, first=1, shrunk=None):
    run = Run(first, "invalid")
    return Result(Labrys(), first, Hunt([run], cpu_s, run, shrunk), bug=bug)


def missed(bug, verdicts=("valid",) * 7, first=1):
    return Result(Labrys(), first, Hunt([Run(1, each) for each in verdicts], 60), bug=bug)


@pytest.fixture
def manual(tmp_path, monkeypatch):
    """A copy of the real page, so that a renamed section fails here and not after an hour."""
    monkeypatch.setattr(page, "PAGE", shutil.copy(page.PAGE, tmp_path / "benchmarks.md"))
    monkeypatch.setattr(page, "commit", lambda: "12345678")
    return page.PAGE


@pytest.mark.parametrize(
    "section",
    [
        "Published bugs",
        "etcd's track record",
        "Seeded bugs",
        "False alarms",
        "On real nodes",
        "Shrinking",
        "Regression tests",
        "Environments",
        "Load",
        "Long runs",
        "Longer runs",
        "Hunts of real applications",
        "After a finding",
    ],
)
def test_the_manual_has_a_place_for_each_table(manual, section):
    page.write(section, [page.heading("new")], "benchmarks.some", [])
    text = manual.read_text().partition(f"# {section}\n")[2].partition("\n#")[0]
    assert "\n| new |\n| --- |\n\n" in f"{text}\n"


def test_each_first_seed_gets_its_own_row():
    results = [found("a", 10), found("b", 30), missed("c"), missed("a", first=1001)]
    assert goals.tables_of({"yardstick": results})["Seeded bugs"][1:] == [
        "| `yardstick` | Yes | 1 | 2 of 3 | 20 | 7 | `c` |",
        "| `yardstick` | Yes | 1001 | 0 of 1 |  | 7 | `a` |",
    ]


def test_shrinking_counts_only_findings_and_false_alarms_count_seeds():
    sizes = [Shrunk(1, 4, 20), Shrunk(3, 11, 20), Shrunk(9, 200, 20)]
    shrunk = [missed("a"), *(found("b", 5, shrunk=size) for size in sizes)]
    correct = [missed("", ["valid", "valid", "unknown"]), missed("", ["valid", "invalid"])]
    tables = goals.tables_of({"shrinking": shrunk, "correct": correct})
    assert {section: table[1:] for section, table in tables.items()} == {
        "Shrinking": ["| 1 | 3 | 11 | 1 of 3 |"],
        "False alarms": ["| 1 | 3 | 1 | 0 | 1 |"],
    }


def test_each_published_bug_is_counted_in_one_collection_and_one_language():
    bugs = catalogue(aside=False) + catalogue(aside=True)
    results = [missed(b.name) if b.program == "duckdb" else found(b.name, 9) for b in bugs]
    shares = re.findall(r"\d+ of \d+", "".join(published.table(bugs, results)))
    assert shares == ["20 of 20", "9 of 10", "4 of 4", "22 of 22", "11 of 12"]


def test_both_halves_of_the_bugs_on_real_nodes_get_a_row():
    (one, two, *_), (three, *_) = (real_hunts.bugs("raftkv", aside=each) for each in (False, True))
    hunts = [
        real_hunts.Hunted(bug.name, "now", found_s, "", False, has_test)
        for bug, found_s, has_test in [(one, 100, True), (two, 200, False), (three, None, False)]
    ]
    assert real_hunts.table(hunts, is_examined=True)[1:] == [
        "| Those 2 | Yes | 2 of 2 | 1 | 150 s | 1 | 0 |  |",
        f"| The other 1 | No | 0 of 1 | 0 |  | 0 | 0 | `{three.name}` |",
    ]


def test_a_bug_of_etcd_that_is_not_hunted_counts_as_missed():
    rows = etcd_record.table({1: {etcd_record.ROWS[0]}})[1:]
    assert rows == ["| 1 | 1 of 14 | 13766 crash under load |"]


@pytest.mark.parametrize(("others", "counts"), [([], True), (["agreement:divergence"], False)])
def test_lost_data_does_not_count_as_a_stale_read_of_etcd(tmp_path, others, counts):
    (tmp_path / "test.yaml").write_text("nodes: 3")
    failures = ["assertions:failed-assert:the-revision-went-back", *others]
    run = Run(1, "invalid", failures, path=tmp_path)
    assert etcd_record.ROWS[-1].explains(run) == counts
    assert etcd_record.ROWS[-1].may_explain(run), "a fixed release with this run is not cleared"


def test_a_bug_without_a_regression_test_stays_in_the_totals():
    tried, right = Counter({"right fixes": 11}), Counter({"right fixes": 9})
    column = _regressions._column(13, 10, _regressions.Edited(tried, right, [4, 8, 30]))
    assert [*column.values()] == ["11 of 13", "10 of 13", "", "", "9 of 11", "8", "30"]


@pytest.mark.parametrize(
    ("main", "words", "why"),
    [
        (published.main, "hunt --aside", "leave out --aside"),
        (goals.main, "--before HEAD", "leave out --before"),
        (goals.main, "--only held-out", "needs one of the goals"),
        (etcd_record.main, "--release 3.5.1", "leave out --release"),
        (applications.main, "--before HEAD", "leave out --before"),
        (nights.main, "month", "stores the result of `table`"),
        (nights.main, "table --tests old", "makes new tests"),
    ],
)
def test_a_part_of_a_table_is_not_written(manual, capsys, main, words, why):
    with pytest.raises(SystemExit):
        main([*words.split(), "--write"])
    assert why in capsys.readouterr().err
