"""Notices a crash while a simulated run goes on, although the supervisor has restarted the node.

Otherwise the run would continue, and its logs would only be checked at the end.
"""

from collections.abc import Callable
from typing import Final

from labrys.checkers.checker import Evidence
from labrys.checkers.history import History
from labrys.checkers.logs.checker import LogPatterns
from labrys.checkers.long.long_history import LongHistory, is_long
from labrys.checkers.support.reads import is_of_run
from labrys.checkers.verdict import Verdict
from labrys.control.nemesis.ledger import read_ledger
from labrys.control.run.deployment.deployment import Deployment
from labrys.control.store.run_directory import RunDirectory

_LOOKS_PER_DOUBLING: Final = 4
"""Each look reads the whole run, so a program that often exits on purpose gets ever fewer."""


class EarlyCrashes:
    """Runs the logs checker after restarts."""

    def __init__(
        self,
        deployment: Deployment,
        directory: RunDirectory,
        recorded: Callable[[], LongHistory],
    ) -> None:
        self._deployment = deployment
        self._directory = directory
        self._recorded = recorded
        self._due_restarts = 1
        self.has_found = False
        """Whether `look` has returned a crash."""

    def look(self) -> str | None:
        """Return a crash that nothing excuses, if the supervisor has restarted a node since.

        The evidence that a fault may excuse a crash is only complete once it has been undone.
        """
        deployment, scenario = self._deployment, self._deployment.scenario
        stage, restarts = deployment.stage, deployment.supervisor.restarts
        if restarts < self._due_restarts or deployment.nemesis.disturbs(stage.env.nodes):
            return None
        self._due_restarts = restarts + 1 + restarts // _LOOKS_PER_DOUBLING
        if scenario.spec.no_invariants or not (logs := stage.logs_so_far()):
            return None
        own = (each for each in scenario.system.checkers() if isinstance(each, LogPatterns))
        checker, history = next(own, LogPatterns()), self._recorded()
        # A user's subclass may read any operation, so a part of the history could mislead it.
        if not is_of_run(checker) and is_long(history.path):
            return None
        seen = history.beginning() if is_of_run(checker) else History(history)
        faults = read_ledger(self._directory.ledger)
        evidence = Evidence(
            faults, logs=logs, started_at=stage.started_at, operations=history.operations
        )
        result = checker.check(seen, evidence)
        self.has_found = result.verdict is Verdict.INVALID
        return result.findings[0].headline if self.has_found else None
