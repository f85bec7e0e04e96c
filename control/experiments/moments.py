"""When a failure showed in a run, and whether its requests overlapped."""

from datetime import datetime
from itertools import pairwise

from labrys.checkers.history import MAIN, History
from labrys.checkers.verdict import Finding
from labrys.control.store.results import Results
from labrys.control.store.run_directory import RunDirectory


def shown_s(run: RunDirectory, results: Results, history: History, finding: Finding) -> float:
    """Return when a finding showed, in seconds since the main phase began."""
    if finding.ops:
        return _completed_s(history, finding) - main_began_s(history)
    zero = results.zero
    return _logged_s(run, finding, zero, otherwise=results.duration_s or 0) - main_began_s(history)


def main_began_s(history: History) -> float:
    """Return when the main phase began, in seconds since the run began."""
    return history.phases.began_ns.get(MAIN, 0) / 1e9


def has_overlap(history: History) -> bool:
    """Whether a request of the main phase began while another was in flight."""
    main = (each for each in history.operations if history.phases.of(each.call) == MAIN)
    return any(
        first.completion is None or second.call < first.completion.index
        for first, second in pairwise(main)
    )


def _completed_s(history: History, finding: Finding) -> float:
    named = {*finding.ops}
    ends = [
        (operation.completion or operation.invoke).time
        for operation in history.operations
        if operation.call in named
    ]
    return max(ends, default=history.ops[-1].time) / 1e9


def _logged_s(run: RunDirectory, finding: Finding, zero: datetime, otherwise: float) -> float:
    """Return when the log line of a finding was written."""
    node, line = finding.data.get("node"), finding.data.get("line")
    lines = run.node_logs().get(str(node), [])
    if not isinstance(line, int) or not 0 < line <= len(lines):
        return otherwise
    try:
        moment = datetime.fromisoformat(lines[line - 1].partition(" ")[0])
    except ValueError:
        return otherwise
    return (moment - zero).total_seconds()
