"""`labrys check` judges files, exports and stored runs as a run is judged today."""

import json
from pathlib import Path

import pytest
from tests import whole_runs
from tests.control.cli.stored_runs.test_export import labrys
from tests.control.report.report_runs import make_run

from labrys.checkers.long.long_history import LongHistory
from labrys.control.base.secrets import masking
from labrys.control.store.files.masked import restored_file

LOST = [("write", 1, "ok", 1), ("read", None, "ok", 1), ("read", None, "ok", None)]
STALE = [
    ("txn", [["append", "x", 1]], "ok", [["append", "x", 1]]),
    ("txn", [["r", "x", None]], "ok", [["r", "x", []]]),
    ("txn", [["r", "x", None]], "ok", [["r", "x", [1]]]),
]


def refused(expected, error):
    return [LOST[0], ("cas", [expected, 2], "fail", [expected, 2], error), LOST[1]]


def written(path: Path, operations) -> Path:
    events = []
    for f, asked, outcome, value, *error in operations:
        events.append({"type": "invoke", "f": f, "value": asked})
        events.append({"type": outcome, "f": f, "value": value, "error": next(iter(error), None)})
    lines = (
        json.dumps({"index": n, "time": n, "process": 0, **one}) for n, one in enumerate(events)
    )
    path.write_text("".join(f"{line}\n" for line in lines))
    return path


@pytest.mark.parametrize(
    ("operations", "flags", "code"),
    [
        (LOST, (), 3),
        (LOST[:2], (), 0),
        (LOST, ("--nil-read", "any"), 0),
        (LOST, ("--initial", "0"), 0),
    ],
)
def test_a_file_of_jepsen_needs_both_readings_of_nil(tmp_path, capsys, operations, flags, code):
    file, edn = written(tmp_path / "history.jsonl", operations), str(tmp_path / "history.edn")
    assert labrys(capsys, "export", str(file), "--format", "edn", "-o", edn)[0] == 0
    assert labrys(capsys, "check", edn, "--model", "cas-register", *flags)[0] == code


@pytest.mark.parametrize(
    ("expected", "error", "flags", "code"),
    [
        (1, "mismatch", (), 1),
        (1, "not-found", (), 1),
        (3, "mismatch", (), 0),
        (1, "no-leader", (), 0),
        (1, None, (), 0),
        (1, "mismatch", ("--failed-cas", "dropped"), 0),
    ],
)
def test_a_refusal_with_a_reason_has_to_be_true(tmp_path, capsys, expected, error, flags, code):
    file = written(tmp_path / "history.jsonl", refused(expected, error))
    assert labrys(capsys, "check", str(file), "--model", "cas-register", *flags)[0] == code


@pytest.mark.parametrize(("error", "code"), [("not-found", 1), ("no-leader", 0)])
def test_a_register_that_was_written_is_not_missing(tmp_path, capsys, error, code):
    operations = [LOST[0], ("read", None, "fail", None, error), LOST[1]]
    file = written(tmp_path / "history.jsonl", operations)
    assert labrys(capsys, "check", str(file), "--model", "register")[0] == code


@pytest.mark.parametrize(
    ("operations", "level", "flags", "code"),
    [
        (LOST, None, ("--model", "cas-register"), 1),
        (LOST[:2], None, ("--model", "cas-register"), 0),
        (refused(1, "mismatch"), None, ("--workload", "register"), 1),
        (STALE, "serializable", ("--workload", "list-append"), 0),
        (STALE, "strict-serializable", ("--model", "list-append"), 1),
        (STALE, "serializable", ("--model", "list-append", "--level", "strict-serializable"), 1),
    ],
)
def test_an_export_has_the_verdict_of_its_run(tmp_path, capsys, operations, level, flags, code):
    run, edn = make_run(tmp_path / "run", operation_count=20), str(tmp_path / "history.edn")
    written(run / "history.jsonl", operations)
    checkers = {"transactions": {"verdict": "valid", "summary": "", "data": {"level": level}}}
    stored = json.loads((run / "results.json").read_text())
    (run / "results.json").write_text(json.dumps(stored | {"checkers": checkers}))
    assert labrys(capsys, "export", str(run), "--format", "edn", "-o", edn)[0] == 0
    assert labrys(capsys, "check", edn, *flags)[0] == code


@pytest.mark.integration(needs="simulator")
def test_a_run_that_an_earlier_release_has_cut_short_is_unknown(tmp_path, capsys):
    words = ("--env", "sim", "--faults", "none", "--time-limit", "1", "--seed", "1")
    assert whole_runs.labrys("test", *words, "--runs-dir", str(tmp_path)).returncode == 0
    results = tmp_path / "latest" / "results.json"
    stored = json.loads(results.read_text()) | {"ended_early": "memory was running out"}
    results.write_text(json.dumps(stored))
    code, out, _ = labrys(capsys, "check", str(results.parent))
    assert (code, "memory was running out" in out) == (3, True)


def test_a_long_history_gets_its_credentials_back(tmp_path):
    masker, token = masking.Masker(), "acme7Qx29Lm4Zp81"
    label = masker._label(token)
    file = written(tmp_path / "history.jsonl", [("read", None, "ok", {"tenant": label})])
    with restored_file(file, masker) as copy:
        assert [*LongHistory(copy)][-1].value == {"tenant": token}
    assert not copy.exists()
    assert token not in file.read_text()
