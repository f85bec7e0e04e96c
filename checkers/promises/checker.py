"""Checks that a history is linearizable against a user's plain model.

The service is accused only if the model is above suspicion. So when no order is found, the search
is repeated while every call of the model is watched, and the responses that it rejected are
compared with the other responses of the same method.
"""

from collections.abc import Callable, Iterable
from itertools import pairwise
from typing import Any, Final, cast

import msgspec

from labrys.checkers.budget import Budget
from labrys.checkers.checker import Evidence
from labrys.checkers.history import FOREVER, History, Operation, Phases
from labrys.checkers.linearizability.checker import Judged, Linearizable, undecided
from labrys.checkers.linearizability.decide import GaveUp, decide
from labrys.checkers.linearizability.explain import explained
from labrys.checkers.linearizability.object_history import Subject
from labrys.checkers.linearizability.search import Stuck, Survived
from labrys.checkers.promises.choices import NewId
from labrys.checkers.promises.likely_orders import has_likely_order
from labrys.checkers.promises.model import PlainModel, Response, is_observation
from labrys.checkers.promises.objects import Call, CallOutcome, place_in_model
from labrys.checkers.promises.promise import Kind, PromiseError, means_absent, shown
from labrys.checkers.promises.results import ANY, type_of, unknown_fields
from labrys.checkers.promises.whole_run import WholeRun, field_names
from labrys.checkers.text import json_text
from labrys.checkers.verdict import Cause, CheckResult, Finding, Verdict
from labrys.checkers.wording import ended

_MISTAKE: Final = "model-mistake"
_SUSPICIOUS_MIN: Final = 3
"""If there are at least this many objects and all fail, the model may be what is wrong."""
_GONE: Final = "not-found"
"""A refusal that is about the object, whether or not the model knows it."""
_SUSPECTS_MAX: Final = 4
_SUSPECT_MOVES: Final = 20_000
"""These limit the search for the call whose response is to blame."""


class ModelChecker(Linearizable):
    """Linearizability against a `PlainModel`."""

    def __init__(self, model: PlainModel, *, all_keys: bool = True) -> None:
        super().__init__(model, all_keys=all_keys)
        self._plain = model
        self._run = WholeRun(model.promise, tuple, Phases(()))

    def check(self, history: History, evidence: Evidence) -> CheckResult:
        """See `Linearizable`. A mistake of the model makes the whole result an error."""
        self._run = WholeRun(self._plain.promise, lambda: history.operations, history.phases)
        return self._concluded(super().check(history, evidence), evidence)

    def check_portions(self, portions: Iterable[History], evidence: Evidence) -> CheckResult:
        """See `Linearizable`. What speaks against the model is taken from all portions."""
        if (operations := evidence.operations) is None:
            return super().check_portions(portions, evidence)
        parts: list[CheckResult] = []
        for portion in portions:
            if not parts:
                self._run = WholeRun(self._plain.promise, operations, portion.phases)
            parts.append(super().check(portion, evidence))
            if any(finding.kind == _MISTAKE for finding in parts[-1].findings):
                return self._concluded(parts[-1], evidence)
        whole = self.together(parts) if parts else super().check(History(()), evidence)
        return self._concluded(whole, evidence)

    def _concluded(self, result: CheckResult, evidence: Evidence) -> CheckResult:
        for finding in result.findings:
            if finding.kind == _MISTAKE:
                hint = "the mistake is in the model or the client, so the service was not checked"
                return CheckResult(Verdict.ERROR, finding.message, hint)
        if result.verdict is Verdict.INVALID:
            return msgspec.structs.replace(result, hint=self._hint(result, evidence))
        return result

    def _judge_object(self, subject: Subject, budget: Budget) -> Judged:
        model = self._plain
        model.objects.make_room()
        first = subject.operations[0]
        model.may_be_absent = first.is_info and model.promise.methods[first.f].kind is Kind.CREATES
        decided = self._decided(subject, budget)
        if isinstance(decided, Survived):
            return Judged(Verdict.VALID)
        if isinstance(decided, GaveUp):
            hint = "send fewer calls to each object: lower ops_per_key, or add a `key` parameter"
            return msgspec.structs.replace(undecided(subject, decided), hint=hint)
        if self._shares_id(subject):  # the promises checker reports that, which is the cause
            return Judged(
                Verdict.UNKNOWN,
                hint="the service gave two objects the same id",
                cause=Cause.UNSUITABLE,
            )
        mistake = model.mistake or self._misreading(subject, decided)
        if mistake is None:
            model.objects.is_suspicious = True
            try:
                self._decided(subject, budget.part(budget.moves + len(subject.steps)))
            finally:
                model.objects.is_suspicious = False
            mistake = model.mistake
        if mistake is not None:
            return Judged(Verdict.ERROR, Finding(str(mistake), key=subject.key, kind=_MISTAKE))
        culprit = self._culprit(subject, decided, budget)
        finding = explained(subject, decided, budget, culprit=culprit)
        finding.data["refusal"] = model.promise.refusal_in(subject.kept[culprit].completion)
        return Judged(Verdict.INVALID, finding)

    def _culprit(self, subject: Subject, stuck: Stuck, budget: Budget) -> int:
        """Return the step with the impossible response.

        The search gets stuck at the first call that returns without a valid order. That may be a
        correct read which has seen a write whose own response, a little later, is wrong.
        """
        in_flight = stuck.dead_ends[0].owed if stuck.dead_ends else ()
        others = [
            number
            for number in in_flight[:_SUSPECTS_MAX]
            if number != stuck.step and not is_observation(subject.steps.action(number))
        ]
        if not others or self._progress_without(subject, stuck.step, budget) == FOREVER:
            return stuck.step
        ret = subject.steps.ret
        return next(
            (each for each in others if self._progress_without(subject, each, budget) > ret[each]),
            stuck.step,
        )

    def _progress_without(self, subject: Subject, number: int, budget: Budget) -> int:
        """Return up to which event an order exists if the response of a step is ignored."""
        ignored = subject.kept[number]
        unanswered = Operation(ignored.invoke, None)
        operations = [unanswered if each is ignored else each for each in subject.operations]
        changed = Subject(subject.reading, operations, subject.key)
        decided = self._decided(changed, budget.part(_SUSPECT_MOVES))
        if isinstance(decided, Survived):
            return FOREVER
        return decided.event if isinstance(decided, Stuck) else 0

    def _decided(self, subject: Subject, budget: Budget) -> Survived | Stuck | GaveUp:
        model = self._plain
        model.mistake, model.budget = None, budget
        try:
            if has_likely_order(subject, budget):
                return Survived(None)
            decided = decide(subject.search(budget), budget)
        finally:
            model.budget = None
        if model.has_learned and model.pure and not isinstance(decided, Survived):
            model.pure = frozenset()  # the search took it for granted that queries change nothing
            return self._decided(subject, budget)
        return decided

    def _hint(self, result: CheckResult, evidence: Evidence) -> str | None:
        """Say what to look at if the findings suggest that the promise is stated wrongly."""
        code, *others = {each.data["refusal"] for each in result.findings if "refusal" in each.data}
        is_new_code = code not in (None, *self._plain.promise.model_codes)
        if not others and is_new_code and not self._may_show_loss(code):
            return (
                f"if {code} only means that the caller should try again, pass transient={[code]} "
                "to Workload.of"
            )
        if len(result.data["invalid_keys"]) == len(self._run.seen.used) >= _SUSPICIOUS_MIN:
            return "every object fails the check, so make sure that the model itself is correct"
        first_fault_ns = min((event.time for event in evidence.faults), default=FOREVER)
        calls = self._run.calls_before(result.findings, first_fault_ns)
        for finding in result.findings:
            if _are_undisturbed(calls[finding.key], finding.moment or 0, first_fault_ns):
                return (
                    f"no fault and no concurrent call is involved in op {max(finding.ops)}, so "
                    "first make sure that the model itself is correct"
                )
        return None

    def _may_show_loss(self, code: str) -> bool:
        """Whether a refusal says that an object is gone, or is still given after the recovery."""
        return means_absent(code) or code in self._run.seen.last_refusals.values()

    def _shares_id(self, subject: Subject) -> bool:
        """Whether the service gave the id of this object to another one too."""
        first, methods = subject.operations[0], self._plain.promise.methods
        if not (first.is_ok and methods[first.f].returns_id):
            return False
        return self._run.seen.ids[json_text(first.value)] > 1

    def _misreading(self, subject: Subject, stuck: Stuck) -> PromiseError | None:
        """Return the mistake, if the model rejects a form of response that is the usual one."""
        for end in stuck.dead_ends:
            for number in end.owed:
                action = subject.steps.action(number)
                name, response = cast(Call, action.arg).method.name, action.result
                for outcome in self._plain.expected(action, end.state) if response else ():
                    if problem := self._problem(name, outcome, cast(Response, response)):
                        model: Any = self._plain.promise.model
                        where = place_in_model(model, name)
                        return PromiseError(f"{model.__name__}.{name} {problem}", where)
        return None

    def _problem(self, name: str, outcome: CallOutcome, response: Response) -> str | None:
        promise, found = self._plain.promise, response.result
        if outcome.refusal is not None and response.refusal is not None:
            is_unknown = response.refusal not in (_GONE, *promise.model_codes)
            seen = self._run.seen.refusals
            if is_unknown and outcome.refusal is not ANY and outcome.refusal not in seen:
                return (
                    f"refuses with the code {outcome.refusal!r} where the client reports "
                    f"{response.refusal!r}; use the same code in both"
                )
        if outcome.refusal is not None or response.refusal is not None:
            return None
        types = {*promise.model_types.get(name, ()), type_of(outcome.result)}
        is_open = found is None or outcome.result is ANY or isinstance(outcome.result, NewId)
        if not is_open and type_of(found) not in types:
            if self._always(name, lambda result: type_of(result) not in types):
                what = "nothing" if outcome.result is None else shown(outcome.result)
                return (
                    f"returns {what}, but the client's {name} returns values such as "
                    f"{shown(found)}; return the same type in both, or ANY if the model cannot "
                    "know the result"
                )
        elif extra := unknown_fields(outcome.result, found):
            usual = [field for field in sorted(extra) if self._always(name, _has(field))]
            if usual and extra.isdisjoint(promise.model_fields):
                return (
                    f"does not return the field {usual[0]!r}, which the responses have; add it, "
                    "or return containing(...) with the fields that the model knows"
                )
        return None

    def _always(self, name: str, holds: Callable[[Any], bool]) -> bool:
        return all(map(holds, self._run.seen.results[name].values()))


def _are_undisturbed(calls: list[Operation], moment: int, first_fault_ns: int) -> bool:
    """Whether the calls on an object came one after the other, before the first fault."""
    calls = [each for each in calls if each.call < moment]
    is_serial = all((a.ret or FOREVER) < b.call for a, b in pairwise(calls))
    return is_serial and bool(calls) and ended(calls[-1]).time < first_fault_ns


def _has(field: str) -> Callable[[Any], bool]:
    """Return whether a result has a field, unless it has no fields at all."""

    def has(result: Any) -> bool:
        names = field_names(result)
        return not names or field in names

    return has
