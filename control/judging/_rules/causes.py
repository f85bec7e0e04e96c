"""Corrects what one checker says by what the others know of the run."""

from collections.abc import Mapping

import msgspec

from labrys.checkers import kinds
from labrys.checkers.run import evidence as _evidence
from labrys.checkers.run.coverage import FaultCoverage
from labrys.checkers.run.logs import LogPatterns
from labrys.checkers.run.stats import Stats
from labrys.checkers.text import counted
from labrys.checkers.verdict import HINTS, NOTHING_SUCCEEDED, CheckResult, Finding


def with_proven_names(main: CheckResult, evidence: CheckResult) -> CheckResult:
    """Call a write only missing unless the run shows whether it is lost or a read was stale.

    What was not looked for after the heal may be on other nodes. These findings come last.
    """

    def named(finding: Finding) -> Finding:
        if finding.kind == kinds.LOST and not _evidence.was_read_again(evidence, finding.key):
            return _as_missing(finding, "Lost", "Missing")
        if finding.data.get("may_be_lost"):
            return _as_missing(finding, "Stale read", "Missing write")
        return finding

    findings = sorted(map(named, main.findings), key=lambda each: each.kind == kinds.MISSING)
    return msgspec.structs.replace(main, findings=tuple(findings))


def _as_missing(finding: Finding, title: str, instead: str) -> Finding:
    data = dict(finding.data)
    if "short" in data:
        data["short"] = data["short"].replace(title, instead, 1)
    message = finding.message.replace(title, instead, 1)
    return msgspec.structs.replace(finding, message=message, data=data, kind=kinds.MISSING)


def with_cause_of_failures(results: Mapping[str, CheckResult]) -> dict[str, CheckResult]:
    """If operations of some kind always failed, point to their errors, and not to a longer run."""
    always_failed = results[Stats.name].data.get("always_failed")
    if not always_failed:
        return dict(results)
    hint = HINTS[NOTHING_SUCCEEDED]
    logs = results.get(LogPatterns.name)
    if logs is not None and (survived := logs.data.get("survived")):
        most = survived[0]
        where = f" at {most['place']}" if most["place"] else ""
        hint = f"the database logged {most['error']}{where}, {counted(most['count'], 'time')}"
    hint = f"every {' and every '.join(always_failed)} failed: {hint}"
    return {
        name: msgspec.structs.replace(result, hint=hint)
        if result.is_vacuous and name != FaultCoverage.name
        else result
        for name, result in results.items()
    }
