"""The logs checker: which ends of a process are crashes, and which errors it survived."""

from datetime import UTC, datetime

import pytest

from labrys.checkers.checker import Evidence
from labrys.checkers.fault import FaultEvent, FaultStage
from labrys.checkers.history import History
from labrys.checkers.logs.checker import LogPatterns
from labrys.checkers.logs.last_words import last_words
from labrys.checkers.logs.marks import ENDED, STARTED, End, read_end
from labrys.checkers.op import Op, OpType
from labrys.checkers.verdict import Verdict
from labrys.control.report.terminal.text import checker_lines
from labrys.control.store.files import log_lines

SERVED = History([Op(OpType.INVOKE, 0, "read"), Op(OpType.OK, 0, "read", value=1)])
S = 10**9
SEGV, KILL, BUS, ABRT = 139, 137, 135, 134

PYTHON = """\
Traceback (most recent call last):
  File "db.py", line 7, in get
    return cache[key]
KeyError: 'k1'

During handling of the above exception, another exception occurred:

Traceback (most recent call last):
  File "db.py", line 9, in get
    return json.loads(text)
  File "/usr/lib/python3.11/json/decoder.py", line 355, in raw_decode
    raise JSONDecodeError("Expecting value", s, err.value) from None
json.decoder.JSONDecodeError: Expecting value"""
GO_STACK = """\
goroutine 21 [running]:
net/http.(*conn).serve.func1()
\t/go/src/net/http/server.go:1947 +0xbe
panic({0x72b480?, 0x3bca86e48150?})
\t/go/src/runtime/panic.go:860 +0x13a
sort.Slice(...)
\t/go/src/sort/slice.go:29
main.get(...)
\t/app/main.go:3 +0x31"""
GO_CRASH = "panic: no room\n\ngoroutine 1 [running]:\nmain.main()\n\t/app/main.go:3 +0x31"
NIL = "runtime error: invalid memory address or nil pointer dereference"
JAVA = """\
java.util.concurrent.ExecutionException: java.lang.NumberFormatException: "x"
\tat java.base/java.util.concurrent.FutureTask.get(FutureTask.java:191)
\tat db.Main.main(Main.java:6)
Caused by: java.lang.NumberFormatException: "x"
\tat java.base/java.lang.Integer.parseInt(Integer.java:668)
\tat db.Store.get(Store.java:41)
\t... 3 more"""
TRACES = {
    "python": (PYTHON, "json.decoder.JSONDecodeError: Expecting value", "db.py:9"),
    "go": (f"http: panic serving 10.0.0.9:5: no\n{GO_STACK}", "panic: no", "/app/main.go:3"),
    "go, own words": (f"2026/01/02 03:04:05 oh\n{GO_STACK}", "panic: oh", "/app/main.go:3"),
    "go, no stack": ("http: panic serving 10.0.0.9:5: no", "panic: no", None),
    "rust": ("thread 'w' (7) panicked at src/a.rs:2:56:\nno key", "panic: no key", "src/a.rs:2"),
    "old rust": ("thread 'w' panicked at 'no key', src/a.rs:2:56", "panic: no key", "src/a.rs:2"),
    "java": (JAVA, 'java.lang.NumberFormatException: "x"', "Store.java:41"),
}


def check(*lines, faults=(), history=SERVED, **rules):
    log = "\n".join([STARTED, *lines]).split("\n")
    return LogPatterns(**rules).check(history, Evidence(logs={"n1": log}, faults=faults))


def ended(code, *during, life=1, age_ms=1000):
    return End(life, code, age_ms, during).line()


def fault(kind, facts, *, node="n1", number=1, until_s=5, **plan):
    return [
        FaultEvent(number, FaultStage.PLANNED, 4 * S, kind, (node,), plan),
        FaultEvent(
            number, FaultStage.EVIDENCE, until_s * S, kind, (node,), {}, {node: facts}, True
        ),
        FaultEvent(number, FaultStage.UNDONE, until_s * S, kind),
    ]


@pytest.mark.parametrize("end", [End(), End(2, SEGV, 70, ("oom", "own-fault:a-b")), End(1)])
def test_an_end_is_read_as_it_was_written(end):
    assert read_end(end.line()) == end


@pytest.mark.parametrize(
    ("code", "how"), [(SEGV, "signal SIGSEGV"), (0, "exit code 0"), (255, "exit code 255")]
)
@pytest.mark.parametrize("history", [SERVED, History([])])
def test_a_silent_end_is_a_crash_although_the_process_was_started_again(code, how, history):
    result = check("ready", ended(code), STARTED, "ready", STARTED, history=history)
    (finding,) = result.findings
    assert (result.verdict, finding.kind) == (Verdict.INVALID, "crash")
    assert how in finding.message
    assert result.data["ends"] == [{"node": "n1", "line": 3, "how": how, "explained": None}]


ERRORS = {"failed": 2, "lives": [2, 3], "age_ms": 4000}
LATE = ended(1, life=3, age_ms=20_000)
LEFT = ended(2, "own-fault:membership")


@pytest.mark.parametrize(
    ("explained", "crash", "given"),
    [
        ([ended(3)], [ended(4)], {"harmless_exit_codes": [3]}),
        ([ended(1)], [PYTHON, ended(1)], {"harmless_exit_codes": [1]}),
        (["bye", ended(1)], ["bye", ended(SEGV)], {"harmless_exit_logs": ["^bye"]}),
        (["bye", ended(1)], ["bye", STARTED, ended(1)], {"harmless_exit_logs": ["^bye"]}),
        ([PYTHON, ended(1, "set-up")], [PYTHON, ended(1)], {}),
        (["panic: bind", ended(2, "set-up")], [ended(SEGV, "set-up")], {}),
        ([ended(134, "set-up")], ["a.c:1: Assertion `x' failed.", ended(134, "set-up")], {}),
        ([ended(KILL, "oom")], [ended(KILL)], {"faults": fault("oom", {"oom_kills": 1})}),
        ([ended(KILL, "own-fault:x")], [ended(134, "own-fault:x")], {}),
        ([ended(KILL, "own-fault:x", "script:x")], [ended(1, "own-fault:x", "script:x")], {}),
        ([ended(1, "graceful-stop")], [ended(ABRT, "graceful-stop")], {}),
        ([GO_CRASH, LEFT], [GO_CRASH, ended(2)], {"harmless": ["no room"]}),
        ([GO_CRASH, LEFT], [GO_CRASH.replace("room", "log"), LEFT], {"harmless": ["no room"]}),
        ([ended(BUS, life=2)], [ended(BUS, life=1)], {"faults": fault("disk", ERRORS)}),
        ([ended(ABRT, life=2)], [ended(SEGV, life=2)], {"faults": fault("disk", ERRORS)}),
        ([ended(ABRT)], [ended(SEGV)], {"faults": fault("corrupt", {"life": 1})}),
        (
            [GO_CRASH, ended(2, life=2)],
            [GO_CRASH.replace("no room", NIL), ended(2, life=2)],
            {"faults": fault("disk", ERRORS)},
        ),
        ([ended(2)], [GO_CRASH, ended(2)], {"harmless_exit_codes": [2]}),
        (["panic: false", ended(1)], ["panic: false", ended(4)], {"harmless_exit_codes": [1]}),
        ([ended(1, life=3, age_ms=6000)], [LATE], {"faults": fault("disk", ERRORS)}),
        (
            [LATE],
            [ended(1, life=4)],
            {"faults": fault("disk", ERRORS) + fault("pause", {}, number=2, until_s=19)},
        ),
        ([LATE], [ended(1)], {"faults": fault("disk", ERRORS, mode="lost-flush")}),
        ([LATE], [ended(1)], {"faults": fault("corrupt", {"life": 2})}),
        (
            [ended(4, life=2)],
            [PYTHON, ended(70, life=2)],
            {"faults": fault("disk", ERRORS), "must_survive_bad_disks": True},
        ),
        ([ENDED, STARTED], [PYTHON, ENDED], {"faults": fault("oom", {"oom_kills": 1})}),
    ],
)
def test_an_end_that_is_explained_and_its_twin_that_is_not(explained, crash, given):
    for lines, verdict in ((explained, Verdict.VALID), (crash, Verdict.INVALID)):
        result = check(*lines, **given)
        (end,) = result.data["ends"]
        assert (result.verdict, end["explained"] is None) == (verdict, lines is crash)


@pytest.mark.parametrize("end", [ended(1), ENDED])
@pytest.mark.parametrize(
    ("faults", "verdict"),
    [
        (fault("disk", {"failed": 1}), Verdict.VALID),
        (fault("disk", {"failed": 1}, node="n2"), Verdict.INVALID),
        ([FaultEvent(1, FaultStage.PLANNED, 0, "corrupt", ("n1",))], Verdict.INVALID),
        ([FaultEvent(1, FaultStage.FAILED, 0, "corrupt", ("n1",), error="hung")], Verdict.VALID),
        (fault("disk", {"failed": 0, "held": 9}, mode="slow"), Verdict.INVALID),
        (fault("disk", {"failed": 0, "short": 0}, mode="full"), Verdict.INVALID),
    ],
)
def test_only_a_disk_that_returned_an_error_there_excuses(end, faults, verdict):
    assert check(PYTHON, end, STARTED, faults=faults).verdict is verdict


@pytest.mark.parametrize("name", TRACES)
def test_errors_that_a_process_survived_are_counted_and_shown(name):
    trace, error, place = TRACES[name]
    result = check(trace, "goes on", trace, STARTED)
    assert result.verdict is Verdict.VALID
    assert result.data["survived"] == [
        {"error": error, "place": place, "count": 2, "nodes": ["n1"]}
    ]
    summary, line = checker_lines({"logs": result})
    assert "2 errors" in summary
    assert error in line


@pytest.mark.parametrize("name", TRACES)
def test_the_error_that_a_process_ended_over_is_not_survived(name):
    trace, error, place = TRACES[name]
    result = check(trace, ended(1))
    (finding,) = result.findings
    assert error.removeprefix("panic: ") in finding.message
    assert (finding.data.get("place"), result.data["survived"]) == (place, [])


def test_the_most_frequent_error_comes_first_and_a_harmless_one_not_at_all():
    other_key = PYTHON.replace("Expecting value", "Extra data")
    result = check(JAVA, PYTHON, other_key, TRACES["rust"][0], harmless=["no key"])
    assert [group["count"] for group in result.data["survived"]] == [2, 1]


def test_a_traceback_that_is_cut_off_does_not_hide_the_end():
    cut = "\n".join(PYTHON.splitlines()[:2])
    assert check(cut, ended(SEGV), STARTED).data["ends"][0]["how"] == "signal SIGSEGV"


@pytest.mark.parametrize("is_long", [False, True])
@pytest.mark.parametrize(("content", "warns"), [("", True), ('{"a', True), ("{}\n", False)])
def test_a_file_of_assertions_that_was_not_flushed_gets_a_hint(
    tmp_path, monkeypatch, content, warns, is_long
):
    monkeypatch.setattr(log_lines, "LONG_BYTES", 0 if is_long else 1000)
    (tmp_path / "log").write_text(f"{STARTED}\n")
    (tmp_path / "properties-0").write_text(content)
    lines = log_lines.log_lines(sorted(tmp_path.iterdir()))
    assert [lines[place] for place in range(len(lines))] == [*lines]
    result = LogPatterns().check(SERVED, Evidence(logs={"n1": lines}))
    assert (result.verdict, result.hint is not None) == (Verdict.VALID, warns)


@pytest.mark.parametrize(
    ("crash", "twin"),
    [
        ("worker process 7 exited on signal 11", "worker process 7 exited on signal 15"),
        ("db.c:90:23: runtime error: index 4 out of bounds", "recovered: runtime error: index 4"),
        ("==1==ERROR: AddressSanitizer: heap-use-after-free", "built with AddressSanitizer: yes"),
        ("assertion failed: x", '{"antithesis_assert": {"message": "no assertion failed"}}'),
        ("ERROR assertion failed at log.c:7", "login refused: SAML assertion failed validation"),
        ("AssertionError: term", "AssertionError and KeyError are reported as 500"),
        ("Worker (pid:7) was sent SIGSEGV!", "installed handlers for SIGTERM, SIGSEGV and SIGBUS"),
        ("run.sh: line 3: 7 Segmentation fault      ./db", "Segmentation fault handler is on"),
        ("worker: signal: segmentation fault", "worker: signal: killed"),
        (GO_CRASH, "panic: false"),
        (GO_CRASH, GO_CRASH.replace("main.main()", "runtime/debug.Stack()")),
        ("fatal error: map writes\n\ngoroutine 7 [running]:", "fatal error: none"),
    ],
)
def test_a_line_can_show_a_bug_of_a_process_that_goes_on(crash, twin):
    for line, verdict in ((crash, Verdict.INVALID), (twin, Verdict.VALID)):
        found = check(line, history=History([]))
        assert found.verdict is verdict
        assert ("harmless_logs" in (found.hint or "")) is (line is crash)


@pytest.mark.parametrize(
    "line",
    [
        "a handler for SIGSEGV is installed",
        "got the configuration; a handler for SIGSEGV is installed",
        "fatal signals: a handler for SIGSEGV is installed",
        "signal: SIGSEGV handler installed",
        "terminated workers are restarted, also after SIGSEGV",
        "a worker is restarted if it is killed by SIGSEGV",
    ],
)
@pytest.mark.parametrize("marks", [[STARTED], []], ids=["marked", "unmarked"])
def test_a_process_that_keeps_running_has_not_crashed(line, marks):
    evidence = Evidence(logs={"n1": [*marks, line, "listening"]})
    assert LogPatterns().check(SERVED, evidence).verdict is Verdict.VALID


@pytest.mark.parametrize(
    "line", ["caught SIGSEGV", "SIGSEGV: ignored", "handling signal SIGSEGV (11)", "got SIGSEGV"]
)
def test_what_a_process_says_about_its_own_segfault_counts_only_if_it_ends(line):
    assert check(line).verdict is Verdict.VALID
    assert line in check(line, ended(1)).findings[0].message


@pytest.mark.parametrize(
    "line",
    [
        "exited: db (terminated by SIGSEGV; not expected)",
        "Command 'db' died with <Signals.SIGSEGV: 11>.",
        "child exited unexpectedly: signal: 11 (SIGSEGV)",
        "when stopping: worker 7 was killed by signal SIGSEGV",
        "#  SIGSEGV (0xb) at pc=0x00007f2b6fcd2f94, pid=15242",
    ],
)
def test_the_segfault_of_a_child_counts_although_its_parent_keeps_running(line):
    assert check(line).verdict is Verdict.INVALID


def test_a_line_that_only_mentions_a_crash_is_shown_and_is_not_blamed_for_a_later_end():
    assert check("panic: false").summary.endswith('running after a line such as "panic: false"')
    (finding,) = check("panic: false", "bye", ended(75)).findings
    assert "exit code 75" in finding.message.partition("\n")[0]


@pytest.mark.parametrize(
    ("lines", "cure"),
    [
        (["bye", ended(75)], "add 75 to harmless_exit_codes"),
        ([PYTHON, ended(1)], "match its last error in harmless_exit_logs"),
        ([ended(SEGV)], None),
    ],
)
def test_the_hint_names_the_setting_that_would_accept_an_exit(lines, cure):
    hint = check(*lines).hint
    assert hint is None if cure is None else cure in hint


@pytest.mark.parametrize(
    ("second", "verdict"), [(1, Verdict.INVALID), (4, Verdict.VALID), (30, Verdict.INVALID)]
)
def test_a_bad_disk_excuses_only_the_reports_of_its_own_time(second, verdict):
    log = [f"2026-01-01T00:00:00.000Z {STARTED}", f"2026-01-01T00:00:{second:02}.500Z PANIC:  no"]
    faults = fault("disk", {"failed": 1, "lives": [1, 1]})
    evidence = Evidence(faults, logs={"n1": log}, started_at=datetime(2026, 1, 1, tzinfo=UTC))
    assert LogPatterns().check(SERVED, evidence).verdict is verdict


def test_the_verdict_names_a_service_that_failed_beside_the_nodes():
    services = {"mailer": [STARTED, ended(SEGV)], "job": [STARTED, ended(0)], "cache": [STARTED]}
    result = LogPatterns().check(SERVED, Evidence(logs={"n1": [STARTED]}, service_logs=services))
    assert result.verdict is Verdict.VALID
    assert result.data["failed_services"] == {"mailer": "signal SIGSEGV"}
    assert "mailer" in result.summary


@pytest.mark.parametrize(
    ("log", "reasons"),
    [
        (f"ready\nno cluster name\n{GO_STACK}", ["no cluster name", "..."]),
        (f"FATAL no name\npanic: exit\n{GO_STACK}", ["panic: exit", "..."]),
        ("ERROR no name\nclosing a\nclosing b\nclosing c\nbye", ["ERROR no name", "..."]),
        ("ERROR retrying\nready\nclosing a\nclosing b\nERROR no name", []),
        ("ready\nclosing a\nclosing b\nbye", []),
    ],
)
def test_the_last_lines_of_a_log_come_with_the_reason_above_them(log, reasons):
    lines = log.split("\n")
    assert last_words(lines, 3) == [*reasons, *lines[-3:]]


@pytest.mark.parametrize(("code", "during"), [(3, ["time-skip"]), (0, ["own-fault:x", "script:x"])])
def test_an_exit_that_labrys_may_have_caused_is_a_question(code, during):
    result = check(ended(code, *during))
    assert (result.verdict, result.cause) == (Verdict.UNKNOWN, "unstated")
    assert "harmless_exit_codes" in result.hint
    assert check(ended(code, *during), harmless_exit_codes=[code]).verdict is Verdict.VALID
    assert check(ended(SEGV, *during)).verdict is Verdict.INVALID


@pytest.mark.parametrize("during", [(), ("time-skip",)])
def test_a_crash_says_whether_time_had_just_been_skipped(during):
    (finding,) = check(GO_CRASH, ended(2, *during)).findings
    assert ("Time had just been skipped" in finding.message) == bool(during)
