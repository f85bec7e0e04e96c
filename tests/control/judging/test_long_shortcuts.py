"""The shortcuts for long histories give the results of the checkers that hold everything."""

import random

import pytest
from msgspec.structs import replace
from tests.checkers.distinct_histories import distinct_register
from tests.checkers.generate import as_history
from tests.checkers.transaction_histories import as_txn_history, random_txns

from labrys.checkers.checker import Evidence, run_checker
from labrys.checkers.formats import event_lines
from labrys.checkers.history import History, encode_op
from labrys.checkers.linearizability.checker import Linearizable
from labrys.checkers.long import portions, search
from labrys.checkers.long.idle_registers import Shelf
from labrys.checkers.long.long_history import LongHistory
from labrys.checkers.long.register import Rest
from labrys.checkers.op import Op, OpType
from labrys.checkers.responses.calls import Call
from labrys.checkers.responses.calls_file import line_of
from labrys.checkers.responses.checker import Responses
from labrys.checkers.text import as_key
from labrys.checkers.transactions import packed_list
from labrys.checkers.transactions.checker import Transactions
from labrys.checkers.transactions.levels import LEVELS
from labrys.control.judging import judge
from labrys.control.judging.long import long_run
from labrys.control.judging.long.packed_transactions import PackedTransactions


@pytest.fixture
def stored(tmp_path, monkeypatch):
    monkeypatch.setattr(event_lines, "_PIECE_BYTES", 200)
    monkeypatch.setattr(search, "_AHEAD_EVENTS", 1)
    monkeypatch.setattr(portions.gc, "collect", lambda: 0)

    def store(history):
        path = tmp_path / "history.jsonl"
        path.write_bytes(b"".join(encode_op(op) + b"\n" for op in history.ops))
        calls = (line_of(op) for op in history.ops if op._calls)
        path.with_name("calls.jsonl").write_bytes(b"".join(calls))
        return LongHistory(path)

    return store


def with_refusal(rng):
    """Return the events of a register and one refused cas, which may be untrue."""
    ops = [*as_history(distinct_register(rng)).ops]
    values = [None, *(op.value for op in ops if op.f == "write")]
    code, asked = rng.choice(["mismatch", "mismatch", "not-found"]), [rng.choice(values), 999]
    call = Call("cas", ["k", *asked], code, rng.choice(values) if code == "mismatch" else None)
    first, last = sorted(rng.randint(0, len(ops)) for _ in range(2))
    ops.insert(last, Op(OpType.FAIL, 99, "cas", value=asked, error=code, _calls=(call,)))
    ops.insert(first, Op(OpType.INVOKE, 99, "cas", value=asked))
    return ops


def registers(rng):
    harmless = [Op(OpType.INVOKE, 0, "read"), Op(OpType.OK, 0, "read")]
    keys = {"a": with_refusal(rng), "b": harmless}
    order = [key for key, ops in keys.items() for _ in ops]
    rng.shuffle(order)
    events = ((key, keys[key].pop(0)) for key in order)
    return History(
        replace(op, index=n, time=n, key=key, process=2 * op.process + (key == "b"))
        for n, (key, op) in enumerate(events)
    )


def assert_judged_alike(history, long):
    main, responses = Linearizable("cas-register"), Responses(of_registers=True)
    whole = judge._judge([main, responses], history, Evidence())
    found = long_run.judge_long(main, [responses], long, Evidence())
    assert found.get("responses") == whole.get("responses")
    one, other = found[main.name], whole[main.name]
    assert one.verdict is other.verdict
    assert [each.ops for each in one.findings] == [each.ops for each in other.findings]
    assert (one.data["keys"], one.data["ops"]) == (other.data["keys"], other.data["ops"])


def test_the_sieve_changes_no_verdict(stored, share):
    for seed in share(600):
        history = registers(random.Random(seed))
        assert_judged_alike(history, stored(history))


@pytest.mark.integration
def test_two_processes_share_the_passes(stored, monkeypatch):
    monkeypatch.setattr(long_run, "_FORKING_EVENTS", 0)
    history = registers(random.Random(1))
    assert_judged_alike(history, stored(history))


def test_named_operations_are_found_among_skipped_pieces(stored):
    for rng in map(random.Random, range(20)):
        history = registers(rng)
        long, ops = stored(history), rng.sample(history.ops, 2)
        named = [one for one in history if one.invoke in ops or one.completion in ops]
        found = long.named([op.index for op in ops])
        assert [(one.call, one.ret) for one in found] == [(one.call, one.ret) for one in named]


def test_the_shelf_returns_what_it_was_given():
    values = tuple(map(as_key, [None, 1, "1", 1.0, True, "a\n\tb", {"a": 1}, 2**63]))
    shelf, rest = Shelf(), Rest(values, values, (values[:2],))
    keys = [None, "null", "", "\n", 'a"\t', *map(str, range(500))]
    for key in keys:
        shelf.put(key, rest)
    assert [(shelf.take(key), shelf.take(key)) for key in keys] == [(rest, None)] * len(keys)


@pytest.mark.parametrize("data", ["list-append", "rw-register"])
def test_packed_transactions_get_the_same_result(stored, share, monkeypatch, data):
    monkeypatch.setattr(packed_list, "_BLOCK", 2)
    for rng in map(random.Random, share(300)):
        history = as_txn_history(random_txns(rng, data))
        checker = Transactions(data, rng.choice([*LEVELS]))
        packed = PackedTransactions(checker).judge(stored(history).file, Evidence())
        assert packed == run_checker(checker, history, Evidence())
