"""The read-write workload: what the register workload does, without cas."""

from collections import Counter

from labrys.checkers.op import OpType
from labrys.workloads.builtin.read_write import READ_WRITE
from labrys.workloads.builtin.register import RegisterOptions
from labrys.workloads.generator import limit
from labrys.workloads.generator.simulate import always, simulate


def test_only_reads_and_writes_and_no_value_twice() -> None:
    source = limit(2_000, READ_WRITE.generator(RegisterOptions(), 10))
    events = simulate(source, clients=10, system=always(OpType.OK), seed=3)
    invoked = [op for op in events if op.type is OpType.INVOKE]
    counts = Counter(op.f for op in invoked)
    assert {*counts} == {"read", "write"}
    assert 0.4 < counts["read"] / counts.total() < 0.6
    written = Counter((op.key, op.value) for op in invoked if op.f == "write")
    assert max(written.values()) == 1
    assert all(isinstance(value, int) for _, value in written)
