"""What a valid run has to show: each lack, beside a twin that has it."""

import pytest
from tests.checkers.played_run import NODES, Played, is_read

from labrys.checkers.history import HEAL, History
from labrys.checkers.run.coverage import FaultCoverage
from labrys.checkers.run.evidence import NAME, Collector, Recorded, completed
from labrys.checkers.run.facts.after_heal import AfterHeal, Declared
from labrys.checkers.support.final_phases import FINAL_WRITES, REREADS
from labrys.checkers.verdict import CheckResult, Verdict


def evidence(run, declared=None, **recorded):
    return run.judged(Collector(Recorded(**recorded), is_read, NODES, declared=declared))


def missing(result):
    found = [name for name, item in result.data.items() if item["holds"] is False]
    assert result.verdict is (Verdict.UNKNOWN if found else Verdict.VALID)
    return found


def written():
    return Played().op("write", "n1", "a").op("write", "n2", "b").op("read", "n3", "c")


def test_a_whole_run_with_all_keys_and_nodes_has_its_evidence():
    result = evidence(written().heal().op("read", "n1", "a").op("read", "n2", "b"), operations=5)
    assert missing(result) == []
    assert result.summary == "the run completed; 2 keys read back after recovery; 2 nodes responded"
    assert result.data["nodes"]["not_asked"] == ["n3"]


@pytest.mark.parametrize(
    ("recorded", "words"),
    [({"has_ended": False}, "no results were saved"), ({"operations": 9}, "it had 9 operations")],
)
def test_a_run_that_was_killed_or_cut_is_not_whole(recorded, words):
    result = evidence(written().heal().op("read", "n1", "a").op("read", "n2", "b"), **recorded)
    assert missing(result) == ["whole"]
    assert words in result.summary


def test_a_run_that_ended_before_its_final_reads_is_not_whole():
    assert evidence(written()).summary.endswith("it ended before the heal")
    assert evidence(written().mark(HEAL)).summary.endswith("it ended before the final phase")


@pytest.mark.parametrize("is_asked", [False, True])
def test_a_written_key_has_to_be_read_after_the_heal(is_asked):
    run = written().op("read", "n1", "b").heal().op("read", "n1", "a")
    if is_asked:
        run.op("read", "n1", "b", error="checksum")
    assert missing(evidence(run)) == ["keys"]
    assert evidence(run).summary == "1 of 2 written keys not read after the heal: b"


def test_a_refused_read_is_not_a_read_even_beside_a_write_that_succeeds():
    run = Played().op("write").heal().op("read", error="not-found")
    assert missing(evidence(run)) == ["keys"]
    assert missing(evidence(run.op("write"))) == ["keys"]
    assert missing(evidence(run.op("read"))) == []


@pytest.mark.parametrize("is_asked", [False, True])
def test_a_node_that_never_serves_needs_a_declaration(is_asked):
    run = Played().op("write", "n1")
    for _ in range(10):
        run.op("read", "n2", error="unavailable")
    run.heal().op("read", "n1")
    if is_asked:
        run.op("read", "n2", error="unavailable")
    assert missing(evidence(run)) == ["nodes"]
    assert "followers_refuse = True" in evidence(run).hint
    assert missing(evidence(run, Declared(followers_refuse=True))) == []


def refused_by_n2(error, at_last=None):
    """Return a run in which n1 serves, and n2 refuses everything."""
    run = Played().op("write", "n1")
    for _ in range(10):
        run.op("read", "n2", error=error)
    return run.heal().op("read", "n1").op("read", "n2", error=at_last or error)


@pytest.mark.parametrize(
    "error",
    ["not-leader", "NotPrimary", "standby", "MOVED", "http-421", ["refused", "not the leader"]],
)
def test_a_node_that_refers_its_clients_to_the_leader_needs_no_declaration(error):
    result = evidence(refused_by_n2(error))
    assert (missing(result), result.data["nodes"]["refusing"]) == ([], ["n2"])


@pytest.mark.parametrize("error", ["no-leader", "timeout", "http-500", "backup-failed", "removed"])
def test_a_node_that_ends_with_another_error_is_not_a_follower(error):
    assert missing(evidence(refused_by_n2(error))) == ["nodes"]
    assert missing(evidence(refused_by_n2("not-leader", at_last=error))) == ["nodes"]


@pytest.mark.parametrize(("voters", "lacks"), [(("n1", "n3"), []), (NODES, ["nodes"])])
def test_a_learner_may_refuse_without_a_declaration(voters, lacks):
    collector = Collector(Recorded(), is_read, NODES)
    run = refused_by_n2("unsupported").op("read", "n3")
    assert missing(run.judged(collector, voters=[(0, voters)])) == lacks


@pytest.mark.parametrize(
    ("error", "is_other_read", "is_stuck"),
    [
        ("locked", False, True),
        ("locked", True, False),
        ("held", False, False),
        ("not-leader", False, False),
        ("KeyError", False, False),
    ],
)
def test_a_key_is_stuck_if_it_keeps_failing_while_no_other_is_read(error, is_other_read, is_stuck):
    run = written().heal().op("read", key="c")
    for number in range(20):
        run.op("read", key="a", error=error)
        if is_other_read and number == 12:
            run.op("read", key="b")
    history, after = History(run.ops), AfterHeal((), is_read, Declared())
    for operation in history.operations:
        after.see(operation, history.phases.of(operation.call))
    assert (after.stuck_keys(10**9) or "").startswith("a cannot be read") is is_stuck


def test_a_follower_has_to_serve_if_another_follower_does():
    result = evidence(refused_by_n2("not-leader").op("read", "n3"))
    assert (missing(result), result.data["nodes"]["never_served"]) == (["nodes"], ["n2"])


def test_nodes_that_served_before_a_fault_may_not_refuse_as_followers_afterwards():
    run = Played().op("write", "n1").op("write", "n2").fault("kill", ["n2"], 1, 2)
    run.now = 3 * 10**9
    result = evidence(run.heal().op("read", "n1").op("read", "n2", error="not-leader"))
    assert (missing(result), result.data["nodes"]["silent"]) == (["nodes"], ["n2"])


def rewritten(*errors_at_first):
    """Return a run up to the final writes, in which each node was once asked to write."""
    run = Played()
    for node, error in zip(NODES, errors_at_first, strict=False):
        run.op("write", node, value=1, error=error)
    run.fault("kill", ["n1"], 1, 2).now = 3 * 10**9
    for node in NODES:
        run.op("read", node)
    return run.heal().op("read").mark(FINAL_WRITES)


@pytest.mark.parametrize(
    ("errors_at_first", "error", "lacks"),
    [
        ((None, None, None), None, []),
        ((None, None, None), "read-only", ["writes"]),
        ((None, "not-leader", "not-leader"), "not-leader", []),  # the leader has moved
        ((None, None, "replica"), "replica", []),  # the replica has moved
        ((None, None, "replica"), "read-only", ["writes"]),
        ((None,), "not-leader", []),  # nothing has shown that several nodes accept writes
    ],
)
def test_a_node_has_to_accept_writes_as_before_the_faults(errors_at_first, error, lacks):
    run = rewritten(*errors_at_first).op("write", "n1", error=error).op("write", "n2")
    assert missing(evidence(run)) == lacks


def test_the_final_writes_can_show_that_several_nodes_accept_writes():
    run = rewritten(None).op("write", "n1", error="read-only").op("write", "n2").op("write", "n3")
    assert evidence(run).data["writes"]["read_only_nodes"] == ["n1"]


def test_some_node_has_to_accept_writes_whatever_is_declared():
    run = rewritten(None).op("write", error=["no", "disk\nfull"])
    result = evidence(run, Declared(followers_refuse=True))
    assert missing(result) == ["writes"]
    assert result.summary.endswith("with the error no (disk full)")


@pytest.mark.parametrize(
    ("key", "value"), [("old", 1), (None, [["w", "old", 1]])], ids=["key", "transaction"]
)
def test_each_old_key_has_to_accept_a_write(key, value):
    run = rewritten(None).op("write").op("write", key=key, value=value, error="locked")
    assert evidence(run).data["writes"]["read_only_keys"] == ["old"]
    assert missing(evidence(run, Declared(harmless_errors=["locked"]))) == []
    assert missing(evidence(run.op("write", key=key, value=value))) == []


def test_a_lock_that_was_left_held_is_not_read_only():
    run = rewritten(None).op("write").op("write", key="old", error="busy")
    assert missing(evidence(run.op("write", key="old", error="held"))) == []


def test_the_keys_have_to_be_readable_after_the_last_write():
    run = rewritten(None).op("write").mark(REREADS).op("read").mark(FINAL_WRITES).op("write")
    assert missing(evidence(run.mark(REREADS).op("read", error="damaged"))) == ["writes"]
    assert missing(evidence(run.op("read"))) == []


def test_a_key_whose_writes_all_failed_needs_no_read():
    assert missing(evidence(Played().op("write", error="refused").heal())) == []


@pytest.mark.parametrize(("error", "lacks"), [(None, []), ("timeout", ["keys"])])
def test_each_final_read_without_a_key_needs_an_answer(error, lacks):
    run = Played().op("write", key=None).heal().op("read", key=None, value=["x"])
    run.op("read", key=None, value=["y"], error="timeout")
    run.op("read", key=None, value=["y"], error=error)
    assert missing(evidence(run)) == lacks


@pytest.mark.parametrize(("error", "lacks"), [("not-leader", []), ("given-up", ["nodes"])])
def test_a_node_has_to_answer_or_to_refuse_as_followers_did_before_the_faults(error, lacks):
    run = Played().op("write", "n1").op("read", "n2", error="not-leader")
    run.fault("partition", ["n1"], 1, 2).now = 3 * 10**9
    run.op("read", "n1", error="given-up")
    run.heal().op("read", "n2").op("read", "n1", error=error)
    assert missing(evidence(run)) == lacks


def test_an_error_of_a_node_that_served_too_is_no_usual_refusal():
    run = Played().op("read", "n2", error="timeout").op("write", "n2")
    run.heal().op("read", "n1").op("read", "n2", error="timeout")
    assert evidence(run).summary.startswith("n2 answered nothing after the heal: 0 of 1 ")


@pytest.mark.parametrize(("code", "lacks"), [("timeout", []), ("bad-completion", ["checkers"])])
def test_an_answer_that_no_checker_saw_is_missing(code, lacks):
    results = {NAME: evidence(Played().op("read", error=[code, "nan"]).heal())}
    assert missing(completed(results, [])) == lacks


@pytest.mark.parametrize(
    ("checker", "item"), [("logs", "ends"), ("coverage", "faults"), ("own", "checkers")]
)
def test_what_other_checkers_could_not_show_is_missing(checker, item):
    results = dict.fromkeys(("own", "logs", "coverage"), CheckResult(Verdict.VALID, "fine"))
    results[NAME] = evidence(Played().heal())
    assert missing(completed(results, ["own"])) == []
    results[checker] = CheckResult(Verdict.UNKNOWN, "not seen")
    assert missing(completed(results, ["own"])) == [item]


AIMED = {"targets": "leader"}
MISSED = {**AIMED, "no_leader": True}
MISTAKE = {**MISSED, "raised": ["AttributeError", "db.py:7: AttributeError: nodez"]}
NO_ANSWER = {**MISSED, "raised": ["TimeoutError", "db.py:7: TimeoutError"]}


@pytest.mark.parametrize(
    ("plans", "verdict"),
    [
        ([AIMED], Verdict.VALID),
        ([MISSED], Verdict.UNKNOWN),
        ([{}, MISSED, NO_ANSWER], Verdict.VALID),
        ([{}, MISSED, MISSED, MISSED], Verdict.UNKNOWN),
        ([AIMED, MISSED, MISSED, MISSED], Verdict.VALID),
        ([{}, MISTAKE], Verdict.UNKNOWN),
        ([AIMED, MISTAKE], Verdict.VALID),
    ],
)
def test_a_fault_aimed_at_the_leader_counts_only_if_one_was_known(plans, verdict):
    run = Played()
    for number, plan in enumerate(plans):
        run.fault("kill", ["n1"], number, number + 0.5, plan=plan)
    result = run.judged(FaultCoverage())
    assert result.verdict is verdict
    assert ("db.py:7" in (result.hint or "")) is any("raised" in plan for plan in plans)


@pytest.mark.parametrize(("n2", "verdict"), [(0, Verdict.VALID), (1, Verdict.UNKNOWN)])
def test_a_power_failure_counts_only_on_a_disk_that_was_written_to(n2, verdict):
    seen = {"n1": {"never_written": 1}, "n2": {"never_written": n2}}
    run = Played().fault("power", ["n1", "n2"], 1, 2, observed=seen)
    assert run.judged(FaultCoverage()).verdict is verdict
