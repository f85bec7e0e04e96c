"""The set workload: what is added and read, and what is found in it."""

from collections import Counter

import msgspec
import pytest
from tests.workloads.stores import MemoryStore, played

from labrys.checkers.checker import Evidence
from labrys.checkers.history import History
from labrys.checkers.op import Op, OpType
from labrys.checkers.verdict import Verdict
from labrys.workloads import generator as gen
from labrys.workloads.builtin.set import SET, SetClient, SetOptions
from labrys.workloads.client import IndefiniteError
from labrys.workloads.generator.simulate import simulate


def run(seconds: float = 20, seed: int = 0, lost: float = 0.05) -> list[Op]:
    source = gen.stagger(1 / 200, SET.generator(SetOptions(), 10))
    system = played(SetClient, SET.has_no_effect, seed=seed, lost=lost)
    source = gen.clients(gen.time_limit(seconds, source))
    return simulate(source, clients=10, system=system, seed=seed)


def judge(history: list[Op], options: SetOptions | None = None) -> Verdict:
    checker = SET.checker(options or SetOptions())
    return checker.check(History(history), Evidence()).verdict


def test_most_ops_add_and_no_element_is_added_twice_to_a_key() -> None:
    history = [op for op in run() if op.type is OpType.INVOKE]
    count = Counter(op.f for op in history)
    added = [(op.key, op.value) for op in history if op.f == "add"]
    assert 0.05 < count["read"] / count.total() < 0.15
    assert len(added) == len(set(added)) > 1000
    assert len({op.key for op in history}) > 5


def test_a_set_that_keeps_all_is_valid_though_answers_get_lost() -> None:
    history = run()
    assert any(op.type is OpType.INFO for op in history)
    assert judge(history) is Verdict.VALID


def test_an_element_that_is_in_no_later_read_is_lost() -> None:
    history = run()
    added = next(op for op in history if op.f == "add" and op.type is OpType.OK)
    for place, op in enumerate(history):
        if op.f == "read" and op.key == added.key and op.type is OpType.OK:
            rest = [value for value in op.value if value != added.value]
            history[place] = msgspec.structs.replace(op, value=rest)
    assert judge(history) is Verdict.INVALID


def test_an_element_that_one_read_misses_is_stale_unless_reads_may_lag() -> None:
    history = run()
    reads = [op for op in history if op.f == "read" and op.type is OpType.OK and op.key == "k0"]
    middle = reads[len(reads) // 2]
    history[middle.index] = msgspec.structs.replace(middle, value=reads[0].value)
    assert reads[0].value != middle.value
    assert judge(history) is Verdict.INVALID
    assert judge(history, msgspec.convert({"level": "eventual"}, SetOptions)) is Verdict.VALID


def test_without_any_read_nothing_is_known() -> None:
    history = [op for op in run() if op.f == "add"]
    history = [msgspec.structs.replace(op, index=place) for place, op in enumerate(history)]
    assert judge(history) is Verdict.UNKNOWN


def test_a_set_that_is_not_there_yet_is_empty() -> None:
    store = MemoryStore()
    client = SetClient(store)
    read = Op(type=OpType.INVOKE, process=1, f="read", key="k1")
    assert client.invoke(read).value == []
    client.invoke(Op(type=OpType.INVOKE, process=1, f="add", key="k1", value=3))
    assert client.invoke(read).value == [3]


def test_what_is_no_op_of_a_set_or_cannot_be_done_is_raised() -> None:
    op = Op(type=OpType.INVOKE, process=1, f="remove", key="k1", value=3)
    with pytest.raises(ValueError, match="set: unknown operation 'remove'"):
        SetClient(MemoryStore()).invoke(op)
    with pytest.raises(IndefiniteError):
        SetClient(MemoryStore(IndefiniteError("timeout"))).invoke(
            msgspec.structs.replace(op, f="add")
        )


def test_the_client_uses_what_the_workload_says_it_needs() -> None:
    store = MemoryStore()
    for f in ("read", "add"):
        SetClient(store).invoke(Op(type=OpType.INVOKE, process=1, f=f, value=1))
    assert set(store.calls) == SET.needs
