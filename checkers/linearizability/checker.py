"""The linearizability checker: every key on its own, the cheapest sufficient check first."""

import sys
from collections.abc import Iterable, Sequence
from contextlib import suppress
from typing import Any, Final

import msgspec

from labrys.checkers.budget import Budget, BudgetSpent, Overdue
from labrys.checkers.checker import Evidence
from labrys.checkers.history import FOREVER, History, HistoryError
from labrys.checkers.linearizability import kernel
from labrys.checkers.linearizability.blind import excuses
from labrys.checkers.linearizability.decide import GaveUp, decide
from labrys.checkers.linearizability.distinct.outcome import NotApplicable, Violation
from labrys.checkers.linearizability.evidence import passed_over, what_is_missing
from labrys.checkers.linearizability.explain import (
    alone,
    explained,
    failed_in,
    unexplained,
    writes_behind,
)
from labrys.checkers.linearizability.headline import numbers_of, of_violation
from labrys.checkers.linearizability.object_history import Subject, subjects
from labrys.checkers.linearizability.search import Stuck, Survived
from labrys.checkers.linearizability.subject_verdict import decide_subject
from labrys.checkers.long.together import hints, stopped, summed, those_that_count
from labrys.checkers.models import MODELS
from labrys.checkers.models.model import Model
from labrys.checkers.models.own_model import GuardedModel, ModelError, guarded
from labrys.checkers.models.versioned import assert_unversioned
from labrys.checkers.support.causes import main_cause
from labrys.checkers.support.final_phases import FINAL_WRITES
from labrys.checkers.support.long_words import without_long_words
from labrys.checkers.text import json_text
from labrys.checkers.verdict import Cause, CheckResult, Finding, Verdict, combine, vacuous
from labrys.checkers.wording import at

_EXPLAINED_MAX: Final = 10
"""How many invalid keys are explained at length; the others are named."""
_NAMED_MAX: Final = 5
_SPREAD_MIN: Final = 50_000
"""From so many operations on it pays to use all cores, which takes about 50 ms."""
_SPREAD_MIN_COMPILED: Final = 250_000
"""The same for registers where the compiled search is there."""
_EXPLAINING_MOVES: Final = 20_000
"""Work spent on explaining what is known to be wrong by other means."""
_SEARCHED_MAX: Final = 20_000
"""A violation among more operations than that is explained from its surroundings only."""


class Judged(msgspec.Struct, frozen=True):
    """What was found out about one object."""

    verdict: Verdict
    finding: Finding | None = None
    hint: str | None = None
    blind_after: int | None = None
    """The event after which a valid history shows nothing."""
    cause: Cause | None = None
    """Why the verdict is `unknown`."""


class Linearizable:
    """Checks that each key's operations have an order that agrees with real time and the model.

    Operations that failed did not happen. Those with an unknown outcome may have taken effect at
    any time after their invocation, or never.
    """

    name = "linearizable"

    def __init__(self, model: str | Model, *, all_keys: bool = True, **how: Any) -> None:
        """Judge by a model, or by one of `MODELS` made with `how` (initial, nil_read, ...).

        Without `all_keys` the first invalid key ends the check.
        Raises `ValueError` for an unknown model, or a start that it cannot have.
        """
        if isinstance(model, str):
            if model not in MODELS:
                raise ValueError(f"no model {model!r}: choose from {', '.join(MODELS)}")
            self._model = MODELS[model](**how)
            self._model_name = model
        else:
            self._model = model
            self._model_name = type(model).__name__
        self._guarded = guarded(self._model)
        self._how = {name: value for name, value in how.items() if value is not None}
        self.all_keys = all_keys
        self._prepared: tuple[History, list[Subject]] | None = None

    @property
    def model(self) -> Model:
        """What every object is supposed to do."""
        return self._model

    @property
    def how(self) -> dict[str, Any]:
        """The `name` of the model, and the options that it was made with."""
        return {"name": self._model_name, **self._how}

    def assert_fits(self, history: History) -> None:
        """Raise `HistoryError` naming the first operation that the model does not know."""
        with suppress(ModelError):  # It is not the history's fault; `check` reports it.
            self._prepare(history)

    def _prepare(self, history: History) -> None:
        if self._model.is_register:
            assert_unversioned(history)
        try:
            found = subjects(self._guarded, history.operations_by_key(), history.operations)
            self._prepared = (history, found)
        except RecursionError:
            raise _nested(self._model, history) from None

    def is_final(self, finding: Finding) -> bool:
        """Whether a history with this finding stays invalid: a right one begins with right ones."""
        return True

    def check(self, history: History, evidence: Evidence) -> CheckResult:
        """Judge `history`, each key by itself."""
        try:
            return self._check(history, evidence)
        except ModelError as mistake:
            hint = f"the mistake is in the model: {mistake.advice}"
            return CheckResult(Verdict.ERROR, mistake.message, hint=hint)

    def _check(self, history: History, evidence: Evidence) -> CheckResult:
        try:
            if self._prepared is None or self._prepared[0] is not history:
                self._prepare(history)
            assert self._prepared is not None, "just prepared"
            found = self._prepared[1]
            self._prepared = None
        except HistoryError as error:
            return CheckResult(
                Verdict.ERROR,
                f"the history does not fit the model {self._model_name}: {error}",
                hint="choose another model, or use --keyed or --no-keyed to specify whether the "
                "values contain keys",
            )
        marks = (mark.index for mark in history.phases.marks if mark.value == FINAL_WRITES)
        final_writes_at = next(marks, None)
        for subject in found:
            subject.final_writes_at = final_writes_at
        return self.check_subjects(found, evidence)

    def check_subjects(self, found: list[Subject], evidence: Evidence) -> CheckResult:
        # Short ones first: they are the easiest to read, and the first to end the check.
        found.sort(key=lambda subject: len(subject.operations))
        judged = self._judge_all(found, evidence)
        verdict = combine(one.verdict for one in judged)
        missing = what_is_missing(self._guarded, found)
        if missing is not None and verdict in (Verdict.VALID, Verdict.UNKNOWN):
            return vacuous(missing, _figures(found, []))
        findings = [one.finding for one in judged if one.finding is not None]
        findings.sort(key=_clarity)
        for finding in findings:
            finding.data["model"] = self.how
        figures = _figures(found, judged)
        errors = [s.key for s, j in zip(found, judged, strict=False) if j.verdict is Verdict.ERROR]
        summary = _summary(figures, list(dict.fromkeys(errors)))
        if verdict is Verdict.VALID and self._how.get("nil_read") == "any":
            summary += passed_over(found)
        return CheckResult(
            verdict,
            summary,
            hint=hints(one.hint for one in judged),
            findings=_explained(findings),
            data=figures,
            cause=main_cause(one.cause for one in judged),
        )

    @staticmethod
    def proven(keys: int, operations: int) -> CheckResult:
        """Return the answer for a history that somebody else found to be linearizable."""
        figures = _figures([], []) | {"keys": keys, "ops": operations}
        return CheckResult(Verdict.VALID, _summary(figures, []), data=figures)

    def check_portions(self, portions: Iterable[History], evidence: Evidence) -> CheckResult:
        """Judge a history that comes in portions, each with all operations of some keys."""
        limits = msgspec.structs.replace(evidence.limits, memory_used_mib=None)
        parts: list[CheckResult] = []
        for portion in portions:
            try:
                if parts:
                    Budget(limits).poll()
            except BudgetSpent as spent:
                return stopped(self.together(parts), spent)
            parts.append(self.check(portion, evidence))
        return self.together(parts) if parts else self.check(History(()), evidence)

    @staticmethod
    def together(parts: Sequence[CheckResult]) -> CheckResult:
        """Return the answers for parts of a history as one; each has all operations of a key."""
        worst = those_that_count(parts)
        if worst[0].is_vacuous or not all(part.data for part in parts):
            return worst[0]
        figures = summed(part.data for part in parts)
        errors = [key for key, one in figures["per_key"].items() if one["verdict"] == "error"]
        findings = sorted((one for part in parts for one in part.findings), key=_clarity)
        return CheckResult(
            worst[0].verdict,
            _summary(figures, errors),
            hint=hints(part.hint for part in worst),
            findings=_explained(findings),
            data=figures,
            cause=main_cause(part.cause for part in worst),
        )

    def _judge_object(self, subject: Subject, budget: Budget) -> Judged:
        return judge(subject, budget)

    def _judge_all(self, found: Sequence[Subject], evidence: Evidence) -> list[Judged]:
        deadline = Budget(evidence.limits)

        def judged(place: int) -> Judged:
            try:
                return self._judge_object(found[place], deadline.part(evidence.limits.moves))
            except RecursionError:
                return Judged(
                    Verdict.ERROR, Finding("a value is nested too deeply", kind="too-deep")
                )

        each: Iterable[Judged] = map(judged, range(len(found)))
        size = sum(len(subject.steps) for subject in found if subject.needs_search)
        is_quick = kernel.native is not None and self._model.is_register
        size_min = _SPREAD_MIN_COMPILED if is_quick else _SPREAD_MIN
        if evidence.spread is not None and len(found) > 1 and size >= size_min:
            each = evidence.spread(judged, len(found))
        results: list[Judged] = []
        for one in each:
            results.append(one)
            if one.verdict is Verdict.INVALID and not self.all_keys:
                break
        return results


def judge(subject: Subject, budget: Budget) -> Judged:
    """Judge one object: without a search where its values are distinct, else by a search."""
    outcome = subject.outcome
    if isinstance(outcome, NotApplicable):
        decided = decide_subject(subject, budget)
        if isinstance(decided, Survived):
            try:
                spare = excuses(subject, budget)
            except BudgetSpent as spent:
                return undecided(subject, GaveUp(spent, subject.steps.call[-1], ()))
            return _blind(subject, spare) if spare else Judged(Verdict.VALID)
        if isinstance(decided, GaveUp):
            return undecided(subject, decided)
        return _unless_in_doubt(subject, decided, explained(subject, decided, budget))
    if not isinstance(outcome, Violation):
        return Judged(Verdict.VALID)
    try:
        return _convicted(subject, outcome, budget)
    except (Overdue, MemoryError) as limit:
        message = f"{subject.name()} is not linearizable: {outcome.message}\n{unexplained(limit)}"
    return Judged(
        Verdict.INVALID, Finding(message, ops=outcome.ops, key=subject.key, kind=outcome.kind)
    )


def _unless_in_doubt(subject: Subject, stuck: Stuck, finding: Finding) -> Judged:
    """Convict an object, unless a mistake in a user's model may be the cause of the finding."""
    model = subject.model
    if not isinstance(model, GuardedModel):
        return Judged(Verdict.INVALID, finding)
    if model.mistake is not None:  # It was raised while the finding was explained.
        raise model.mistake
    doubt = model.doubt(subject.operations, stuck.event)
    if doubt is None:
        return Judged(Verdict.INVALID, finding)
    message = f"{subject.name()} is undecided: {doubt.message}"
    undecided = Finding(message, ops=finding.ops, key=subject.key, kind="undecided")
    return Judged(Verdict.UNKNOWN, undecided, doubt.advice, cause=Cause.AMBIGUOUS)


def _convicted(subject: Subject, violation: Violation, budget: Budget) -> Judged:
    """Explain what a check without a search has found; a search has to see it too."""
    if len(subject.steps) <= _SEARCHED_MAX:
        part = budget.part(_EXPLAINING_MOVES)
        decided = (
            decide_subject(subject, part)
            if subject.is_queue
            else decide(subject.search(part), part)
        )
        if isinstance(decided, Survived):
            return Judged(
                Verdict.ERROR,
                Finding(
                    f"{subject.name()}: two checks disagree, which is a bug in labrys: one says "
                    f"{violation.message}, the other finds a valid order",
                    ops=violation.ops,
                    key=subject.key,
                    kind="checks-disagree",
                ),
            )
        if isinstance(decided, Stuck):
            return Judged(Verdict.INVALID, explained(subject, decided, budget, violation=violation))
    return contradiction(subject, violation, budget)


def contradiction(subject: Subject, violation: Violation, budget: Budget) -> Judged:
    """Tell a violation by the operations that show it, without a search."""
    numbers = numbers_of(subject, violation.ops)
    head = of_violation(subject, violation)
    with_sources = alone(subject, numbers, budget, numbers_of(subject, violation.sources))
    failed = failed_in(subject, head)
    with_sources = with_sources and sorted([*with_sources, *failed])
    return Judged(
        Verdict.INVALID,
        Finding(
            without_long_words(
                "\n".join(
                    [
                        head.sentence,
                        f"{subject.name()} is not linearizable: these operations contradict each "
                        "other:",
                        *failed.values(),
                        *(f"  {subject.told(number)}" for number in numbers),
                        *writes_behind(subject, numbers, with_sources),
                    ]
                )
            ),
            ops=tuple(sorted({*head.ops, *violation.ops})),
            key=subject.key,
            moment=head.moment,
            data={
                "key": subject.key,
                "part": subject.part,
                **head.data(),
                "core": list(violation.ops),
                "alone": with_sources,
                "window": [
                    min(violation.ops, default=0),
                    max((r for n in numbers if (r := subject.steps.ret[n]) != FOREVER), default=0),
                ],
            },
            kind=head.kind,
        ),
    )


def undecided(subject: Subject, gave_up: GaveUp) -> Judged:
    owed = gave_up.owed[:_NAMED_MAX]
    lines = [
        f"{subject.name()} is undecided: reached {gave_up.spent.limit} at op {gave_up.event}; "
        f"{gave_up.spent.hint}",
        *(f"  must come next: {subject.told(number)}" for number in owed),
    ]
    finding = Finding(
        "\n".join(lines),
        ops=tuple(subject.steps.call[number] for number in owed),
        key=subject.key,
        data={"key": subject.key, "event": gave_up.event, "limit": gave_up.spent.limit},
        kind="undecided",
    )
    return Judged(Verdict.UNKNOWN, finding, gave_up.spent.hint, cause=Cause.LIMIT)


def _blind(subject: Subject, spare: Sequence[int]) -> Judged:
    """Say from when on a linearizable history shows nothing: from the last `spare` write on."""
    event = subject.steps.call[spare[-1]]
    later = sum(call > event for call in subject.steps.call)
    if 2 * later < len(subject.steps):
        return Judged(Verdict.VALID, blind_after=event)
    lines = [
        f"Nothing is proven about {subject.name()} after op "
        f"{event}{at(subject.kept[spare[-1]].invoke.time)}: any wrong read since then could be "
        "explained by writes with unknown outcome.",
        f"the history is linearizable, but {later} of {len(subject.steps)} operations came after "
        "that point",
        "these writes could each take effect just before a wrong read, or just after it:",
        *(f"  {subject.told(number)}" for number in spare[:_NAMED_MAX]),
    ]
    finding = Finding(
        "\n".join(lines),
        ops=tuple(subject.steps.call[number] for number in spare),
        key=subject.key,
        data={"key": subject.key, "event": event, "limit": "writes with unknown outcome"},
        moment=event,
        kind="unproven",
    )
    return Judged(
        Verdict.UNKNOWN,
        finding,
        "write distinct values, or use more keys and fewer operations on each",
        cause=Cause.AMBIGUOUS,
    )


def _explained(findings: Sequence[Finding]) -> tuple[Finding, ...]:
    """Return the first ones, and one of each other kind: a frequent kind must not hide it."""
    told = list(findings[:_EXPLAINED_MAX])
    for finding in findings[_EXPLAINED_MAX:]:
        if all(finding.kind != each.kind for each in told):
            told.append(finding)
    return tuple(told)


def _clarity(finding: Finding) -> tuple[int, int]:
    """Order findings by how easy they are to read: few operations, close together, come first."""
    core, window = finding.data.get("core"), finding.data.get("window")
    if not core or not window:
        return sys.maxsize, 0
    return len(core), window[1] - window[0]


def _summary(figures: dict[str, Any], broken: Sequence[str | None]) -> str:
    total, operations = figures["keys"], figures["ops"]
    invalid, undecided = figures["invalid_keys"], figures["unknown_keys"]
    blind = "".join(
        f"; nothing is proven{f' about {json_text(key)}' if key else ''} after op {event}"
        for key, event in list(figures["blind_after"].items())[:_NAMED_MAX]
    )
    if total == 1 and not broken:
        what = "not linearizable" if invalid else "undecided" if undecided else "linearizable"
        return f"{what}: {operations} operations on one object{blind}"
    parts = []
    if invalid:
        parts.append(f"{len(invalid)} of {total} keys not linearizable{_listed(invalid)}")
    if broken:
        parts.append(f"{len(broken)} of {total} keys could not be judged{_listed(broken)}")
    if undecided:
        parts.append(f"{len(undecided)} of {total} keys undecided{_listed(undecided)}")
    if figures["unchecked"]:
        parts.append(f"{figures['unchecked']} not checked after that")
    if not parts:
        parts.append(f"all {total} keys linearizable")
    return f"{'; '.join(parts)}; {operations} operations{blind}"


def _listed(keys: Sequence[str | None]) -> str:
    named = [json_text(key) for key in keys if key is not None]
    if not named:
        return ""
    more = ", ..." if len(named) > _NAMED_MAX else ""
    return f" ({', '.join(named[:_NAMED_MAX])}{more})"


def _figures(found: Sequence[Subject], judged: Sequence[Judged]) -> dict[str, Any]:
    bad: dict[str, Any] = {}
    named: dict[Verdict, dict[str | None, None]] = {v: {} for v in Verdict}
    for subject, one in zip(found, judged, strict=False):
        if one.verdict is Verdict.VALID:
            continue
        named[one.verdict][subject.key] = None
        entry = {"verdict": one.verdict.value, "ops": len(subject.operations)}
        if one.verdict is Verdict.UNKNOWN and one.finding is not None:
            entry["reason"] = one.finding.message
        bad.setdefault(subject.key or "", entry)
    return {
        "keys": len({subject.key for subject in found}),
        "ops": sum(len(subject.operations) for subject in found),
        "invalid_keys": list(named[Verdict.INVALID]),
        "unknown_keys": list(named[Verdict.UNKNOWN]),
        "unchecked": len(found) - len(judged) if judged else 0,
        "per_key": bad,
        "blind_after": {
            subject.key or "": one.blind_after
            for subject, one in zip(found, judged, strict=False)
            if one.blind_after is not None
        },
    }


def _nested(model: Model, history: History) -> HistoryError:
    for operation in history.operations:
        try:
            model.action(operation)
        except RecursionError:
            return HistoryError(
                f"op {operation.call}: its value is nested too deeply", op_index=operation.call
            )
    return HistoryError("a value is nested too deeply")
