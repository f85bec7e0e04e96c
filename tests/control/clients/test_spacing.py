"""While writes fail without a fault, the next fault waits, so that a limit can be checked."""

from types import SimpleNamespace

import pytest

from labrys.checkers.op import NEMESIS, Op, OpType
from labrys.control.clients.spacing import Spacing
from labrys.control.clients.write_watch import WriteWatch
from labrys.workloads.generator.context import NEMESIS_MASK

SECOND = 10**9
HEAL = Op(OpType.INFO, NEMESIS, "stop-partition", time=10 * SECOND)


def ended(f, at_s, error=None):
    return Op(OpType.FAIL if error else OpType.OK, 0, f, time=at_s * SECOND, error=error)


FAILED = ended("write", 1, "busy")


@pytest.mark.parametrize(
    ("events", "may_hold", "held_s"),
    [
        ([FAILED], True, range(6, 31)),
        ([FAILED, HEAL], True, range(6, 40)),
        ([FAILED, ended("read", 2), ended("cas", 2, "mismatch")], True, range(6, 31)),
        ([FAILED, ended("write", 2)], True, ()),
        ([ended("cas", 1, "mismatch")], True, ()),
        ([FAILED], False, ()),
    ],
)
def test_when_the_next_fault_waits(events, may_hold, held_s):
    spacing = Spacing(writes := WriteWatch(20), SECOND, lambda: may_hold)
    for event in events:
        writes.see(event, is_write=event.f != "read")
    masks = [spacing.held(SimpleNamespace(time=at * SECOND, clients=3))[0] for at in range(60)]
    assert [at_s for at_s, mask in enumerate(masks) if mask & NEMESIS_MASK] == [*held_s]
