"""The workloads of transactions: list-append, rw-register and bank."""

from collections import Counter
from itertools import pairwise
from types import SimpleNamespace
from typing import Any

import msgspec
import pytest
from tests.workloads.stores import MemoryStore, played

from labrys.checkers.checker import Evidence
from labrys.checkers.history import CHECKPOINT, History
from labrys.checkers.op import Op, OpType
from labrys.checkers.verdict import CheckResult, Verdict
from labrys.workloads import generator as gen
from labrys.workloads.builtin import transactions
from labrys.workloads.builtin.bank import ACCOUNTS, BALANCE, BANK, BankClient
from labrys.workloads.builtin.transactions import (
    FINAL_TXN_KEYS,
    LIST_APPEND,
    RW_REGISTER,
    TransactionClient,
    TransactionOptions,
)
from labrys.workloads.client import DefiniteError, IndefiniteError
from labrys.workloads.generator import checkpoints
from labrys.workloads.generator.simulate import simulate
from labrys.workloads.workload import Workload, parse_options

BOTH = [LIST_APPEND, RW_REGISTER]
ALL: list[Workload[Any]] = [*BOTH, BANK]


def run(
    workload: Workload[Any],
    options: dict[str, Any] | None = None,
    *,
    seconds: float = 10,
    lost: float = 0.05,
    store: MemoryStore | None = None,
) -> list[Op]:
    source = workload.generator(parse_options(workload, options or {}, concurrency=10), 10)
    source = gen.clients(gen.time_limit(seconds, gen.stagger(1 / 200, source)))
    system = played(workload.client, workload.has_no_effect, lost=lost, store=store)
    return simulate(source, clients=10, system=system)


def judge(
    workload: Workload[Any], history: list[Op], options: dict[str, Any] | None = None
) -> CheckResult:
    checker = workload.checker(parse_options(workload, options or {}, concurrency=10))
    return checker.check(History(history), Evidence())


def micros(history: list[Op]) -> list[list[list[Any]]]:
    return [op.value for op in history if op.type is OpType.INVOKE]


@pytest.mark.parametrize("workload", ALL, ids=lambda workload: workload.name)
def test_a_correct_store_is_valid_though_answers_get_lost(workload: Workload[Any]) -> None:
    history = run(workload)
    assert any(op.type is OpType.INFO for op in history)
    result = judge(workload, history)
    assert result.verdict is Verdict.VALID, result.summary


@pytest.mark.parametrize("workload", BOTH, ids=lambda workload: workload.name)
def test_no_value_is_given_twice_to_a_key_and_keys_are_left_when_they_are_used_up(
    workload: Workload[Any],
) -> None:
    history = run(workload, {"updates_per_key": 20})
    updates = [(key, value) for txn in micros(history) for f, key, value in txn if f != "r"]
    assert len(set(updates)) == len(updates) > 1000
    assert max(Counter(key for key, _ in updates).values()) == 20
    assert len({key for key, _ in updates}) > 50


def test_few_keys_are_in_use_at_a_time_and_the_newest_most_often() -> None:
    txns = micros(run(LIST_APPEND, {"keys": 3, "updates_per_key": 1000}, seconds=3))
    count = Counter(key for txn in txns for _, key, _ in txn)
    assert set(count) == {"x0", "x1", "x2"}
    assert count["x2"] > count["x1"] > count["x0"]


def test_a_transaction_has_one_to_so_many_micro_operations() -> None:
    sizes = Counter(map(len, micros(run(LIST_APPEND, {"micros": 3}))))
    assert set(sizes) == {1, 2, 3}


def test_every_other_register_is_read_before_it_is_written() -> None:
    for txn in micros(run(RW_REGISTER)):
        for place, (f, key, _) in enumerate(txn):
            if f == "w" and int(key[1:]) % 2 == 0:
                assert txn[place - 1] == ["r", key, None]


@pytest.mark.parametrize("workload", BOTH, ids=lambda workload: workload.name)
def test_a_transaction_that_reads_only_has_no_effect(workload: Workload[Any]) -> None:
    def txn(*micros: list[Any]) -> Op:
        return Op(type=OpType.INVOKE, process=1, f="txn", value=list(micros))

    assert workload.has_no_effect(txn(["r", "x", None], ["r", "y", None]))
    assert not workload.has_no_effect(txn(["r", "x", None], ["w", "y", 1]))


@pytest.mark.parametrize("value", [5, None, [5], [["r"]], [["r", 5, None]], [["r", ["x"], None]]])
def test_what_is_no_transaction_is_none_that_reads_only(value: Any) -> None:
    op = Op(type=OpType.INVOKE, process=1, f="txn", value=value)
    assert not LIST_APPEND.has_no_effect(op)
    final = gen.clients(LIST_APPEND.final_generator(TransactionOptions(), 10, [op]))
    assert simulate(final, clients=10) == []


def test_a_read_of_long_ago_is_told_as_an_anomaly() -> None:
    history = run(LIST_APPEND)
    reads = [
        (op.index, place)
        for op in history
        if op.type is OpType.OK
        for place, (f, key, value) in enumerate(op.value)
        if f == "r" and key == "x4" and len(value or ()) > 10
    ]
    index, place = reads[-1]
    value = [list(micro) for micro in history[index].value]
    value[place][2] = value[place][2][:3]  # as of long ago
    history[index] = msgspec.structs.replace(history[index], value=value)
    result = judge(LIST_APPEND, history)
    assert result.verdict is Verdict.INVALID
    assert result.data["forbidden"]


def test_a_weaker_level_forgives_what_only_real_time_forbids() -> None:
    history = run(LIST_APPEND, lost=0.0)
    reads = [op for op in history if op.type is OpType.OK and LIST_APPEND.is_read_only(op)]
    early = next(op for op in reads if any(value for _, _, value in op.value))
    late = msgspec.structs.replace(early, process=999, index=-1, time=history[-1].time + 1)
    history += [
        msgspec.structs.replace(
            late, type=OpType.INVOKE, value=[[*m[:2], None] for m in late.value]
        ),
        late,
    ]
    history = [msgspec.structs.replace(op, index=place) for place, op in enumerate(history)]
    assert judge(LIST_APPEND, history).verdict is Verdict.INVALID
    weaker = {"level": "serializable"}
    assert judge(LIST_APPEND, history, weaker).verdict is Verdict.VALID


@pytest.mark.parametrize("workload", BOTH, ids=lambda workload: workload.name)
def test_all_keys_are_read_at_the_end(workload: Workload[Any]) -> None:
    history = run(workload, {"updates_per_key": 20})
    used = {key for txn in micros(history) for _, key, _ in txn}
    source = workload.final_generator(workload.options(), 10, history)
    final = micros(simulate(gen.clients(source), clients=10))
    assert {key for txn in final for _, key, _ in txn} == used
    assert all(f == "r" for txn in final for f, _, _ in txn)
    assert max(map(len, final)) == FINAL_TXN_KEYS


def run_with_checkpoints(monkeypatch: pytest.MonkeyPatch, **how: Any) -> list[Op]:
    monkeypatch.setattr(transactions, "CHECKPOINT_EVERY", 100)
    return run(LIST_APPEND, {"updates_per_key": 20}, **how)


def test_at_a_checkpoint_all_keys_used_since_the_last_one_were_read(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    history = run_with_checkpoints(monkeypatch)
    places = [op.index for op in history if op.f == CHECKPOINT]
    assert len(places) > 10
    for begin, end in pairwise([0, *places]):
        part = [op for op in history[begin:end] if op.f == "txn"]
        used = {key for txn in micros(part) for _, key, _ in txn}
        alone = len(part)  # from here on backwards, one transaction after the other read only
        while part[alone - 1].process == part[alone - 2].process and LIST_APPEND.is_read_only(
            part[alone - 2]
        ):
            alone -= 2
        assert {
            key for op in part[alone:] if op.type is OpType.OK for _, key, _ in op.value
        } == used
        assert {key for _, key, _ in part[-1].value} == set(history[end].value)
        assert part[-1].type is OpType.OK


def test_keys_that_a_checkpoint_has_read_are_not_read_again_at_the_end(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    history = run_with_checkpoints(monkeypatch)
    *_, last = (op for op in history if op.f == CHECKPOINT)
    since = {key for txn in micros(history[last.index :]) for _, key, _ in txn}
    source = LIST_APPEND.final_generator(TransactionOptions(), 10, history)
    final = micros(simulate(gen.clients(source), clients=10))
    assert {key for txn in final for _, key, _ in txn} == since | set(last.value)


def test_without_answers_the_clients_go_on_and_there_is_no_checkpoint(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    store = MemoryStore(DefiniteError("no-leader"))
    history = run_with_checkpoints(monkeypatch, store=store, seconds=30, lost=0)
    assert all(op.f != CHECKPOINT for op in history)
    updates = [op.time for op in history if not LIST_APPEND.is_read_only(op)]
    longest = max(after - before for before, after in pairwise(updates))
    assert checkpoints.PATIENCE_NS < longest < 1.1 * checkpoints.PATIENCE_NS


@pytest.mark.parametrize(
    ("options", "message"),
    [
        ({"keys": 0}, "keys must be 1 to 100, not 0"),
        ({"micros": 101}, "micros must be 1 to 100, not 101"),
        ({"updates_per_key": 0}, "updates_per_key must be 1 to 10000, not 0"),
        ({"level": "perfect"}, "unknown level 'perfect': choose from read-uncommitted"),
    ],
)
def test_wrong_options_are_refused(options: dict[str, Any], message: str) -> None:
    with pytest.raises(ValueError, match=message):
        parse_options(LIST_APPEND, options, concurrency=10)


def test_there_are_transactions_only() -> None:
    client = TransactionClient(MemoryStore())
    with pytest.raises(ValueError, match="unknown operation 'read'"):
        client.invoke(Op(type=OpType.INVOKE, process=1, f="read"))
    with pytest.raises(IndefiniteError):
        TransactionClient(MemoryStore(IndefiniteError("timeout"))).invoke(
            Op(type=OpType.INVOKE, process=1, f="txn", value=[["r", "x", None]])
        )


def test_the_options_of_transactions_have_defaults() -> None:
    assert parse_options(LIST_APPEND, {}, concurrency=10) == TransactionOptions()


# --- the bank -------------------------------------------------------------------------------------


class Careless(MemoryStore):
    """Forgets the second half of one transfer."""

    def txn(self, ops: Any) -> list[list[Any]]:
        halved = self.calls.count("txn") == 20 and ops[0][0] == "append"
        return super().txn(ops[:1] if halved else ops)


def test_half_a_transfer_is_seen() -> None:
    for seed in range(20):  # one in which the 21st transaction is a transfer
        source = gen.clients(gen.limit(100, BANK.generator(BANK.options(), 5)))
        system = played(BankClient, BANK.has_no_effect, store=Careless(), seed=seed)
        history = simulate(source, clients=5, system=system, seed=seed)
        if judge(BANK, history).verdict is Verdict.INVALID:
            assert "wrong-total" in judge(BANK, history).summary
            return
    raise AssertionError("no seed made a transfer the 21st transaction")


def test_a_transfer_moves_money_and_a_read_shows_all_balances() -> None:
    client = BankClient(MemoryStore())
    read = Op(type=OpType.INVOKE, process=1, f="read", key="k1")
    assert client.invoke(read).value == dict.fromkeys(ACCOUNTS, BALANCE)
    move = {"from": "a0", "to": "a3", "amount": 7}
    client.invoke(Op(type=OpType.INVOKE, process=1, f="transfer", key="k1", value=move))
    moved = client.invoke(read).value
    assert (moved["a0"], moved["a3"], sum(moved.values())) == (93, 107, 5 * BALANCE)


def test_what_is_no_account_is_shown_to_the_checker() -> None:
    store = MemoryStore()
    store.values["k1.a2"] = "gone"
    read = Op(type=OpType.INVOKE, process=1, f="read", key="k1")
    done = BankClient(store).invoke(read)
    assert done.value["a2"] == "gone"
    history = [msgspec.structs.replace(op, index=n) for n, op in enumerate((read, done))]
    assert judge(BANK, history).verdict is Verdict.ERROR


def test_a_bank_has_no_other_ops_and_needs_transactions_alone() -> None:
    store = MemoryStore()
    with pytest.raises(ValueError, match="bank: unknown operation 'rob'"):
        BankClient(store).invoke(Op(type=OpType.INVOKE, process=1, f="rob"))
    BankClient(store).invoke(Op(type=OpType.INVOKE, process=1, f="read"))
    assert set(store.calls) == BANK.needs


def test_a_transaction_that_comes_back_shorter_is_no_success() -> None:
    micros = [["append", "x", 1], ["append", "y", 2]]
    op = Op(type=OpType.INVOKE, process=0, f="txn", value=micros)
    assert LIST_APPEND.client(SimpleNamespace(txn=list)).invoke(op).value == micros
    with pytest.raises(IndefiniteError, match="the answer to 2 micro-operations has 1"):
        LIST_APPEND.client(SimpleNamespace(txn=lambda asked: asked[:1])).invoke(op)


@pytest.mark.parametrize(
    ("distribution", "weights"),
    [("zipf", [3, 4, 6, 12]), ("uniform", [1, 1, 1, 1]), ("exponential", [1, 2, 4, 8])],
)
def test_keys_follow_the_chosen_distribution(distribution, weights):
    options = {"keys": 4, "updates_per_key": 10_000, "key_distribution": distribution}
    history = run(LIST_APPEND, options, seconds=5)
    counts = Counter(key for txn in micros(history) for _, key, _ in txn)
    shares = [counts[f"x{number}"] / counts.total() for number in range(4)]
    assert shares == pytest.approx([weight / sum(weights) for weight in weights], abs=0.025)
