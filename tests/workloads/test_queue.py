"""The queue workload: what goes in comes out once, and the queues are drained at the end."""

from collections import Counter
from itertools import pairwise
from typing import Any

import msgspec
import pytest
from tests.workloads.stores import MemoryStore, whole_run

from labrys.checkers.checker import Evidence
from labrys.checkers.history import History
from labrys.checkers.op import Op, OpType
from labrys.checkers.verdict import Verdict
from labrys.workloads.builtin.queue import QUEUE, QueueClient, QueueOptions, drain
from labrys.workloads.client import DefiniteError, IndefiniteError
from labrys.workloads.generator.simulate import simulate

TAKE = Op(type=OpType.INVOKE, process=1, f="dequeue", key="k")


def put(value: int) -> Op:
    return Op(type=OpType.INVOKE, process=1, f="enqueue", key="k", value=value)


def run(store: MemoryStore | None = None, *, drained: bool = True) -> list[Op]:
    return whole_run(QUEUE, store=store, has_end=drained)


def judge(history: list[Op]) -> Verdict:
    return QUEUE.checker(QueueOptions()).check(History(history), Evidence()).verdict


def test_half_of_the_ops_put_in_and_no_value_twice() -> None:
    invoked = [op for op in run(drained=False) if op.type is OpType.INVOKE]
    values = [(op.key, op.value) for op in invoked if op.f == "enqueue"]
    assert 0.42 < len(values) / len(invoked) < 0.58
    assert len(set(values)) == len(values)


def test_a_drained_queue_is_valid_though_answers_get_lost_and_one_that_is_not_is_unknown() -> None:
    history = run()
    assert any(op.type is OpType.INFO for op in history)
    assert judge(history) is Verdict.VALID
    assert judge(run(drained=False)) is Verdict.UNKNOWN


def test_every_queue_is_empty_after_the_drain() -> None:
    store = MemoryStore()
    run(store)
    assert len(store.values) > 4
    assert set(map(tuple, store.values.values())) == {()}


@pytest.mark.parametrize(("outcome", "pause_ns"), [(OpType.OK, 0), (OpType.FAIL, 20_000_000)])
def test_the_drain_of_an_old_queue_pauses_only_after_a_failure(outcome, pause_ns) -> None:
    recorded = [msgspec.structs.replace(put(1), key=f"k{number}") for number in range(100)]
    left = Counter({"k0": 50})

    def store(op: Op) -> tuple[Op, int]:
        left[op.key] -= 1
        if left[op.key] < 0:
            return msgspec.structs.replace(op, type=OpType.OK), 0
        return msgspec.structs.replace(op, type=outcome, value=left[op.key]), 0

    ops = simulate(drain(QueueOptions(), 2, recorded), clients=2, system=store)
    times_ns = [op.time for op in ops if op.key == "k0" and op.type is OpType.INVOKE]
    assert [later - earlier for earlier, later in pairwise(times_ns)] == [pause_ns] * 50


class Careless(MemoryStore):
    """Takes two values out at the tenth cas, or none."""

    def __init__(self, taken: int) -> None:
        super().__init__()
        self._taken = taken

    def cas(self, key: str, expect: Any, value: Any) -> None:
        super().cas(key, expect, value)
        if self.calls.count("cas") == 10:
            self.values[key] = expect[self._taken :]


@pytest.mark.parametrize("taken", [0, 2])
def test_a_value_that_comes_out_twice_or_never_is_seen(taken: int) -> None:
    # The tenth that is taken has to have another one behind it.
    store = Careless(taken)
    client = QueueClient(store)
    history: list[Op] = []
    for op in [*map(put, range(20)), *[TAKE] * 22]:
        history += [op, client.invoke(op)]
    history = [msgspec.structs.replace(op, index=place) for place, op in enumerate(history)]
    assert judge(history) is Verdict.INVALID
    outcomes = Counter(op.value for op in history if op.f == "dequeue" and op.type is OpType.OK)
    assert outcomes[9] == (2 if taken == 0 else 1)


def test_values_come_out_in_order_and_then_none() -> None:
    client = QueueClient(MemoryStore())
    assert client.invoke(TAKE).value is None
    for value in (1, 2):
        client.invoke(put(value))
    assert [client.invoke(TAKE).value for _ in range(3)] == [1, 2, None]


def test_who_is_beaten_to_it_has_taken_nothing() -> None:
    class Overtaken(MemoryStore):
        def cas(self, key: str, expect: Any, value: Any) -> None:
            self.values[key] = [*self.values[key], 9]
            super().cas(key, expect, value)

    store = Overtaken()
    client = QueueClient(store)
    client.invoke(put(1))
    with pytest.raises(DefiniteError, match="mismatch"):
        client.invoke(TAKE)
    assert store.values["k"] == [1, 9]


def test_a_look_that_fails_is_definite_and_a_cas_that_may_have_been_done_is_not() -> None:
    class Silent(MemoryStore):
        def __init__(self, silent: str) -> None:
            super().__init__()
            self.values["k"] = [1]
            self._silent = silent

        def _may(self, operation: str) -> None:
            super()._may(operation)
            if operation == self._silent:
                raise IndefiniteError("timeout")

    with pytest.raises(DefiniteError, match="before the cas"):
        QueueClient(Silent("get")).invoke(TAKE)
    with pytest.raises(IndefiniteError):
        QueueClient(Silent("cas")).invoke(TAKE)


def test_the_client_uses_what_the_workload_needs_and_refuses_other_ops() -> None:
    store = MemoryStore()
    client = QueueClient(store)
    client.invoke(put(1))
    client.invoke(TAKE)
    assert set(store.calls) == QUEUE.needs
    with pytest.raises(ValueError, match="unknown operation 'peek'"):
        client.invoke(msgspec.structs.replace(TAKE, f="peek"))
