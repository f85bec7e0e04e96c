"""Gives results of earlier releases the fields that these had only in words.

The words here are those that were released: they do not follow the messages of today.
"""

from typing import Final

import msgspec

from labrys.checkers import kinds
from labrys.checkers.verdict import CheckResult, Finding, Verdict

_KINDS: Final = {
    "Lost": kinds.LOST,
    "Stale read": kinds.STALE,
    "Read too early": kinds.TOO_EARLY,
    "Value that was never": kinds.UNWRITTEN,
    "No valid order": kinds.NO_ORDER,
    "Crash": kinds.CRASH,
    "Failed assertion": kinds.ASSERTION,
}
"""By how a message began."""
_VAGUE: Final = ("", "unexpected")
"""Anomalies of which only the message told more."""


def migrated(result: CheckResult) -> CheckResult:
    """Return what a checker concluded, as today's would store it."""
    was_vacuous = result.verdict is Verdict.UNKNOWN and result.summary.startswith("vacuous")
    return msgspec.structs.replace(
        result,
        saw_too_little=result.saw_too_little or was_vacuous,
        findings=tuple(map(_with_kind, result.findings)),
    )


def _with_kind(finding: Finding) -> Finding:
    if finding.kind in _VAGUE:
        for words, kind in _KINDS.items():
            if finding.message.startswith(words):
                return msgspec.structs.replace(finding, kind=kind)
    return finding
