"""The log workload: who does what, and what is found in stores that lose or repeat messages."""

from collections import defaultdict
from typing import Any

import pytest
from tests.workloads.stores import WatchedStore, whole_run

from labrys.checkers.checker import Evidence
from labrys.checkers.history import History
from labrys.checkers.op import Op, OpType
from labrys.checkers.verdict import CheckResult, Verdict
from labrys.workloads.builtin.log import GROUPS, LOG, LogClient, LogOptions
from labrys.workloads.client import IndefiniteError

Messages = list[list[Any]]


def judge(history: list[Op]) -> CheckResult:
    return LOG.checker(LogOptions()).check(History(history), Evidence())


def test_workers_read_on_and_commit_what_they_received() -> None:
    positions: dict[tuple[str | None, int], int] = defaultdict(int)
    received: dict[tuple[str | None, int], list[int]] = {}
    done: dict[str, int] = defaultdict(int)
    for op in whole_run(LOG, has_end=False):
        worker = op.key, int(op.process) % 10  # also after its process has crashed
        if op.type is OpType.INVOKE:
            done[op.f] += 1
            if op.f == "read":
                assert op.value == positions[worker]
            if op.f == "commit":
                assert op.value == [GROUPS[worker[1] % 2], received[worker]]
        elif op.type is OpType.OK and op.f in ("read", "poll") and op.value:
            offsets = [offset for offset, _ in op.value]
            if op.f == "read":
                positions[worker] = offsets[-1] + 1
            else:
                received[worker] = offsets
    assert min(done.values()) > 50


def test_at_the_end_everybody_has_read_and_every_group_received_everything() -> None:
    history = whole_run(LOG, lost=0.1)
    sent: dict[str | None, set[int]] = defaultdict(set)
    for op in history:
        if op.type is OpType.OK and op.f == "send":
            sent[op.key].add(op.value)
    last = [op for op in history if int(op.process) >= 1000 and op.type is OpType.OK]
    assert 2 <= len(sent) <= 4, "so few that all workers read all of them"
    for key, offsets in sent.items():
        for worker in range(10):
            reads = [
                op for op in last if (op.key, op.process, op.f) == (key, 1000 + worker, "read")
            ]
            assert offsets <= {offset for op in reads for offset, _ in op.value}
    assert judge(history).verdict is Verdict.VALID
    without_end = judge([op for op in history if int(op.process) < 1000])
    assert without_end.verdict is Verdict.UNKNOWN


class Wrong(WatchedStore):
    """Does one thing wrongly, after a while."""

    def __init__(self, wrong: str) -> None:
        super().__init__()
        self._wrong = wrong

    def _is_time(self, wrong: str, operation: str) -> bool:
        return self._wrong == wrong and self.calls.count(operation) % 40 == 30

    def send(self, key: str, value: Any) -> int:
        offset = super().send(key, value)
        log = self.logs[key]
        if self._is_time("loses", "send"):
            log.pop()
        if self._is_time("forgets its end", "send"):
            del log[-3:]
        if self._is_time("repeats", "send"):
            log.append([offset + 1, value])
        if self._is_time("turns", "send") and len(log) > 1:
            log[-1][1], log[-2][1] = log[-2][1], log[-1][1]
        if self._is_time("invents", "send"):
            log[-1][1] = -value
        return offset

    def read(self, key: str, offset: int) -> Messages:
        messages = super().read(key, offset)
        return messages[1:] if self._is_time("leaves out", "read") else messages

    def poll(self, key: str, group: str) -> Messages:
        messages = super().poll(key, group)
        if self._is_time("passes over", "poll"):
            self.commit(key, group, [offset for offset, _ in messages])
            return super().poll(key, group)
        if self._is_time("delivers again", "poll"):
            return self.read(key, 0)
        return messages


@pytest.mark.parametrize(
    ("wrong", "kind"),
    [
        ("loses", "lost"),
        ("forgets its end", "lost"),
        ("repeats", "duplicated"),
        ("turns", "duplicated"),
        ("invents", "unexpected"),
        ("leaves out", "missed"),
        ("passes over", "skipped"),
        ("delivers again", "redelivered"),
    ],
)
def test_a_store_that_is_wrong_now_and_then_is_found(wrong: str, kind: str) -> None:
    for seed in range(2):
        result = judge(whole_run(LOG, store=Wrong(wrong), seed=seed))
        assert result.verdict is Verdict.INVALID
        assert kind in {finding.data["anomaly"] for finding in result.findings}, result.summary


@pytest.mark.parametrize(("is_lost", "verdict"), [(True, Verdict.INVALID), (False, Verdict.VALID)])
def test_last_message_that_is_lost_is_told_from_a_late_one(is_lost: bool, verdict: Verdict) -> None:
    before = whole_run(LOG, seconds=0.2, lost=0, has_end=False)
    sent = sum(op.f == "send" and op.type is OpType.OK for op in before)

    class AtTheEnd(WatchedStore):
        sent_at = 0

        def send(self, key: str, value: Any) -> int:
            offset = super().send(key, value)
            self.sent_at = len(self.calls)
            if is_lost and self.calls.count("send") == sent + 1:
                self.logs[key].pop()
            return offset

        def read(self, key: str, offset: int) -> Messages:
            messages = super().read(key, offset)
            return messages if is_lost or len(self.calls) > self.sent_at + 100 else []

    assert judge(whole_run(LOG, store=AtTheEnd(), seconds=0.2, lost=0)).verdict is verdict


def test_other_ops_are_refused() -> None:
    op = Op(type=OpType.INVOKE, process=0, f="seek")
    with pytest.raises(ValueError, match="unknown operation 'seek'"):
        LogClient(WatchedStore()).invoke(op)


@pytest.mark.parametrize(
    ("f", "answer"),
    [("send", "7"), ("send", None), ("read", None), ("read", [7]), ("poll", [["7", 1]])],
)
def test_what_is_no_answer_is_named(f: str, answer: Any) -> None:
    class Broken(WatchedStore):
        pass

    setattr(Broken, f, lambda self, *asked: answer)
    op = Op(type=OpType.INVOKE, process=0, f=f, value=0)
    with pytest.raises(IndefiniteError, match=f"wrong-answer: {f} must return"):
        LogClient(Broken()).invoke(op)
