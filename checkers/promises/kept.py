"""The promises checker: what a marked client promises besides its assertions and its model.

    ids          the service gives no two objects the same id
    invariants   an object that was created or changed does not refuse to be checked
    eventually   each condition comes to hold after the recovery

A run is valid only if every invariant and condition of every object was checked after the recovery,
and if the service then answered writes again.
"""

from collections import defaultdict
from collections.abc import Iterator
from typing import Any, Final

from labrys.checkers import kinds
from labrys.checkers.checker import Evidence
from labrys.checkers.history import FINAL, MAIN, RETURNED, History, HistoryError, Operation, Phases
from labrys.checkers.promises.promise import (
    CHECKS,
    KEY,
    NOT_YET,
    WRITES,
    Kind,
    Method,
    Promise,
    call_text,
    means_absent,
    outcome_text,
    shown,
    with_object,
)
from labrys.checkers.proof import ended as fact
from labrys.checkers.run.errors import error_code, example, line_and_words
from labrys.checkers.run.measure import Measure, Measuring
from labrys.checkers.support.shelf import Shelf
from labrys.checkers.text import counted, json_text
from labrys.checkers.verdict import NOTHING_SUCCEEDED, Cause, CheckResult, Finding, Verdict, vacuous
from labrys.checkers.wording import ended, key_name, place

EVENTUALLY_WITHIN_S: Final = 10.0
_REFUSED_CHECK: Final = "refused-check"
NEVER_HELD: Final = "never-held"
_UNDECLARED: Final = (
    "if this error is a normal refusal, make the client raise DefiniteError for it (with "
    "JsonClient: refusals={STATUS: CODE}); if it is a bug, add an @eventually method that asserts "
    "success (see Outcomes in `labrys docs promise-reference`)"
)
_WHOLE_RESPONSE: Final = "the @creates method returned a whole response; return only the id"
_HINTS: Final = {
    kinds.DUPLICATED: "if the service may return the same id for equal arguments, generate the "
    "arguments with unique()",
    _REFUSED_CHECK: "if a correct service may refuse here, catch the DefiniteError in the method, "
    "or pass its code to Workload.of as transient=[...]",
    NEVER_HELD: "if a correct service may take longer, allow more seconds with --option "
    "eventually_within_s=N",
}


class Promises(Measuring):
    """See the module's docstring."""

    name = "promises"

    def __init__(self, promise: Promise, eventually_within_s: float) -> None:
        self._promise = promise
        self._within_s = eventually_within_s

    def assert_fits(self, history: History) -> None:
        """Raise HistoryError for the first operation that is not a call of a marked method."""
        for operation in history.operations:
            self._promise.method_of(operation)

    def is_final(self, finding: Finding) -> bool:
        """Whether no later operation can repair a finding."""
        return finding.kind != NEVER_HELD

    def measure(self, evidence: Evidence, phases: Phases) -> Measure:
        return _Kept(self._promise, self._within_s, phases.began_ns.get(FINAL))


class _Kept:
    def __init__(self, promise: Promise, within_s: float, final_ns: int | None) -> None:
        self._promise = promise
        self._within_s = within_s
        self._has_final_phase = final_ns is not None
        self._progress_ns = final_ns or 0
        """When the final phase began, or last had a write or a condition that came to hold."""
        self._mistake: str | None = None
        self._findings: dict[tuple[str, str], Finding] = {}
        """The first of each kind for each method."""
        self._may_be_lost = False
        """Whether a refused check points to lost data, which no hint should help to hide."""
        self._answers = 0
        self._acknowledged = Shelf[str | None]()
        """By object: its first write that succeeded."""
        self._interrupted: dict[str | None, Operation] = {}
        """By object: its creation, if that got no response."""
        self._held = Shelf[tuple[str | None, str]]()
        """By object and call: the last time that a condition held."""
        self._written_ns: dict[str | None, int] = {}
        """By object: when its last write in the final phase began. None stands for any object."""
        self._repeats_key: dict[tuple[Method, str], bool] = {}
        """By method and parameter: whether its argument has always been the call's own object."""
        self._ids = Shelf[str]()
        self._waiting: dict[tuple[str | None, str], Operation] = {}
        """By object and call: the last try of a condition that has not held since."""
        self._unanswered: dict[tuple[str | None, str], Operation] = {}
        """By object and call: the last try in the final phase, if it got no answer."""
        self._checked: defaultdict[str, set[str | None]] = defaultdict(set)
        """By check: the objects for which it was answered in the final phase."""

    def see(self, operation: Operation, phase: str) -> None:
        try:
            method = self._promise.method_of(operation)
        except HistoryError as error:
            self._mistake = self._mistake or str(error)
            return
        is_answer = self._promise.is_answer(operation.completion)
        self._answers += is_answer
        if phase == FINAL:
            self._see_final(operation, method, is_answer=is_answer)
        if method.sources and method.has_key:
            self._see_arguments(operation, method)
        if method.kind in CHECKS:
            self._see_check(operation, method, phase)
        elif method.kind is Kind.CREATES and operation.is_info:
            self._interrupted[operation.key] = operation
        elif method.kind in WRITES and operation.is_ok:
            if operation.key not in self._acknowledged:
                self._acknowledged[operation.key] = operation
            if method.returns_id:
                self._see_id(operation, method)

    def _see_final(self, operation: Operation, method: Method, *, is_answer: bool) -> None:
        # A creation is tried again with a new key.
        call = (None if method.kind is Kind.CREATES else operation.key, method.name)
        if method.kind in WRITES:
            self._written_ns[operation.key] = self._written_ns[None] = operation.invoke.time
        if not is_answer:
            self._unanswered[call] = operation
            return
        self._unanswered.pop(call, None)
        if method.kind in CHECKS:
            self._checked[method.name].add(operation.key)
        elif method.kind in WRITES and operation.is_ok:
            self._progress_ns = max(self._progress_ns, ended(operation).time)

    def _see_arguments(self, operation: Operation, method: Method) -> None:
        arguments = operation.invoke.value
        for name in method.parameters:
            is_own = arguments[name] == arguments.get(KEY, operation.key)
            self._repeats_key[method, name] = is_own and self._repeats_key.get((method, name), True)

    def _see_id(self, operation: Operation, method: Method) -> None:
        made = operation.value[RETURNED]
        if made is None:
            self._mistake = self._mistake or (
                f"{method.where}: {method.name} returned None; return the id of the new object, or "
                "add the parameter `key` if the client chooses the id. If the service may have "
                "sent no id, check that with `assert`"
            )
        elif (first := self._ids.get(text := json_text(made))) is None:
            self._ids[text] = operation
        else:
            sentence = (
                f"{with_object(operation)} {outcome_text(operation)}, but that id already belongs "
                f"to {_name(first)}, whose {_call(first)} returned it{place(first)}."
            )
            self._convict(kinds.DUPLICATED, sentence, operation, first, is_of_key=False)

    def _see_check(self, operation: Operation, method: Method, phase: str) -> None:
        call, end = (operation.key, _call(operation)), ended(operation)
        if operation.is_ok:
            if (result := operation.value[RETURNED]) is not None:
                self._mistake = self._mistake or (
                    f"{method.where}: {method.name} returned {shown(result)}, which nothing "
                    f"checks; an @{method.kind} must check its condition with `assert`"
                )
            if method.kind is Kind.EVENTUALLY:
                self._held[call] = operation
            if self._waiting.pop(call, None):
                self._progress_ns = max(self._progress_ns, end.time)
            return
        find = self._first_write if phase == FINAL else self._acknowledged.get
        write = None if self._promise.refusal_in(end) is None else find(operation.key)
        is_refused = write is not None and ended(write).index < operation.call
        if method.kind is Kind.EVENTUALLY:
            is_early = self._has_final_phase and phase == MAIN  # The final phase tries it again.
            if (is_refused or error_code(end) == NOT_YET) and not is_early:
                self._waiting[call] = operation
        elif is_refused and write is not None:
            had = "succeeded" if write.is_ok else "created a part of the object"
            sentence = (
                f"{with_object(operation)} {outcome_text(operation)}, although {_call(write)} had "
                f"{had}{place(write)} ({method.where})."
            )
            self._convict(_REFUSED_CHECK, sentence, operation, write)
            self._may_be_lost |= phase == FINAL or means_absent(str(error_code(end)))

    def _first_write(self, key: str | None) -> Operation | None:
        return self._acknowledged.get(key) or self._interrupted.get(key)

    def _convict(
        self,
        kind: str,
        sentence: str,
        operation: Operation,
        cause: Operation | None,
        *,
        is_of_key: bool = True,
    ) -> None:
        shown_by = [operation] if cause is None else [cause, operation]
        proof = [fact(each, f"{_call(each)} {_ending(each)}") for each in shown_by]
        data: dict[str, Any] = {"anomaly": kind, "property": operation.f, "proof": proof}
        ops, key = tuple(each.call for each in shown_by), operation.key if is_of_key else None
        finding = Finding(sentence, ops, key, data, ended(operation).index)
        self._findings.setdefault((kind, operation.f), finding)

    def result(self) -> CheckResult:
        if self._mistake is not None:
            hint = "the mistake is in the client, so the service was not checked"
            return CheckResult(Verdict.ERROR, self._mistake, hint)
        late = [each for each in self._waiting.values() if self._is_late(each)]
        for operation in late:
            waited_s = (operation.invoke.time - self._progress_ns) / 1e9
            # A simulation skips most of a longer wait, so the times of the history understate it.
            how_long = f"{waited_s:.0f} s" if waited_s < self._within_s + 60 else "a long time"
            sentence = (
                f"{with_object(operation)} {_still(operation)}{place(operation)}, after "
                f"{how_long} without a fault or any progress."
            )
            held = self._held.get((operation.key, _call(operation)))
            if held is not None and held.invoke.time >= self._written_ns.get(operation.key, 0):
                sentence = (
                    f"{with_object(operation)} {_ending(operation)}{place(operation)}, although it "
                    f"had held{place(held)} and nothing was written since."
                )
            self._convict(NEVER_HELD, sentence, operation, self._first_write(operation.key))
        if findings := tuple(self._findings.values()):
            broken = ", ".join(dict.fromkeys(name for _, name in self._findings))
            summary = f"broken: {broken}" + f", for {counted(len(late), 'object')}" * bool(late)
            kind = findings[0].kind
            advice = None if kind == _REFUSED_CHECK and self._may_be_lost else _HINTS[kind]
            return CheckResult(Verdict.INVALID, summary, advice, findings)
        if not self._acknowledged:
            return vacuous(NOTHING_SUCCEEDED)
        if lack := next(self._lacks(), None):
            return CheckResult(Verdict.UNKNOWN, *lack, cause=Cause.INCOMPLETE)
        objects, answers = len(self._acknowledged), self._answers
        summary = f"{counted(objects, 'object')}, {counted(answers, 'answered call')}"
        notes = [
            f"{method.where}: in {method.name}, `{name}` always equals `key`, because result_of() "
            f"stays with one object; to name another object, write {name}=other_key()"
            for (method, name), is_repeated in self._repeats_key.items()
            if is_repeated
        ]
        data = {"notes": notes} if notes else {}
        return CheckResult(Verdict.VALID, summary, next(iter(notes), None), data=data)

    def _is_late(self, operation: Operation) -> bool:
        waited_ns = operation.invoke.time - self._progress_ns
        return self._has_final_phase and waited_ns >= round(self._within_s * 1e9)

    def _lacks(self) -> Iterator[tuple[str, str]]:
        """Yield what a valid run still has to show, each with a hint."""
        for operation in self._unanswered.values():
            end = ended(operation)
            yield (
                f"{with_object(operation)} kept failing after the recovery, with the error "
                f"{error_code(end)}{example(end)}",
                _WHOLE_RESPONSE
                if isinstance(operation.invoke.value.get(KEY), dict)
                else _UNDECLARED,
            )
        for operation in self._waiting.values():
            yield (
                f"the run ended while waiting for {with_object(operation)}",
                "the service was still catching up; lower --rate, or raise healthy_within_s",
            )
        for method in self._promise.of_kind(*CHECKS) if self._has_final_phase else ():
            if (
                method.kind is Kind.EVENTUALLY
                and not method.has_key
                and any(self._checked.values())
            ):
                continue  # It precedes the other checks, so only a run that is older lacks it.
            keys = [key for key in self._acknowledged if key is not None] if method.has_key else []
            for key in keys if method.has_key else [None]:
                if key not in self._checked[method.name] and not method.sources:
                    of_key = "" if key is None else f" for {key_name(key)}"
                    yield (
                        f"{method.name} was not checked{of_key} after the recovery",
                        "the final phase ended early; see the errors of its operations",
                    )


def _call(operation: Operation) -> str:
    return call_text(operation.f, operation.invoke.value)


def _name(operation: Operation) -> str:
    return "another object" if operation.key is None else key_name(operation.key)


def _still(operation: Operation) -> str:
    ending = _ending(operation)
    return (
        ending.replace("was ", "was still ", 1) if ending.startswith("was ") else f"still {ending}"
    )


def _ending(operation: Operation) -> str:
    """Return how a call ended, without the node and the time."""
    end = ended(operation)
    if operation.is_ok:
        return f"returned {shown(end.value[RETURNED])}"
    if operation.is_info:
        return "got no response"
    if error_code(end) != NOT_YET:
        return f"was refused with {error_code(end)}"
    where, words = line_and_words(end)
    return f"failed `{words.partition(chr(10))[0]}` ({where})"
