"""Stalls and clusters that do not recover: each conviction beside a twin that passes."""

import random
from itertools import combinations

import pytest
from tests.checkers.played_run import NODES, SECOND, Played, is_read

from labrys.checkers.checker import Evidence
from labrys.checkers.history import History
from labrys.checkers.logs.marks import STARTED
from labrys.checkers.run.errors import as_refusal
from labrys.checkers.run.facts.timeline import Traffic
from labrys.checkers.run.liveness import Liveness, NotRecovered
from labrys.checkers.status import Status
from labrys.checkers.verdict import Cause, Verdict


def judged(run, **more):
    return run.judged(Liveness(NODES, Traffic(is_read), **more))


def stalled(seconds=12, *, reads_work=False):
    """n1 fails from 1 s on."""
    run = Played()
    for _ in range(10):
        run.op("write")
    for _ in range(seconds * 5):
        run.op("write", error="no-peer").op("read", error=None if reads_work else "no-peer")
    return run.op("write")


def test_a_stall_beside_a_healthy_majority_is_named_and_breaks_a_promise():
    run = stalled().fault("kill", ["n3"], 1, 13)
    says = "nothing succeeded for 11.8 s starting at 1.0 s, while no fault affected n1, n2"
    assert (judged(run).verdict, judged(run).summary) == (Verdict.VALID, says)
    assert judged(run, progress_within_s=15).verdict is Verdict.VALID
    (finding,) = judged(run, progress_within_s=10).findings
    assert finding.kind == "stall"


@pytest.mark.parametrize(("until_s", "verdict"), [(2, Verdict.INVALID), (4, Verdict.VALID)])
def test_a_stall_counts_only_after_the_slow_files_of_a_move(until_s, verdict):
    checker = Liveness(NODES, Traffic(is_read), progress_within_s=10)
    assert stalled().judged(checker, slow_files=[(0, until_s * SECOND)]).verdict is verdict


def test_reads_that_work_hide_no_stall_of_the_writes():
    result = judged(stalled(reads_work=True), progress_within_s=10)
    assert result.verdict is Verdict.INVALID
    assert result.summary.startswith("no write succeeded")


@pytest.mark.parametrize(
    "faults",
    [
        [("kill", ["n2", "n3"], 1, 13)],
        [("kill", ["n2"], 1, 13), ("pause", ["n3"], 1, 13)],
        [("kill", ["n1"], 1, 13)],  # only the clients of the dead node tried
        [("membership", ["n3"], 1, 13), ("kill", ["n2"], 1, 13)],
        [("upgrade", ["n2", "n3"], 1, 13)],
        [("corrupt", ["n2"], 0, 0.5), ("kill", ["n3"], 1, 13)],
    ],
)
def test_a_stall_without_a_healthy_majority_breaks_no_promise(faults):
    run = stalled()
    for fault in faults:
        run.fault(*fault)
    assert judged(run, progress_within_s=10).verdict is Verdict.VALID


@pytest.mark.parametrize(
    ("kind", "plan", "facts", "is_excused"),
    [
        ("power", {"unsynced": "holes"}, {}, True),
        ("power", {"unsynced": "lose", "lie": True}, {}, True),
        ("power", {"unsynced": "tear"}, {}, False),
        ("disk", {"mode": "lost-flush"}, {"failed": 1, "lives": [1, 1]}, True),
        ("disk", {"mode": "error"}, {"failed": 1, "lives": [1, 1], "age_ms": 500}, True),
        ("disk", {"mode": "error"}, {"failed": 1, "lives": [1, 1]}, False),  # it was restarted
        ("disk", {"mode": "slow"}, {"failed": 0, "held": 5}, False),
        ("clock", {"mode": "jump", "jump_ms": -60_000}, {}, True),
        ("clock", {"mode": "drift"}, {}, False),
    ],
)
def test_what_excuses_a_node_from_recovering_keeps_it_out_of_the_majority(
    kind, plan, facts, is_excused
):
    run = stalled().fault(kind, ["n2"], 0, 0.5, plan=plan, observed={"n2": facts})
    assert judged(run, progress_within_s=10).verdict is Verdict.INVALID
    result = judged(run.fault("kill", ["n3"], 1, 13), progress_within_s=10)
    assert result.verdict is (Verdict.VALID if is_excused else Verdict.INVALID)


@pytest.mark.parametrize(
    ("cure", "is_back"), [("kill", True), ("write", False), ("catch-up", True)]
)
def test_a_node_is_in_the_majority_again_once_its_excuse_has_ended(cure, is_back):
    run, errors = stalled(25), {"n2": {"failed": 1, "lives": [1, 1], "age_ms": 500}}
    if cure == "catch-up":
        run.fault("clock", ["n2"], 0, 0.5, plan={"mode": "jump", "jump_ms": -100})
    else:
        run.fault("disk", ["n2"], 0, 0.5, plan={"mode": "error"}, observed=errors)
        run.op("write", "n2") if cure == "write" else run.fault("kill", ["n2"], 0.6, 0.7)
    result = judged(run.fault("kill", ["n3"], 1, 26), progress_within_s=10)
    assert result.verdict is (Verdict.INVALID if is_back else Verdict.VALID)


@pytest.mark.parametrize("kind", ["disk", "clock"])
@pytest.mark.parametrize("shown_by", ["a write", "its status"])
@pytest.mark.parametrize(("second", "verdict"), [(5, Verdict.VALID), (15, Verdict.INVALID)])
def test_an_excuse_ends_when_the_node_works_long_after_the_repair(kind, shown_by, second, verdict):
    run, errors = Played(), {"n1": {"failed": 1, "lives": [1, 1], "age_ms": 500}}
    plan = {"mode": "error"} if kind == "disk" else {"mode": "jump", "jump_ms": 60_000}
    run.fault(kind, ["n1"], 0, 0.5, plan=plan, observed=errors).now = second * SECOND
    run.op("write", "n1" if shown_by == "a write" else "n2")
    applied = [Status(1, (second + n) * SECOND, "n1", applied=5 + n) for n in (0, 1)]
    run.fault("kill", ["n3"], 20, 40).now = 20 * SECOND
    for _ in range(60):
        run.op("write", "n1", error="busy").op("write", "n2", error="busy")
    checker = Liveness(NODES, Traffic(is_read), progress_within_s=10)
    statuses = {"n1": applied} if shown_by == "its status" else {}
    assert run.judged(checker, statuses=statuses).verdict is verdict


@pytest.mark.parametrize("kind", ["membership", "upgrade"])
def test_a_change_of_one_node_excuses_no_stall_of_the_others(kind):
    run = stalled().fault(kind, ["n3"], 1, 13)
    assert judged(run, progress_within_s=10).verdict is Verdict.INVALID


def test_a_limit_is_not_kept_if_faults_take_turns_at_a_minority():
    run = stalled().fault("kill", ["n2"], 1, 7).fault("kill", ["n3"], 7, 13)
    result = judged(run, progress_within_s=10)
    assert (result.verdict, result.cause) == (Verdict.UNKNOWN, Cause.INCOMPLETE)
    assert "--fault-quiet" in result.hint
    assert judged(run, progress_within_s=13).verdict is Verdict.VALID


@pytest.mark.parametrize("reported", ["roles", "members", "the method members"])
@pytest.mark.parametrize(
    ("killed", "verdict"), [(["n2", "n3"], Verdict.VALID), (["n3", "n4", "n5"], Verdict.INVALID)]
)
def test_only_voters_make_a_majority(reported, killed, verdict):
    nodes = (*NODES, "n4", "n5")
    votes = {node: node in NODES for node in nodes}
    statuses = {
        node: [
            Status(1, 0, node, role="follower", members=votes)
            if reported == "members"
            else Status(1, 0, node, role="follower" if votes[node] else "learner")
        ]
        for node in nodes
    }
    checker = Liveness(nodes, Traffic(is_read), progress_within_s=10)
    run = stalled().fault("kill", killed, 1, 13)
    told = {"voters": [(0, NODES)]} if "method" in reported else {"statuses": statuses}
    assert run.judged(checker, **told).verdict is verdict


@pytest.mark.parametrize(
    ("observed", "verdict"),
    [
        ({"steps": [["n1", "n2", "n3", "n4"], NODES]}, Verdict.INVALID),
        ({"steps": [["n1", "n2", "n3", "n4"]], "refused": "timeout"}, Verdict.VALID),
        ({}, Verdict.VALID),
    ],
)
def test_the_removal_of_leaders_excuses_only_those_that_went(observed, verdict):
    run = stalled().fault("membership", ["n5"], 1, 13, plan={"times": 2}, observed=observed)
    checker = Liveness((*NODES, "n4", "n5"), Traffic(is_read), progress_within_s=10)
    assert run.judged(checker).verdict is verdict


@pytest.mark.parametrize(("applied", "verdict"), [(3, Verdict.VALID), (9, Verdict.INVALID)])
def test_an_emptied_node_counts_once_it_has_caught_up(applied, verdict):
    run = stalled().fault("new-disk", ["n2"], 0.1, 0.5, plan={"forgets": True})
    statuses = {
        "n1": [Status(1, 0, "n1", applied=9)],
        "n2": [Status(1, SECOND, "n2", applied=applied)],
    }
    checker = Liveness(NODES, Traffic(is_read), progress_within_s=10)
    assert run.fault("kill", ["n3"], 1, 13).judged(checker, statuses=statuses).verdict is verdict


@pytest.mark.parametrize(
    ("kind", "leader", "verdict"),
    [("answers", "n3", "valid"), ("answers", "n1", "invalid"), ("pause", "n3", "invalid")],
)
def test_a_leader_whose_responses_are_held_need_not_be_replaced(kind, leader, verdict):
    checker = Liveness(NODES, Traffic(is_read), progress_within_s=10)
    run = stalled().fault(kind, ["n3"], 1, 13)
    assert run.judged(checker, leaders={1: leader}).verdict == verdict


@pytest.mark.parametrize("code", ["busy", "conflict", "mismatch", "not-found", "held", "dropped"])
@pytest.mark.parametrize("of_cas", ["mismatch", ["dropped", as_refusal("")]])
def test_no_refusal_hides_the_failed_writes_around_it(code, of_cas):
    def verdict(error):
        run = Played()
        for _ in range(60):
            run.op("write", error=error).op("cas", error=of_cas)
        return judged(run, progress_within_s=10).verdict

    assert (verdict(code), verdict(None)) == (Verdict.INVALID, Verdict.VALID)


@pytest.mark.parametrize(("f", "code"), [("cas", "mismatch"), ("add", "held")])
def test_refusals_that_the_data_explains_are_no_stall(f, code):
    run = Played()
    for _ in range(120):
        run.op(f, error=code)
    assert judged(run, progress_within_s=10).verdict is Verdict.VALID


@pytest.mark.parametrize(("failing", "verdict"), [(NODES, "invalid"), (NODES[1:], "valid")])
def test_writes_that_work_hide_no_stall_of_the_reads(failing, verdict):
    run = Played()
    for node in NODES * 25:
        run.op("write", node).op("read", node, error="busy" if node in failing else None)
    result = judged(run, progress_within_s=10)
    assert result.verdict == verdict
    assert result.summary.startswith("no read succeeded") is (verdict == "invalid")


@pytest.mark.parametrize("seed", range(60))
def test_a_gap_without_writes_that_no_fault_explains_is_never_valid(seed):
    """The faults always leave a majority, and never hit the node that gets the first request."""
    rng, run = random.Random(seed), Played()
    nodes = [f"n{number}" for number in range(1, rng.choice([3, 5, 7]) + 1)]
    times = sorted(rng.uniform(0, 12) for _ in range(2 * rng.randrange(5)))
    for from_s, until_s in zip(times[::2], times[1::2], strict=True):
        targets = rng.sample(nodes[1:], rng.randint(1, len(nodes) // 2))
        run.fault(rng.choice(["kill", "pause", "membership", "upgrade"]), targets, from_s, until_s)
    codes = rng.sample(["not-leader", "timeout", "conflict", "mismatch", "read-only"], 2)
    while run.now < 13 * SECOND:
        run.op("write", error=rng.choice(codes))
        for _ in range(rng.randrange(4)):
            f, error = rng.choice([("read", None), ("cas", "mismatch"), ("write", codes[0])])
            run.op(f, rng.choice(nodes), error=error)
    traffic = Traffic(is_read, followers_refuse=rng.random() < 0.5, client_nodes=nodes)
    result = run.op("write").judged(Liveness(nodes, traffic, progress_within_s=10))
    assert result.verdict is not Verdict.VALID


def test_progress_is_promised_only_beside_a_majority_of_every_role():
    run = stalled().fault("kill", ["n3"], 1, 13)
    assert judged(run, progress_within_s=10, roles=[NODES]).verdict is Verdict.INVALID
    assert judged(run, progress_within_s=10, roles=[NODES[:2], ["n3"]]).verdict is Verdict.VALID


def test_nodes_that_do_not_hear_each_other_are_no_healthy_majority():
    grudge = {"n1": ["n2"], "n3": ["n2"]}
    run = stalled().fault("partition", ["n3"], 1, 13, plan={"grudge": grudge})
    assert judged(run, progress_within_s=10).verdict is Verdict.VALID


def test_clients_that_hardly_asked_show_neither_a_stall_nor_progress():
    run = Played()
    for _ in range(4):
        run.op("write", error="timeout").op("write", error="timeout").now += 20 * SECOND
    assert judged(run, progress_within_s=10).verdict is Verdict.UNKNOWN
    assert judged(run).verdict is Verdict.VALID


@pytest.mark.parametrize("seed", range(40))
def test_the_longest_stall_is_that_of_a_search_through_all_stretches(seed):
    rng, run, hits = random.Random(seed), Played(), [(0, 1, ["n3"])]
    run.fault("kill", ["n3"], 0, 0.1)  # Without any fault, the last request's wait would count too.
    for _ in range(rng.randrange(5)):
        start = rng.randrange(60)
        hits.append((start, start + rng.randint(1, 20), rng.sample(NODES[1:], rng.randint(1, 2))))
        run.fault("kill", hits[-1][2], start / 10, hits[-1][1] / 10)
    works = [rng.random() < 0.04 for _ in range(60)]
    for is_ok in works:
        run.op("write", error=None if is_ok else "timeout")
    lengths = [
        last - first
        for first, last in combinations(range(60), 2)
        if last - first >= 5 and not any(works[first : last + 1])
        if len({n for start, end, nodes in hits if start < last and end > first for n in nodes}) < 2
    ]
    found = judged(run, progress_within_s=0.5).data.get("stall")
    assert (found and round(found["seconds"] * 10)) == max(lengths, default=None)


STUCK = NotRecovered({"n2": "no answer"}, 35.0)


@pytest.mark.parametrize(
    ("kind", "more", "is_excused"),
    [
        ("kill", {}, False),
        ("corrupt", {}, True),
        ("disk", {"observed": {"n2": {"failed": 0, "held": 5}}}, False),
        ("disk", {"observed": {"n2": {"failed": 1}}}, True),
        ("power", {"plan": {"unsynced": "tear"}}, False),
        ("power", {"plan": {"unsynced": "holes"}}, True),
        ("power", {"plan": {"unsynced": "lose", "lie": True}}, True),
        ("clock", {"plan": {"mode": "drift"}}, False),
        ("clock", {"plan": {"mode": "jump"}}, True),
    ],
)
def test_a_cluster_has_to_recover_from_what_any_database_can_survive(kind, more, is_excused):
    result = judged(Played().fault(kind, ["n2"], 1, 2, **more), not_recovered=STUCK)
    assert result.verdict is (Verdict.UNKNOWN if is_excused else Verdict.INVALID)
    assert result.findings[0].kind == "not-recovered"


STORAGE_FAULTS = [
    ("corrupt", {}),
    ("disk", {"observed": {"n3": {"failed": 1}}}),
    ("power", {"plan": {"unsynced": "holes"}}),
]
LONG_JUMP = ("clock", {"plan": {"mode": "jump", "jump_ms": -3_600_000}})


def outage(*nodes, **more):
    return NotRecovered(dict.fromkeys(nodes, "no answer"), 35.0, **more)


@pytest.mark.parametrize(("kind", "more"), [*STORAGE_FAULTS, LONG_JUMP])
def test_a_fault_excuses_a_peer_only_if_the_node_that_it_hit_is_down_too(kind, more):
    run = Played().fault(kind, ["n3"], 1, 2, **more)
    assert judged(run, not_recovered=outage("n1")).verdict is Verdict.INVALID
    assert judged(run, not_recovered=outage("n1", "n3")).cause is Cause.EXCUSED
    assert judged(run, not_recovered=outage("n1", lost=("n3",))).cause is Cause.EXCUSED


def test_data_that_a_majority_has_lost_excuses_the_rest():
    run = Played().fault("corrupt", ["n2", "n3"], 1, 2)
    assert judged(run, not_recovered=outage("n1")).cause is Cause.EXCUSED


@pytest.mark.parametrize(("kind", "more"), [*STORAGE_FAULTS, LONG_JUMP])
def test_a_fault_excuses_only_the_roles_that_need_the_node_that_it_hit(kind, more):
    run = Played().fault(kind, ["n3"], 1, 2, **more)
    roles = {"roles": [["n1"], ["n2"], ["n3"]], "needs": {"n1": ["n2", "n3"], "n3": ["n2"]}}
    assert judged(run, not_recovered=outage("n1"), **roles).cause is Cause.EXCUSED
    assert judged(run, not_recovered=outage("n1", "n2", "n3"), **roles).verdict is Verdict.INVALID


@pytest.mark.parametrize(
    ("plan", "verdict"),
    [
        ({"mode": "jump", "jump_ms": -1_000}, Verdict.INVALID),
        ({"mode": "strobe", "strobe_ms": 4_000}, Verdict.INVALID),
        ({"mode": "jump", "jump_ms": -60_000}, Verdict.UNKNOWN),
        ({"mode": "jump", "jump_ms": 60_000}, Verdict.UNKNOWN),
    ],
)
def test_a_clock_jump_is_an_excuse_only_until_the_clock_has_caught_up(plan, verdict):
    run = Played().fault("clock", ["n2"], 1, 2, plan=plan)
    assert judged(run, not_recovered=STUCK).verdict is verdict
    run.fault("kill", ["n2"], 50, 51)
    assert judged(run, not_recovered=STUCK).verdict is Verdict.INVALID


@pytest.mark.parametrize(
    ("mode", "second", "verdict"),
    [
        ("eio", 5, Verdict.UNKNOWN),
        ("eio", 15, Verdict.INVALID),
        ("lost-flush", 15, Verdict.UNKNOWN),
    ],
)
def test_disk_errors_are_no_excuse_once_the_node_has_written_again(mode, second, verdict):
    run = Played().fault("disk", ["n1"], 1, 2, plan={"mode": mode}, observed={"n1": {"failed": 1}})
    run.now = second * SECOND
    assert judged(run.op("write"), not_recovered=outage("n1")).verdict is verdict


def test_a_failure_of_the_client_is_a_different_cause_than_an_excuse():
    stuck = outage("n1", doubts=("anything",), has_client_failed=True)
    assert judged(Played(), not_recovered=stuck).cause is Cause.UNCHECKED_RESPONSES


def test_a_fault_that_stays_or_a_doubt_about_the_machines_convicts_nobody():
    left = judged(Played().fault("partition", ["n2"], 1, None), not_recovered=STUCK)
    assert left.verdict is Verdict.UNKNOWN
    assert left.summary.endswith("but a partition fault was not undone")
    doubted = NotRecovered({"n2": "no answer"}, 35.0, ("n1 does not reach n2",))
    assert judged(Played(), not_recovered=doubted).verdict is Verdict.UNKNOWN


@pytest.mark.parametrize(
    ("down", "plan", "verdict"),
    [
        (["n1", "n3"], {}, Verdict.INVALID),
        (["n3"], {}, Verdict.UNKNOWN),
        (["n1", "n3"], {"mode": "leader", "times": 2}, Verdict.UNKNOWN),
        (NODES, {"mode": "leader", "times": 2}, Verdict.INVALID),
    ],
)
def test_a_removal_that_was_not_undone_excuses_only_the_removed_nodes(down, plan, verdict):
    run = Played().op("write").fault("membership", ["n3"], 1, None, plan=plan)
    stuck = NotRecovered(dict.fromkeys(down, "no leader"), 35)
    assert judged(run, not_recovered=stuck).verdict is verdict


@pytest.mark.parametrize(
    ("mode", "starts", "verdict"),
    [
        ("error", 2, Verdict.UNKNOWN),
        ("error", 3, Verdict.INVALID),
        ("lost-flush", 3, Verdict.UNKNOWN),
    ],
)
def test_disk_errors_are_no_excuse_after_a_restart_on_a_sound_disk(mode, starts, verdict):
    observed = {"n2": {"failed": 1, "lives": [1, 2]}}
    run = Played().fault("disk", ["n2"], 1, 2, plan={"mode": mode}, observed=observed)
    evidence = Evidence(run.faults, logs={"n2": [STARTED] * starts})
    checker = Liveness(NODES, Traffic(is_read), not_recovered=STUCK)
    assert checker.check(History(()), evidence).verdict is verdict
