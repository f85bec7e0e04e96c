"""The load that leads a store to its maintenance."""

from collections import Counter

import pytest

from labrys.checkers.op import NEMESIS, OpType
from labrys.workloads import generator
from labrys.workloads.exposure.load import load_of
from labrys.workloads.exposure.unusual import LARGE_TEXTS, Unusual
from labrys.workloads.generator.simulate import simulate
from labrys.workloads.registry import WORKLOADS


def begun(name, accepted=(), faults=()):
    workload = WORKLOADS[name]
    load = generator.clients(load_of(workload, workload.options(), 5, accepted))
    ops = simulate(generator.any_of(load, generator.nemesis([*faults])), clients=5, ops_max=2000)
    return [op for op in ops if op.type is OpType.INVOKE or op.process == NEMESIS]


@pytest.mark.parametrize("name", ["read-write", "register", "append"])
def test_nearly_all_operations_are_writes(name):
    assert 0 < Counter(op.f for op in begun(name))["read"] < 100


def test_registers_get_many_keys_and_only_what_the_system_takes():
    ops = begun("read-write")
    assert 300 < len({op.key for op in ops}) < 500
    assert {op.value for op in ops} <= {None, *range(101)}
    assert {op.f for op in ops} == {"read", "write"}


def test_no_value_comes_twice_and_no_missing_key_is_deleted():
    ops = [op for op in begun("register", set(Unusual) - set(LARGE_TEXTS)) if op.f != "read"]
    assert {len(op.value) for op in ops if isinstance(op.value, str)} == {5000}
    assert max(Counter((op.key, op.value) for op in ops if op.f == "write").values()) == 1
    last = {}
    for op in ops:
        assert op.f == "write" or last[op.key] == "write"
        last[op.key] = op.f
    assert "delete" in last.values()


def test_after_a_fault_the_last_keys_are_read_before_anything_is_written():
    ops = begun("read-write", faults=[generator.sleep(1e-6), generator.template("kill")])
    place = max(place for place, op in enumerate(ops) if op.process == NEMESIS)
    written = [op.key for op in ops[:place] if op.f == "write"]
    after = ops[place + 1 : place + 25]
    assert {op.f for op in after} == {"read"}
    assert {*written[-12:-5]} <= {op.key for op in after}
