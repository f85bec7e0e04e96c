"""Checkers for a run whose nodes run different programs."""

from collections.abc import Callable, Collection, Mapping
from typing import Final

import msgspec

from labrys.checkers.checker import Checker, Evidence
from labrys.checkers.history import History
from labrys.checkers.logs.checker import LogPatterns
from labrys.checkers.logs.lives import Life
from labrys.checkers.logs.outages import Outages
from labrys.checkers.support.reads import reads_run
from labrys.checkers.verdict import CheckResult

STARTS_WITHIN_MS: Final = 10_000


@reads_run
class OfNodes:
    """A checker that sees the logs, end states and statuses of only some nodes."""

    def __init__(self, checker: Checker, sees: Callable[[str], bool]) -> None:
        self.name = checker.name
        self._checker = checker
        self._sees = sees

    def check(self, history: History, evidence: Evidence) -> CheckResult:
        logs = {node: its for node, its in evidence.logs.items() if self._sees(node)}
        states = {node: its for node, its in evidence.end_states.items() if self._sees(node)}
        statuses = {node: its for node, its in evidence.statuses.items() if self._sees(node)}
        seen = msgspec.structs.replace(evidence, logs=logs, end_states=states, statuses=statuses)
        return self._checker.check(history, seen)


@reads_run
class LogsByRole(LogPatterns):
    """Reads each log by the patterns of its program: what is harmless in one is not in another.

    Many applications refuse to start without their database, and faults start nodes in any order.
    Such an end is not a crash if the database was away at that time, except after the last start,
    which follows the heal.
    """

    def __init__(
        self,
        patterns: Mapping[str, LogPatterns],
        needs: Mapping[str, Collection[str]],
        role_of: Callable[[str], str],
        serving: str,
    ) -> None:
        """Both mappings are by role; `needs` has the roles that one may not start without."""
        super().__init__()
        self._patterns = patterns
        self._needs = needs
        self._role_of = role_of
        self._serving = serving

    def _where_to_set(self, node: str) -> str:
        if (role := self._role_of(node)) == self._serving:
            return ""
        return f", in a class for the role {role} (see `labrys docs roles`)"

    def of_node(self, node: str) -> LogPatterns:
        return self._patterns.get(self._role_of(node), self)

    def _by_others(self, history: History, evidence: Evidence) -> Callable[[str, Life], str | None]:
        outages = Outages(history, evidence, self._role_of)

        def excuse(node: str, life: Life) -> str | None:
            age_ms = None if life.end is None else life.end.age_ms
            if life.number == 1 or life.is_last or age_ms is None or age_ms > STARTS_WITHIN_MS:
                return None
            begin_ns, latest_ns = outages.start_of(node, life.number)
            for role in self._needs.get(self._role_of(node), ()):
                if outages.was_away(role, begin_ns, latest_ns + age_ms * 10**6):
                    return f"it was restarted while {role} may have been unavailable"
            return None

        return excuse
