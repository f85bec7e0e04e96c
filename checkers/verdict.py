"""The four verdicts and the one function that combines them."""

from collections.abc import Iterable, Mapping, Sequence
from enum import StrEnum
from typing import Any, Final

import msgspec


class Verdict(StrEnum):
    """How a check ended. There is no truth value: name the case you mean."""

    VALID = "valid"
    INVALID = "invalid"
    UNKNOWN = "unknown"
    ERROR = "error"

    @property
    def shown(self) -> str:
        """The word in a list of runs, where all but `valid` has to stand out."""
        return self.value if self is Verdict.VALID else self.value.upper()

    def __bool__(self) -> bool:
        raise TypeError(f"a verdict is not a bool: compare with Verdict.VALID, not {self.value!r}")


WORST_FIRST: Final = (Verdict.INVALID, Verdict.ERROR, Verdict.UNKNOWN, Verdict.VALID)
"""A proven violation is never masked by a check that could not run."""
EXIT_CODES: Final = {Verdict.VALID: 0, Verdict.INVALID: 1, Verdict.UNKNOWN: 3, Verdict.ERROR: 4}


def combine(verdicts: Iterable[Verdict]) -> Verdict:
    """Return the verdict of the whole: invalid beats error beats unknown beats valid.

    Nothing to combine is `unknown`: a check that looked at nothing has shown nothing.
    """
    seen = set(verdicts)
    return next((verdict for verdict in WORST_FIRST if verdict in seen), Verdict.UNKNOWN)


class Cause(StrEnum):
    """Why a check is `unknown`. The causes that most suggest a bug come first."""

    UNCHECKED_RESPONSES = "unchecked-responses"
    """A response was unreadable, or the client failed by itself."""
    NOT_SERVING = "not-serving"
    """An operation, a key or a node did not work, although no fault explains that."""
    FLOOD = "flood"
    """A node wrote so much output that the run was stopped."""
    INCOMPLETE = "incomplete"
    """Something that the check needs is missing, such as a final read, a log or a file."""
    UNSUITABLE = "unsuitable"
    """The form of the history allows no decision, for example because values repeat."""
    SHARED_FILE = "shared-file"
    """Simulated nodes shared a file that each would have on its own machine."""
    UNSTATED = "unstated"
    """The verdict depends on something that the user has not stated."""
    OTHER = "other"
    """The checker named no cause."""
    UNSUPPORTED = "unsupported"
    """A node crashed after a system call that the simulator does not support."""
    EXCUSED = "excused"
    """The cluster did not recover, but a fault or the machine may be to blame."""
    AMBIGUOUS = "ambiguous"
    """Operations with unknown outcomes could explain both a right and a wrong result."""
    LIMIT = "limit"
    """The check reached its limit of time, memory or search steps."""
    TOO_LITTLE = "too-little"
    """Too few operations succeeded."""
    FAULT_WITHOUT_EFFECT = "fault-without-effect"
    """A fault never took effect."""
    NOTHING_TO_COMPARE = "nothing-to-compare"
    """The set-up gives the checker nothing to compare, for example with a single node."""
    FOLLOWS_OTHERS = "follows-others"
    """It only repeats that the run ended early or that another check is `unknown`."""


class Finding(msgspec.Struct, frozen=True, omit_defaults=True):
    """One thing that a checker has to say, with the ops that show it."""

    message: str
    """One line or several. The first is the `headline`, and the others are the `details`."""
    ops: tuple[int, ...] = ()
    """Indices into the history."""
    key: str | None = None
    data: dict[str, Any] = {}
    """The same as JSON values, for reports."""
    moment: int | None = None
    """Index of the event that matters most: a wrong answer, or the acknowledgement of what is lost.
    """
    kind: str = ""
    """What is wrong, for programs; see `kinds`. By default the `anomaly` of its data."""

    def __post_init__(self) -> None:
        if not self.kind and isinstance(anomaly := self.data.get("anomaly"), str):
            msgspec.structs.force_setattr(self, "kind", anomaly)

    @property
    def headline(self) -> str:
        """One greppable line that says what is wrong."""
        return self._lines[0]

    @property
    def details(self) -> tuple[str, ...]:
        """The lines that prove or explain it."""
        return tuple(self._lines[1:])

    @property
    def _lines(self) -> list[str]:
        return self.message.removesuffix("\n").split("\n")


def reworded(
    finding: Finding,
    /,
    *,
    headline: str | None = None,
    details: Iterable[str] | None = None,
    **data: Any,
) -> Finding:
    """Return a finding with another headline or other details, and with more data."""
    first = finding.headline if headline is None else headline
    message = "\n".join([first, *(finding.details if details is None else details)])
    return msgspec.structs.replace(finding, message=message, data={**finding.data, **data})


def with_sentence(finding: Finding, sentence: str, /, **data: Any) -> Finding:
    """Return a finding whose headline ends with one more sentence, and with the data behind it."""
    return reworded(finding, headline=f"{finding.headline} {sentence}", **data)


class CheckResult(msgspec.Struct, frozen=True, omit_defaults=True):
    """What one checker concluded and why."""

    verdict: Verdict
    summary: str
    """One line in words."""
    hint: str | None = None
    """For `unknown` and `error`: what was missing or which limit was hit, and the knob to turn."""
    findings: tuple[Finding, ...] = ()
    data: dict[str, Any] = {}
    """Figures of this checker, as JSON values."""
    saw_too_little: bool = False
    """Whether that is why it is `unknown`, and not a limit or a doubt."""
    cause: Cause | None = None
    """Why it is `unknown`; None for any other verdict."""

    def __post_init__(self) -> None:
        if self.cause is not None and self.verdict is not Verdict.UNKNOWN:
            msgspec.structs.force_setattr(self, "cause", None)

    @property
    def is_vacuous(self) -> bool:
        """Whether too little was seen."""
        return self.verdict is Verdict.UNKNOWN and self.saw_too_little

    @property
    def reason(self) -> str:
        """Why the verdict is what it is, in a line."""
        return reason_of(self.verdict, self.summary, self.findings)


def conclude_verdict(checkers: Mapping[str, CheckResult], *, failed: bool) -> Verdict:
    """Combine the results of the checkers with errors of labrys or the machine."""
    verdicts = [result.verdict for result in checkers.values()]
    return combine([*verdicts, Verdict.ERROR] if failed else verdicts)


def reason_of(verdict: Verdict, summary: str, findings: Sequence[Finding]) -> str:
    """Return the headline of the first finding if a check is invalid, else its summary."""
    if verdict is Verdict.INVALID and findings:
        return findings[0].headline
    return summary


NOTHING_TRIED: Final = "no operation at all"
NOTHING_SUCCEEDED: Final = "no operation succeeded"
HINTS: Final = {
    NOTHING_TRIED: "find out why no operation was recorded",
    NOTHING_SUCCEEDED: "look at the errors that the operations returned",
}
"""Where to look for the reason."""


def vacuous(what: str, data: dict[str, Any] | None = None) -> CheckResult:
    """Return the answer for a history in which a wrong object could have gone unseen: `what`."""
    return CheckResult(
        Verdict.UNKNOWN,
        f"inconclusive: {what}",
        hint=HINTS.get(what, "run longer, raise the rate, or inject fewer faults at once"),
        data=data or {},
        saw_too_little=True,
        cause=Cause.TOO_LITTLE,
    )
