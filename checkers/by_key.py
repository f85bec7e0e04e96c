"""What checkers have in common that judge the operations of each key by themselves."""

import copy
from collections import Counter
from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import suppress
from typing import Any, ClassVar, Final, TypeAlias

import msgspec

from labrys.checkers.budget import Budget, BudgetSpent
from labrys.checkers.checker import Evidence, Limits
from labrys.checkers.history import History, HistoryError, Operation
from labrys.checkers.long.together import hints, stopped
from labrys.checkers.models.model import known_function
from labrys.checkers.proof import Fact
from labrys.checkers.support.causes import main_cause
from labrys.checkers.support.pace import paced
from labrys.checkers.text import counted, json_text
from labrys.checkers.verdict import (
    NOTHING_TRIED,
    CheckResult,
    Finding,
    Verdict,
    combine,
    reworded,
    vacuous,
)
from labrys.checkers.wording import key_name

TOLD_MAX: Final = 10
"""Findings of one kind that are listed one by one; the rest is counted."""
UNJUDGED: Final = "unjudged"
"""The field of `CheckResult.data` with what was not judged: by kind, how many of how many."""
_NAMED_MAX: Final = 3
_JUDGED_MIN: Final = 0.25
"""With a smaller part of the evidence judged, a history is not called valid."""
_VALID: Final = CheckResult(Verdict.VALID, "")

_Judge: TypeAlias = "Callable[[Sequence[Operation], Tally], CheckResult]"


class ByKey:
    """A checker of one kind of data. A subclass needs `functions`, `judge` and `missing`.

    At the time limit, any loop over the operations that it was given raises `BudgetSpent`.
    """

    name: ClassVar[str]
    functions: ClassVar[Mapping[str, str]]
    """The `f`s that may stand in a history, and what each means."""
    levels: ClassVar[tuple[str, ...]] = ()
    """How strict it can be, what is demanded by default first; empty: there is no choice."""
    has_start: ClassVar[bool] = False
    """Whether it can begin with something: whether `initial` means anything."""
    repairable: ClassVar[frozenset[str]] = frozenset()
    """The kinds of findings that later operations can disprove."""
    _gaps: ClassVar[Mapping[str, str]] = {}
    """For each kind under UNJUDGED, the words that follow `3 of 20`."""
    _essential: ClassVar[str | None] = None
    """The kind of which a good part has to be judged."""
    _collections: ClassVar[frozenset[str]] = frozenset()
    """The `f`s that return a collection. Null is an empty one, as Go and Clojure write it."""

    def __init__(self, level: str | None = None, initial: Any = None) -> None:
        """Judge as strictly as `level` says, from the start `initial`.

        Raises `ValueError` for a level or a start that there is not.
        """
        if initial is not None and not self.has_start:
            raise ValueError(f"{self.name} starts empty: drop initial")
        if level is not None and level not in self.levels:
            known = ", ".join(self.levels) or "its default level only (omit the level)"
            raise ValueError(f"no level {level!r} of {self.name}: choose from {known}")
        self.level = level or (self.levels[0] if self.levels else None)

    def assert_fits(self, history: History) -> None:
        """Raise `HistoryError` naming the first operation that this checker does not know."""
        for operation in history.operations:
            known_function(operation, self.functions)
            self.assert_sound(self._filled(operation))

    def assert_sound(self, operation: Operation) -> None:
        """Raise `HistoryError` if the values of a known operation are of the wrong type."""

    def is_final(self, finding: Finding) -> bool:
        """Whether a history with this finding stays invalid, whatever happens later."""
        return finding.data["anomaly"] not in self.repairable

    def judge(self, operations: Sequence[Operation]) -> CheckResult:
        """Judge the operations of one key, in order of invocation."""
        return self._judge_key(list(map(self._filled, operations)), Tally())

    def missing(self, operations: Sequence[Operation]) -> str | None:
        """Say what `valid` would have to rest on but is not there; None if all is."""
        raise NotImplementedError

    def check(self, history: History, evidence: Evidence) -> CheckResult:
        """Judge `history`, each key by itself."""
        return self.check_portions([history], evidence)

    def check_portions(self, portions: Iterable[History], evidence: Evidence) -> CheckResult:
        """Judge a history that comes in portions, each with all operations of some keys.

        What was found when the time is over stands.
        """
        # Memory grows with the history, so it is bounded by whoever reads that.
        limits = msgspec.structs.replace(evidence.limits, memory_used_mib=None)
        results: dict[str | None, CheckResult] = {}
        missing: dict[str | None, str] = {}
        unjudged: dict[str, list[int]] = {}
        key, tally = None, Tally()
        spent: BudgetSpent | None = None
        try:
            for portion in portions:
                budget = Budget(limits)
                tally = Tally(budget)
                history = copy.copy(portion)
                history.operations = paced(map(self._filled, portion.operations), budget)
                try:
                    self.assert_fits(history)
                except HistoryError as error:
                    return CheckResult(
                        Verdict.ERROR,
                        f"the history does not fit {self.name}: {error}",
                        hint="choose another model, or use --keyed or --no-keyed to specify "
                        "whether the values contain keys",
                    )
                judge = self._judge_in(history)
                for key, of_one in history.operations_by_key().items():
                    operations = paced(of_one, budget)
                    result = judge(operations, tally)
                    tally = Tally(budget)
                    for kind, (count, total) in result.data.get(UNJUDGED, {}).items():
                        before = unjudged.get(kind, [0, 0])
                        unjudged[kind] = [before[0] + count, before[1] + total]
                    what = self.missing(operations) if result.verdict is Verdict.VALID else None
                    if what is not None:
                        missing[key] = what
                    else:
                        is_plain = result.verdict is Verdict.VALID and not result.findings
                        # The figures of a key are listed if there is no other, or it is not valid.
                        results[key] = _VALID if is_plain and results else result
        except BudgetSpent as error:
            spent = error
            if (found := self._found_so_far(tally)) is not None:
                results[key] = found
        result = self._together(results, missing, unjudged)
        return result if spent is None else stopped(result, spent)

    def _judge_key(self, operations: Sequence[Operation], tally: "Tally") -> CheckResult:
        """Do what `judge` does, within the budget of `tally`; put each finding there at once."""
        raise NotImplementedError

    def _judge_in(self, history: History) -> _Judge:
        """Return what judges the keys of a history, for checkers that need its marks."""
        return self._judge_of_key()

    def _judge_of_key(self) -> _Judge:
        """Return `_judge_key`, unless a subclass has a `judge` of its own."""
        if type(self).judge is ByKey.judge:
            return self._judge_key
        return lambda operations, _: self.judge(operations)

    def _convicts(self, kind: str) -> bool:
        """Whether a finding of this kind is a violation at the level that was asked for."""
        return True

    def _found_so_far(self, tally: "Tally") -> CheckResult | None:
        """Return the result for a key whose check was stopped; None if it had no violation yet."""
        counts = {kind: count for kind, count in tally.counts.items() if self._convicts(kind)}
        if not counts:
            return None
        return CheckResult(
            Verdict.INVALID,
            f"at least {counted(sum(counts.values()), 'violation')}",
            findings=tally.findings(counts),
            data={LOST_AT: tally.moments.get("lost", [])},
        )

    def _together(
        self,
        results: Mapping[str | None, CheckResult],
        missing: Mapping[str | None, str],
        unjudged: Mapping[str, list[int]],
    ) -> CheckResult:
        """Return the answers for all keys as one."""
        if not results:
            return vacuous(next(iter(missing.values()), NOTHING_TRIED))
        if len(results) == 1 and not missing:
            ((key, result),) = results.items()
            result = msgspec.structs.replace(result, findings=of_key(key, result.findings))
            return self._with_gaps(result, unjudged)
        return self._with_gaps(combined(results, missing), unjudged)

    def _filled(self, operation: Operation) -> Operation:
        """Return an operation with an empty list in the place of a null that means one."""
        end = operation.completion
        if end is not None and end.value is None and end.f in self._collections and operation.is_ok:
            empty = msgspec.structs.replace(end, value=[])
            return msgspec.structs.replace(operation, completion=empty)
        return operation

    def _with_gaps(self, result: CheckResult, unjudged: Mapping[str, list[int]]) -> CheckResult:
        """Add to a result what was not judged, of all keys together."""
        gaps = {kind: counts for kind, counts in unjudged.items() if counts[0]}
        data = {name: value for name, value in result.data.items() if name != UNJUDGED}
        if not gaps:
            return msgspec.structs.replace(result, data=data)
        data[UNJUDGED] = gaps
        said = [f"{count} of {total} {self._gaps[kind]}" for kind, (count, total) in gaps.items()]
        count, total = gaps.get(self._essential or "", (0, 0))
        if result.verdict is Verdict.VALID and total - count < _JUDGED_MIN * total:
            return vacuous("; ".join([*said, result.summary]), data)
        summary = "; ".join([result.summary, *said])
        return msgspec.structs.replace(result, summary=summary, data=data)


def seen_since_changed(operations: Iterable[Operation], read: str = "read") -> str | None:
    """Say what is missing if no `read` ended after the first of the other operations began."""
    ended = [operation for operation in operations if operation.is_ok]
    reads = [operation.ret or 0 for operation in ended if operation.f == read]
    changes = [operation.call for operation in ended if operation.f != read]
    if not reads:
        return "no read succeeded"
    if changes and max(reads) < min(changes):
        return "nothing was read after the first change"
    return None


def combined(
    results: Mapping[str | None, CheckResult], missing: Mapping[str | None, str]
) -> CheckResult:
    """Put the answers for several keys together; keys that saw too little only count."""
    verdict = combine(result.verdict for result in results.values())
    worst = {key: one for key, one in results.items() if one.verdict is verdict}
    total = len(results) + len(missing)
    if verdict is Verdict.VALID:
        summary = f"{'all ' * (len(results) > 1)}{counted(len(results), 'key')} valid"
    else:
        named = "; ".join(
            f"{json_text(key)}: {one.summary}" for key, one in list(worst.items())[:_NAMED_MAX]
        )
        more = "; ..." if len(worst) > _NAMED_MAX else ""
        summary = f"{len(worst)} of {total} keys {verdict}: {named}{more}"
    if missing:
        summary += (
            f"; {counted(len(missing), 'key')} had too little evidence "
            f"({next(iter(missing.values()))})"
        )
    findings = [
        finding for key, one in worst.items() for finding in of_key(key, one.findings[:TOLD_MAX])
    ]
    return CheckResult(
        verdict,
        summary,
        hint=hints(one.hint for one in worst.values()),
        findings=tuple(findings[: 10 * TOLD_MAX]),
        data={
            "keys": total,
            "per_key": {
                key or "": {"verdict": one.verdict.value, **one.data} for key, one in worst.items()
            }
            if verdict is not Verdict.VALID
            else {},
        },
        cause=main_cause(one.cause for one in worst.values()),
    )


def of_key(key: str | None, findings: Iterable[Finding]) -> tuple[Finding, ...]:
    """Return the findings of a key, which each names behind its kind: `Lost in k3: ...`."""
    if key is None:
        return tuple(findings)
    return tuple(
        msgspec.structs.replace(
            finding, key=key, message=finding.message.replace(": ", f" in {key_name(key)}: ", 1)
        )
        for finding in findings
    )


LOST_AT: Final = "lost_at"
"""The field of `CheckResult.data` with the events that acknowledged what was lost."""


class Tally:
    """Findings by kind: all are counted, and the first few of each kind listed."""

    def __init__(self, budget: Budget | None = None) -> None:
        self.budget = budget or Budget(Limits())
        """Of the check that it belongs to."""
        self.counts: Counter[str] = Counter()
        self.moments: dict[str, list[int]] = {}
        """The events that matter most, by kind."""
        self._findings: list[Finding] = []

    def tell(
        self,
        kind: str,
        message: str,
        ops: Iterable[int],
        proof: Iterable[Fact] = (),
        *,
        moment: int | None = None,
        precisely: str | None = None,
        **data: Any,
    ) -> None:
        """Add a finding about a few operations: they are its core, and their span its window.

        `message` says in a sentence what is wrong, and `moment` is the event that matters most.
        `proof` is looked at only if the finding is listed: a generator costs nothing else.
        It is counted under `kind`, even if its own kind can be named more `precisely`.
        Raises `BudgetSpent` only when there are more findings than are listed.
        """
        self.counts[kind] += 1
        if moment is not None:
            self.moments.setdefault(kind, []).append(moment)
        if self.counts[kind] > TOLD_MAX:
            self.budget.spend()
            return
        core = sorted(set(ops))
        window = [core[0], core[-1]] if core else [0, 0]
        finding = Finding(message, tuple(core), moment=moment, kind=precisely or kind)
        facts = {"anomaly": kind, "core": core, "window": window, "short": finding.headline, **data}
        with suppress(BudgetSpent):  # the finding stands without its proof
            if known := list(proof):
                facts["proof"] = known
        see = [f"see op{'s' if len(core) > 1 else ''} {', '.join(map(str, core))}"] if core else []
        self._findings.append(reworded(finding, details=[*finding.details, *see], **facts))

    def findings(self, kinds: Iterable[str]) -> tuple[Finding, ...]:
        """Return the findings of these kinds, or all where there are none of these."""
        kinds = set(kinds)
        chosen = tuple(one for one in self._findings if one.data["anomaly"] in kinds)
        return chosen or tuple(self._findings)

    def result(self, summary: str, data: dict[str, Any]) -> CheckResult:
        """Return the result of a check in which every finding is a violation."""
        verdict = Verdict.INVALID if self.counts else Verdict.VALID
        return CheckResult(verdict, summary, findings=tuple(self._findings), data=data)
