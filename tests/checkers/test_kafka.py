"""Histories of the kafka workload of Jepsen and Maelstrom, judged as `log`."""

import json
import random
from itertools import count
from typing import Any

import pytest
from tests.checkers.recorded import judge_text, read_text
from tests.checkers.written import judged

from labrys.checkers.catalogue import checker_for
from labrys.checkers.checker import Evidence, Limits
from labrys.checkers.history import History, HistoryError
from labrys.checkers.op import Op, OpType
from labrys.checkers.verdict import CheckResult, Verdict


def event(process: int, kind: str, f: str, value: str, more: str = "") -> str:
    return f"{{:type :{kind}, :process {process}, :f :{f}, :value {value}{more}}}\n"


def send(offset: int, value: int, key: int = 7, kind: str = "ok") -> str:
    process = 100 + 10 * key + value
    asked, told = f"[[:send {key} {value}]]", f"[[:send {key} [{offset} {value}]]]"
    return event(process, "invoke", "send", asked) + event(process, kind, "send", told)


def poll(*offsets: int, by: int = 1, kind: str = "ok", more: str = "") -> str:
    """Poll key 7, in which each offset holds ten more."""
    pairs = " ".join(f"[{offset} {offset + 10}]" for offset in offsets)
    told = f"[[:poll {{7 [{pairs}]}}]]" if offsets else "[[:poll]]"
    return event(by, "invoke", "poll", "[[:poll]]") + event(by, kind, "poll", told, more)


def keys(f: str, value: str = "[7]", more: str = "", by: int = 1) -> str:
    return event(by, "invoke", f, value, more) + event(by, "ok", f, value, more)


def begin(process: int, steps: str) -> str:
    return event(process, "invoke", "txn", f"[{steps}]")


def end(process: int, steps: str, kind: str = "ok") -> str:
    return event(process, kind, "txn", f"[{steps}]")


def txn(process: int, steps: str, kind: str = "ok") -> str:
    return begin(process, "") + end(process, steps, kind)


def outcome(result: CheckResult) -> str:
    return " ".join(sorted({one.kind for one in result.findings})) or result.verdict.value


SENT = send(0, 10) + send(2, 12) + send(3, 13)
"""Offset 1 is empty."""
READ = SENT + poll(0, 2, 3, by=9)
LONG = "".join(send(n, n + 10) for n in range(30)) + poll(*range(30))
REWIND = keys("assign", more=", :seek-to-beginning? true")
MOVED = ", :rebalance-log [{:type :revoked, :keys [7]}]"
CRASH = event(1, "invoke", "crash", "nil") + event(1, "info", "crash", "nil")
A, B, C = "[:send 1 [0 :a]]", "[:send 2 [0 :b]]", "[:send 3 [0 :c]]"
SAW_A, SAW_B = "[:poll {1 [[0 :a]]}]", "[:poll {2 [[0 :b]]}]"
CASES = {
    "gapless": (SENT + poll(0) + poll() + poll(2, 3), "valid"),
    "never polled": (SENT + poll(0, 2), "unknown"),
    "a few sent after the last poll": (LONG + send(30, 40) + poll(), "valid"),
    "many sent after the last poll": (READ + send(30, 40), "unknown"),
    "asked for in vain": (LONG + send(30, 40) + txn(1, "[:poll {}]"), "unknown"),
    "asked for another key": (
        LONG + send(30, 40) + keys("assign", "[8]") + txn(1, "[:poll {}]"),
        "valid",
    ),
    "nothing polled": (keys("assign") + keys("debug-topic-partitions") + poll(), "unknown"),
    "lost within a poll": (SENT + poll(0, 3), "lost"),
    "lost at the beginning": (SENT + poll(2, 3), "lost"),
    "taken by a crashed poll": (SENT + poll(by=2, kind="info") + poll(2, 3), "unknown"),
    "listed by a crashed poll": (SENT + poll(0, by=2, kind="info") + poll(2, 3), "unknown"),
    "crashed too late": (SENT + poll(2, 3) + poll(by=2, kind="info"), "lost"),
    "lost after a rewind": (SENT + poll(by=2, kind="info") + REWIND + poll(2, 3), "lost"),
    "missed within a poll": (READ + poll(0, 3), "missed"),
    "missed between polls": (READ + poll(0) + poll(3), "missed"),
    "begins anywhere": (READ + poll(3), "valid"),
    "twice in a poll": (READ + poll(2, 2), "not-ordered"),
    "back": (READ + poll(0, 2) + poll(2), "not-ordered"),
    "back after a crash": (READ + poll(0, 2) + CRASH + poll(2), "valid"),
    "assigned again": (READ + poll(0, 2) + keys("assign", "[7 8]") + poll(0), "not-ordered"),
    "assigned anew": (READ + poll(2) + keys("assign", "nil") + keys("assign") + poll(0), "valid"),
    "rewound": (READ + poll(0, 2) + REWIND + poll(0), "valid"),
    "abort goes back": (READ + poll(0) + poll(2, kind="fail") + poll(2), "valid"),
    "abort does not go back": (READ + poll(0) + poll(2, kind="fail") + poll(3), "missed"),
    "moved by its group": (READ + keys("subscribe") + poll(0) + poll(3) + poll(0), "valid"),
    "subscribed no longer": (
        READ + keys("subscribe") + poll(3) + keys("assign") + poll(2),
        "valid",
    ),
    "no rebalance": (READ + keys("subscribe") + poll(0, 3), "missed"),
    "rebalance": (READ + keys("subscribe") + poll(0, 3, more=MOVED), "valid"),
    "rebalance without keys": (
        READ + keys("subscribe") + poll(0, 3, more=", :rebalance-log {:during [:revoked]}"),
        "valid",
    ),
    "rebalance of another key": (
        READ + keys("subscribe") + poll(0, 3, more=MOVED.replace("7", "8")),
        "missed",
    ),
    "never sent": (READ + poll(3, 4), "unwritten"),
    "aborted": (READ + send(4, 14, kind="fail") + poll(4), "failed-write"),
    "crashed": (READ + send(4, 14, kind="info") + poll(4), "valid"),
    "not sent yet": (READ + poll(4) + send(4, 14), "too-early"),
    "one offset": (READ + send(3, 14), "disagreed"),
    "offset of a crashed send": (READ + send(3, 14, kind="info"), "valid"),
    "two offsets": (READ + send(4, 15) + poll(5), "duplicated"),
    "against real time": (SENT + send(1, 11) + poll(0, 1, 2, 3), "reordered"),
    "sent twice": (READ + send(4, 10), "unknown"),
    "in the order of sending": (txn(2, "[:send 7 10] [:send 7 11]") + poll(0, 1), "valid"),
    "in another order": (txn(2, "[:send 7 11] [:send 7 10]") + poll(0, 1), "reordered"),
    "half of a transaction": (
        txn(2, f"{A} [:send 7 [0 10]]", "info") + send(1, 11) + txn(3, SAW_A) + poll(1),
        "lost",
    ),
    "none of a transaction": (
        txn(2, f"{A} [:send 7 [0 10]]", "info") + send(1, 11) + poll(1),
        "valid",
    ),
    "its own message": (txn(1, f"{A} {SAW_A}"), "uncommitted"),
    "each other's messages": (
        begin(1, "") + txn(2, f"{B} {SAW_A}") + end(1, f"{A} {SAW_B}"),
        "uncommitted",
    ),
    "a chain": (txn(1, A) + begin(2, "") + txn(3, SAW_B) + end(2, f"{SAW_A} {B}"), "valid"),
    "a chain against real time": (
        begin(2, "") + txn(3, SAW_B) + txn(1, A) + end(2, f"{SAW_A} {B}"),
        "uncommitted",
    ),
    "nil": (READ + txn(2, "[:poll nil] [:poll {7 nil}] [:poll {7 [[nil 10]]}]"), "valid"),
    "a text like a keyword": (READ + poll(kind="fail", more=', :error ["poll" "send"]'), "valid"),
}


@pytest.mark.parametrize("name", CASES)
def test_history_has_its_finding(name: str) -> None:
    text, expected = CASES[name]
    assert outcome(judge_text(text, "log")) == expected


def test_what_is_not_judged_is_said() -> None:
    crossed = begin(1, "") + txn(2, "[:send 1 [1 :b]] [:send 2 [0 :b]]")
    crossed += end(1, "[:send 1 [0 :a]] [:send 2 [1 :a]]")
    crossed += txn(3, "[:poll {1 [[0 :a] [1 :b]], 2 [[0 :b] [1 :a]]}]")
    for text, said in (
        (crossed, "2 of 3 operations are transactions with sends; their isolation (G0"),
        (CASES["moved by its group"][0], "2 of 4 polls jumped to an earlier or later offset"),
        (LONG + send(30, 40), "1 of 31 messages were acknowledged and never polled"),
        (txn(2, f"{A} {C}", "info") + txn(3, SAW_A), "1 of 2 messages were never polled"),
    ):
        result = judge_text(text, "log")
        assert result.verdict is Verdict.VALID
        assert said in result.summary
    assert "unjudged" not in judge_text(READ, "log").data


def test_only_a_loss_that_a_poll_passed_over_is_final() -> None:
    for name, is_final in (("lost within a poll", True), ("lost at the beginning", False)):
        (finding,) = judge_text(CASES[name][0], "log").findings
        assert checker_for("log").is_final(finding) is is_final


def as_log(text: str) -> str:
    """Return events as a `history.txt` has them: without their other fields."""
    lines = []
    for line in text.splitlines():
        kind, process, f, value = (part.split(" ", 1)[1] for part in line[1:-1].split(", :")[:4])
        lines.append(f"{process}\t{kind}\t{f}\t{value}\n")
    return "".join(lines)


@pytest.mark.parametrize(
    ("name", "expected"),
    [
        ("gapless", "valid"),
        ("back", "not-ordered"),
        ("rewound", "unknown"),
        ("rebalance", "unknown"),
    ],
)
def test_file_without_notes_convicts_no_jump_that_one_could_explain(
    name: str, expected: str
) -> None:
    history = read_text(as_log(CASES[name][0]))
    events = [
        {"type": op.type, "process": op.process, "f": op.f, "value": op.value} for op in history.ops
    ]
    for text in (as_log(CASES[name][0]), "\n".join(map(json.dumps, events))):
        assert outcome(judge_text(text, "log")) == expected


@pytest.mark.parametrize(
    ("text", "said"),
    [
        (txn(1, "[:append 1 2]"), 'txn needs a list of ["send", key, value]'),
        (txn(1, "[:poll {7 [1 2]}]"), 'txn needs [[offset, value], ...] for key "7"'),
        (keys("assign", "7"), "assign needs a list of keys"),
        (keys("seek"), "'seek' is not one of send, poll, txn"),
        (keys("assign", more=', :key "a"'), "remove the field key"),
    ],
)
def test_other_operations_are_refused(text: str, said: str) -> None:
    with pytest.raises(HistoryError) as refused:
        checker_for("log").assert_fits(read_text(READ + text))
    assert said in str(refused.value)
    assert refused.value.op_index == 8


def test_plain_message_may_look_like_steps() -> None:
    message = "[[:send 1 2]]"
    text = event(0, "invoke", "send", message) + event(0, "ok", "send", "0")
    text += event(0, "invoke", "read", "0") + event(0, "ok", "read", f"[[0 {message}]]")
    assert judge_text(text, "log").verdict is Verdict.VALID


def played(rng: random.Random, turns: int) -> list[Op]:
    """Return a history of a correct broker: each transaction takes effect in one moment."""
    logs: dict[str, list[list[int]]] = {"x": [], "y": []}
    places: dict[int, dict[str, int]] = {}
    ops: list[Op] = []
    running: dict[int, tuple[list[Any], list[Any] | None]] = {}
    processes, values, offsets = [0, 1, 2], count(), count(step=2)

    def take(steps: list[Any], place: dict[str, int], *, commits: bool) -> list[Any]:
        done: list[Any] = []
        visible = {key: len(log) for key, log in logs.items()}
        for f, *rest in steps:
            if f == "send":
                done.append([f, rest[0], [next(offsets), rest[1]]])
                logs[rest[0]] += [done[-1][2]] * commits
                continue
            key = rng.choice("xy")
            start = place.setdefault(key, rng.choice([0, 0, visible[key]]))
            place[key] = rng.randint(start, visible[key])
            done.append([f, {key: logs[key][start : place[key]]}])
        return done

    for _ in range(turns):
        process = rng.choice(processes)
        if process not in running:
            asked = [
                rng.choice([["poll"], ["send", rng.choice("xy"), next(values)]])
                for _ in range(rng.randint(1, 3))
            ]
            running[process] = asked, None
            ops.append(Op(OpType.INVOKE, process, "txn", value=asked))
        elif (done := running[process][1]) is None and rng.random() < 0.8:
            asked = running[process][0]
            running[process] = asked, take(asked, places.setdefault(process, {}), commits=True)
        else:
            asked, _ = running.pop(process)
            told = done or take(asked, dict(places.get(process, {})), commits=False)
            kind = OpType.INFO if rng.random() < 0.2 else OpType.OK if done else OpType.FAIL
            told = told if kind is OpType.OK else rng.choice([told, asked])
            ops.append(Op(kind, process, "txn", value=told))
            if kind is OpType.INFO:
                processes[processes.index(process)] = max(processes) + 1
    ops.append(Op(OpType.INVOKE, 999, "poll", value=[["poll"]]))
    return [*ops, Op(OpType.OK, 999, "poll", value=[["poll", logs]])]


def test_correct_broker_is_valid_and_one_that_drops_a_message_is_not() -> None:
    for seed in range(60):
        ops = played(random.Random(seed), 90)
        assert judged(ops, "log").verdict is Verdict.VALID, seed
        acknowledged = [
            step[2] for op in ops if op.type is OpType.OK for step in op.value if step[1] == "x"
        ]
        log = ops[-1].value[0][1]["x"]
        inner = [pair for pair in log[1:-1] if pair in acknowledged]
        if inner:
            log.remove(inner[0])
            assert outcome(judged(ops, "log")) in ("lost", "missed"), seed


def test_check_ends_at_its_time_limit() -> None:
    history = History(played(random.Random(1), 1500))
    evidence = Evidence(limits=Limits(seconds=8, clock=count().__next__))
    assert checker_for("log").check(history, evidence).summary == "reached 8 s of checking"
