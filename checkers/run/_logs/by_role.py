"""Checkers for a run whose nodes run different programs."""

from collections.abc import Callable, Collection, Mapping
from typing import Final

import msgspec

from labrys.checkers._support.reads import reads_run
from labrys.checkers.checker import Checker, Evidence
from labrys.checkers.history import History
from labrys.checkers.run._logs.lives import Life
from labrys.checkers.run.logs import LogPatterns
from labrys.checkers.verdict import CheckResult

_STARTS_WITHIN_MS: Final = 10_000
_CUTS: Final = frozenset({"partition", "flap", "loss", "reset"})


@reads_run
class OfNodes:
    """A checker that sees the logs and the end states of only some nodes."""

    def __init__(self, checker: Checker, sees: Callable[[str], bool]) -> None:
        self.name = checker.name
        self._checker = checker
        self._sees = sees

    def check(self, history: History, evidence: Evidence) -> CheckResult:
        """See `Checker`."""
        logs = {node: its for node, its in evidence.logs.items() if self._sees(node)}
        states = {node: its for node, its in evidence.end_states.items() if self._sees(node)}
        seen = msgspec.structs.replace(evidence, logs=logs, end_states=states)
        return self._checker.check(history, seen)


@reads_run
class LogsByRole(LogPatterns):
    """Reads each log by the patterns of its program: what is harmless in one is not in another.

    Many applications refuse to start without their database, and faults start nodes in any order.
    Such an end is no crash, unless it is also that of the last start, which follows the heal.
    """

    def __init__(
        self,
        patterns: Mapping[str, LogPatterns],
        needs: Mapping[str, Collection[str]],
        role_of: Callable[[str], str],
    ) -> None:
        """Both are by role; `needs` has the roles that one may not start without."""
        super().__init__()
        self._patterns = patterns
        self._needs = needs
        self._role_of = role_of

    def check(self, history: History, evidence: Evidence) -> CheckResult:
        """See `LogPatterns`."""
        result = super().check(history, evidence)
        for end in result.data["ends"]:
            if not end["explained"] and (away := self._away(end["node"], evidence)):
                hint = (
                    f"if {end['node']} leaves on purpose when {away} is away, name its last line "
                    "in harmless_exit_logs"
                )
                return msgspec.structs.replace(result, hint=result.hint or hint)
        return result

    def _of_node(self, node: str) -> LogPatterns:
        return self._patterns.get(self._role_of(node), self)

    def _by_others(self, node: str, life: Life, evidence: Evidence) -> str | None:
        age_ms = None if life.end is None else life.end.age_ms
        if life.number == 1 or life.is_last or age_ms is None or age_ms > _STARTS_WITHIN_MS:
            return None
        away = self._away(node, evidence)
        return away and f"it was started again when {away} may have been away"

    def _away(self, node: str, evidence: Evidence) -> str | None:
        """Return a role that the node needs, and that a fault has hit or may have cut off."""
        needed = self._needs.get(self._role_of(node), ())
        hit = {self._role_of(target) for fault in evidence.faults for target in fault.targets}
        is_cut = any(fault.kind in _CUTS for fault in evidence.faults)
        return next((role for role in needed if is_cut or role in hit), None)
