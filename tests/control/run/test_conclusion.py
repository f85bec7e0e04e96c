"""The output of a run leads with the answer, and leaves the rest to `labrys show`."""

import subprocess
from pathlib import Path

import pytest
from tests.whole_runs import LABRYS

from labrys.checkers.op import Op, OpType
from labrys.checkers.verdict import CheckResult, Verdict
from labrys.control.judging.failures.conclusion import answer
from labrys.control.judging.failures.names import named_reason
from labrys.control.report.terminal.progress import HEARTBEAT_S, Heartbeat
from labrys.control.store.results import Results

pytestmark = pytest.mark.integration

SMALL = "test --env sim --nodes 3 --seed 3 --time-limit 2"


def printed(folder: Path, command: str) -> list[str]:
    done = subprocess.run(
        [LABRYS, *command.split()],
        cwd=folder,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        check=False,
    )
    return done.stdout.splitlines()


def test_a_valid_run_takes_at_most_ten_lines(tmp_path: Path) -> None:
    lines = printed(tmp_path, f"{SMALL} --faults kill --fault-interval 0.5")
    assert len(lines) <= 10, lines
    assert lines[0].startswith("labrys: seed 3 ")
    assert [line.startswith("re-run") for line in lines].count(True) == 1
    assert lines[1].startswith("re-run")
    assert lines[2] == "verdict VALID"
    assert [line.split()[0] for line in lines[3:6]] == ["linearizable", "faults", "availability"]
    assert lines[-2].startswith("report     runs/")
    assert lines[-1] == "labrys: seed 3  VALID  exit 0"
    shown = "\n".join(printed(tmp_path, "show latest"))
    assert "the run completed" in shown
    assert "latency p50/p99" in shown
    checked = printed(tmp_path, "check latest")
    assert checked[1:4] == lines[3:6]
    assert checked[-1].endswith("passed; --json lists them")


@pytest.mark.parametrize("more", ["--no-invariants", "--no-invariants --to-the-end", ""])
def test_an_invalid_run_gives_its_cause_once(tmp_path: Path, more: str) -> None:
    lines = printed(tmp_path, f"{SMALL} --bug ack-on-forward {more}")
    out = "\n".join(lines)
    assert len(lines) <= 25, out
    assert lines[2] == "verdict INVALID", out
    assert out.count(lines[3].strip()) == 1, out
    assert out.count("re-run") == 1, out
    assert "availability" not in out
    (details,) = (line for line in lines if line.startswith("details "))
    shown = "\n".join(printed(tmp_path, details.partition("labrys ")[2]))
    assert lines[3].strip() in shown
    assert "availability" in shown


def test_an_unknown_run_leads_with_the_reason_and_a_hint(tmp_path: Path) -> None:
    lines = printed(tmp_path, f"{SMALL} --faults kill --time-limit 0.05")
    assert lines[2] == "verdict UNKNOWN"
    assert "inconclusive: " in lines[3]
    assert any(line.startswith("  hint: ") for line in lines)
    assert len(lines) <= 15, lines


def test_a_long_run_shows_that_it_is_alive() -> None:
    said: list[str] = []
    beat = Heartbeat(said.append, iter([0, 1, HEARTBEAT_S, HEARTBEAT_S + 1]).__next__)
    beat(Op(type=OpType.INFO, process="nemesis", f="phase", value="main"))
    for _ in range(2):
        beat(Op(type=OpType.OK, process=0, f="read"))
    assert said == ["running    30 s, main phase, 1 operation succeeded"]


def test_failure_names_keep_their_released_words() -> None:
    names = named_reason(Verdict.UNKNOWN, "stats: inconclusive: no cas succeeded")
    assert [*names] == ["unknown:stats-vacuous-no-cas-succeeded"]


@pytest.mark.parametrize(
    ("data", "is_shown"),
    [
        ({"ends": []}, False),
        ({"ends": [{"explained": "a fault stopped it"}]}, True),
        ({"crashed_on_bad_disks": ["n1"]}, True),
        ({"failed_services": {"cache": "exit code 1"}}, True),
        ({"mentions": {"n1": "panic"}}, True),
    ],
)
@pytest.mark.parametrize("summary", ["no crash", "no crash; more"])
def test_the_logs_line_depends_on_data(
    data: dict[str, object], is_shown: bool, summary: str
) -> None:
    logs = CheckResult(Verdict.VALID, summary, data=data)
    (line,) = answer(Results(Verdict.VALID, checkers={"logs": logs}))
    assert (summary in line) is is_shown
