"""The checker for transactions: which anomalies there are, and which levels survive them."""

from collections import Counter
from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import Any, Final, NamedTuple

import msgspec

from labrys.checkers.budget import Budget, BudgetSpent
from labrys.checkers.by_key import combined, of_key
from labrys.checkers.checker import Evidence
from labrys.checkers.history import FOREVER, History, HistoryError, Operation
from labrys.checkers.linearizability.decide import decide
from labrys.checkers.linearizability.explain import explained
from labrys.checkers.linearizability.object_history import subjects
from labrys.checkers.linearizability.search import Stuck
from labrys.checkers.models.transactional import Txn
from labrys.checkers.together import those_that_count
from labrys.checkers.transactions import list_append, rw_register
from labrys.checkers.transactions.cycles import Cycle, find_cycles
from labrys.checkers.transactions.dependencies import Direct, Edge, Graph, sort
from labrys.checkers.transactions.describe import Reason, tell
from labrys.checkers.transactions.isolation import Levels, settle
from labrys.checkers.transactions.levels import LEVELS, REALTIME, STRONGEST, ruled_out, strongest
from labrys.checkers.transactions.txn import READS
from labrys.checkers.verdict import CheckResult, Finding, Verdict, vacuous
from labrys.checkers.wording import ended, place

_UNREAD: Final = "no transaction that succeeded read anything"
_TOLD_PER_KIND: Final = 3
_PLACED_MAX: Final = 4
"""Transactions of which the first line of a finding says where they ran."""
_SPECIAL: Final = ("fractured-read", "causal-violation")
"""Kinds of cycles that are special cases of others."""
_SEARCHED_MAX: Final = 300
"""Up to so many transactions, an inferred anomaly comes with the longest order that works."""
_SEARCH_MOVES: Final = 10_000


class _Data(NamedTuple):
    infer: Callable[[Iterable[Operation]], Graph]
    reason: Reason


_DATA: Final = {
    "list-append": _Data(list_append.dependencies, list_append.reason),
    "rw-register": _Data(rw_register.dependencies, rw_register.reason),
}


class Transactions:
    """Are the transactions of a history as isolated as a level demands?

    In the manner of Elle (Kingsbury and Alvaro, VLDB 2020): dependencies between transactions are
    inferred from what they read, and anomalies are cycles in them.
    """

    name = "transactions"

    def __init__(self, data: str, level: str = STRONGEST) -> None:
        """Judge `list-append` or `rw-register` transactions by one of `LEVELS`.

        Raises `ValueError` for unknown ones.
        """
        if data not in _DATA:
            raise ValueError(f"no transactions {data!r}: choose from {', '.join(_DATA)}")
        if level not in LEVELS:
            raise ValueError(f"no level {level!r}: choose from {', '.join(LEVELS)}")
        self._data = data
        self.level = level
        self._inferred: tuple[History, dict[str | None, Graph]] | None = None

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
        for operation in history.operations:
            if operation.invoke.f != "txn":
                raise HistoryError(
                    f"op {operation.call}: {operation.f!r} is not txn", op_index=operation.call
                )
        infer = _DATA[self._data].infer
        keys = history.operations_by_key() or {None: []}
        self._inferred = (history, {key: infer(operations) for key, operations in keys.items()})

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
        try:
            if self._inferred is None or self._inferred[0] is not history:
                self.assert_fits(history)
            assert self._inferred is not None, "just inferred"
            graphs = self._inferred[1]
            self._inferred = None
        except HistoryError as error:
            return CheckResult(
                Verdict.ERROR,
                f"the history does not fit {self._data}: {error}",
                hint="choose another model",
            )
        budget = Budget(evidence.limits)
        moves = evidence.limits.moves
        results = {key: self._judge(graph, budget.part(moves)) for key, graph in graphs.items()}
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

    def _judge(self, graph: Graph, budget: Budget) -> CheckResult:
        if not _is_observed(graph):
            return vacuous(_UNREAD)
        ordered = sort(graph)
        cycles: list[Cycle] = []
        levels = Levels({direct.name for direct in graph.direct})
        spent: BudgetSpent | None = None
        is_inferred = False
        try:
            for cycle in find_cycles(
                graph,
                budget,
                cyclic=bool(ordered.cyclic),
                late=ordered.late,
                undecided=levels.undecided,
            ):
                cycles.append(cycle)
                levels.anomalies.add(cycle.name)
            if graph.is_complete and not levels.anomalies:
                levels.hold(STRONGEST)
            else:
                is_inferred = not levels.anomalies
                cycles.extend(settle(graph, self.level, levels, budget))
        except BudgetSpent as end:
            spent = end
        reason = _DATA[self._data].reason
        findings = [*_direct(graph.direct), *_cycles(graph, cycles, reason)]
        if findings:
            txns = graph.txns
            operations = {txn.call: txn for txn in (*txns.operations, *txns.failed)}
            findings = [_placed(finding, operations) for finding in findings]
        result = self._conclude(graph, levels, findings, spent)
        if result.findings and is_inferred and self._data == "rw-register":
            data = result.findings[0].data
            data.update(_longest_prefix(graph, budget) | data)
        return result

    def together(self, parts: Sequence[CheckResult], committed: int) -> CheckResult:
        """Return the answer for a history of so many transactions from those for its parts.

        If one is invalid, this does not tell which weaker levels the whole history keeps.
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
        figures = {
            "level": self.level,
            "txns": committed,
            "anomalies": dict(sorted(anomalies.items())),
            "forbidden": forbidden,
            "survives": [] if forbidden else [kept],
            "rules_out": ruled_out(anomalies),
        }
        if notes := {note for part in parts for note in part.data.get("notes", ())}:
            figures["notes"] = sorted(notes)
        summary = counting[0].summary
        if forbidden:
            summary = f"not {self.level}: {', '.join(forbidden)}; {committed} transactions"
        elif counting[0].verdict is Verdict.VALID:
            summary = self._kept(anomalies, committed)
        return msgspec.structs.replace(counting[0], summary=summary, data=figures)

    def _kept(self, anomalies: Iterable[str], committed: int) -> str:
        other = f", though {', '.join(sorted(anomalies))}" if anomalies else ""
        return f"{self.level}{other}; {committed} transactions"

    def _conclude(
        self, graph: Graph, levels: Levels, findings: list[Finding], spent: BudgetSpent | None
    ) -> CheckResult:
        anomalies = levels.anomalies
        forbidden = anomalies & LEVELS[self.level]
        # What the level forbids comes first: it is the reason for the verdict.
        findings.sort(key=lambda finding: finding.data["anomaly"] not in forbidden)
        best = strongest(name for name in LEVELS if name in levels.held)
        counts = Counter(finding.data["anomaly"] for finding in findings)
        survived = " and ".join(best or ["no level"]) + (" survive" if best[1:] else " survives")
        committed = sum(ret != FOREVER for ret in graph.txns.ret)
        figures: dict[str, Any] = {
            "level": self.level,
            "txns": committed,
            "anomalies": dict(sorted(counts.items())),
            "forbidden": sorted(forbidden),
            "survives": best,
            "rules_out": ruled_out(anomalies),
        }
        if graph.notes:
            figures["notes"] = graph.notes
        if forbidden:
            return CheckResult(
                Verdict.INVALID,
                f"not {self.level}: {', '.join(sorted(forbidden))}; "
                f"{survived}; {committed} transactions",
                findings=tuple(findings),
                data=figures,
            )
        if self.level not in levels.held:
            assert spent is not None, f"{self.level} was not decided"
            return CheckResult(
                Verdict.UNKNOWN,
                f"undecided: reached {spent.limit}; {committed} transactions",
                hint=spent.hint,
                findings=tuple(findings),
                data=figures,
            )
        return CheckResult(
            Verdict.VALID,
            self._kept(anomalies, committed),
            findings=tuple(findings),
            data=figures,
        )


def _is_observed(graph: Graph) -> bool:
    return any(
        ret != FOREVER and any(micro[0] in READS for micro in micros)
        for ret, micros in zip(graph.txns.ret, graph.txns.micros, strict=True)
    )


def _longest_prefix(graph: Graph, budget: Budget) -> dict[str, Any]:
    """Return where a strictly serial order ends, as a finding of the model `txn` has it."""
    if graph.size > _SEARCHED_MAX:
        return {}
    (subject,) = subjects(Txn(), {None: graph.txns.operations})
    part = budget.part(_SEARCH_MOVES)
    outcome = decide(subject.search(part), part)
    if not isinstance(outcome, Stuck):
        return {}
    data = explained(subject, outcome, budget).data
    data.pop("short", None)  # the cycle is the headline
    return {**data, "model": {"name": "txn"}}


def _direct(found: Iterable[Direct]) -> Iterable[Finding]:
    told: Counter[str] = Counter()
    for direct in sorted(found, key=lambda one: one.ops):
        told[direct.name] += 1
        if told[direct.name] <= _TOLD_PER_KIND:
            yield Finding(
                f"{direct.name}: {direct.message}",
                ops=direct.ops,
                data={
                    "anomaly": direct.name,
                    "core": list(direct.ops),
                    "window": [min(direct.ops, default=0), max(direct.ops, default=0)],
                    "proof": [{"op": op, "says": says} for op, says in direct.says],
                },
            )


def _placed(finding: Finding, operations: Mapping[int, Operation]) -> Finding:
    """Let the first line end with the node and the time of each transaction."""
    txns = [operations[op] for op in sorted(set(finding.ops))]
    head, newline, rest = finding.message.partition("\n")
    where = ", ".join(f"op {txn.call}{place(txn)}" for txn in txns[:_PLACED_MAX])
    more = f" and {len(txns) - _PLACED_MAX} more" if len(txns) > _PLACED_MAX else ""
    return msgspec.structs.replace(
        finding,
        message=f"{head} ({where}{more}).{newline}{rest}",
        moment=max(ended(txn).index for txn in txns),
    )


def _cycles(graph: Graph, cycles: Iterable[Cycle], reason: Reason) -> Iterable[Finding]:
    """Tell every cycle once, even where it is an anomaly of several kinds."""
    names: dict[tuple[Edge, ...], str] = {}
    for cycle in sorted(cycles, key=lambda one: one.name.startswith(_SPECIAL)):
        finding = _told(graph, cycle, reason)
        if cycle.edges in names:
            headline = finding.message.split("\n", 1)[0]
            told = f"{headline}: the cycle of {names[cycle.edges]}"
            finding = msgspec.structs.replace(finding, message=told)
        names.setdefault(cycle.edges, cycle.name)
        yield finding


def _told(graph: Graph, cycle: Cycle, reason: Reason) -> Finding:
    """Tell a cycle, but never let a fault of the telling hide it."""
    try:
        return tell(graph, cycle, reason)
    except Exception as fault:
        ops = tuple(sorted({graph.call[e.source] for e in cycle.edges if e.source < graph.size}))
        return Finding(
            f"{cycle.name}: a cycle of ops {', '.join(map(str, ops))} (no more can be said: "
            f"{type(fault).__name__}: {fault}; this is a bug in labrys)",
            ops=ops,
            data={"anomaly": cycle.name, "core": list(ops), "window": [min(ops), max(ops)]},
        )
