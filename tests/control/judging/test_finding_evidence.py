"""Which evidence stands beside a finding, and how much of it is printed."""

import pytest
from msgspec.structs import replace
from tests.checkers.played_run import Played

from labrys.checkers.history import History
from labrys.checkers.logs.marks import STARTED
from labrys.checkers.run.facts.losses import FileLoss, PowerLoss
from labrys.checkers.run.facts.notes import Note, notes_of, with_notes
from labrys.checkers.verdict import CheckResult, Finding, Verdict
from labrys.control.judging.rules.finding_evidence import with_evidence
from labrys.control.nemesis.ledger import Ledger, read_losses
from labrys.control.report.terminal.text import checker_lines


def explained(finding, log=(), files=("wal",) * 5):
    """Both nodes lose a file at 1 s, 2 s, ...; operations 2N+1 and 2N+2 are at N/10 s."""
    run, losses = Played(), []
    for _ in range(60):
        run.op("write", node="n2")
    for life, file in enumerate(files, start=1):
        run.fault("power", ["n1", "n2"], life, life + 0.5)
        lost = (FileLoss(f"data/{file}", "gone"),)
        losses += [PowerLoss(run.faults[-1].id, node, life, lost) for node in ("n1", "n2")]
    history = History([replace(op, index=at) for at, op in enumerate(run.ops)])
    results = {"it": CheckResult(Verdict.INVALID, "", findings=(finding,))}
    found = with_evidence(results, history, run.faults, {"n1": log}, losses, lambda *_: None)
    assert found["it"].verdict is Verdict.INVALID
    assert found["it"].findings[0].message == finding.message
    titles = (note.title for note in notes_of(found["it"].findings[0]))
    return [title.removeprefix("Power failure of ").removesuffix(".000 s") for title in titles]


def crash(line, text="oops"):
    return Finding("Crash.", data={"node": "n1", "line": line, "text": text}, kind="crash")


def test_a_crash_gets_the_losses_of_its_node_before_its_start_and_a_named_file_first():
    log = [STARTED, STARTED, STARTED, "cannot read the file term", STARTED]
    assert explained(crash(4), log) == ["n1 at 2", "n1 at 1"]
    assert explained(crash(4), log, ("term", "wal", "term")) == ["n1 at 1", "n1 at 2"]


@pytest.mark.parametrize(
    ("ops", "kind", "first"),
    [
        ((31, 51), "stale", ["n2 at 2", "n1 at 2"]),
        ((43, 51), "stale", ["n2 at 2", "n1 at 2", "n2 at 1", "Files were lost 1 more time"]),
        ((71,), "lost", ["n2 at 4", "n1 at 4", "n2 at 5", "Files were lost 1 more time"]),
        ((1, 3), "stale", []),
    ],
)
def test_a_violation_gets_the_losses_between_its_operations_or_else_before(ops, kind, first):
    titles = explained(Finding("Wrong.", ops, kind=kind))
    assert [title.partition(";")[0] for title in titles] == first


def test_a_signal_without_a_stack_says_how_to_get_one():
    log = [STARTED, "labrys: the process had ended by itself: life=1 code=139"]
    assert "-fsanitize=address" in explained(crash(2, "ended with signal SIGSEGV"), log)[0]
    assert explained(crash(2, "ended with exit code 1"), log) == []


def test_the_data_of_a_users_finding_break_nothing():
    assert explained(Finding("Own.", data={"evidence": 7})) == []
    (said,) = explained(Finding("Own.", data={"nodes": 7}, kind="not-recovered"))
    assert said.startswith("No evidence: TypeError")


def test_evidence_is_printed_once_and_not_for_pages():
    notes = [Note(f"n{node}\x1b", tuple(map(str, range(50)))) for node in range(5)]
    findings = (with_notes(Finding("Hang."), notes),) * 2
    lines = checker_lines({"it": CheckResult(Verdict.INVALID, "", findings=findings)})
    assert lines[2] == r"      n0\x1b:"
    assert lines[-3:] == [
        "        ... 30 more lines, all in results.json",
        "      ... and 4 more pieces of evidence, all in results.json",
        "    Hang.",
    ]


def test_losses_are_beside_the_ledger_and_a_damaged_line_hides_no_other(tmp_path):
    path, loss = tmp_path / "faults.jsonl", PowerLoss(7, "n1", 1, (FileLoss("wal", "gone"),))
    (tmp_path / "losses.jsonl").write_text("of an attempt before")
    with Ledger(path, int) as ledger:
        ledger.note_losses(7, [loss])
    with (tmp_path / "losses.jsonl").open("ab") as file:
        file.write(b'{"fault": \xff')
    assert (read_losses(path), path.read_text()) == ([loss], "")
