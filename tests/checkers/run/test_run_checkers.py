"""Stats, errors, logs, coverage and availability: each with a planted fault and a near miss."""

from collections.abc import Sequence
from typing import Any

import msgspec
import pytest

from labrys.checkers.checker import Evidence
from labrys.checkers.fault import FaultEvent, FaultStage
from labrys.checkers.history import FINAL, HEAL, MAIN, PHASE, History
from labrys.checkers.logs import checker as logs_checker
from labrys.checkers.logs import marks
from labrys.checkers.logs.checker import LogPatterns
from labrys.checkers.op import NEMESIS, Op, OpType
from labrys.checkers.run.availability import Availability
from labrys.checkers.run.coverage import FaultCoverage
from labrys.checkers.run.damage import damage_hint
from labrys.checkers.run.errors import UnhandledErrors
from labrys.checkers.run.perf import Perf
from labrys.checkers.run.power import power_hint
from labrys.checkers.run.stats import OK_MIN, Stats
from labrys.checkers.verdict import CheckResult, Verdict

INVOKE, OK, FAIL, INFO = OpType.INVOKE, OpType.OK, OpType.FAIL, OpType.INFO
SECOND = 1_000_000_000


class Recorder:
    """Builds a history, one operation after the other."""

    def __init__(self) -> None:
        self.ops: list[Op] = []
        self.now = 0
        self._process = 0

    def op(
        self,
        f: str,
        outcome: OpType,
        error: Any = None,
        node: str | None = None,
        key: str | None = None,
    ) -> None:
        self._process += 1
        self.ops.append(Op(INVOKE, self._process, f, key=key, time=self.now, node=node))
        self.now += 1_000_000
        done = Op(outcome, self._process, f, key=key, time=self.now, error=error, node=node)
        self.ops.append(done)

    def mark(self, phase: str) -> None:
        self.ops.append(Op(INFO, NEMESIS, PHASE, time=self.now, value=phase))

    def history(self) -> History:
        return History(self.ops)


def stats(recorder: Recorder) -> CheckResult:
    return Stats().check(recorder.history(), Evidence())


def busy(recorder: Recorder, count: int = OK_MIN) -> None:
    for i in range(count):
        recorder.op("write" if i % 2 else "read", OK)


def test_run_with_enough_successes_of_every_kind_is_valid() -> None:
    run = Recorder()
    run.mark(MAIN)
    busy(run)
    run.op("cas", FAIL, ["mismatch", "it is 4"])
    run.op("cas", INFO, "timeout")
    result = stats(run)
    assert result.verdict is Verdict.VALID
    assert result.data["phases"][MAIN]["cas"] == {"ok": 0, "fail": 1, "info": 1}
    assert result.data["main"] == {"ok": 10, "fail": 1, "info": 1}


@pytest.mark.parametrize("error", ["no-leader", ["timeout", "5 s"], None])
def test_kind_of_operation_that_never_got_an_answer_is_vacuous(error: object) -> None:
    run = Recorder()
    run.mark(MAIN)
    busy(run)
    run.op("cas", FAIL, error)
    result = stats(run)
    assert result.verdict is Verdict.UNKNOWN
    assert result.summary == "inconclusive: no cas succeeded (1 tried) in the main phase"
    assert result.hint


def test_too_few_successes_are_vacuous() -> None:
    run = Recorder()
    run.mark(MAIN)
    busy(run, OK_MIN - 1)
    assert stats(run).verdict is Verdict.UNKNOWN


def test_only_the_main_phase_counts() -> None:
    run = Recorder()
    busy(run, 50)
    run.mark(MAIN)
    run.op("read", OK)
    run.mark(FINAL)
    busy(run, 50)
    result = stats(run)
    assert result.verdict is Verdict.UNKNOWN
    assert "only 1 operation succeeded" in result.summary


def test_run_in_which_nothing_succeeded_after_the_first_fault_is_vacuous() -> None:
    run = Recorder()
    run.mark(MAIN)
    busy(run)
    faults = (
        fault("kill", 1, FaultStage.APPLIED, time=run.now),
        fault("kill", 2, FaultStage.APPLIED, time=3 * SECOND),
    )
    run.now = SECOND
    run.op("read", FAIL, "closed")
    broken, evidence = [*run.ops], Evidence(faults=faults)
    run.mark(HEAL)
    run.op("read", OK)
    result = Stats().check(run.history(), evidence)
    assert result.verdict is Verdict.UNKNOWN
    assert result.summary == (
        "inconclusive: no operation succeeded after the first fault in the main phase"
    )
    assert result.hint == (
        "look at the errors that the operations returned; if the faults overlap, try "
        "--faults-at-once 1"
    )

    run.ops = broken
    run.op("read", OK)  # between two faults that stop everything
    assert Stats().check(run.history(), evidence).verdict is Verdict.VALID


def test_nemesis_is_no_client_of_the_stats() -> None:
    run = Recorder()
    run.mark(MAIN)
    busy(run)
    plain = stats(run)
    run.ops += [Op(INFO, NEMESIS, "kill", time=run.now)] * 2
    assert stats(run) == plain


def test_what_the_client_could_not_read_during_a_fault_is_told() -> None:
    run = Recorder()
    run.op("read", FAIL, ["ConnectionResetError", "reset"])
    run.op("read", FAIL, ["JSONDecodeError", "Extra data (kv.py:7)"])
    kill = FaultEvent(1, FaultStage.APPLIED, 0, "kill")
    result = UnhandledErrors().check(run.history(), Evidence([kill]))
    assert result.verdict is Verdict.VALID
    assert result.hint == (
        "the client failed at op 3 with JSONDecodeError: Extra data (kv.py:7): the database's "
        "response to that operation was not checked"
    )


def test_errors_are_grouped_by_code_and_never_a_violation() -> None:
    run = Recorder()
    run.op("write", INFO, ["timeout", "after 5 s"], node="n2")
    run.op("read", FAIL, ["timeout", "after 5 s"])
    run.op("read", FAIL, "no-leader")
    run.op("read", INFO)
    run.op("read", FAIL, {"odd": 1})
    run.op("read", OK)
    result = UnhandledErrors().check(run.history(), Evidence())
    assert result.verdict is Verdict.VALID
    assert result.summary == (
        "5 operations without success, 4 kinds of error: timeout 2, no error given 1, no-leader 1, "
        "..."
    )
    assert result.hint is None
    assert result.data["kinds"]["timeout"] == {"count": 2, "fail": 1, "info": 1, "example": 1}
    assert next(iter(result.data["kinds"])) == "timeout"
    assert result.findings[0].message == (
        "timeout: 2 times (1 fail, 1 info), first at op 1, process 1 write on n2: after 5 s"
    )


def test_run_without_errors_says_so() -> None:
    run = Recorder()
    run.op("read", OK)
    assert UnhandledErrors().check(run.history(), Evidence()).summary == "no errors"


def logs(lines: Sequence[str]) -> CheckResult:
    return LogPatterns().check(History([]), Evidence(logs={"n1": ["all is well"], "n3": lines}))


@pytest.mark.parametrize(
    "line",
    [
        "panic: runtime error: index out of range",
        "thread 'main' panicked at src/log.rs:12",
        "2026-01-01 12:00:00 ERROR AssertionError: commit 5 beyond log end 4",
        "node: raft.c:88: Assertion failed: term >= 0",
        "fatal error: all goroutines are asleep - deadlock!",
        "Segmentation fault (core dumped)",
        "Fatal Python error: Aborted",
    ],
)
def test_panic_or_failed_assertion_in_a_log_is_invalid(line: str) -> None:
    result = logs(["started", line])
    assert result.verdict is Verdict.INVALID
    (finding,) = result.findings
    what = "Failed assertion in" if "ssertion" in line else "Crash of"
    assert finding.message == f"{what} n3: {line} (log line 2)."
    assert finding.data == {"node": "n3", "line": 2, "text": line}


@pytest.mark.parametrize(
    "line",
    [
        "no panic, just a slow disk",
        "panicked clients reconnect in 3 ms",
        "all assertions passed",
        "traceback disabled",
        "term 3: asserted leadership",
    ],
)
def test_harmless_line_of_a_log_is_valid(line: str) -> None:
    assert logs(["started", line]).verdict is Verdict.VALID


def test_traceback_is_one_finding_with_the_error_it_ends_in() -> None:
    result = logs(
        [
            "started",
            "Traceback (most recent call last):",
            '  File "raft.py", line 3, in step',
            "    assert False",
            "AssertionError: term moved back",
            "stopped",
        ]
    )
    (finding,) = result.findings
    assert finding.message == (
        "Failed assertion in n3: Traceback (most recent call last): ... AssertionError: term moved "
        "back (log line 2)."
    )


def test_traceback_cut_off_at_the_end_of_the_log_still_counts() -> None:
    result = logs(["Traceback (most recent call last):", '  File "raft.py"'])
    assert result.verdict is Verdict.INVALID
    assert "(the log ends here)" in result.findings[0].message


START, END = marks.STARTED, marks.ENDED
TRACEBACK = ["Traceback (most recent call last):", '  File "db.py"', "BrokenPipeError: [Errno 32]"]


@pytest.mark.parametrize(
    ("lines", "verdict"),
    [
        ([START, *TRACEBACK, "GET /"], Verdict.VALID),
        ([START, *TRACEBACK], Verdict.VALID),
        ([START, *TRACEBACK, START], Verdict.VALID),
        ([START, *TRACEBACK, END], Verdict.INVALID),
        ([START, *TRACEBACK, END, START, "well"], Verdict.INVALID),
        ([START, "well", END], Verdict.VALID),
        ([START, "panic: again", END], Verdict.INVALID),
        ([START, *TRACEBACK[:2], "AssertionError: term", *TRACEBACK, "GET /"], Verdict.INVALID),
    ],
    ids=[
        *("goes on", "silent since", "killed", "ended", "started again", "no words", "panic"),
        "failed assertion",
    ],
)
def test_traceback_is_a_crash_only_if_the_process_ended_over_it(lines, verdict):
    assert logs(lines).verdict is verdict
    assert logs([f"2026-12-23T17:26:42.974Z {line}" for line in lines]).verdict is verdict


def test_process_that_served_and_ended_by_itself_is_a_crash_without_words() -> None:
    served = History([Op(OpType.INVOKE, 0, "read"), Op(OpType.OK, 0, "read", value=1)])

    def last(*lines: str) -> CheckResult:
        return LogPatterns().check(served, Evidence(logs={"n1": [START, *lines]}))

    assert last("bad page", END, START).verdict is Verdict.INVALID
    for end in (END, f"2026-12-23T17:26:42.974Z {END}"):  # the simulation puts the time first
        (finding,) = last("bad page", end).findings
        assert finding.message == "Crash of n1: the process had ended by itself (log line 3)."


def test_system_says_what_is_a_crash_and_what_is_harmless():
    checker = LogPatterns(crashes=[r"^GAVE UP"], harmless=[r"panic: drill$"])
    lines = ["GAVE UP", "panic: drill", "panic: real"]
    found = checker.check(History([]), Evidence(logs={"n1": lines}))
    assert [finding.data["line"] for finding in found.findings] == [1, 3]


@pytest.mark.parametrize("line", ["PANIC:  could not write", "=== REDIS BUG REPORT START: ==="])
def test_crash_on_a_disk_that_failed_convicts_nobody_who_may_crash_there(line):
    def fault(stage, **more):
        return FaultEvent(id=1, stage=stage, time=5, kind="disk", **more)

    def check(node, **rules):
        planned = fault(FaultStage.PLANNED, targets=(node,))
        events = [planned, fault(FaultStage.EVIDENCE, took_effect=True)]
        evidence = Evidence(logs={"n1": [line]}, faults=events)
        return LogPatterns(**rules).check(History([]), evidence)

    assert check("n1").verdict is Verdict.VALID
    assert "n1 crashed after the disk had failed" in check("n1").summary
    assert check("n2").verdict is Verdict.INVALID
    assert check("n1", must_survive_bad_disks=True).verdict is Verdict.INVALID


def test_flood_of_panics_is_counted_but_not_all_told() -> None:
    result = logs(["panic: again"] * 500)
    assert len(result.findings) == 10
    assert result.data["nodes"] == {"n1": 0, "n3": 500}


def fault(
    kind: str, id: int, stage: FaultStage, *, took_effect: bool | None = None, time: int = 0
) -> FaultEvent:
    return FaultEvent(id, stage, time, kind, took_effect=took_effect)


def coverage(planned: tuple[str, ...], *events: FaultEvent) -> CheckResult:
    return FaultCoverage().check(History([]), Evidence(faults=events, planned_faults=planned))


def test_every_planned_fault_that_bit_is_valid() -> None:
    result = coverage(
        ("partition", "kill"),
        fault("partition", 1, FaultStage.APPLIED),
        fault("partition", 1, FaultStage.EVIDENCE, took_effect=True),
        fault("partition", 1, FaultStage.EVIDENCE, took_effect=True),
        fault("partition", 2, FaultStage.EVIDENCE, took_effect=False),
        fault("kill", 3, FaultStage.EVIDENCE, took_effect=True),
    )
    assert result.verdict is Verdict.VALID
    assert result.summary == "took effect: partition once, kill once"


@pytest.mark.parametrize(
    ("events", "why"),
    [
        ((), "planned, but never applied"),
        ((fault("kill", 1, FaultStage.APPLIED),), "applied once, without an observable effect"),
        (
            (
                fault("kill", 1, FaultStage.APPLIED),
                fault("kill", 1, FaultStage.EVIDENCE, took_effect=False),
            ),
            "applied once, without an observable effect",
        ),
        ((fault("kill", 1, FaultStage.EVIDENCE, took_effect=None),), "planned, but never applied"),
        ((fault("kill", 1, FaultStage.FAILED),), "could not be applied (1 attempts)"),
        (
            (FaultEvent(1, FaultStage.FAILED, 0, "kill", error="n1: no such process"),),
            "last error: n1: no such process",
        ),
    ],
)
def test_planned_fault_without_effect_is_vacuous(events: tuple[FaultEvent, ...], why: str) -> None:
    bitten = fault("pause", 9, FaultStage.EVIDENCE, took_effect=True)
    result = coverage(("pause", "kill"), bitten, *events)
    assert result.verdict is Verdict.UNKNOWN
    assert result.summary == "inconclusive: kill never took effect"
    assert why in result.findings[0].message


def test_refused_change_is_told_with_the_reason_of_the_store() -> None:
    refused = FaultEvent(1, FaultStage.EVIDENCE, 0, "membership", observed={"refused": "no spare"})
    result = coverage(("membership",), refused)
    assert result.verdict is Verdict.UNKNOWN
    assert result.findings[0].message == "membership: the store refused it: no spare"
    assert result.hint == "remove the cause of the refusal, or leave out membership"
    later = fault("membership", 2, FaultStage.EVIDENCE, took_effect=True)
    assert coverage(("membership",), refused, later).verdict is Verdict.VALID


def test_power_failure_is_named_beside_what_it_may_explain():
    def hint(kind, **facts):
        return power_hint([FaultEvent(1, FaultStage.EVIDENCE, 0, kind, observed={"n1": facts})])

    assert hint("power", lost_bytes=900, never_flushed=0) is None
    assert hint("kill", never_flushed=2) is None
    assert "2 files on n1 that the database never flushed" in hint("power", never_flushed=2)
    assert "1 file name on n1 that ext4 and XFS would keep" in hint(
        "power", names_a_journal_keeps=1
    )


def test_damage_that_nobody_must_notice_is_named_beside_what_it_may_explain() -> None:
    def hint(**facts: object) -> str | None:
        return damage_hint([FaultEvent(1, FaultStage.EVIDENCE, 0, "corrupt", observed=facts)])

    assert hint(n1={"bits": 1, "is_noticeable": True}) is None
    assert hint(n1={"bits": 1}) is None, "raftkv is only damaged as far as it can repair it"
    assert "files of n2 were truncated, or got old" in (hint(n2={"is_noticeable": False}) or "")


def test_run_without_planned_faults_is_covered() -> None:
    assert coverage(()).verdict is Verdict.VALID


def run_with_heal(*, final_outcome: OpType) -> Recorder:
    run = Recorder()
    run.mark(MAIN)
    busy(run)
    run.now = SECOND
    run.op("write", INFO, "timeout", node="n1")
    run.op("write", FAIL, ["mismatch", ""], node="n2")
    run.now = 2 * SECOND
    busy(run)
    run.now = 3 * SECOND
    run.mark(HEAL)
    run.now = 5 * SECOND
    run.mark(FINAL)
    run.op("read", final_outcome)
    return run


def test_recovery_is_measured_from_the_last_heal() -> None:
    history = run_with_heal(final_outcome=OK).history()
    undone = fault("kill", 1, FaultStage.UNDONE, time=4 * SECOND)
    torn_down = fault("kill", 1, FaultStage.UNDONE, time=9 * SECOND)
    result = Availability().check(history, Evidence(faults=(undone, torn_down)))
    assert result.verdict is Verdict.VALID
    assert result.data["healed_at_s"] == 4.0
    assert result.data["recovery_s"] == pytest.approx(1.001)
    assert result.data["worst_second"] == {"second": 1, "ok": 0, "ops": 2}
    assert result.data["ok_rate"] == pytest.approx(20 / 22)
    assert result.data["answered_rate"] == pytest.approx(21 / 22)
    assert result.data["nodes"]["n1"] == {"ops": 1, "ok": 0, "answered_rate": 0.0}


def test_worst_second_may_be_one_in_which_nothing_was_tried() -> None:
    """Seen for real: every worker waited for an answer for more than a second."""
    run = Recorder()
    run.mark(MAIN)
    busy(run)
    run.now = 3 * SECOND
    busy(run)
    result = Availability().check(run.history(), Evidence())
    assert result.data["worst_second"] == {"second": 1, "ok": 0, "ops": 0}
    assert [finding.ops for finding in result.findings] == [()]


def test_heal_mark_stands_in_for_a_ledger() -> None:
    result = Availability().check(run_with_heal(final_outcome=OK).history(), Evidence())
    assert result.data["recovery_s"] == pytest.approx(2.001)


def test_keys_that_could_not_be_read_again_are_named() -> None:
    run = run_with_heal(final_outcome=OK)
    run.op("read", FAIL, error="backup", key="k1")
    run.op("read", OK, key="k1")
    run.op("read", FAIL, error="backup", key="k2")
    result = Availability().check(run.history(), Evidence())
    assert result.verdict is Verdict.VALID
    assert result.data["never_read_again"] == ["k2"]
    assert result.findings[-1].message == "1 of 2 keys could not be read again: k2"


def killed_run() -> Recorder:
    run = Recorder()
    run.mark(MAIN)
    run.now = SECOND
    busy(run)
    return run


def killed_evidence(*later: FaultEvent) -> Evidence:
    events = (fault("kill", 1, FaultStage.UNDONE), fault("kill", 2, FaultStage.APPLIED), *later)
    return Evidence(faults=events, planned_faults=("kill",))


@pytest.mark.parametrize("later", [(), (fault("kill", 2, FaultStage.UNDONE),)])
def test_run_that_ended_before_its_heal_has_not_recovered(later: tuple[FaultEvent, ...]) -> None:
    # `labrys heal` closes the ledger of a dead run: what succeeded since then is no recovery.
    result = Availability().check(killed_run().history(), killed_evidence(*later))
    assert result.verdict is Verdict.UNKNOWN
    assert "the run ended before its faults were healed" in result.summary
    assert "recovery_s" not in result.data


def test_fault_that_was_never_undone_leaves_no_recovery() -> None:
    run = killed_run()
    run.mark(HEAL)
    busy(run)
    result = Availability().check(run.history(), killed_evidence())
    assert result.verdict is Verdict.UNKNOWN
    assert "faults never undone: 1" in result.summary
    undone = killed_evidence(fault("kill", 2, FaultStage.UNDONE))
    assert Availability().check(run.history(), undone).verdict is Verdict.VALID


@pytest.mark.parametrize("outcome", [FAIL, INFO])
def test_cluster_that_never_came_back_is_vacuous(outcome: OpType) -> None:
    history = run_with_heal(final_outcome=outcome).history()
    result = Availability().check(history, Evidence())
    assert result.verdict is Verdict.UNKNOWN
    assert "no operation succeeded after the last heal" in result.summary


def test_history_without_clock_or_faults_has_figures_all_the_same() -> None:
    history = History([Op(INVOKE, 0, "read"), Op(OK, 0, "read"), Op(INVOKE, 1, "read")])
    result = Availability().check(history, Evidence())
    assert result.verdict is Verdict.VALID
    assert result.data["ok_rate"] == 0.5
    assert result.data["worst_second"] is None


def test_empty_history_has_nothing_to_measure() -> None:
    result = Availability().check(History([]), Evidence())
    assert result.verdict is Verdict.VALID
    assert result.summary == "nothing was tried"


def test_long_latencies_are_said_in_seconds() -> None:
    run = Recorder()
    run.mark(MAIN)
    for took in (10, 1890):
        run.op("read", OK)
        run.ops[-1] = msgspec.structs.replace(run.ops[-1], time=run.now + took * 1_000_000)
        run.now += took * 1_000_000
    assert "read 11 ms/1.89 s" in Perf().check(run.history(), Evidence()).summary


@pytest.mark.parametrize(("last", "verdict"), [(END, Verdict.INVALID), ("ready", Verdict.VALID)])
def test_assertions_after_a_log_do_not_hide_a_silent_end(last: str, verdict: Verdict) -> None:
    served = History([Op(type=OpType.INVOKE, process=0, f="read")])
    evidence = Evidence(logs={"n1": [START, last, '{"antithesis_assert": {}}']})
    assert logs_checker.LogPatterns().check(served, evidence).verdict is verdict
