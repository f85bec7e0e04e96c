"""A finding never puts operations in order by times that look the same."""

import pytest

from labrys.checkers.catalogue import checker_for
from labrys.checkers.checker import Evidence, run_checker
from labrys.checkers.history import History
from labrys.checkers.op import Op, OpType


@pytest.mark.parametrize(
    ("zero_ns", "tick_ns", "words"),
    [
        (0, 10, "at 0.000000020 s, before process 1 began to write it at 0.000000030 s."),
        (10**9, 10, "at 1.000 s. The times are rounded; see ops 0 and 2."),
        (0, 10**9, "read 2 at 2.000 s, before process 1 began to write it at 3.000 s."),
    ],
)
def test_operations_are_named_by_number_if_their_times_look_the_same(zero_ns, tick_ns, words):
    events = [
        (OpType.INVOKE, 0, "read", None),
        (OpType.OK, 0, "read", 2),
        (OpType.INVOKE, 1, "write", 2),
        (OpType.OK, 1, "write", 2),
    ]
    history = History(
        Op(kind, process, f, value=value, time=zero_ns + tick * tick_ns)
        for tick, (kind, process, f, value) in enumerate(events, 1)
    )
    (finding,) = run_checker(checker_for("register"), history, Evidence()).findings
    assert finding.message.partition("\n")[0].endswith(words)
