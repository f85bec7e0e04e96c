"""Checks the refusals of workloads whose own checker already sees every result."""

from typing import Final

from labrys.checkers.by_key import Tally
from labrys.checkers.checker import Evidence
from labrys.checkers.history import Operation, Phases
from labrys.checkers.proof import ended
from labrys.checkers.responses.calls import CLAIMS, WRONG_TYPE
from labrys.checkers.responses.checker import UNTRUE_REFUSAL, Responses
from labrys.checkers.run.errors import error_code
from labrys.checkers.run.measure import Measure, Measuring
from labrys.checkers.support.reads import reads_run
from labrys.checkers.text import counted
from labrys.checkers.verdict import CheckResult
from labrys.checkers.wording import ended as completion_of
from labrys.checkers.wording import of_key, place, shown

_UPDATES: Final = {"transfer", *(method for method in CLAIMS if WRONG_TYPE in CLAIMS[method])}


@reads_run
class WrongTypes(Measuring):
    """Convicts each `wrong-type`: in these workloads no key ever holds a value of another type."""

    name = Responses.name

    def measure(self, evidence: Evidence, phases: Phases) -> Measure:
        return _Refusals()


class _Refusals:
    def __init__(self) -> None:
        self._tally = Tally()

    def see(self, operation: Operation, phase: str) -> None:
        if not operation.is_fail or operation.f not in _UPDATES:
            return
        if error_code(completion_of(operation)) == WRONG_TYPE:
            refused = f"{operation.f} {shown(operation.value)}{of_key(operation)} was refused"
            self._tally.tell(
                UNTRUE_REFUSAL,
                f"Untrue refusal{place(operation)}: {refused} with {WRONG_TYPE}, but no value of "
                "another type was written.",
                [operation.call],
                [ended(operation, refused)],
                moment=operation.ret,
            )

    def result(self) -> CheckResult:
        count = self._tally.counts.total()
        return self._tally.result(counted(count, "untrue refusal"), {})
