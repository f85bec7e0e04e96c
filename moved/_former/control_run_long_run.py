"""What `labrys.control.run.long_run` had."""

from collections.abc import Mapping, Sequence

from labrys.checkers.checker import Checker, DataChecker, Evidence
from labrys.checkers.history import History
from labrys.checkers.live.long_history import LongHistory
from labrys.checkers.verdict import CheckResult
from labrys.control.judging._large import long_run
from labrys.control.judging._rules.order import named_by
from labrys.moved._former.control_run_in_pieces import HowRead


def with_named(results: Mapping[str, CheckResult], history: LongHistory) -> History:
    """Return the operations that violations name."""
    return history.named([*named_by(results)])


def judge_long(
    main: DataChecker,
    others: Sequence[Checker],
    how: HowRead,
    history: LongHistory,
    evidence: Evidence,
) -> dict[str, CheckResult]:
    """Return the results of all checkers by name; `main` knows `how` to read the events."""
    return long_run.judge_long(main, others, history, evidence)
