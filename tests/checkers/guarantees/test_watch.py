"""The watch checker: a planted violation of each promise, near misses, and an obvious oracle."""

import random
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from itertools import product
from typing import Any

import msgspec
import pytest
from tests.checkers.watch_histories import some_history
from tests.checkers.written import judged, ran

from labrys.checkers.guarantees.watch import BROKEN
from labrys.checkers.history import FINAL, PHASE, History, Operation
from labrys.checkers.op import NEMESIS, Op, OpType
from labrys.checkers.verdict import Verdict

VALID, INVALID, UNKNOWN = Verdict.VALID, Verdict.INVALID, Verdict.UNKNOWN


def write(value: Any, outcome: str = "ok") -> tuple[Any, ...]:
    return "write", value, value, outcome


def watch(after: int, *changes: list[Any]) -> tuple[Any, ...]:
    return "watch", after, list(changes)


A, B, C = write(1), write(2), write(3)
ALL = watch(0, [5, 1], [6, 2], [7, 3])


@pytest.mark.parametrize(
    ("steps", "kind"),
    [
        # Each violation, and what is nearly the same but right.
        ([A, B, C, ALL, watch(0, [5, 1], [7, 3], [6, 2])], "not-ordered"),
        ([A, B, C, ALL, watch(0, [5, 1], [6, 2]), watch(6, [7, 3])], None),
        ([A, B, C, ALL, watch(6, [6, 2], [7, 3])], "not-unique"),
        ([A, B, C, ALL, watch(0, [5, 1], [5, 1], [6, 2])], "not-unique"),
        ([A, B, C, ALL, watch(0, [5, 1], [6, 2], [5, 1])], "not-unique"),
        ([A, B, watch(0, [5, 1], [6, 2], [8, 1])], "not-unique"),
        ([A, B, C, ALL, watch(5, [6, 2], [7, 3]), watch(5, [6, 2])], None),
        ([write([1, 2]), watch(0, [5, 1]), watch(5, [5, 2])], "not-atomic"),
        ([write([1, 2]), watch(0, [5, 1], [6, 2])], "not-atomic"),
        ([write([1, 2]), watch(0, [5, 2], [5, 1])], None),
        ([A, B, C, ALL, watch(0, [5, 1], [7, 3])], "not-reliable"),
        ([A, B, C, ALL, watch(0, [5, 1])], None),
        ([A, B, C, ALL, watch(5, [7, 3])], "not-resumable"),
        ([A, B, C, ALL, watch(6, [7, 3]), watch(7)], None),
        ([A, B, C, ALL, watch(0, [5, 1], [6])], "not-bookmarkable"),
        ([A, B, C, ALL, watch(0, [6], [5, 1], [6, 2])], "not-bookmarkable"),
        ([A, B, C, watch(0, [6]), watch(6, [5, 1], [6, 2], [7, 3])], "not-bookmarkable"),
        ([A, B, C, ALL, watch(0, [5, 1], [5], [6, 2]), watch(7, [9])], None),
        ([A, write(2), C, watch(0, [5, 1], [7, 3])], "lost"),
        ([A, write(2, "info"), C, watch(0, [5, 1], [7, 3])], None),
        ([A, watch(0, [5, 1]), B, C, watch(5, [7, 3])], "lost"),
        ([A, watch(0, [5, 1], [6, 4])], "unexpected"),
        ([A, write(2, "fail"), watch(0, [5, 1], [6, 2])], "unexpected"),
        ([A, watch(0, [5, 1], [6, 2]), B], "unexpected"),
        ([A, write(2, "info"), watch(0, [5, 1], [6, 2])], None),
        ([A, B, watch(0, [5, 1], [6, 2]), watch(0, [5, 2], [6, 1])], "disagreed"),
        ([A, B, watch(0, [5, 1], [5, 2])], "disagreed"),
        ([A, B, watch(0, [5, 2], [6, 1])], "against-real-time"),
        ([write(1, "info"), watch(0, [6, 1]), B, watch(0, [5, 2], [6, 1])], "against-real-time"),
        ([write(1, "info"), B, watch(0, [5, 2], [6, 1])], None),
    ],
)
def test_broken_promises_have_a_name(steps: Any, kind: str | None) -> None:
    result = judged(ran(*steps), "watch")
    told = {finding.data["anomaly"] for finding in result.findings}
    if kind is None:
        assert (result.verdict, told) == (VALID, set()), result
        return
    assert result.verdict is INVALID
    assert kind in told, result
    assert f"1 {kind}" in result.summary or f"2 {kind}" in result.summary
    assert all(finding.data["proof"] for finding in result.findings)
    held = {promise for promise, broken in BROKEN.items() if broken not in told}
    assert set(result.data["held"]) == held


def test_a_gap_is_told_with_who_knew_better() -> None:
    (finding,) = judged(ran(A, B, C, ALL, watch(5, [7, 3])), "watch").findings
    assert finding.message == (
        "Not resumable: process 28 asked for changes after revision 5 and received revision 7 "
        "next, but not 2 (revision 6), at 0.009 s.\nsee ops 2, 6, 8"
    )
    assert finding.ops == (2, 6, 8)
    assert [(fact["event"], fact["says"]) for fact in finding.data["proof"]] == [
        (2, "began to write 2"),
        (3, "the write was acknowledged"),
        (7, "received 2 (revision 6)"),
        (8, "asked for changes after revision 5"),
        (9, "received revision 7 next, but not 2 (revision 6)"),
    ]


@pytest.mark.parametrize(
    ("steps", "words"),
    [
        ([A, B], "2 acknowledged writes may be in revisions that no watcher covered"),
        ([A, watch(0)], "1 acknowledged writes may be in revisions that no watcher covered"),
        ([A, ("watch", 0, None, "fail")], "that no watcher covered"),
        ([A, B, watch(5, [6, 2])], "1 acknowledged writes may be in"),  # as revision 5
        (
            [A, watch(0, [5, 1]), B],
            "1 acknowledged writes may be in revisions that no watcher covered",
        ),
        ([watch(0), watch(0, [7])], "inconclusive: no watcher received any change"),
        ([write(1, "info"), watch(0, [5, 1])], "inconclusive: no write succeeded"),
        ([A, write(1), watch(0, [5, 1])], "1 is written twice (by op 0 and op 2)"),
    ],
)
def test_what_nobody_followed_to_the_end_is_unknown(steps: Any, words: str) -> None:
    result = judged(ran(*steps), "watch")
    assert result.verdict is UNKNOWN
    assert words in result.summary
    assert result.hint


def test_a_watcher_that_does_not_catch_up_after_recovery_leaves_the_run_unknown() -> None:
    def run(*last: tuple[Any, ...]) -> list[Op]:
        ops = ran(A, (*ALL[:2], [[5, 1]]), B, watch(5, [6, 2]), *last)
        mine = [msgspec.structs.replace(op, process=99) for op in ops[8:]]
        mark = Op(OpType.INFO, NEMESIS, PHASE, value=FINAL, time=ops[8].time)
        return [*ops[:8], mark, *mine]

    caught_up = run(C, watch(0, [5, 1], [6, 2], [7, 3]))
    assert judged(caught_up, "watch").verdict is VALID
    other = [
        Op(OpType.INVOKE, 5, "watch", value=6, time=10**9),
        Op(OpType.OK, 5, "watch", value=[[7, 3]], time=10**9),
    ]
    result = judged([*run(C, watch(0, [5, 1], [6, 2])), *other], "watch")
    assert result.verdict is UNKNOWN
    assert "process 99 did not receive its own write of 3 (op 9)" in result.summary


@pytest.mark.parametrize(
    ("step", "message"),
    [
        (("watch", None, []), "op 0: watch needs the last known revision"),
        (("watch", 0, [5]), "op 0: watch needs [[revision, value], ...]"),
        (("watch", 0, [["x", 5]]), "op 0: watch needs [[revision, value], ...]"),
        (("write", [], []), "op 0: write needs a value, or several"),
        (("read", 0, 5), "op 0: 'read' is not one of write, watch"),
    ],
)
def test_what_is_no_watch_is_named(step: Any, message: str) -> None:
    result = judged(ran(step), "watch")
    assert result.verdict is Verdict.ERROR
    assert message in result.summary


# --- The oracle -----------------------------------------------------------------------------------


def is_possible(history: History) -> bool:
    """Whether some order of the writes explains every answer: all of them are tried."""
    writes = [o for o in history.operations if o.f == "write" and not o.is_fail]
    watches = [o for o in history.operations if o.f == "watch" and o.is_ok]
    told = {entry[0] for each in watches for entry in each.value}
    marks = sorted({0, *told, *(each.invoke.value for each in watches)})
    ends = zip(marks, [*marks[1:], marks[-1] + 10], strict=True)
    between = [
        low + (high - low) * n / (len(writes) + 1)
        for low, high in ends
        for n in range(1, len(writes) + 1)
    ]
    places: list[list[float | None]] = []
    for one in writes:
        at = {e[0] for each in watches for e in each.value if e[1:] and e[1] in values(one)}
        if at:
            places.append([*at])
        else:  # one of unknown outcome that nobody was told of need not have happened
            places.append([*between] if one.is_ok else [None])
    for chosen in product(*places):
        order = {place: one for place, one in zip(chosen, writes, strict=True) if place is not None}
        if len(order) == sum(place is not None for place in chosen) and explains(order, watches):
            return True
    return False


def values(write: Operation) -> list[Any]:
    value = write.invoke.value
    return value if isinstance(value, list) else [value]


def explains(order: Mapping[float, Operation], watches: Sequence[Operation]) -> bool:
    """Whether writes in this order can have happened when they did, and been told as they were."""
    for each in watches:
        after, answer = each.invoke.value, each.value
        end = max([after, *(entry[0] for entry in answer)])
        due = [[r, v] for r in sorted(order) if after < r <= end for v in sorted(values(order[r]))]
        if due != [entry for entry in sorted_within(answer) if len(entry) == 2]:
            return False
        for place, entry in enumerate(answer):
            told, rest = answer[:place], answer[place + 1 :]
            if len(entry) == 1 and (
                any(one not in told for one in due if one[0] <= entry[0])
                or {one[0] for one in told if one[1:]} & {one[0] for one in rest if one[1:]}
            ):
                return False
    now = -1
    for revision in sorted(order):
        one = order[revision]
        who = [w for w in watches if any(e[0] == revision and e[1:] for e in w.value)]
        now = max(now, one.call)
        if now > min(o.ret for o in (one, *who, FOREVER) if o.ret is not None):
            return False
    return True


FOREVER = Operation(Op(OpType.INVOKE, 0, "x"), Op(OpType.OK, 0, "x", index=10**9))


def sorted_within(answer: Sequence[list[Any]]) -> Iterator[list[Any]]:
    """Yield an answer with the values of one revision in order: they happened at once."""
    rest = list(answer)
    while rest:
        same = [rest.pop(0)]
        while rest and rest[0][0] == same[0][0] and len(rest[0]) == len(same[0]) == 2:
            same.append(rest.pop(0))
        yield from sorted(same)


def test_verdicts_are_those_of_trying_every_order() -> None:
    seen: Counter[bool] = Counter()
    for seed in range(1_500):
        ops = some_history(random.Random(seed))
        expected = is_possible(History(ops))
        result = judged(ops, "watch")
        assert (result.verdict is not INVALID) is expected, (seed, result, ops)
        seen[expected] += 1
    assert min(seen.values()) > 300, seen


def test_ten_watchers_of_a_long_history() -> None:
    """Each follows 5,000 writes; one of them misses every tenth."""
    count = 5_000
    steps: list[tuple[Any, ...]] = [write(value) for value in range(1, count + 1)]
    for watcher in range(10):
        for after in range(0, count, 50):
            told = range(after + 1, after + 51)
            answer = [[n, n] for n in told if watcher != 9 or n % 10 != 5]
            steps.append(("watch", after, answer))
    result = judged(ran(*steps), "watch")
    assert result.summary.startswith("100 not-reliable; 5000 changes")
    assert result.data["held"] == [name for name in BROKEN if name != "reliable"]
