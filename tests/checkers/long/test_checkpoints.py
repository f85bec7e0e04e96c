"""Transactions judged from one checkpoint to the next: the verdict is that of the whole history."""

import random
from collections.abc import Callable
from typing import Any

import msgspec
import pytest
from tests.workloads.stores import MS

from labrys.checkers.checker import Evidence
from labrys.checkers.history import CHECKPOINT, History
from labrys.checkers.long import checkpoints
from labrys.checkers.long.again import ChangedKeys
from labrys.checkers.long.checkpoints import Part, judge_in_parts
from labrys.checkers.long.register import Unfit
from labrys.checkers.op import NEMESIS, Op, OpType
from labrys.checkers.transactions.checker import Transactions
from labrys.checkers.verdict import Verdict
from labrys.workloads import generator as gen
from labrys.workloads.builtin.transactions import TransactionOps, TransactionOptions, Update
from labrys.workloads.generator.checkpoints import Checkpoints
from labrys.workloads.generator.simulate import System, simulate

INVOKE, OK, INFO = OpType.INVOKE, OpType.OK, OpType.INFO
UPDATES = {"list-append": Update.APPEND, "rw-register": Update.WRITE}


def careless(rng: random.Random, flaws: float) -> System:
    """Return a database that sometimes reads an older state, or forgets a part of a transaction.

    What crashed happens at once, later or never.
    """
    states: list[dict[str, Any]] = [{}]
    late: list[list[Any]] = []

    def run(micros: list[Any], state: dict[str, Any]) -> list[Any]:
        now, seen = dict(states[-1]), dict(state)
        done = []
        for f, key, value in micros:
            if f == "r":
                done.append([f, key, seen.get(key)])
                continue
            done.append([f, key, value])
            for one in (now, seen):
                one[key] = [*(one.get(key) or []), value] if f == "append" else value
            if rng.random() < flaws:
                now[key] = states[-1].get(key)
        states.append(now)
        return done

    def system(op: Op) -> tuple[Op, int]:
        latency = rng.randrange(1, 20 * MS)
        while late and rng.random() < 0.2:
            run(late.pop(0), states[-1])
        crashes = rng.random() < 0.1
        if crashes and rng.random() < 0.7:
            if rng.random() < 0.5:
                late.append(op.value)
            return msgspec.structs.replace(op, type=INFO), latency
        state = rng.choice(states[-20:]) if rng.random() < flaws else states[-1]
        value = run(op.value, state)
        if crashes:
            return msgspec.structs.replace(op, type=INFO), latency
        return msgspec.structs.replace(op, type=OK, value=value), latency

    return system


def some_history(seed: int, data: str) -> list[Op]:
    """Return about 100 transactions with up to ten checkpoints."""
    rng = random.Random(seed)
    options = TransactionOptions(
        keys=rng.randint(1, 3), micros=3, updates_per_key=rng.randint(2, 9)
    )
    keys = tuple((number, 0) for number in range(options.keys))
    every = rng.randint(8, 40)
    ops = Checkpoints(TransactionOps(UPDATES[data], options, keys), every, every)
    source = gen.clients(gen.time_limit(1, gen.stagger(1 / 100, ops)))
    system = careless(rng, rng.choice([0.0, 0.003, 0.01]))
    return simulate(source, clients=rng.randint(1, 4), system=system, seed=seed)


@pytest.mark.nightly_cases("more")
@pytest.mark.parametrize("data", UPDATES)
@pytest.mark.parametrize("level", ["strict-serializable", "strong-snapshot-isolation"])
def test_the_parts_have_the_verdict_of_the_whole(
    data: str, level: str, share: Callable[[int], range]
) -> None:
    checker = Transactions(data, level)
    assert checker.is_divisible
    verdicts = []
    for seed in share(150):
        ops = some_history(seed, data)
        whole = checker.check(History(ops), Evidence())
        in_parts = judge_in_parts(checker, History(ops).ops, Evidence())
        assert in_parts.verdict is whole.verdict, f"seed {seed}: {in_parts} {whole}"
        if whole.verdict is Verdict.VALID:
            assert (in_parts.summary, in_parts.data) == (whole.summary, whole.data)
        verdicts.append(whole.verdict)
    assert {Verdict.VALID, Verdict.INVALID} <= set(verdicts)


@pytest.mark.nightly_cases("more")
@pytest.mark.parametrize("data", UPDATES)
def test_a_violation_is_seen_on_the_way_in_whatever_part_it_is(
    data: str, share: Callable[[int], range]
) -> None:
    checker = Transactions(data)
    found = 0
    for seed in share(100):
        ops = History(some_history(seed, data)).ops
        keys = ChangedKeys(checker)
        is_found = False
        for op in ops:
            keys.see(op)
            is_found = is_found or (op.type is OK and keys.judge() is not None)
        whole = checker.check(History(ops), Evidence())
        assert is_found is (whole.verdict is Verdict.INVALID), f"seed {seed}"
        found += is_found
    assert found > 0


def txn(process: int, asked: list[Any], seen: list[Any] | None = None) -> list[Op]:
    """Return a transaction that ran alone; without an answer it crashed."""
    end = (
        Op(INFO, process, "txn", value=asked)
        if seen is None
        else Op(OK, process, "txn", value=seen)
    )
    return [Op(INVOKE, process, "txn", value=asked), end]


def checkpoint(*keys: str) -> Op:
    return Op(INFO, NEMESIS, CHECKPOINT, value=list(keys))


def read(key: str, value: Any) -> list[Op]:
    return txn(0, [["r", key, None]], [["r", key, value]])


def written(key: str, value: int) -> list[Op]:
    return txn(0, [["w", key, value]], [["w", key, value]])


def judged(*steps: list[Op] | Op) -> Verdict:
    ops = [op for step in steps for op in (step if isinstance(step, list) else [step])]
    return judge_in_parts(Transactions("rw-register"), History(ops).ops, Evidence()).verdict


def test_a_crashed_transaction_that_was_seen_at_a_key_no_longer_used_happens_only_once() -> None:
    crashed = txn(1, [["w", "x", 5], ["w", "old", 6]])
    before = [*crashed, *read("old", 6), *written("x", 7), *read("x", 7)]
    assert judged(before, checkpoint("x"), read("x", 5)) is Verdict.INVALID
    unseen = [*crashed, *written("x", 7), *read("x", 7)]
    assert judged(unseen, checkpoint("x"), read("x", 5)) is Verdict.VALID


def test_only_what_was_read_alone_ends_a_part(monkeypatch: pytest.MonkeyPatch) -> None:
    """The mark alone proves nothing: a key that it does not name is used again."""
    first = [*written("x", 1), *written("y", 2)]
    with pytest.raises(Unfit, match="used again"):
        judged(first, read("x", 1), checkpoint("x"), read("y", 2))
    for no_read in ([], read("y", 2), written("x", 3)):
        assert judged(first, no_read, checkpoint("x"), read("y", 2)) is Verdict.VALID
    asked = Op(INVOKE, 1, "txn", value=[["r", "y", None]])
    answer = Op(OK, 1, "txn", value=[["r", "y", 2]])
    assert judged(first, asked, read("x", 1), checkpoint("x"), answer) is Verdict.VALID
    assert (
        judged(first, asked, read("x", 1), answer, checkpoint("x"), read("y", 2)) is Verdict.VALID
    )
    monkeypatch.setattr(checkpoints, "_EVENTS_MAX", 5)
    with pytest.raises(Unfit, match="too many"):
        judged(first, read("x", 1), checkpoint("x"))
    with pytest.raises(Unfit, match="not a transaction"):
        judged([Op(INVOKE, 0, "txn", value=5)])


def test_a_part_takes_along_only_what_matters() -> None:
    part = Part()
    both = [["w", "x", 1], ["w", "old", 2]]
    for op in History([*txn(0, both, both), *written("old", 3), *read("x", 1)]).ops:
        assert not part.see(op)
    assert part.see(checkpoint("x"))
    part.go_on(checkpoint("x"))
    assert [op.value for op in part.events] == [[["w", "x", 1]]] * 2 + [
        [["r", "x", None]],
        [["r", "x", 1]],
    ]
    assert part.committed == 3
