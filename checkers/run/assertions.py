"""The assertions checker: an `assert` in a user's client is a promise about the service.

The operation during which it fails ends with the error FAILED_ASSERT. The message of that error is
`FILE:LINE: WORDS`, so the history alone is enough to report the assertion again.
"""

from collections import Counter
from typing import Final

from labrys.checkers._support.reads import reads_run
from labrys.checkers.checker import Evidence
from labrys.checkers.history import Operation, Phases
from labrys.checkers.op import Op
from labrys.checkers.proof import ended
from labrys.checkers.run.errors import _message, error_code
from labrys.checkers.run.measure import Measure, Measuring
from labrys.checkers.text import counted
from labrys.checkers.verdict import CheckResult, Finding, Verdict
from labrys.checkers.wording import of_key, place

FAILED_ASSERT: Final = "failed-assert"
_LINES_MAX: Final = 50
"""The number of different source lines that get a finding."""
_HINT: Final = (
    "an assertion has to hold during faults too; if it only checks the connection or a status "
    "code, raise IndefiniteError instead"
)


def is_failed_assert(event: Op) -> bool:
    """Whether an event ends an operation during which an assertion of the client failed."""
    return event.error is not None and error_code(event) == FAILED_ASSERT


def assertion_headline(event: Op) -> str:
    """Return the words of the assertion and its source line."""
    line, words = _line_and_words(event)
    first = words.partition("\n")[0]
    return f"Assertion failed: {first} ({line})"


@reads_run
class Assertions(Measuring):
    """Invalid if an assertion of a client failed."""

    name = "assertions"

    def measure(self, evidence: Evidence, phases: Phases) -> Measure:
        """See `Measuring`."""
        return _Failures()


class _Failures:
    def __init__(self) -> None:
        self._counts: Counter[str] = Counter()
        self._first: dict[str, Finding] = {}
        """By source line."""

    def see(self, operation: Operation, phase: str) -> None:
        end = operation.completion
        if end is None or not is_failed_assert(end):
            return
        line, words = _line_and_words(end)
        if line not in self._first:
            if len(self._first) >= _LINES_MAX:
                return
            during = f"{operation.f}{of_key(operation)}{place(operation)}"
            self._first[line] = Finding(
                "\n".join([f"{assertion_headline(end)}, in {during}.", *words.splitlines()[1:]]),
                ops=(operation.call,),
                key=operation.key,
                data={
                    "anomaly": FAILED_ASSERT,
                    # Hunts and shrinking name the failure by this, since the words hold values.
                    "property": line.rpartition("/")[2],
                    "proof": [ended(operation, f"failed the assertion at {line}")],
                },
                moment=end.index,
            )
        self._counts[line] += 1

    def result(self) -> CheckResult:
        if not self._counts:
            return CheckResult(Verdict.VALID, "no assertion of a client failed")
        failed = (f"{line} failed {counted(n, 'time')}" for line, n in self._counts.items())
        return CheckResult(
            Verdict.INVALID,
            ", ".join(failed),
            hint=_HINT,
            findings=tuple(self._first.values()),
            data={"failed": dict(self._counts)},
        )


def _line_and_words(event: Op) -> tuple[str, str]:
    line, _, words = _message(event).partition(": ")
    return line, words
