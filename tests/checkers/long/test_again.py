"""Growing histories judged again and again: a verdict on the way is that of the whole history."""

import random
from collections.abc import Callable, Sequence
from typing import Any

import pytest
from tests.checkers.counted_histories import (
    random_bookings,
    random_counter_op,
    random_ops,
    random_queue_op,
    random_set_op,
)
from tests.checkers.generate import as_history, messy, messy_of
from tests.checkers.log_histories import some_log
from tests.checkers.transaction_histories import as_txn_history, random_txns
from tests.checkers.watch_histories import some_history

from labrys.checkers.catalogue import checker_for, levels_of
from labrys.checkers.checker import Evidence, run_checker
from labrys.checkers.counting.unique_ids import UniqueIds
from labrys.checkers.history import History
from labrys.checkers.long import again
from labrys.checkers.long.again import ChangedKeys
from labrys.checkers.op import Op, OpType
from labrys.checkers.verdict import CheckResult, Verdict
from labrys.workloads.registry import WORKLOADS

INVOKE, OK, FAIL = OpType.INVOKE, OpType.OK, OpType.FAIL
OUTCOMES = ["ok", "ok", "info", "fail"]
SEEDS = 400


def random_bank_op(rng: random.Random) -> tuple[Any, ...]:
    if rng.random() < 0.4:
        return "transfer", {"from": "a", "to": "b", "amount": 3}, None, rng.choice(OUTCOMES)
    return "read", None, {"a": rng.choice([10, 7]), "b": rng.choice([10, 13])}


def random_id(rng: random.Random) -> tuple[Any, ...]:
    return "generate", None, rng.randint(1, 20)


def random_mixed_op(rng: random.Random) -> tuple[Any, ...]:
    value = rng.randint(1, 2)
    f, argument, results = rng.choice(
        [
            ("read", ["k"], [{"ok": value}, {"not-found": None}]),
            ("write", ["k", value], [{"ok": None}]),
            ("cas", ["k", value, 3 - value], [{"ok": None}, {"mismatch": 3 - value}]),
            ("add", ["k", 1], [{"ok": 2}, {"ok": 3}]),
        ]
    )
    return f, argument, rng.choice(results), "ok" if f == "read" else rng.choice(["ok", "info"])


def random_sessions(rng: random.Random) -> list[Op]:
    """Three processes, which write each value once."""
    fresh = [1, 2, 3, 4]
    running: dict[int, tuple[str, Any]] = {}
    ops = []
    for _ in range(rng.randint(4, 16)):
        process = rng.randint(0, 2)
        if process in running:
            f, value = running.pop(process)
            kind = FAIL if f == "write" and rng.random() < 0.1 else OK
            value = rng.choice([None, 1, 2, 3, 4]) if f == "read" else value
            ops.append(Op(kind, process, f, value=value))
            continue
        f, value = "read", None
        if fresh and rng.random() < 0.5:
            f, value = "write", fresh.pop()
            if rng.random() < 0.3:
                f, value = "cas", [rng.choice([None, 1, 2, 3, 4]), value]
        running[process] = f, value
        ops.append(Op(INVOKE, process, f, value=value))
    return ops


def random_fork(rng: random.Random) -> list[Op]:
    unwritten = list("xyz")

    def step(rng: random.Random) -> tuple[Any, ...]:
        if unwritten and rng.random() < 0.4:
            txn = [["w", unwritten.pop(), 1]]
            return "txn", txn, txn
        return "txn", None, [["r", key, rng.choice([None, 1])] for key in rng.sample("xyz", 2)]

    return random_ops(rng, step)


def random_sql(rng: random.Random) -> list[Op]:
    """Clients that take turns, as in the workload."""
    ops = ran(("execute", "CREATE TABLE t (n)", None))
    for process in range(1, rng.randint(3, 8)):
        f, statement, kind = "execute", "INSERT INTO t VALUES (1)", OpType(rng.choice(OUTCOMES))
        if rng.random() < 0.5:
            f, statement, kind = "query", "SELECT count(*) FROM t", OK
        answer = [[rng.randint(0, 2)]] if f == "query" else None
        ops.append(Op(INVOKE, process, f, value=statement))
        ops.append(Op(kind, process, f, value=answer))
    return ops


HISTORIES: dict[str, Callable[[random.Random], Sequence[Op]]] = {
    "register": lambda rng: as_history([one for one in messy(rng) if one.f != "cas"]).ops,
    "cas-register": lambda rng: as_history(messy(rng)).ops,
    "mixed": lambda rng: random_ops(rng, random_mixed_op),
    "set-full": lambda rng: random_ops(rng, random_set_op),
    "total-queue": lambda rng: random_ops(rng, random_queue_op),
    "counter-bounds": lambda rng: random_ops(rng, random_counter_op),
    "bank": lambda rng: random_ops(rng, random_bank_op),
    "unique-ids": lambda rng: random_ops(rng, random_id),
    "echo": lambda rng: random_ops(rng, lambda rng: ("echo", 1, rng.choice([*[1] * 9, 2]))),
    "long-fork": random_fork,
    "sessions": random_sessions,
    "sql": random_sql,
    "watch": some_history,
    "log": some_log,
    "bookings": random_bookings,
    "list-append": lambda rng: as_txn_history(random_txns(rng, "list-append")).ops,
    "rw-register": lambda rng: as_txn_history(random_txns(rng, "rw-register")).ops,
}
FAMILIES = (
    *("fifo-queue", "unordered-queue", "stack", "set", "counter", "append", "mutex"),
    *("owned-mutex", "fenced-lock", "txn", "multi-register"),
)


def random_history(model: str, rng: random.Random) -> Sequence[Op]:
    if model in FAMILIES:
        return as_history(messy_of(rng, model, distinct=rng.random() < 0.4)).ops
    return HISTORIES[model](rng)


def convicted(keys: ChangedKeys, ops: Sequence[Op]) -> bool:
    """Whether a violation is found, with a look after each event."""
    for op in ops:
        keys.see(op)
        if keys.judge() is not None:
            return True
    return False


@pytest.mark.nightly_cases("more")
@pytest.mark.parametrize("model", [*HISTORIES, *FAMILIES])
def test_what_is_convicted_on_the_way_is_invalid_at_the_end(
    model: str, share: Callable[[int], range]
) -> None:
    found = 0
    for seed in share(SEEDS):
        rng = random.Random(f"{model} {seed}")
        checker = checker_for(model, level=rng.choice([*levels_of(model), None]))
        ops = random_history(model, rng)
        while ops and ops[-1].type is INVOKE:  # it is judged when something has ended
            ops = ops[:-1]
        whole = run_checker(checker, History(ops), Evidence())
        is_found = convicted(ChangedKeys(checker), ops)
        if is_found:
            assert whole.verdict is Verdict.INVALID, f"seed {seed}: {ops}"
        elif whole.verdict is Verdict.INVALID:
            assert not any(map(checker.is_final, whole.findings)), f"seed {seed}: {ops}"
        found += is_found
    assert found > 0


def test_the_models_of_all_workloads_are_compared() -> None:
    assert {workload.model for workload in WORKLOADS.values()} <= {*HISTORIES, *FAMILIES}


def ran(*steps: tuple[str, Any, Any], key: str | None = None) -> list[Op]:
    """Return operations of one process, one after the other: (f, argument, result)."""
    return [
        Op(kind, 0, f, key=key, value=value)
        for f, asked, answered in steps
        for kind, value in ((INVOKE, asked), (OK, answered))
    ]


def test_what_a_later_operation_can_repair_ends_no_run() -> None:
    """Both are invalid if the history ends here."""
    missing = ran(("add", 1, 1), ("read", None, []))
    assert not convicted(ChangedKeys(checker_for("set-full", level="eventual")), missing)
    assert convicted(ChangedKeys(checker_for("set-full", level="linearizable")), missing)
    hidden = ran(
        ("enqueue", 1, 1), ("enqueue", 2, 2), ("dequeue", None, 2), ("dequeue", None, None)
    )
    assert not convicted(ChangedKeys(checker_for("total-queue")), hidden)
    unwritten = ran(("txn", [["r", "x", None]], [["r", "x", 7]]))
    for level, is_final in (("serializable", False), ("strict-serializable", True)):
        checker = checker_for("rw-register", level=level)
        assert convicted(ChangedKeys(checker), unwritten) is is_final


def test_a_write_that_only_its_completion_names_is_left_to_the_end() -> None:
    read = [Op(INVOKE, 1, "read"), Op(OK, 1, "read", value=5)]
    ops = [Op(INVOKE, 0, "write"), *read, Op(OK, 0, "write", value=5)]
    assert not convicted(ChangedKeys(checker_for("register")), ops)


def test_keys_that_were_not_used_for_long_are_forgotten(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(again, "_EVENTS_MAX", 6)
    keys = ChangedKeys(checker_for("unique-ids"))
    same = ("generate", None, 1)
    for key in ("a", "b", "c", "d"):
        assert not convicted(keys, ran(same, key=key))
    assert not convicted(keys, ran(same, key="a")), "its beginning is not known any more"
    assert convicted(keys, ran(same, key="d"))


def test_turns_depend_on_the_events_alone_and_few_are_judged_twice(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(again, "_TURN_EVENTS", 10)
    looks: list[int] = []

    class Counted(UniqueIds):
        def check(self, history: History, evidence: Evidence) -> CheckResult:
            looks.append(len(history.ops))
            return super().check(history, evidence)

    keys = ChangedKeys(Counted())
    for op in ran(*(("generate", None, n) for n in range(100))):
        keys.see(op)
        assert keys.judge_in_turn() is None
    assert looks == [10, 30, 90]
