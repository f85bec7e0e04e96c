"""Agreement, raft and perf: what the nodes tell, each with a planted fault and a near miss."""

import json
import re
from collections.abc import Mapping, Sequence
from typing import Any

import msgspec
import pytest

from labrys.checkers.checker import Evidence
from labrys.checkers.fault import FaultEvent, FaultStage
from labrys.checkers.history import MAIN, PHASE, History
from labrys.checkers.logs.marks import STARTED
from labrys.checkers.op import NEMESIS, Op, OpType
from labrys.checkers.run.agreement import Agreement
from labrys.checkers.run.perf import Perf
from labrys.checkers.run.properties import Properties, has_properties
from labrys.checkers.run.quantiles import quantile, quantiles_ms
from labrys.checkers.run.raft_log import RaftLog
from labrys.checkers.verdict import CheckResult, Verdict

EMPTY = History([])


def ended(**states: tuple[int, str] | None) -> CheckResult:
    told = {
        node: None if state is None else {"applied": state[0], "state_hash": state[1]}
        for node, state in states.items()
    }
    return Agreement().check(EMPTY, Evidence(end_states=told))


def test_nodes_that_hold_the_same_agree() -> None:
    result = ended(n1=(9, "aa"), n2=(9, "aa"), n3=(9, "aa"))
    assert result.verdict is Verdict.VALID
    assert result.summary == "3 nodes have identical state at index 9"


def test_nodes_that_hold_different_states_after_the_same_entries_diverged() -> None:
    result = ended(n1=(9, "aa"), n2=(9, "bb"), n3=(9, "aa"))
    assert result.verdict is Verdict.INVALID
    assert result.findings[0].message == (
        "Nodes disagree: after recovery, with everything applied up to index 9, n1, n3 have state "
        "aa but n2 has state bb."
    )


@pytest.mark.parametrize("last", [None, (8, "bb")])
def test_node_that_is_silent_or_behind_has_shown_nothing(last: tuple[int, str] | None) -> None:
    result = ended(n1=(9, "aa"), n2=(9, "aa"), n3=last)
    assert result.verdict is Verdict.UNKNOWN
    assert result.summary == "not comparable at the end: n3"


def test_divergence_is_told_even_if_others_are_behind() -> None:
    assert ended(n1=(9, "aa"), n2=(8, "bb"), n3=(8, "cc")).verdict is Verdict.INVALID


def test_a_single_node_agrees_with_itself_if_it_answers() -> None:
    assert ended(n1=(9, "aa")).verdict is Verdict.VALID
    assert ended(n1=None).verdict is Verdict.UNKNOWN
    assert ended(n1=(9, "aa"), n2=None).verdict is Verdict.UNKNOWN


def test_no_state_is_unknown() -> None:
    assert ended().verdict is Verdict.UNKNOWN
    assert ended(n1=None, n2=None).verdict is Verdict.UNKNOWN
    strange = Agreement().check(EMPTY, Evidence(end_states={"n1": {"role": "leader"}}))
    assert strange.verdict is Verdict.UNKNOWN


def logged(logs: Mapping[str, Sequence[str]], faults: Sequence[FaultEvent] = ()) -> CheckResult:
    """Judge logs of which only what follows the node's name is given."""
    lines = {
        node: [
            f"2026-01-01T00:00:00.000Z mono_ms={10 * i} {node} {line}" for i, line in enumerate(log)
        ]
        for node, log in logs.items()
    }
    return RaftLog().check(EMPTY, Evidence(logs=lines, faults=faults))


def role(name: str, term: int) -> str:
    return f"role={name} term={term} leader=- last_index=5"


def commit(index: int, term: int) -> str:
    return f"event=commit commit={index} applied={index} term={term}"


def state(digit: str) -> str:
    return f"event=state index=1000 state_hash={digit * 16}"


def test_logs_of_a_sound_cluster_are_valid() -> None:
    result = logged(
        {
            "n1": ["event=boot term=0 commit=0", role("leader", 1), commit(4, 1)],
            "n2": [role("follower", 1), role("leader", 2), state("a")],
            "n3": [role("follower", 2), state("a")],
        }
    )  # fmt: skip
    assert result.verdict is Verdict.VALID
    assert result.summary == (
        "one leader in each of 2 terms; commit indexes never went back (2 checked); "
        "state hashes agree (1 checked)"
    )
    assert result.data["leaders"] == {"1": ["n1"], "2": ["n2"]}


def test_node_that_comes_to_another_state_after_a_restart_contradicts_itself() -> None:
    again = [state("a"), "event=boot term=1 commit=0", state("a")]
    assert logged({"n1": again}).verdict is Verdict.VALID
    result = logged({"n1": [*again, state("b")]})
    assert result.verdict is Verdict.INVALID
    assert (
        f"after index 1000, n1 had state {'b' * 16} (log line 4), but n1 had {'a' * 16} before"
        in (result.findings[0].message)
    )


@pytest.mark.parametrize(("term", "verdict"), [(1, Verdict.INVALID), (2, Verdict.VALID)])
def test_lines_are_read_behind_the_time_of_the_simulation(term: int, verdict: Verdict) -> None:
    times = "2026-01-01T00:00:00.000Z 2000-01-01T00:00:00.000Z mono_ms=5"
    logs = {
        "db1": [f"{times} db1 {role('leader', 1)}"],
        "db2": [f"{times} db2 {role('leader', term)}"],
    }
    assert RaftLog().check(EMPTY, Evidence(logs=logs)).verdict is verdict


def test_torn_lines_say_nothing() -> None:
    torn = {"n1": [role("leader", 12), "role=leader term=1"], "n2": [role("leader", 1)]}
    assert logged(torn).verdict is Verdict.VALID
    run_into = f"role=leader te2026-01-01T00:00:00.000Z mono_ms=7 n1 {commit(3, 1)}"
    assert logged({"n1": [run_into, commit(4, 12)], "n2": [role("leader", 1)]}).verdict is (
        Verdict.VALID
    )


@pytest.mark.parametrize(
    ("logs", "message"),
    [
        (
            {"n1": [role("leader", 3)], "n2": [role("follower", 2), role("leader", 3)]},
            "Two leaders: n2 led in term 3 (log line 2), and so did n1.",
        ),
        (
            {"n1": [role("follower", 3), "event=stop code=0 term=3", "event=boot term=2 commit=0"]},
            "Term went back: n1 was in term 3 and is in term 2 now (log line 3).",
        ),
        (
            {"n1": [commit(9, 1), commit(8, 1)]},
            "Commit index went back: n1 had committed up to 9 and now up to 8 only (log line 2).",
        ),
        (
            {
                "n1": [role("leader", 1), state("a")],
                "n2": [state("b")],
            },
            f"States differ: after index 1000, n2 had state {'b' * 16} (log line 1), "
            f"but n1 had {'a' * 16}.",
        ),
        (
            {"n1": [role("leader", 1), 'event=violation what="log matching: n1 has another 3"']},
            "Broken Raft invariant (log matching): n1 has another 3 (n1, log line 2).",
        ),
    ],
)  # fmt: skip
def test_broken_invariants_are_found(logs: dict[str, list[str]], message: str) -> None:
    result = logged(logs)
    assert result.verdict is Verdict.INVALID
    assert [finding.message for finding in result.findings] == [message]


def test_a_broken_promise_is_told_by_its_name() -> None:
    said = 'event=violation what="leader completeness: n1 leads term 2 with () at 3"'
    result = logged({"n1": [role("leader", 1), said]})
    (finding,) = result.findings
    assert result.summary == "1 broken invariant: leader completeness"
    assert result.reason == (
        "Broken Raft invariant (leader completeness): n1 leads term 2 with () at 3 "
        "(n1, log line 2)."
    )
    assert (finding.data["anomaly"], finding.data["promise"]) == (
        "violation", "leader completeness",
    )  # fmt: skip


def test_one_finding_of_each_kind_is_told_before_a_second_one() -> None:
    falling = [role("follower", term) for term in (9, 8, 7)]
    result = logged({"n1": falling, "n2": [commit(9, 1), commit(8, 1)]})
    kinds = [finding.data["anomaly"] for finding in result.findings]
    assert kinds == ["term-fell", "commit-fell", "term-fell"]


@pytest.mark.parametrize(
    "log",
    [
        [role("leader", 3), role("follower", 3), role("leader", 3)],
        [commit(9, 1), "event=boot term=1 commit=0", commit(2, 1)],
        [commit(9, 1), commit(9, 2)],
        [role("leader", 3), "event=members voters=n1 term=2", "warning=role=leader term=1"],
        [role("leader", 3), "event=installed index=9 term=2"],
    ],
)  # fmt: skip
def test_near_misses_are_no_violations(log: list[str]) -> None:
    assert logged({"n1": log}).verdict is Verdict.VALID


def test_term_may_fall_only_at_a_start_of_a_node_whose_data_a_fault_took() -> None:
    fault = FaultEvent(1, FaultStage.PLANNED, 0, "corrupt", targets=("n1",), plan={"forgets": True})
    boot = "event=boot term=0 commit=0"
    log = [role("follower", 3), boot, role("follower", 1)]
    assert logged({"n1": log}, [fault]).verdict is Verdict.VALID
    assert logged({"n1": log}).verdict is Verdict.INVALID
    assert logged({"n2": log}, [fault]).verdict is Verdict.INVALID
    assert logged({"n1": [log[0], log[2]]}, [fault]).verdict is Verdict.INVALID
    harmless = msgspec.structs.replace(fault, plan={})
    assert logged({"n1": log}, [harmless]).verdict is Verdict.INVALID


def test_line_that_was_torn_by_a_kill_is_no_evidence() -> None:
    torn = "2026-01-01T00:00:00.000Z mono_ms=5 n1 role=leader term="
    result = RaftLog().check(EMPTY, Evidence(logs={"n1": [torn]}))
    assert result.verdict is Verdict.UNKNOWN
    assert logged({"n1": [], "n2": ["hello"]}).verdict is Verdict.UNKNOWN


def timed(*durations_ms: int, outcome: OpType = OpType.OK) -> list[Op]:
    ops: list[Op] = [Op(OpType.INFO, NEMESIS, PHASE, value=MAIN, time=0)]
    now = 0
    for process, took in enumerate(durations_ms):
        ops.append(Op(OpType.INVOKE, process, "read", time=now))
        now += took * 1_000_000
        ops.append(Op(outcome, process, "read", time=now, value=None))
    return ops


def test_perf_tells_quantiles_and_throughput() -> None:
    result = Perf().check(History(timed(*range(1, 101))), Evidence())
    assert result.verdict is Verdict.VALID
    assert result.data["latency_ms"]["read"]["ok"] == {
        "count": 100, "p50": 50.0, "p95": 95.0, "p99": 99.0, "max": 100.0,
    }  # fmt: skip
    assert result.data["ok_per_s"] == round(100 / 5.05, 1)
    assert result.summary == "20 ops/s; latency p50/p99: read 50/99 ms"


def test_perf_leaves_out_what_did_not_return_and_other_phases() -> None:
    ops: list[Any] = [
        Op(OpType.INVOKE, 7, "read", time=0),
        Op(OpType.OK, 7, "read", time=0),
        *timed(5, outcome=OpType.FAIL),
        Op(OpType.INVOKE, 8, "read", time=5_000_000),
    ]
    result = Perf().check(History(ops), Evidence())
    assert result.data["latency_ms"] == {
        "read": {"fail": {"count": 1, "p50": 5.0, "p95": 5.0, "p99": 5.0, "max": 5.0}}
    }
    assert result.summary == "nothing succeeded"
    assert Perf().check(EMPTY, Evidence()).summary == "no latencies were measured in the main phase"


def test_quantiles_are_values_that_were_measured() -> None:
    assert [quantile([1, 2, 3, 4], share) for share in (0.0, 0.25, 0.26, 0.5, 1.0)] == [
        1,
        1,
        2,
        2,
        4,
    ]
    assert quantiles_ms([7_000_000]) == {"p50": 7.0, "p95": 7.0, "p99": 7.0, "max": 7.0}


def etcd_events(line: str) -> dict[str, str | int] | None:
    found = re.search(r"became (leader|follower) at term (\d+)", line)
    return {"role": found[1], "term": int(found[2])} if found else None


@pytest.mark.parametrize(
    ("logs", "verdict", "told"),
    [
        ({"n1": ["x became leader at term 2"]}, Verdict.VALID, "one leader in the only term"),
        (
            {"n1": ["x became leader at term 2"], "n2": ["y became leader at term 2"]},
            Verdict.INVALID,
            "1 broken invariant: two-leaders",
        ),
        (
            {"n1": ["x became leader at term 3", STARTED, "x became follower at term 2"], "n2": []},
            Verdict.INVALID,
            "1 broken invariant: term-fell",
        ),
        (  # killed before term 3 was on the disk
            {
                "n1": ["x became follower at term 3", STARTED, "x became follower at term 2"],
                "n2": ["y became leader at term 3"],
            },
            Verdict.VALID,
            "one leader in the only term",
        ),
        (
            {"n1": ["x became leader at term 3", STARTED, "x became leader at term 2"]},
            Verdict.VALID,
            "one leader in each of 2 terms",
        ),
        ({"n1": [STARTED, "hello"]}, Verdict.UNKNOWN, "no log mentions a term"),
        ({"n1": ["hello"]}, Verdict.VALID, "no log has mentioned a Raft term since the run began"),
    ],
)
def test_log_of_another_program_is_judged_by_what_its_system_reads_in_it(
    logs: Mapping[str, Sequence[str]], verdict: Verdict, told: str
) -> None:
    result = RaftLog(etcd_events).check(EMPTY, Evidence(logs=logs))
    assert (result.verdict, result.summary) == (verdict, told)


def asserted(message: str, display: str, *, condition: bool = True, hit: bool = True) -> str:
    """Return a line as the SDK for Python writes it."""
    kinds = {"Always": "always", "AlwaysOrUnreachable": "always", "Sometimes": "sometimes"}
    found = {
        "condition": condition,
        "must_hit": display in ("Always", "Sometimes", "Reachable"),
        "hit": hit,
        "id": message,
        "message": message,
        "display_type": display,
        "assert_type": kinds.get(display, "reachability"),
        "location": {"file": "db.py", "begin_line": 7},
    }
    return json.dumps({"antithesis_assert": found}, separators=(",", ":"))


@pytest.mark.parametrize(
    ("lines", "verdict", "told"),
    [
        ([asserted("a", "Always")], Verdict.VALID, "1 assertion held"),
        (
            [asserted("a", "Always"), asserted("a", "Always", condition=False)],
            Verdict.INVALID,
            "broken: a; 0 assertions held",
        ),
        ([asserted("u", "Unreachable", condition=False)], Verdict.INVALID, "broken: u; 0 asser"),
        ([asserted("u", "Unreachable", condition=False, hit=False)], Verdict.VALID, "1 assertion"),
        (
            [asserted("s", "Sometimes", condition=False), asserted("r", "Reachable", hit=False)],
            Verdict.VALID,
            "0 assertions held; not reached in this run: r, s",
        ),
        (
            [asserted("s", "Sometimes", condition=False), asserted("s", "Sometimes")],
            Verdict.VALID,
            "1 assertion held",
        ),
        ([asserted("a", "Always"), asserted("b", "Always")[:70]], Verdict.VALID, "1 assertion"),
    ],
)
def test_assertions_in_programs_are_judged(
    lines: Sequence[str], verdict: Verdict, told: str
) -> None:
    assert has_properties({"n1": ["booting", *lines]})
    result = Properties().check(EMPTY, Evidence(logs={"n1": ["booting"], "n2": lines}))
    assert result.verdict is verdict
    assert result.summary.startswith(told)


def test_broken_assertion_is_told_with_its_place() -> None:
    line = asserted("no gap", "Always", condition=False)
    (finding,) = Properties().check(EMPTY, Evidence(logs={"n2": [line]})).findings
    assert finding.message == "Broken assertion: 'no gap' did not hold on n2 (db.py:7)."
