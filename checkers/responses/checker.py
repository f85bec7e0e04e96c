"""The responses checker: could a correct store have given every response that the clients got?

The history of a workload keeps only what its own checker needs. This checker takes the calls behind
the operations instead, with their refusals and sums, and searches for an order in which `Store`
gives the same responses. The calls of an operation take effect in order, at any time during it.
"""

from collections.abc import Iterable, Sequence
from itertools import pairwise
from typing import Any, Final

import msgspec

from labrys.checkers.budget import Budget
from labrys.checkers.by_key import Tally
from labrys.checkers.checker import Evidence
from labrys.checkers.history import History, Operation
from labrys.checkers.linearizability.decide import GaveUp
from labrys.checkers.linearizability.search import Stuck
from labrys.checkers.proof import ended
from labrys.checkers.responses import increments, registers
from labrys.checkers.responses.calls import OK
from labrys.checkers.responses.likely_order import has_likely_order
from labrys.checkers.responses.search import CallSearch, Impossible, Made
from labrys.checkers.responses.store import Store, in_words, keys_of
from labrys.checkers.support.supplements import Supplement
from labrys.checkers.text import counted
from labrys.checkers.verdict import Cause, CheckResult, Finding, Verdict
from labrys.checkers.wording import key_name, place

UNTRUE_REFUSAL: Final = "untrue-refusal"
_WRONG_RESPONSE: Final = "wrong-response"
_HINTS: Final = {
    UNTRUE_REFUSAL: "the errors mismatch, not-found and wrong-type are checked against the stored "
    "data; if the client only lost a race between two requests, raise DefiniteError('conflict') "
    "instead",
    "add": "add must return the new sum, or None if the store does not report it",
    "txn": "if the system's transactions may read stale data, set transaction_level in its class",
}


class Responses(Supplement):
    """Checks the responses that the workload's own checker does not look at."""

    name = "responses"

    def __init__(self, *, of_registers: bool, initial: Any = None) -> None:
        """Check the recorded calls. With `of_registers`, each operation is one call on a register
        that starts with `initial`, and only the refusals are left to check."""
        self.of_registers = of_registers
        self.initial = initial

    def for_file(self, initial: Any) -> "Responses | None":
        """See `Supplement`. A file has no calls, but it has the refusals of registers."""
        return Responses(of_registers=True, initial=initial) if self.of_registers else None

    def assert_fits(self, history: History) -> None:
        """Accept any history: the workload's own checker has refused one of another kind."""

    def is_final(self, finding: Finding) -> bool:
        """Return True: no later call makes an impossible response possible."""
        return True

    def check(self, history: History, evidence: Evidence) -> CheckResult:
        """Check the calls of each key separately."""
        return self.check_portions([history], evidence)

    def check_portions(
        self, portions: Iterable[History], evidence: Evidence, total: int = 0
    ) -> CheckResult:
        """Check a history that comes in portions, each with all operations of some keys.

        If keys that are already proven are left out, `total` is the number of all responses.
        """
        report = _Report()
        for portion in portions:
            budget = Budget(evidence.limits)
            for operations in portion.operations_by_key().values():
                if self.of_registers:
                    made = self._of_register(operations, report)
                else:
                    made = report.recorded(operations)
                for group in _independent(made):
                    self._search(group, budget.part(evidence.limits.moves), report)
        report.count = total or report.count
        return report.result("refusal" if self.of_registers else "call")

    def _of_register(self, operations: Sequence[Operation], report: "_Report") -> list[Made]:
        """Return the calls of a register; none if its refusals need no search."""
        refusals = {
            number: call
            for number, operation in enumerate(operations)
            if registers.is_refusal(operation) and (call := registers.call_of(operation))
        }
        report.count += len(refusals)
        if not refusals or registers.are_surely_possible(operations, refusals, self.initial):
            return []
        return [Made(call, one) for one in operations if (call := registers.call_of(one))]

    def _search(self, made: Sequence[Made], budget: Budget, report: "_Report") -> None:
        keys = {key for one in made for key in keys_of(one.call)}
        if len(keys) == 1 and self.initial is None and increments.are_increments(made):
            if impossible := increments.impossible_sum(made):
                report.convict(impossible)
            return
        initial = {} if self.initial is None else dict.fromkeys(keys, self.initial)
        store = Store(initial, has_one_key=len(keys) == 1)
        if has_likely_order(store, made):
            return
        search = CallSearch(store, made, budget)
        if isinstance(search.outcome, GaveUp):
            spent, key = search.outcome.spent, key_name(min(keys))
            report.doubt(
                f"the calls on {key} are undecided: reached {spent.limit}", spent.hint, Cause.LIMIT
            )
        elif isinstance(search.outcome, Stuck):
            report.convict(search.explain(search.outcome))


def _independent(made: Sequence[Made]) -> Iterable[list[Made]]:
    """Group calls by their key in the store. An operation on several keys ties all together."""
    if any(one.call.method == "txn" for one in made) or any(
        one.operation is other.operation and keys_of(one.call) != keys_of(other.call)
        for one, other in pairwise(made)
    ):
        return [list(made)]
    groups: dict[str, list[Made]] = {}
    for one in made:
        groups.setdefault(one.call.arguments[0], []).append(one)
    return groups.values()


class _Report:
    """Collects what the checks of all keys have found."""

    def __init__(self) -> None:
        self.count = 0
        """How many responses were checked."""
        self._tally = Tally()
        self._hint: str | None = None
        self._doubt: tuple[str, str, Cause] | None = None
        self._unrecorded: Operation | None = None

    def recorded(self, operations: Sequence[Operation]) -> list[Made]:
        """Return the calls of a key; none if one of its operations may have made unknown calls."""
        made: list[Made] = []
        for operation in operations:
            end = operation.completion
            if end is not None and end._calls is not None:
                made += [Made(call, operation) for call in end._calls]
            elif not operation.is_fail:  # otherwise the client could not be opened
                self._unrecorded = self._unrecorded or operation
                return []
        self.count += len(made)
        return made

    def convict(self, impossible: Impossible) -> None:
        """Report an impossible response."""
        (call, operation), but, proof = impossible
        kind = _WRONG_RESPONSE if call.outcome == OK else UNTRUE_REFUSAL
        title = kind.replace("-", " ").capitalize()
        self._hint = self._hint or _HINTS.get(kind) or _HINTS.get(call.method)
        self._tally.tell(
            kind,
            f"{title}{place(operation)}: {in_words(call)}, but {but}.",
            [one.operation.call for one in proof],
            [ended(one.operation, in_words(one.call)) for one in proof],
            moment=operation.ret,
            key=operation.key,
        )

    def doubt(self, reason: str, hint: str, cause: Cause) -> None:
        """Note that some calls could not be checked."""
        self._doubt = self._doubt or (reason, hint, cause)

    def result(self, noun: str) -> CheckResult:
        """Return the result for all keys; `noun` is what was counted."""
        data = {"checked": self.count} if self.count else {}
        if wrong := self._tally.counts.total():
            findings = tuple(
                msgspec.structs.replace(one, key=one.data["key"])
                for one in sorted(self._tally.findings(()), key=lambda one: one.moment or 0)
            )
            summary = f"{counted(wrong, 'response')} that no correct store would return"
            return CheckResult(Verdict.INVALID, summary, self._hint, findings, data)
        if self.count and self._unrecorded is not None:
            reason = f"the calls of op {self._unrecorded.call} were not recorded"
            self.doubt(reason, "let the run finish, and do not change its files", Cause.INCOMPLETE)
        if self._doubt is not None:
            reason, hint, cause = self._doubt
            return CheckResult(Verdict.UNKNOWN, reason, hint, data=data, cause=cause)
        return CheckResult(Verdict.VALID, f"{counted(self.count, noun)} checked", data=data)
