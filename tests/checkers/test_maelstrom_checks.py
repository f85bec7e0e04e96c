"""What Maelstrom's workloads added to the checkers, against oracles and near misses."""

import itertools
import random
from collections.abc import Sequence
from functools import reduce
from typing import Any

import pytest
from msgspec.structs import replace

from labrys.checkers.catalogue import checker_for
from labrys.checkers.checker import Checker, Evidence
from labrys.checkers.eventual.stable_latency import StableLatency
from labrys.checkers.history import History
from labrys.checkers.op import Op, OpType
from labrys.checkers.transactions.write_cycles import WriteCycles
from labrys.checkers.verdict import CheckResult, Verdict
from labrys.workloads.eventual.owed import OwedSum

MS = 1_000_000
Done = tuple[Any, ...]
"""Node, f, argument, result and, unless it is ok, the outcome."""


def events(*done: Done) -> list[Op]:
    """Operations one after the other: number n begins at 10 n ms, and takes 1 ms."""
    ops, processes = [], {}
    for number, (node, f, asked, result, *outcome) in enumerate(done):
        process, kind = processes.setdefault(node, number), OpType(*outcome or ["ok"])
        ops.append(Op(OpType.INVOKE, process, f, time=10 * number * MS, value=asked, node=node))
        ops.append(Op(kind, process, f, time=(10 * number + 1) * MS, value=result, node=node))
        if kind is OpType.INFO:
            del processes[node]
    return ops


def judged(checker: Checker, *done: Done) -> CheckResult:
    return checker.check(History(events(*done)), Evidence())


@pytest.mark.parametrize("seed", range(40))
def test_a_counter_ends_with_the_acknowledged_sum_and_any_of_the_unknown_additions(seed: int):
    rng = random.Random(seed)
    adds = [(rng.randint(-5, 4), rng.choice(["ok", "info", "fail"])) for _ in range(6)]
    unknown = [delta for delta, outcome in adds if outcome == "info"]
    sums = {
        sum(delta for delta, outcome in adds if outcome == "ok") + sum(some)
        for count in range(len(unknown) + 1)
        for some in itertools.combinations(unknown, count)
    }
    done = [("n1", "add", delta, delta, outcome) for delta, outcome in adds]
    owed = reduce(OwedSum.after, events(*done), OwedSum())
    last = {"nodes": ["n1", "n2"], "last": True}
    for value in range(min(sums) - 1, max(sums) + 2):
        reads = [(node, "read", last, value) for node in last["nodes"]]
        result = judged(checker_for("counter", level="eventual"), *done, *reads)
        assert result.verdict is (Verdict.VALID if value in sums else Verdict.INVALID)
        assert (owed.state(value) is not None) is (value in sums), "else the final reads stop"


@pytest.mark.parametrize(("model", "f"), [("counter", "add"), ("register", "write")])
@pytest.mark.parametrize("outcome", ["info", "fail"])
def test_without_a_write_and_a_final_read_nothing_has_converged(model: str, f: str, outcome: str):
    start = 0 if model == "counter" else None
    done = [("n1", "read", None, start), ("n1", f, 3, 3, outcome)]
    checker = checker_for(model, level="eventual")
    assert judged(checker, *done, ("n2", "read", None, None, "info")).verdict is Verdict.UNKNOWN
    assert judged(checker, *done, ("n2", "read", None, start)).verdict is Verdict.VALID


def test_a_sum_between_the_possible_ones_is_explained() -> None:
    adds = [("n1", "add", 3, 3), ("n1", "add", 4, 4, "info")]
    result = judged(checker_for("counter", level="eventual"), *adds, ("n1", "read", None, 5))
    assert (
        "the counter should be 3 plus some of the changes with an unknown outcome, [4]"
        in result.reason
    )


@pytest.mark.parametrize(("f", "verdict"), [("broadcast", "valid"), ("add", "invalid")])
def test_only_a_broadcast_may_be_listed_twice(f: str, verdict: str) -> None:
    result = judged(checker_for("set-full"), ("n1", f, 1, 1), ("n1", "read", None, [1, 1]))
    assert result.verdict is Verdict(verdict)


def gossip(rng: random.Random, delays: Sequence[int]) -> list[Done]:
    """Element i is added by operation 2 i, and reaches n2 so many operations later."""
    done: list[Done] = []
    for now in range(2 * len(delays) + max(delays) + 1):
        there = [one for one, delay in enumerate(delays) if 2 * one + delay < now]
        if now % 2 == 0 and now // 2 < len(delays):
            done.append(("n1", "add", now // 2, now // 2))
        else:
            done.append(("n2", "read", None, rng.sample(there, len(there))))
    return done


@pytest.mark.parametrize("seed", range(10))
def test_a_stable_latency_ends_with_the_start_of_the_last_read_without_it(seed: int) -> None:
    rng = random.Random(seed)
    done = gossip(rng, [rng.randint(0, 12) for _ in range(9)])
    reads = [(10 * now, found) for now, (_, f, _, found) in enumerate(done) if f == "read"]
    latencies = sorted(
        max([0, *(at - (20 * one + 1) for at, found in reads if one not in found)])
        for one in range(9)
    )
    least, median, most = latencies[0], latencies[4], latencies[-1]
    result = judged(StableLatency(median_ms=median, max_ms=most), *done)
    assert result.verdict is Verdict.VALID
    figures = {"0": least, "0.5": median, "0.95": most, "0.99": most, "1": most}
    assert result.data["stable_latencies_ms"] == figures
    for checker, what in (
        (StableLatency(median_ms=median - 0.5), f"median stable latency is {median}.0"),
        (StableLatency(max_ms=most - 0.5), f"maximum stable latency is {most}.0"),
    ):
        assert what in judged(checker, *done).reason


def test_an_element_that_a_node_never_gets_has_no_latency_and_proves_no_limit() -> None:
    done = [("n1", "add", 1, 1), ("n2", "read", None, []), ("n1", "read", None, [1])]
    assert judged(StableLatency(), *done).data == {}
    assert judged(StableLatency(max_ms=100), *done).verdict is Verdict.UNKNOWN


def txns(*texts: str, outcome: str = "ok") -> list[Done]:
    """`rx1 wy2` reads 1 of x and writes 2 to y; the last transaction has the `outcome`."""
    micros = [[[f, key, int(value)] for f, key, value in text.split()] for text in texts]
    done = [(f"n{number}", "txn", each, each) for number, each in enumerate(micros)]
    return [*done[:-1], (*done[-1], outcome)]


@pytest.mark.parametrize(
    ("done", "verdict"),
    [
        (txns("wx1 rx5 wx2", "rx1 wx5"), "invalid"),
        (txns("wx1 ry5 wy2", "wy5 rx1 wx6"), "invalid"),
        (txns("wx1 rz3 wz4", "rx1 wx2 wy1", "ry1 wy2 wz3"), "invalid"),
        (txns("wx1 ry5", "wy5 rx1 wx6"), "valid"),  # only a dirty read leads back
        (txns("wx1 wy2 ry5", "wy5 rx1 wx6"), "valid"),  # it was read after the write
        (txns("wx1 rx1 wx2", "rx1 wx5"), "valid"),
        (txns("wx1 rx5 wx2", "rx1 wx5", outcome="fail"), "valid"),
    ],
)
def test_writes_over_what_was_read_form_no_cycle(done: list[Done], verdict: str) -> None:
    result = judged(WriteCycles(), *done)
    assert result.verdict is Verdict(verdict)
    for finding in result.findings:
        assert finding.kind == "G0"
        assert "read that and then wrote" in finding.message


def send(node: str, value: int, offset: int) -> Done:
    return node, "send", [["send", "a", value]], [["send", "a", [offset, value]]]


def poll(start: int, *pairs: list[int]) -> Done:
    return "n3", "poll", [["poll", None, {"a": None}]], [["poll", {"a": [*pairs]}, {"a": start}]]


def kinds(*done: Done, level: str = "per-client") -> set[str]:
    result = judged(checker_for("log", level=level), *done)
    assert result.verdict is (Verdict.INVALID if result.findings else Verdict.VALID), result
    return {finding.kind for finding in result.findings}


@pytest.mark.parametrize("is_kafka", [True, False])
def test_per_client_only_the_offsets_of_one_process_must_rise(is_kafka: bool) -> None:
    def sent(first: str, second: str) -> list[Done]:
        if is_kafka:
            return [send(first, 1, 9), send(second, 2, 4), poll(0, [4, 2], [9, 1])]
        return [(first, "send", 1, 9), (second, "send", 2, 4), ("n3", "read", 0, [[4, 2], [9, 1]])]

    assert kinds(*sent("n1", "n2")) == set()
    assert kinds(*sent("n1", "n2"), level="real-time") == {"reordered"}
    assert kinds(*sent("n1", "n1")) == {"reordered"}


SENT = [send("n1", 1, 4), send("n1", 2, 9), poll(0, [4, 1], [9, 2])]


def test_a_poll_begins_at_the_offset_that_it_names() -> None:
    assert kinds(*SENT, poll(4, [4, 1]), poll(5, [9, 2]), poll(0)) == set()
    assert kinds(*SENT, poll(4, [9, 2])) == {"missed"}
    assert kinds(*SENT, poll(5, [4, 1])) == {"not-ordered"}


def listed(offset: int) -> Done:
    return "n2", "list_committed_offsets", ["a"], {"a": offset}


def committed(offsets: dict[str, int], outcome: str = "ok") -> Done:
    return "n3", "commit_offsets", offsets, offsets, outcome


@pytest.mark.parametrize(
    ("offsets", "error", "verdict"),
    [
        ({"a": 4}, "mismatch", "invalid"),
        ({"a": 4, "b": 0}, "temporarily-unavailable", "invalid"),
        ({"a": 4, "b": 0}, "mismatch", "valid"),
    ],
)
def test_a_failed_commit_has_no_effect_unless_a_conflict_ended_it_halfway(
    offsets: dict[str, int], error: str, verdict: str
) -> None:
    ops = events(*SENT, committed(offsets, "fail"), listed(9))
    ops = [replace(op, error=error) if op.type is OpType.FAIL else op for op in ops]
    assert checker_for("log").check(History(ops), Evidence()).verdict is Verdict(verdict)


def test_a_store_lists_the_committed_offsets_or_the_following_ones_but_not_both() -> None:
    first, second = committed({"a": 4}), committed({"a": 9})
    assert kinds(*SENT, first, listed(5), second, listed(9), listed(10)) == set()
    assert kinds(*SENT, listed(0), second, listed(9)) == set()
    assert kinds(*SENT, second, listed(9), listed(10)) == {"skipped"}


@pytest.mark.parametrize(
    ("node", "mark", "verdict"),
    [("n1", ["last"], "invalid"), ("n2", ["last"], "unknown"), ("n1", [], "unknown")],
)
def test_the_end_of_a_log_is_lost_if_the_last_poll_at_its_own_node_lacks_it(
    node: str, mark: list[str], verdict: str
) -> None:
    last = (node, "poll", [["poll", None, {"a": 10}, *mark]], [["poll", {}, {"a": 10}, *mark]])
    assert judged(checker_for("log"), *SENT, send("n1", 3, 10), last).verdict is Verdict(verdict)
    assert kinds(*SENT, send("n1", 3, 10), last, poll(10, [10, 3])) == set()


@pytest.mark.parametrize("outcome", ["ok", "info"])
def test_a_listed_offset_may_not_pass_a_message_that_is_not_committed(outcome: str) -> None:
    commit = committed({"a": 4}, outcome)
    assert kinds(*SENT, listed(4), commit, listed(9), listed(0)) == set()
    assert kinds(*SENT, listed(5), commit) == {"skipped"}
    assert kinds(*SENT, commit, listed(10)) == {"skipped"}
