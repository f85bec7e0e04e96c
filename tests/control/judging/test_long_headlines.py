"""A finding of a long history has the same headline as that of a short one."""

from tests.any_size import as_long

from labrys.checkers.catalogue import checker_for
from labrys.checkers.checker import Evidence, run_checker
from labrys.checkers.history import History
from labrys.checkers.op import Op, OpType
from labrys.control.judging.long.long_run import judge_long


def test_operations_within_one_millisecond_are_named_by_number(tmp_path):
    calls = [("k", "write", 1, 1), ("k", "write", 2, 2), ("k", "read", None, 1)]
    # Registers that are proven in one pass take a path of their own.
    calls += [
        (f"sound{n}", f, sent, 1) for n in range(50) for f, sent in (("write", 1), ("read", None))
    ]
    events = [
        (key, kind, f, value)
        for key, f, sent, got in calls
        for kind, value in ((OpType.INVOKE, sent), (OpType.OK, got))
    ]
    history = History(
        Op(kind, 0, f, key=key, value=value, time=10**9 + index, index=index)
        for index, (key, kind, f, value) in enumerate(events)
    )
    checker = checker_for("cas-register")
    (short,) = run_checker(checker, history, Evidence()).findings
    (long,) = judge_long(checker, [], as_long(history, tmp_path), Evidence())[checker.name].findings
    assert "The times are rounded" in short.message
    assert long.message == short.message
