"""The watch workload: who asks for what, and what stores that tell wrongly are convicted of."""

from collections import defaultdict
from collections.abc import Callable
from typing import Any

import msgspec
import pytest
from tests.workloads.stores import WatchedStore, whole_run

from labrys.checkers.checker import Evidence
from labrys.checkers.history import History
from labrys.checkers.op import Op, OpType
from labrys.checkers.verdict import CheckResult, Verdict
from labrys.workloads.builtin.watch import WATCH, Resume, WatchClient, WatchOptions

Answer = list[list[Any]]


def judge(history: list[Op]) -> CheckResult:
    return WATCH.checker(WatchOptions()).check(History(history), Evidence())


def test_workers_ask_for_what_follows_what_they_were_told() -> None:
    history = whole_run(WATCH, seconds=10, lost=0.1)
    known: dict[tuple[str | None, int], int] = defaultdict(int)
    asked = 0
    for op in history:
        if op.f == "watch":
            worker = op.key, int(op.process) % 10  # also after its process has crashed
            if op.type is OpType.INVOKE:
                assert op.value == known[worker]
                asked += op.value > 0
            elif op.type is OpType.OK and op.value:
                known[worker] = op.value[-1][0]
    assert asked > 100
    assert any(op.type is OpType.INFO for op in history)


def test_there_are_always_some_who_do_not_watch() -> None:
    watching: set[tuple[str | None, int | str]] = set()
    most = 0
    for op in whole_run(WATCH, seconds=10, has_end=False):
        if op.f == "watch":
            watching ^= {(op.key, op.process)}
            most = max(most, sum(key == op.key for key, _ in watching))
    assert most == 2, "of five"


def test_at_the_end_every_worker_is_told_of_what_was_acknowledged() -> None:
    history = whole_run(WATCH, seconds=10, lost=0.1)
    acknowledged: dict[str | None, set[int]] = defaultdict(set)
    told: dict[tuple[str | None, int], set[int]] = defaultdict(set)
    for op in history:
        if op.type is OpType.OK and op.f == "write" and int(op.process) < 1000:
            acknowledged[op.key].update(op.value if isinstance(op.value, list) else [op.value])
        elif op.type is OpType.OK and op.f == "watch":
            told[op.key, int(op.process) % 10].update(value for _, value in op.value)
    assert 2 <= len(acknowledged) <= 4, "so few that all workers follow all of them"
    for key, values in acknowledged.items():
        assert all(values <= told[key, worker] for worker in range(10))
    assert judge(history).verdict is Verdict.VALID


def test_without_an_end_it_is_unknown_whether_the_last_writes_are_lost() -> None:
    result = judge(whole_run(WATCH, has_end=False))
    assert result.verdict is Verdict.UNKNOWN
    assert "may be in revisions that no watcher covered" in result.summary


def forgets(told: Answer) -> Answer:
    return told[1:]


def skips(told: Answer) -> Answer:
    return [*told[:1], *told[2:]]


def repeats(told: Answer) -> Answer:
    return [*told, *told[:1]]


def turns(told: Answer) -> Answer:
    return told[::-1]


def splits(told: Answer) -> Answer:
    return told[:-1] if len(told) > 1 and told[-1][0] == told[-2][0] else told


def invents(told: Answer) -> Answer:
    return [*told[:-1], [told[-1][0], "nobody's"]]


@pytest.mark.parametrize(
    ("wrong", "kind"),
    [
        (forgets, "not-resumable"),
        (skips, "not-reliable"),
        (repeats, "not-unique"),
        (turns, "not-ordered"),
        (splits, "not-atomic"),
        (invents, "unexpected"),
    ],
)
def test_a_store_that_tells_wrongly_now_and_then_is_found(
    wrong: Callable[[Answer], Answer], kind: str
) -> None:
    class Wrong(WatchedStore):
        def watch(self, prefix: str, after: int | None, *, bookmark: bool) -> Answer:
            told = super().watch(prefix, after, bookmark=bookmark)
            count = self.calls.count("watch")
            is_wrong = len(told) > 3 and count % 5 == 0 and count < 100
            return wrong(told) if is_wrong else told

    result = judge(whole_run(WATCH, store=Wrong()))
    assert result.verdict is Verdict.INVALID
    assert kind in {finding.data["anomaly"] for finding in result.findings}


def test_a_store_that_loses_a_write_is_found() -> None:
    class Careless(WatchedStore):
        def put(self, key: str, value: Any) -> None:
            super().put(key, value)
            if self.calls.count("put") == 50:
                self.changes.pop()

    assert "1 lost" in judge(whole_run(WATCH, store=Careless())).summary


@pytest.mark.parametrize(("is_lost", "verdict"), [(True, Verdict.INVALID), (False, Verdict.VALID)])
def test_last_write_that_is_lost_is_told_from_a_late_one(is_lost: bool, verdict: Verdict) -> None:
    honest = WatchedStore()
    whole_run(WATCH, store=honest, seconds=0.2, lost=0)

    class AtTheEnd(WatchedStore):
        written_at = 0

        def put(self, key: str, value: Any) -> None:
            super().put(key, value)
            self.written_at = len(self.calls)
            if is_lost and self.calls.count("put") == honest.calls.count("put"):
                self.changes.pop()

        def watch(self, prefix: str, after: int | None, *, bookmark: bool) -> Answer:
            told = super().watch(prefix, after, bookmark=bookmark)
            return told if is_lost or len(self.calls) > self.written_at + 50 else []

    assert judge(whole_run(WATCH, store=AtTheEnd(), seconds=0.2, lost=0)).verdict is verdict


def op(f: str, value: Any) -> Op:
    return Op(type=OpType.INVOKE, process=0, f=f, key="k", value=value)


def reconnected(resume: Resume) -> list[Op]:
    """Return a history in which a watcher's connection ends, and something is written meanwhile."""
    store = WatchedStore()
    client = WATCH.client_of(WatchOptions(resume=resume), store)
    client.open()
    history: list[Op] = []
    for ask in (op("write", 1), op("watch", 0), op("write", 2), None, op("write", 3)):
        if ask is None:
            client.open()
        else:
            history += [ask, client.invoke(ask)]
    last = op("watch", max(revision for revision, *_ in history[3].value))
    history += [last, client.invoke(last)]
    return [msgspec.structs.replace(one, index=place) for place, one in enumerate(history)]


@pytest.mark.parametrize(
    ("resume", "told", "verdict"),
    [
        (Resume.REVISION, [[2, 2], [3, 3]], Verdict.VALID),
        (Resume.BOOKMARK, [[2, 2], [3, 3], [3]], Verdict.VALID),
        (Resume.NOW, [[3, 3]], Verdict.INVALID),
    ],
)
def test_who_goes_on_from_now_loses_what_was_written_meanwhile(
    resume: Resume, told: Answer, verdict: Verdict
) -> None:
    history = reconnected(resume)
    assert history[-1].value == told
    assert judge(history).verdict is verdict


def test_keys_of_the_store_are_told_apart_by_their_prefix() -> None:
    store = WatchedStore()
    client = WatchClient(store)
    client.invoke(op("write", [1, 2]))
    client.invoke(msgspec.structs.replace(op("write", 3), key="k1"))
    assert client.invoke(op("watch", 0)).value == [[1, 1], [1, 2]]
    assert store.values == {"k/0": 1, "k/1": 2, "k1/0": 3}
    assert set(store.calls) == WATCH.needs
    with pytest.raises(ValueError, match="unknown operation 'read'"):
        client.invoke(op("read", None))
