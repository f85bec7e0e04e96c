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


class Finding(msgspec.Struct, frozen=True, omit_defaults=True):
    """One thing that a checker has to say, with the ops that show it."""

    message: str
    """One greppable line, or several: the first says in a sentence what is wrong."""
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

    @property
    def is_vacuous(self) -> bool:
        """Whether too little was seen."""
        return self.verdict is Verdict.UNKNOWN and self.saw_too_little

    @property
    def reason(self) -> str:
        """Why the verdict is what it is, in a line."""
        return reason_of(self.verdict, self.summary, [one.message for one in self.findings[:1]])


def conclude_verdict(checkers: Mapping[str, CheckResult], *, failed: bool) -> Verdict:
    """Combine the results of the checkers with errors of labrys or the machine."""
    verdicts = [result.verdict for result in checkers.values()]
    return combine([*verdicts, Verdict.ERROR] if failed else verdicts)


def reason_of(verdict: Verdict, summary: str, messages: Sequence[str]) -> str:
    """Return the first sentence of the first finding if a check is invalid, else its summary."""
    if verdict is Verdict.INVALID and messages:
        return messages[0].partition("\n")[0]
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
    )
