"""The checker for transactions: which anomalies there are, and which levels survive them."""

from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from functools import cache, partial
from typing import Any, Final, NamedTuple

import msgspec

from labrys.checkers.budget import Budget, BudgetSpent
from labrys.checkers.by_key import combined, of_key
from labrys.checkers.checker import Evidence
from labrys.checkers.history import FOREVER, ORDER, UNTIMED, History, HistoryError, Operation
from labrys.checkers.linearizability.decide import decide
from labrys.checkers.linearizability.explain import explained
from labrys.checkers.linearizability.object_history import subjects
from labrys.checkers.linearizability.search import Stuck
from labrys.checkers.long.together import those_that_count
from labrys.checkers.models.transactional import Txn
from labrys.checkers.support.causes import at_limit
from labrys.checkers.support.pace import unlimited
from labrys.checkers.transactions import list_append, rw_register
from labrys.checkers.transactions.dependencies import Graph
from labrys.checkers.transactions.describe import Reason
from labrys.checkers.transactions.findings import cycle_findings
from labrys.checkers.transactions.inquiry import Inquiry
from labrys.checkers.transactions.level_names import level_named
from labrys.checkers.transactions.levels import (
    LEVELS,
    REALTIME,
    STRONGEST,
    ruled_out,
    strongest,
    survivors,
)
from labrys.checkers.transactions.txn import READS
from labrys.checkers.verdict import CheckResult, Finding, Verdict, vacuous

_UNREAD: Final = "no transaction that succeeded read anything"
_SEARCHED_MAX: Final = 300
"""Up to so many transactions, an inferred anomaly comes with the longest order that works."""
_SEARCHED_AT_ONCE_MAX: Final = 20
"""And only if so few ran at once: each move of that search tries them all."""
_SEARCH_MOVES: Final = 10_000
_WITH_START: Final = ("polysi", "dbcop")
"""Formats that say themselves what a key begins with."""

_Collected = tuple[Graph, Callable[[Budget], None]]
"""A graph without its edges, and what adds them."""


class _Data(NamedTuple):
    collect: Callable[..., _Collected]
    reason: Reason


_DATA: Final = {
    "list-append": _Data(list_append.collected, list_append.reason),
    "rw-register": _Data(rw_register.collected, rw_register.reason),
}


class Transactions:
    """Checks that the transactions of a history satisfy an isolation level.

    In the manner of Elle (Kingsbury and Alvaro, VLDB 2020): dependencies between transactions are
    inferred from what they read, and anomalies are cycles in them.
    """

    name = "transactions"

    def __init__(self, data: str, level: str = STRONGEST, initial: Any = None) -> None:
        """Judge `list-append` or `rw-register` transactions by one of `LEVELS`, by any name.

        Registers begin with `initial`: one value for all, or a map by key. Raises `ValueError` for
        what is unknown.
        """
        if data not in _DATA:
            raise ValueError(f"no transactions {data!r}: choose from {', '.join(_DATA)}")
        self._data = data
        self._collect = _DATA[data].collect
        if initial is not None:
            if data != "rw-register":
                raise ValueError(f"{data} starts empty: drop initial")
            self._collect = partial(rw_register.collected, initial=initial)
        self._initial = initial
        self.level = level_named(level)
        self._fitted: tuple[History, dict[str | None, _Collected]] | None = None

    @property
    def needs_real_time(self) -> bool:
        """Whether the level asks what ended before something else began."""
        return any(anomaly.endswith(REALTIME) for anomaly in LEVELS[self.level])

    @property
    def is_divisible(self) -> bool:
        """Whether a history is valid if each part is, from one checkpoint to the next."""
        return LEVELS[self.level] >= LEVELS["strong-snapshot-isolation"]

    def assert_fits(self, history: History) -> None:
        """Raise `HistoryError` naming the first operation that is no such transaction."""
        self._fitted = (history, self._collected(history, unlimited()))

    def _collected(self, history: History, budget: Budget) -> dict[str | None, _Collected]:
        if self._initial is not None and history.readings.get("format") in _WITH_START:
            raise HistoryError("in this format every key has the initial value 0: drop --initial")
        keys = history.operations_by_key() or {None: []}
        return {key: self._collect(operations, budget) for key, operations in keys.items()}

    def is_final(self, finding: Finding) -> bool:
        """Whether a history with this finding stays invalid, whatever happens later."""
        forbidden, anomaly = LEVELS[self.level], finding.data["anomaly"]
        if "G1a" not in forbidden:
            return False  # a transaction may still fail, and what it wrote counts for nothing then
        if anomaly == "phantom-element":
            return f"G1c{REALTIME}" in forbidden  # otherwise it may still be written
        return anomaly in forbidden

    def check(self, history: History, evidence: Evidence) -> CheckResult:
        """Judge the transactions of `history`, those of each key by themselves."""
        budget = Budget(evidence.limits)
        fitted, self._fitted = self._fitted, None
        try:
            keys = (
                fitted[1] if fitted and fitted[0] is history else self._collected(history, budget)
            )
        except HistoryError as error:
            return CheckResult(
                Verdict.ERROR,
                f"the history does not fit {self._data}: {error}",
                hint="choose another model",
            )
        except BudgetSpent as spent:
            committed = sum(operation.is_ok for operation in history.operations)
            return self._undecided(spent, committed)
        is_timed = history.readings.get(ORDER) != UNTIMED
        return self._judge_keys(keys, budget, evidence, is_timed=is_timed)

    def check_packed(self, operations: Iterable[Operation], evidence: Evidence) -> CheckResult:
        """Judge transactions without a key, and hold them compressed. Raises `HistoryError`."""
        budget, committed = Budget(evidence.limits), 0

        def counting() -> Iterator[Operation]:
            nonlocal committed
            for operation in operations:
                committed += operation.is_ok
                yield operation

        try:
            collected = self._collect(counting(), budget, packs=True)
        except BudgetSpent as spent:
            return self._undecided(spent, committed)
        return self._judge_keys({None: collected}, budget, evidence, is_timed=True)

    def _judge_keys(
        self,
        keys: Mapping[str | None, _Collected],
        budget: Budget,
        evidence: Evidence,
        *,
        is_timed: bool,
    ) -> CheckResult:
        results: dict[str | None, CheckResult] = {}
        try:
            for key, (graph, connect) in keys.items():
                part = budget.part(evidence.limits.moves)
                results[key] = self._judge(graph, connect, part, is_timed=is_timed)
                budget.poll()
        except BudgetSpent as spent:
            undecided = cache(partial(self._undecided, spent))
            for key, (graph, _) in keys.items():
                results.setdefault(key, undecided(_committed(graph)))
        return self._of_all(results)

    def _of_all(self, results: Mapping[str | None, CheckResult]) -> CheckResult:
        """Put the answers for all keys together. Where nothing was read, there is none."""
        seen = {key: one for key, one in results.items() if not one.is_vacuous}
        if not seen:
            return next(iter(results.values()))
        if len(results) == 1:
            ((key, alone),) = results.items()
            return msgspec.structs.replace(alone, findings=of_key(key, alone.findings))
        missing = {key: _UNREAD for key in results if key not in seen}
        whole = combined(seen, missing)
        committed = sum(one.data["txns"] for one in seen.values())
        figures = self.together(list(seen.values()), committed).data
        summary = whole.summary
        if whole.verdict is Verdict.VALID:
            summary += f": {self._kept(figures['anomalies'], committed)}"
        return msgspec.structs.replace(whole, summary=summary, data={**whole.data, **figures})

    def _judge(
        self, graph: Graph, connect: Callable[[Budget], None], budget: Budget, *, is_timed: bool
    ) -> CheckResult:
        if not _is_observed(graph):
            return vacuous(_UNREAD)
        inquiry = Inquiry(graph, self.level, budget, is_timed=is_timed)
        inquiry.run(connect)
        findings = cycle_findings(graph, inquiry.cycles, _DATA[self._data].reason, budget)
        result = self._conclude(graph, inquiry, findings)
        has_prefix = self._data == "rw-register" and self._initial is None
        if result.verdict is Verdict.INVALID and inquiry.is_inferred and has_prefix:
            data = result.findings[0].data
            data.update(_longest_prefix(graph, budget) | data)
        return result

    def together(self, parts: Sequence[CheckResult], committed: int) -> CheckResult:
        """Return the answer for a history of so many transactions from those for its parts.

        Unless all are valid, this does not tell which weaker levels the whole history keeps.
        """
        counting = those_that_count(parts)
        if not all(part.data for part in counting):
            return counting[0]
        anomalies: Counter[str] = Counter()
        for part in counting:
            anomalies.update(part.data["anomalies"])
        forbidden = sorted(LEVELS[self.level].intersection(anomalies))
        strict = all(STRONGEST in part.data["survives"] for part in counting)
        kept = STRONGEST if strict else self.level
        is_valid = counting[0].verdict is Verdict.VALID
        figures = {
            "level": self.level,
            "txns": committed,
            "anomalies": dict(sorted(anomalies.items())),
            "forbidden": forbidden,
            "survives": [kept] if is_valid else [],
            "rules_out": ruled_out(anomalies),
        }
        if notes := {note for part in parts for note in part.data.get("notes", ())}:
            figures["notes"] = sorted(notes)
        summary = counting[0].summary
        if forbidden:
            summary = f"not {self.level}: {', '.join(forbidden)}; {committed} transactions"
        elif is_valid:
            summary = self._kept(anomalies, committed)
        return msgspec.structs.replace(counting[0], summary=summary, data=figures)

    def _kept(self, anomalies: Iterable[str], committed: int) -> str:
        other = f", though {', '.join(sorted(anomalies))}" if anomalies else ""
        return f"{self.level}{other}; {committed} transactions"

    def _figures(self, committed: int) -> dict[str, Any]:
        """Return the figures of a history of which nothing more is known."""
        return {
            "level": self.level,
            "txns": committed,
            "anomalies": {},
            "forbidden": [],
            "survives": [],
            "rules_out": [],
        }

    def _undecided(self, spent: BudgetSpent, committed: int) -> CheckResult:
        summary = f"undecided: reached {spent.limit}; {committed} transactions"
        return at_limit(spent, summary, self._figures(committed))

    def _conclude(self, graph: Graph, inquiry: Inquiry, findings: list[Finding]) -> CheckResult:
        levels = inquiry.levels
        anomalies = levels.anomalies
        forbidden = anomalies & LEVELS[self.level]
        # What the level forbids comes first: it is the reason for the verdict.
        findings.sort(key=lambda finding: finding.data["anomaly"] not in forbidden)
        best = strongest(name for name in LEVELS if name in levels.held)
        counts = Counter(finding.data["anomaly"] for finding in findings)
        committed = _committed(graph)
        figures = self._figures(committed) | {
            "anomalies": dict(sorted(counts.items())),
            "forbidden": sorted(forbidden),
            "survives": best,
            "rules_out": ruled_out(anomalies),
        }
        if graph.notes:
            figures["notes"] = graph.notes
        if forbidden:
            parts = [f"not {self.level}: {', '.join(sorted(forbidden))}"]
            if best:
                parts.append(" and ".join(best) + (" survive" if best[1:] else " survives"))
            elif not survivors(anomalies):
                parts.append("no level survives")
            result = CheckResult(
                Verdict.INVALID,
                "; ".join([*parts, f"{committed} transactions"]),
                hint=self._about_start(forbidden),
            )
        elif inquiry.holds:
            result = CheckResult(Verdict.VALID, self._kept(anomalies, committed))
        else:
            assert inquiry.spent is not None, f"{self.level} was not decided"
            result = self._undecided(inquiry.spent, committed)
        return msgspec.structs.replace(result, findings=tuple(findings), data=figures)

    def _about_start(self, anomalies: set[str]) -> str | None:
        """Return a hint if a read found a value that may be from before the history."""
        if self._data == "rw-register" and self._initial is None and "phantom-element" in anomalies:
            return (
                "a key that was never written must read null; for a history file whose keys have "
                "another initial value, use labrys check --initial JSON"
            )
        return None


def _committed(graph: Graph) -> int:
    return graph.size - graph.txns.ret.count(FOREVER)


def _is_observed(graph: Graph) -> bool:
    return any(
        ret != FOREVER and any(micro[0] in READS for micro in micros)
        for ret, micros in zip(graph.txns.ret, graph.txns.micros, strict=True)
    )


def _longest_prefix(graph: Graph, budget: Budget) -> dict[str, Any]:
    """Return where a strictly serial order ends, as a finding of the model `txn` has it."""
    call, ret = graph.txns.call, graph.txns.ret
    if graph.size > _SEARCHED_MAX or any(
        sum(end > at for end in ret[:number]) >= _SEARCHED_AT_ONCE_MAX
        for number, at in enumerate(call)
    ):
        return {}
    (subject,) = subjects(Txn(), {None: [*graph.txns.operations]})
    part = budget.part(_SEARCH_MOVES)
    outcome = decide(subject.search(part), part)
    if not isinstance(outcome, Stuck):
        return {}
    data = explained(subject, outcome, budget).data
    data.pop("short", None)  # the cycle is the headline
    return {**data, "model": {"name": "txn"}}
