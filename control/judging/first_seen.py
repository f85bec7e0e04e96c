"""Says what showed first that a run is invalid: the clients' history, or the nodes' invariants."""

from collections.abc import Mapping
from typing import Final

from labrys.checkers.checker import Limits
from labrys.checkers.history import History
from labrys.checkers.long.long_history import LongHistory
from labrys.checkers.run.agreement import Agreement
from labrys.checkers.run.raft_log import RaftLog
from labrys.checkers.run.raft_status import RaftStatus
from labrys.checkers.verdict import CheckResult, Verdict
from labrys.control.judging.judge import judge_history, main_checker
from labrys.control.scenario.scenario import Scenario

HISTORY: Final = "history"
INVARIANTS: Final = "invariants"


def first_seen_by(
    scenario: Scenario,
    checkers: Mapping[str, CheckResult],
    history: History | LongHistory,
    broken_at_ns: int | None,
    budget: Limits,
) -> str | None:
    """Return `HISTORY` or `INVARIANTS`; None if neither shows it, or only one of them is judged.

    `broken_at_ns` is when the simulation noticed a broken invariant and ended the run; operations
    that were in progress then may have shown it to clients a little later.
    """
    if scenario.spec.no_invariants:
        return None
    invalid = {name for name, result in checkers.items() if result.verdict is Verdict.INVALID}
    main = main_checker(scenario)
    if main.name not in invalid:
        return INVARIANTS if invalid & {RaftLog.name, RaftStatus.name, Agreement.name} else None
    if broken_at_ns is None:
        return HISTORY
    before = History([op for op in history.ops if op.time <= broken_at_ns])
    (result,) = judge_history(main, before, budget).values()
    return HISTORY if result.verdict is Verdict.INVALID else INVARIANTS
