"""Which writes the final phase chooses."""

import pytest
from msgspec.structs import replace
from tests.workloads.stores import WatchedStore, played, whole_run

from labrys.checkers.checker import Evidence, run_checker
from labrys.checkers.history import CHECKPOINT, History
from labrys.checkers.op import NEMESIS, Op, OpType
from labrys.workloads import generator as gen
from labrys.workloads.builtin.read_write import READ_WRITE
from labrys.workloads.final_writes import Writes
from labrys.workloads.generator.simulate import simulate
from labrys.workloads.registry import WORKLOADS

OWN = replace(READ_WRITE, name="own")
IN_MEMORY = (
    *("register", "read-write", "set", "append", "counter", "list-append", "rw-register"),
    *("bank", "lock", "queue", "mixed", "log"),
)


def done(f, key, value):
    return [Op(kind, 0, f, key=key, value=value) for kind in (OpType.INVOKE, OpType.OK)]


def writes_after(ops, workload=READ_WRITE, **options):
    return Writes(workload, workload.options(**options), ops)


@pytest.mark.parametrize("name", IN_MEMORY)
def test_a_correct_store_accepts_the_final_writes_and_stays_valid(name):
    workload, store = WORKLOADS[name], WatchedStore()
    ops = whole_run(workload, seconds=0.3, lost=0, store=store)
    writes = writes_after(ops, workload)
    keys = [writes.new_key, *writes.old_keys]
    assert len({*keys}) == len(keys) > (name != "log")
    assert writes.first_keys[0] in keys
    source = gen.phases([*map(writes.write, keys)], writes.reads(keys, 3))
    system = played(workload.client, workload.has_no_effect, lost=0, store=store)
    last = simulate(gen.clients(source), clients=3, system=system)
    assert {op.type for op in last} == {OpType.INVOKE, OpType.OK}
    ops += [replace(op, process=2000 + op.process, time=op.time + ops[-1].time) for op in last]
    history = History(replace(op, index=place) for place, op in enumerate(ops))
    result = run_checker(workload.checker(workload.options()), history, Evidence())
    assert result.verdict == "valid", result.summary


def test_values_are_new_and_of_the_type_that_was_written():
    numbers = writes_after(done("write", "a", 7) + done("write", "b", 2**53))
    assert [numbers.write("a").value for _ in range(2)] == [8, 9]
    assert writes_after(done("write", "a", "x")).write("a").value == "final-1"
    assert writes_after(done("write", "a", {"x": 1})).first_keys == []


def test_of_many_keys_the_oldest_the_newest_and_the_last_before_a_fault_are_chosen():
    ops = [op for n in range(2500) for op in done("write", f"k{n}", 1)]
    ops.insert(2 * 124, Op(OpType.INFO, NEMESIS, "kill"))
    writes = writes_after(ops)
    assert len(writes.reread_keys) <= 64 < len(writes.old_keys) <= 2000
    assert {"k0", "k123", "k2499"} <= {*writes.reread_keys} & {*writes.old_keys}


def test_keys_that_a_checkpoint_has_left_behind_are_not_used_again():
    ops = done("txn", None, [["append", "x0", 1], ["append", "x1", 1]])
    writes = writes_after([*ops, gen.mark(CHECKPOINT, ["x1"])], WORKLOADS["list-append"])
    assert writes.old_keys == ["x1"]
    assert writes.new_key not in (None, "x0", "x1")


def test_a_workload_of_a_user_writes_only_to_its_own_keys():
    writes = writes_after(done("write", "a", 1) + done("write", "b", 2), OWN)
    assert (writes.first_keys, writes.old_keys) == (["a"], ["b", "a"])


def test_a_workload_with_an_unknown_model_needs_one_line():
    ops, own = done("spend", "a", 5), replace(OWN, model="mutex")
    assert writes_after(ops, own).first_keys == []
    own = replace(own, final_write=lambda key, number: gen.template("pay-in", number, key=key))
    assert writes_after(ops, own).write("a") == gen.template("pay-in", 6, key="a")


def test_eventual_consistency_and_maelstrom_have_no_final_writes():
    ops = done("write", "a", 1)
    assert writes_after(ops, level="eventual").first_keys == []
    assert writes_after(done("add", "a", 1), replace(OWN, model="set-full")).first_keys == []
    assert writes_after(ops, WORKLOADS["maelstrom-lin-kv"]).first_keys == []
