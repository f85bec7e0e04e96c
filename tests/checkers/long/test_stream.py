"""Registers judged event by event: the verdict on every prefix is that of a whole history."""

import random
from collections import Counter

import pytest
from tests.checkers.distinct_histories import distinct_register
from tests.checkers.generate import as_history

from labrys.checkers.history import History, HistoryError
from labrys.checkers.linearizability.distinct import register
from labrys.checkers.linearizability.distinct.outcome import Linearizable, NotApplicable
from labrys.checkers.long.register import Unfit, Violated
from labrys.checkers.long.stream import Stream
from labrys.checkers.models.registers import CasRegister, Kv
from labrys.checkers.op import Op, OpType

INVOKE, OK, FAIL, INFO = OpType.INVOKE, OpType.OK, OpType.FAIL, OpType.INFO


def with_outcomes(rng: random.Random, history: History) -> list[Op]:
    """Say of most operations that never returned that their outcome is unknown, some time later."""
    events = list(history.ops)
    for operation in history.operations:
        if operation.completion is None and rng.random() < 0.8:
            begun = events.index(operation.invoke)
            info = Op(INFO, operation.invoke.process, operation.f, value=operation.invoke.value)
            events.insert(rng.randint(begun + 1, len(events)), info)
    return [Op(op.type, op.process, op.f, n, value=op.value) for n, op in enumerate(events)]


def place_of_violation(ops: list[Op], tidy: float, rng: random.Random) -> int | None:
    """Return the index of the event that is one too many, forgetting as often as `tidy` says."""
    stream = Stream(CasRegister.functions, resting_max=len(ops) % 2)
    for op in ops:
        try:
            stream.see(op)
        except Violated as violated:
            named = violated.ops
        else:
            named = None
        if named is not None:
            assert set(named) <= set(range(op.index + 1))
            return op.index
        if rng.random() < tidy:
            for one in stream._registers.values():
                one.sweep()
            stream.tidy()
            stream.tidy()
    return None


def is_valid(ops: list[Op]) -> bool:
    outcome = register.check(History(ops).operations)
    assert not isinstance(outcome, NotApplicable)
    return isinstance(outcome, Linearizable)


@pytest.mark.parametrize("tidy", [0.0, 0.5, 1.0])
def test_it_convicts_at_the_first_event_that_no_order_explains(
    tidy: float, histories: range
) -> None:
    verdicts: Counter[bool] = Counter()
    for seed in histories:
        rng = random.Random(f"live {seed}")
        ops = with_outcomes(rng, as_history(distinct_register(rng)))
        place = place_of_violation(ops, tidy, rng)
        verdicts[place is None] += 1
        if place is None:
            assert is_valid(ops), f"seed {seed}: {ops}"
        else:
            assert not is_valid(ops[: place + 1]), f"seed {seed}: {ops}"
            assert is_valid(ops[:place]), f"seed {seed}: {ops}"
    assert min(verdicts.values()) > len(histories) // 10


def seen(*events: tuple[OpType, int, str, object]) -> Stream:
    stream = Stream(CasRegister.functions)
    for kind, process, f, value in events:
        stream.see(Op(kind, process, f, value=value))
    return stream


def test_a_value_may_come_again_once_it_cannot_be_read_any_more() -> None:
    writes = [(kind, 0, "write", value) for value in (1, 2, 1, 2) for kind in (INVOKE, OK)]
    assert seen(*writes).operations == 4
    with pytest.raises(Violated, match="2 had been replaced"):
        seen(*writes, (INVOKE, 0, "write", 3), (OK, 0, "write", 3), (INVOKE, 1, "read", None),
             (OK, 1, "read", 2))  # fmt: skip
    with pytest.raises(Unfit, match="1 is written twice"):
        seen((INVOKE, 0, "write", 1), (INVOKE, 1, "write", 1))


def test_a_write_that_failed_must_not_be_read() -> None:
    with pytest.raises(Violated, match="1 was found, but its write failed"):
        seen(
            (INVOKE, 0, "write", 1),
            (INVOKE, 1, "read", None),
            (OK, 1, "read", 1),
            (FAIL, 0, "write", 1),
        )


def test_what_cannot_be_judged_one_by_one_is_no_verdict() -> None:
    for events in (
        [(INVOKE, 0, "append", "a")],
        [(INVOKE, 0, "write", None)],
        [(INVOKE, 0, "write", [1, 2])],
        [(INVOKE, 0, "write", 1), (OK, 0, "write", 2)],
    ):
        with pytest.raises(Unfit):
            seen(*events)
    with pytest.raises(HistoryError, match="is in flight"):
        seen((INVOKE, 0, "read", None), (INVOKE, 0, "read", None))
    with pytest.raises(HistoryError, match="did not invoke"):
        seen((OK, 0, "read", 1))


def test_a_delete_that_answers_false_is_left_to_those_who_refuse_it() -> None:
    stream = Stream(Kv.functions)
    for op in (Op(INVOKE, 0, "put", value=1), Op(OK, 0, "put"), Op(INVOKE, 0, "delete")):
        stream.see(op)
    with pytest.raises(Unfit, match="op 3 ended ok with false"):
        stream.see(Op(OK, 0, "delete", value=False))


def test_a_crashed_write_that_was_read_is_forgotten_with_its_value() -> None:
    read = [(INVOKE, 1, "read", None), (OK, 1, "read", 1)]
    stream = seen((INVOKE, 0, "write", 1), (INFO, 0, "write", 1), *read)
    for kind in (INVOKE, OK):
        stream.see(Op(kind, 1, "write", value=2))
    for _ in range(2):
        stream.tidy()
    stream.see(Op(INVOKE, 1, "read"))
    with pytest.raises(Violated, match="1 was never written, or had been replaced"):
        stream.see(Op(OK, 1, "read", value=1))


def test_a_crashed_write_that_was_read_late_replaced_what_was_there_at_first() -> None:
    """Its call was forgotten, but not that it came after the value before all events."""
    stream = seen(
        *[(INVOKE, 2, "write", 1), (INVOKE, 0, "cas", [None, 2]), (INVOKE, 1, "read", None)],
        *[(INFO, 2, "write", 1), (OK, 0, "cas", [None, 2])],
    )
    stream._registers[None].sweep()
    stream.see(Op(OK, 1, "read", value=1))
    for _ in range(2):
        stream.tidy()
    stream.see(Op(INVOKE, 3, "cas", value=[2, 5]))
    with pytest.raises(Violated):
        stream.see(Op(OK, 3, "cas", value=[2, 5]))


def test_it_keeps_nothing_of_what_is_over() -> None:
    stream = Stream(CasRegister.functions)
    for n in range(2_000):
        for kind in (INVOKE, OK):
            stream.see(Op(kind, 0, "write", key=str(n % 3), value=n))
        if n % 100 == 0:
            stream.see(Op(INVOKE, n, "write", key="0", value=10_000 + n))
            stream.see(Op(INFO, n, "write", key="0", value=10_000 + n))
    stream.tidy()
    stream.tidy()
    assert (stream.operations, stream.keys, len(stream._registers)) == (2_020, 3, 0)
    held = [len(rest.states) + len(rest.writes) for rest in stream._resting.values()]
    assert sorted(held) == [1, 1, 21]


def test_old_keys_of_a_run_are_shelved_and_not_mistaken_for_new_ones() -> None:
    ops = [
        Op(kind, 0, "write", key=f"k{number}", value=7)
        for number in [*range(10), 9, 5, 0]
        for kind in (INVOKE, OK)
    ]
    stream = Stream(CasRegister.functions, resting_max=5)
    for op in ops[:20]:
        stream.see(op)
    stream.tidy()
    stream.tidy()
    assert stream.keys == 10
    with pytest.raises(Unfit, match="written twice"):
        stream.see(ops[20])
    with pytest.raises(Unfit, match="written twice"):
        stream.see(Op(INVOKE, 1, "write", key="k0", value=7))
