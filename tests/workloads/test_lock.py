"""The lock workload: who gets the lock, what a lost lock does with and without fencing."""

from typing import Any

import msgspec
import pytest
from tests.workloads.stores import MemoryStore

from labrys.checkers.checker import Evidence
from labrys.checkers.history import History
from labrys.checkers.op import Op, OpType
from labrys.checkers.verdict import Verdict
from labrys.workloads.builtin.lock import LOCK, PATIENCE, LockClient, LockOptions
from labrys.workloads.client import DefiniteError, IndefiniteError

READ = Op(type=OpType.INVOKE, process=1, f="read", key="k")


def add(element: int) -> Op:
    return Op(type=OpType.INVOKE, process=1, f="add", key="k", value=element)


def code(client: LockClient, op: Op) -> str:
    with pytest.raises(DefiniteError) as caught:
        client.invoke(op)
    return caught.value.code


class Stores(MemoryStore):
    """Does something when a certain operation is asked for the nth time, before it is done."""

    def __init__(self, operation: str, nth: int, what: Any) -> None:
        super().__init__()
        self._when = (operation, nth)
        self._what = what

    def _may(self, operation: str) -> None:
        super()._may(operation)
        if (operation, self.calls.count(operation)) == self._when:
            self._what()


def test_elements_are_added_one_lock_after_the_other() -> None:
    store = MemoryStore()
    one, other = LockClient(store), LockClient(store)
    assert one.invoke(READ).value == []
    one.invoke(add(1))
    other.invoke(add(2))
    assert one.invoke(READ).value == [1, 2]
    assert store.values == {"k": 4, "k.contents": [3, [1, 2]]}, "two tokens, 1 and 3, and free"


def test_a_lock_that_is_held_is_not_to_be_had_until_patience_ends() -> None:
    store = MemoryStore()
    store.values["k"] = 7
    client = LockClient(store)
    assert [code(client, add(1)) for _ in range(PATIENCE - 1)] == ["held"] * (PATIENCE - 1)
    client.invoke(add(1))
    assert store.values == {"k": 10, "k.contents": [9, [1]]}


def test_patience_begins_anew_with_each_holder() -> None:
    store = MemoryStore()
    client = LockClient(store)
    for token in range(1, 4 * PATIENCE, 2):
        store.values["k"] = token
        assert code(client, add(1)) == "held"
    for name in 2 * PATIENCE * ("x", "y"):  # and with each lock
        store.values[name] = 7
        assert code(client, msgspec.structs.replace(add(1), key=name)) == "held"


def test_who_lost_the_lock_and_writes_late_is_fenced_off() -> None:
    history, elements = overtaken(fencing=True)
    assert elements == [1]
    assert judge(history) is Verdict.VALID


def test_without_fencing_a_late_write_loses_what_others_added() -> None:
    history, elements = overtaken(fencing=False)
    assert elements == [2]
    assert judge(history) is Verdict.INVALID


def overtaken(*, fencing: bool) -> tuple[list[Op], Any]:
    """Return a history in which a second client takes the lock before the first one writes."""
    history: list[Op] = []

    def perform(client: LockClient, op: Op, process: int) -> None:
        op = msgspec.structs.replace(op, process=process)
        record(history, op)
        try:
            record(history, client.invoke(op))
        except DefiniteError as error:
            record(history, msgspec.structs.replace(op, type=OpType.FAIL, error=error.code))

    def overtake() -> None:
        for _ in range(PATIENCE):
            perform(clients[1], add(1), 2)

    # The last cas but one of a fenced addition writes; one without fencing puts.
    store = Stores(*(("cas", 2) if fencing else ("put", 1)), overtake)

    clients = [LockClient(store, fencing=fencing) for _ in range(2)]
    perform(clients[0], add(2), 1)
    perform(clients[0], READ, 1)
    return history, history[-1].value


def record(history: list[Op], op: Op) -> None:
    history.append(msgspec.structs.replace(op, index=len(history)))


def judge(history: list[Op]) -> Verdict:
    return LOCK.checker(LockOptions()).check(History(history), Evidence()).verdict


def test_what_goes_wrong_before_the_write_is_definite_and_the_write_itself_is_not() -> None:
    def fail() -> None:
        raise IndefiniteError("timeout")

    for nth in (1, 2):  # the lock, and the set before the write
        assert code(LockClient(Stores("get", nth, fail)), add(1)) == "timeout"
    assert code(LockClient(Stores("cas", 1, fail)), add(1)) == "timeout"
    store = Stores("cas", 2, fail)
    with pytest.raises(IndefiniteError):
        LockClient(store).invoke(add(1))
    assert store.values["k"] % 2 == 1, "not released: the write may still be on its way"
    with pytest.raises(IndefiniteError):
        LockClient(Stores("put", 1, fail), fencing=False).invoke(add(1))


def test_a_lock_that_cannot_be_released_does_not_undo_the_addition() -> None:
    def fail() -> None:
        raise IndefiniteError("timeout")

    store = Stores("cas", 3, fail)
    assert LockClient(store).invoke(add(1)).type is OpType.OK
    assert store.values == {"k": 1, "k.contents": [1, [1]]}


def test_a_connection_is_not_used_again_after_a_release_has_timed_out() -> None:
    def fail() -> None:
        raise IndefiniteError("timeout")

    store = Stores("cas", 3, fail)
    client = LockClient(store)
    client.invoke(add(1))
    calls = len(store.calls)
    with pytest.raises(DefiniteError) as refused:
        client.invoke(add(2))
    assert isinstance(refused.value.__cause__, IndefiniteError), "the worker then reconnects"
    assert len(store.calls) == calls


def test_fencing_is_an_option_of_the_client() -> None:
    store = MemoryStore()
    LOCK.client_of(LockOptions(fencing=False), store).invoke(add(1))
    assert "put" in store.calls
    fenced = MemoryStore()
    LOCK.client_of(LockOptions(), fenced).invoke(add(1))
    assert "put" not in fenced.calls
    assert set(store.calls + fenced.calls) == LOCK.needs


def test_what_is_no_op_is_refused() -> None:
    with pytest.raises(ValueError, match="unknown operation 'steal'"):
        LockClient(MemoryStore()).invoke(msgspec.structs.replace(READ, f="steal"))
