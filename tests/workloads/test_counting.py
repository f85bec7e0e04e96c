"""The append, counter and unique-ids workloads: near misses, planted violations, clients."""

from collections import Counter
from typing import Any

import msgspec
import pytest
from tests.workloads.stores import MemoryStore, played

from labrys.checkers.checker import Evidence
from labrys.checkers.history import History
from labrys.checkers.op import Op, OpType
from labrys.checkers.verdict import Verdict
from labrys.workloads import generator as gen
from labrys.workloads.builtin.append import APPEND, AppendClient
from labrys.workloads.builtin.counter import COUNTER, CounterClient
from labrys.workloads.builtin.unique_ids import UNIQUE_IDS, UniqueIdsClient
from labrys.workloads.client import IndefiniteError
from labrys.workloads.generator.simulate import simulate
from labrys.workloads.workload import Workload, parse_options

ALL: list[Workload[Any]] = [APPEND, COUNTER, UNIQUE_IDS]


def run(workload: Workload[Any], *, seconds: float = 10, lost: float = 0.05) -> list[Op]:
    source = workload.generator(parse_options(workload, {}, concurrency=10), 10)
    source = gen.clients(gen.time_limit(seconds, gen.stagger(1 / 200, source)))
    system = played(workload.client, workload.has_no_effect, lost=lost)
    return simulate(source, clients=10, system=system)


def judge(workload: Workload[Any], history: list[Op]) -> Verdict:
    checker = workload.checker(workload.options())
    return checker.check(History(history), Evidence()).verdict


@pytest.mark.parametrize("workload", ALL, ids=lambda workload: workload.name)
def test_a_correct_store_is_valid_though_answers_get_lost(workload: Workload[Any]) -> None:
    history = run(workload)
    assert any(op.type is OpType.INFO for op in history)
    assert judge(workload, history) is Verdict.VALID


@pytest.mark.parametrize("workload", [APPEND, COUNTER], ids=lambda workload: workload.name)
def test_two_in_five_ops_read(workload: Workload[Any]) -> None:
    count = Counter(op.f for op in run(workload) if op.type is OpType.INVOKE)
    assert 0.33 < count["read"] / count.total() < 0.47


@pytest.mark.parametrize("workload", [APPEND, COUNTER], ids=lambda workload: workload.name)
def test_one_stale_read_is_seen(workload: Workload[Any]) -> None:
    history = run(workload)
    reads = [op for op in history if op.f == "read" and op.type is OpType.OK and op.key == "k0"]
    early, late = reads[len(reads) // 2], reads[-1]
    assert early.value != late.value
    history[late.index] = msgspec.structs.replace(late, value=early.value)
    assert judge(workload, history) is Verdict.INVALID


def test_no_value_is_appended_twice_to_a_key() -> None:
    invoked = [op for op in run(APPEND) if op.type is OpType.INVOKE and op.f == "append"]
    assert len({(op.key, op.value) for op in invoked}) == len(invoked) > 500


class Twice(MemoryStore):
    """Adds the third time twice, as if it had been sent again."""

    def add(self, key: str, delta: int) -> int:
        total = super().add(key, delta)
        return super().add(key, delta) if self.calls.count("add") == 3 else total


def test_an_addition_that_happens_twice_is_seen_and_one_that_is_unknown_is_not() -> None:
    source = gen.clients(gen.limit(60, COUNTER.generator(COUNTER.options(), 5)))
    for store, verdict in ((Twice(), Verdict.INVALID), (MemoryStore(), Verdict.VALID)):
        system = played(CounterClient, COUNTER.has_no_effect, store=store)
        assert judge(COUNTER, simulate(source, clients=5, system=system)) is verdict


def test_an_id_that_two_clients_got_is_seen() -> None:
    history = run(UNIQUE_IDS)
    given = [op for op in history if op.type is OpType.OK]
    history[given[9].index] = msgspec.structs.replace(given[9], value=given[4].value)
    assert judge(UNIQUE_IDS, history) is Verdict.INVALID


def test_every_worker_takes_an_id_at_the_end() -> None:
    source = gen.clients(UNIQUE_IDS.final_generator(UNIQUE_IDS.options(), 10, []))
    final = [op for op in simulate(source, clients=10) if op.type is OpType.OK]
    assert [op.f for op in final] == ["generate"] * 10
    assert {op.process for op in final} == set(range(10))


@pytest.mark.parametrize("workload", ALL, ids=lambda workload: workload.name)
def test_clients_use_what_the_workload_needs_and_refuse_other_ops(
    workload: Workload[Any],
) -> None:
    store = MemoryStore()
    client = workload.client(store)
    for f in sorted(workload.writes | workload.reads):
        client.invoke(Op(type=OpType.INVOKE, process=1, f=f, value=1))
    assert set(store.calls) == workload.needs
    with pytest.raises(ValueError, match="unknown operation 'push'"):
        client.invoke(Op(type=OpType.INVOKE, process=1, f="push", value=1))


@pytest.mark.parametrize("workload", ALL, ids=lambda workload: workload.name)
def test_what_the_store_raises_passes_through(workload: Workload[Any]) -> None:
    client = workload.client(MemoryStore(IndefiniteError("timeout")))
    with pytest.raises(IndefiniteError):
        client.invoke(Op(type=OpType.INVOKE, process=1, f=min(workload.writes), value=1))


def test_lists_and_counters_that_are_not_there_yet_are_empty() -> None:
    read = Op(type=OpType.INVOKE, process=1, f="read", key="k1")
    assert AppendClient(MemoryStore()).invoke(read).value == []
    assert CounterClient(MemoryStore()).invoke(read).value == 0


def test_an_id_is_what_the_counter_then_says() -> None:
    client = UniqueIdsClient(MemoryStore())
    op = Op(type=OpType.INVOKE, process=1, f="generate")
    assert [client.invoke(op).value for _ in range(3)] == [1, 2, 3]
