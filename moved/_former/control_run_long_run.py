"""What `labrys.control.run.long_run` had."""

from collections.abc import Sequence

from labrys.checkers.checker import Checker, DataChecker, Evidence
from labrys.checkers.live.long_history import LongHistory
from labrys.checkers.verdict import CheckResult
from labrys.control.judging._large import long_run
from labrys.moved._former.control_run_in_pieces import HowRead

with_named = long_run.with_named


def judge_long(
    main: DataChecker,
    others: Sequence[Checker],
    how: HowRead,
    history: LongHistory,
    evidence: Evidence,
) -> dict[str, CheckResult]:
    """Return the results of all checkers by name; `main` knows `how` to read the events."""
    return long_run.judge_long(main, others, history, evidence)
