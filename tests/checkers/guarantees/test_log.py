"""The log checker: a planted violation of each kind, near misses, and an obvious oracle."""

import random
from collections import Counter
from typing import Any

import msgspec
import pytest
from tests.checkers.log_histories import some_log
from tests.checkers.written import judged, overlapping, ran

from labrys.checkers.history import History, Operation
from labrys.checkers.verdict import Verdict

VALID, INVALID, UNKNOWN = Verdict.VALID, Verdict.INVALID, Verdict.UNKNOWN


def send(value: int, offset: int, outcome: str = "ok") -> tuple[Any, ...]:
    return "send", value, offset if outcome == "ok" else value, outcome


def read(start: int, *messages: list[int]) -> tuple[Any, ...]:
    return "read", start, list(messages)


def poll(*messages: list[int]) -> tuple[Any, ...]:
    return "poll", "g", list(messages)


def commit(*offsets: int, outcome: str = "ok") -> tuple[Any, ...]:
    return "commit", ["g", list(offsets)], ["g", list(offsets)], outcome


A, B, C = send(1, 5), send(2, 6), send(3, 8)
ALL = read(0, [5, 1], [6, 2], [8, 3])
BOTH = read(0, [5, 1], [6, 2])


@pytest.mark.parametrize(
    ("steps", "kinds"),
    [
        # Each violation, and what is nearly the same but right.
        ([A, B, C, read(0, [5, 1], [8, 3])], "lost"),
        ([A, B, C, ALL, read(5, [5, 1], [8, 3])], "lost"),
        ([A, B, C, read(6, [8, 3]), ALL], "missed"),
        ([A, B, C, read(7, [8, 3]), ALL, read(0, [5, 1])], ""),
        ([send(1, 5, "info"), B, BOTH, read(0, [6, 2])], "lost"),
        ([send(1, 5, "info"), B, read(0, [6, 2])], ""),
        ([A, read(0, [5, 1], [6, 4])], "unexpected"),
        ([A, send(2, 6, "fail"), BOTH], "unexpected"),
        ([A, BOTH, B], "unexpected"),
        ([A, read(0, [5, 1]), poll([5, 1], [6, 4])], "unexpected"),
        ([A, send(2, 6, "info"), BOTH], ""),
        ([A, B, read(0, [5, 1], [6, 2], [7, 1])], "duplicated"),
        ([A, send(2, 5), read(0, [5, 1])], "lost"),
        ([A, send(2, 5), poll([5, 2])], "disagreed"),
        ([send(1, 6), send(2, 5), read(0, [5, 2], [6, 1])], "reordered"),
        ([send(1, 6, "info"), send(2, 5), read(0, [5, 2], [6, 1])], ""),
        ([A, B, BOTH, send(3, 5), read(0, [5, 3])], "lost reordered"),  # 5 is used again
        ([A, B, read(0, [6, 2], [5, 1])], "not-ordered"),
        ([A, B, read(6, [5, 1], [6, 2])], "not-ordered"),
        ([A, B, BOTH, poll([6, 2]), poll()], "skipped"),
        ([A, B, BOTH, poll([6, 2]), poll(), poll([5, 1])], ""),
        ([A, B, BOTH, poll([5, 1]), commit(5), poll([6, 2])], ""),
        ([A, read(0, [5, 1]), poll([5, 1]), commit(5), poll([5, 1])], "redelivered"),
        ([A, poll([5, 1]), commit(5, outcome="info"), poll([5, 1]), poll()], ""),
        ([A, poll([5, 1]), poll([5, 1]), commit(5), poll()], ""),
    ],
)
def test_each_violation_has_a_name(steps: Any, kinds: str) -> None:
    result = judged(ran(*steps), "log")
    assert result.verdict is (INVALID if kinds else VALID), result
    assert {finding.data["anomaly"] for finding in result.findings} == set(kinds.split())
    assert all(finding.data["proof"] for finding in result.findings)


def test_sends_that_overlap_may_have_either_order() -> None:
    ops = overlapping(send(1, 6), send(2, 5))
    assert judged([*ops, *ran(read(0, [5, 2], [6, 1]))], "log").verdict is VALID


@pytest.mark.parametrize(
    ("steps", "message"),
    [
        (
            [A, B, C, read(0, [5, 1], [8, 3])],
            "Lost: 2 (offset 6), acknowledged to process 7 at 0.003 s, is not in the log any more: "
            "process 21 read offsets 0 to 8 without it at 0.007 s.\nsee ops 2, 6",
        ),
        (
            [send(1, 6), send(2, 5), read(0, [5, 2], [6, 1])],
            "Reordered: 2 (offset 5) has a lower offset than 1 (offset 6), which was "
            "acknowledged to process "
            "0 at 0.001 s before process 7 began to send 2 at 0.002 s.\nsee ops 0, 2, 4",
        ),
        (
            [A, B, BOTH, poll([6, 2]), poll()],
            "Skipped: group g never received 1 (offset 5), acknowledged to process 0 at 0.001 s, "
            "though it received offset 6 and a poll found no more messages at 0.009 s.\nsee "
            "ops 0, 4, 6, 8",
        ),
    ],
)
def test_findings_say_who_knew_better(steps: Any, message: str) -> None:
    (finding,) = judged(ran(*steps), "log").findings
    assert finding.message == message


def test_the_order_of_one_client_is_told_as_such() -> None:
    ops = ran(send(1, 6), send(2, 5), read(0, [5, 2], [6, 1]))
    (finding,) = judged([msgspec.structs.replace(op, process=0) for op in ops], "log").findings
    assert "before the same client began to send 2" in finding.message


@pytest.mark.parametrize(
    ("steps", "words"),
    [
        ([A, B, read(0, [5, 1])], "1 acknowledged messages were never checked by a read"),
        ([A, B, BOTH, poll([5, 1]), poll()], "1 deliveries to groups are outstanding"),
        ([A, B, BOTH, poll()], "2 deliveries to groups are outstanding"),
        ([A, read(0)], "1 acknowledged messages were never checked by a read"),
        ([send(1, 5, "info"), read(0, [5, 1])], "inconclusive: nothing was sent"),
        ([send(1, 5, "info"), read(0)], "inconclusive: nothing was sent"),
        ([A, send(1, 7), read(0, [5, 1])], "1 is sent twice (by op 0 and op 2)"),
    ],
)
def test_what_nobody_followed_to_the_end_is_unknown(steps: Any, words: str) -> None:
    result = judged(ran(*steps), "log")
    assert result.verdict is UNKNOWN
    assert words in result.summary
    assert result.hint


@pytest.mark.parametrize(
    ("step", "message"),
    [
        (("send", 1, "OK"), "op 0: send needs the offset as its result"),
        (("read", None, []), "op 0: read needs the offset to begin with"),
        (("read", 0, [5]), "op 0: read needs [[offset, value], ...] as its result"),
        (("poll", 1, []), "op 0: poll needs the name of a group"),
        (("commit", "g", None), "op 0: commit needs [group, [offset, ...]]"),
        (("write", 0, 5), "op 0: 'write' is not one of send, read, poll, commit"),
    ],
)
def test_what_is_no_log_is_named(step: Any, message: str) -> None:
    result = judged(ran(step), "log")
    assert result.verdict is Verdict.ERROR
    assert message in result.summary


# --- The oracle -----------------------------------------------------------------------------------


def is_possible(history: History) -> bool:
    """Whether one log explains every answer: each rule is tried on everything, one by one."""
    done = [operation for operation in history.operations if operation.is_ok]
    sends = {one.invoke.value: one for one in history.operations if one.f == "send"}
    answers = [one for one in done if one.f in ("read", "poll")]
    told = [(offset, value, each) for each in answers for offset, value in each.value]
    told += [(one.value, one.invoke.value, one) for one in done if one.f == "send"]
    log = {(offset, value) for offset, value, _ in told}
    if len({offset for offset, _ in log}) < len(log) or len({value for _, value in log}) < len(log):
        return False
    for _, value, each in told:
        if value not in sends or sends[value].is_fail or sends[value].call > end(each):
            return False
    for each in answers:
        if each.f == "read" and each.value:
            last = each.value[-1][0]
            due = sorted([o, v] for o, v in log if each.invoke.value <= o <= last)
            if each.value != due:
                return False
    return is_in_real_time(sorted(log), sends, told) and all(
        is_served(group, done, log)
        for group in {one.invoke.value for one in done if one.f == "poll"}
    )


def is_in_real_time(
    log: list[tuple[int, int]],
    sends: dict[int, Operation],
    told: list[tuple[int, int, Operation]],
) -> bool:
    """Whether the messages can have come into the log one after the other."""
    now = -1
    for _, value in log:
        now = max(now, sends[value].call)
        if now > min(end(one) for _, other, one in told if other == value):
            return False
    return True


def is_served(group: str, done: list[Operation], log: set[tuple[int, int]]) -> bool:
    """Whether a group received all that it passed, and nothing that it had committed."""
    polls = [one for one in done if one.f == "poll" and one.invoke.value == group]
    received = {(offset, value) for each in polls for offset, value in each.value}
    for empty in polls:
        before = [o for one in polls if end(one) < empty.call for o, _ in one.value]
        if not empty.value and any(o < max(before, default=0) for o, _ in log - received):
            return False
    for commit in done:
        if commit.f == "commit" and commit.invoke.value[0] == group:
            mine = [entry for one in polls if end(one) < commit.call for entry in one.value]
            mine = [entry for entry in mine if entry[0] in commit.invoke.value[1]]
            if any(
                one.call > end(commit) and entry in mine for one in polls for entry in one.value
            ):
                return False
    return True


def end(operation: Operation) -> int:
    return 10**9 if operation.ret is None else operation.ret


def test_verdicts_are_those_of_trying_every_rule() -> None:
    seen: Counter[bool] = Counter()
    for seed in range(1_500):
        ops = some_log(random.Random(seed))
        expected = is_possible(History(ops))
        result = judged(ops, "log")
        assert (result.verdict is not INVALID) is expected, (seed, result, ops)
        seen[expected] += 1
    assert min(seen.values()) > 300, seen


def test_ten_readers_of_a_long_log() -> None:
    """Each follows 5,000 messages; one of them misses every tenth."""
    count = 5_000
    steps: list[tuple[Any, ...]] = [send(value, value) for value in range(1, count + 1)]
    for reader in range(10):
        for after in range(0, count, 50):
            there = range(after + 1, after + 51)
            steps.append(read(after + 1, *([n, n] for n in there if reader or n % 10 != 5)))
    assert judged(ran(*steps), "log").summary.startswith("500 missed; 5000 messages, 1000 reads")
