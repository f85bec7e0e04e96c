"""The answers checker: did every answer have the form that the protocol demands?

Only a client sees that. It ends such an operation with the error WRONG_ANSWER and says why, and no
other checker learns anything from it.
"""

from typing import Final

from labrys.checkers.checker import Evidence
from labrys.checkers.history import Operation, Phases
from labrys.checkers.op import Op
from labrys.checkers.proof import ended
from labrys.checkers.run.errors import error_code
from labrys.checkers.run.measure import Measure, Measuring
from labrys.checkers.support.reads import reads_run
from labrys.checkers.text import counted
from labrys.checkers.verdict import CheckResult, Finding, Verdict
from labrys.checkers.wording import place

WRONG_ANSWER: Final = "wrong-answer"


def is_wrong_answer(event: Op) -> bool:
    """Whether an event is the end of such an operation."""
    return event.error is not None and error_code(event) == WRONG_ANSWER


@reads_run
class Answers(Measuring):
    """Invalid if a client got an answer that the protocol does not allow."""

    name = "answers"

    def measure(self, evidence: Evidence, phases: Phases) -> Measure:
        return _WrongAnswers()


class _WrongAnswers:
    def __init__(self) -> None:
        self._count = 0
        self._first: dict[str, Finding] = {}
        """By the function that was answered."""

    def see(self, operation: Operation, phase: str) -> None:
        end = operation.completion
        if end is None or not is_wrong_answer(end):
            return
        self._count += 1
        if operation.f not in self._first:
            self._first[operation.f] = Finding(
                f"Wrong answer{place(operation)}: {end.error[-1]}",
                ops=(operation.call,),
                key=operation.key,
                data={"proof": [ended(operation, "got a malformed response")]},
                moment=end.index,
                kind=WRONG_ANSWER,
            )

    def result(self) -> CheckResult:
        if not self._count:
            return CheckResult(Verdict.VALID, "no malformed responses")
        return CheckResult(
            Verdict.INVALID,
            f"{counted(self._count, 'malformed response')}",
            findings=tuple(self._first.values()),
            data={"wrong": self._count},
        )
