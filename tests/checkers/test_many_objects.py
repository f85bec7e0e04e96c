"""The promises checker remembers every object of a long run, in little memory."""

import random
import tracemalloc

import msgspec
import pytest

from labrys.checkers.checker import Evidence
from labrys.checkers.history import RETURNED, History, Operation, Phases
from labrys.checkers.op import Op, OpType
from labrys.checkers.promises.kept import Promises
from labrys.checkers.promises.promise import Kind, Method, Promise
from labrys.checkers.support import shelf

PROMISE = Promise(
    {
        "issue": Method("issue", Kind.CREATES, "cards.py:1", True, ()),
        "is_there": Method("is_there", Kind.INVARIANT, "cards.py:2", True, ()),
    },
    None,
    ValueError,
)


def call(index, f, key, *, refusal=None):
    invoke = Op(OpType.INVOKE, 0, f, key=key, value={}, time=index, index=index)
    end = {"type": OpType.FAIL, "error": refusal} if refusal else {"value": {RETURNED: None}}
    end = {"type": OpType.OK, "index": index + 1} | end
    return Operation(invoke, msgspec.structs.replace(invoke, **end))


def creations(count):
    return (call(2 * number, "issue", f"k{number}") for number in range(count))


def test_a_shelf_is_a_dictionary(monkeypatch):
    monkeypatch.setattr(shelf, "_BLOCK", 3)
    rng, kept, oracle = random.Random(1), shelf.Shelf(), {}
    for operation in creations(300):
        key, asked = rng.randrange(100), rng.randrange(100)
        kept[key] = oracle[key] = operation
        assert (kept.get(asked), asked in kept) == (oracle.get(asked), asked in oracle)
    assert [*kept.items()] == [*oracle.items()]


@pytest.mark.parametrize(("key", "verdict"), [("k7", "invalid"), ("never-created", "valid")])
def test_the_loss_of_an_old_object_names_its_creation(key, verdict):
    operations = [*creations(1200), call(2400, "is_there", key, refusal="not-found")]
    history = History(op for each in operations for op in (each.invoke, each.completion))
    result = Promises(PROMISE, 10).check(history, Evidence())
    assert result.verdict == verdict
    assert [finding.ops for finding in result.findings] == [(14, 2400)] * (verdict == "invalid")


def test_an_object_takes_little_more_memory_than_its_key():
    measure, count = Promises(PROMISE, 10).measure(Evidence(), Phases(())), 6000
    tracemalloc.start()
    try:
        for operation in creations(count):
            measure.see(operation, "main")
        held_bytes, _ = tracemalloc.get_traced_memory()
    finally:
        tracemalloc.stop()
    assert held_bytes / count < 300
