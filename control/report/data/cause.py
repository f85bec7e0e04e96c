"""Why a run ended as it did, in one sentence."""

from labrys.checkers.verdict import CheckResult, Finding, Verdict
from labrys.control.migrations.results import with_reason
from labrys.control.report.data.linearizations import refused
from labrys.control.report.terminal import failed_set_up
from labrys.control.store.results import Results


def cause(results: Results, *, goes_on: bool = False, clearest: Finding | None = None) -> str:
    """Say in one sentence why the run ended as it did, or that it `goes_on`.

    `clearest` is the finding of an invalid run that is explained first; else it is the first one.
    """
    verdict = results.verdict
    if goes_on:
        return "The run is still in progress: this is its history so far, without a verdict."
    if verdict is None:
        return (
            "The run has no results: it was stopped before it was checked, or its results file "
            "is damaged."
        )
    if results.interrupted and not results.checkers:
        return "The run was interrupted twice, so its history was not checked."
    if verdict is Verdict.ERROR and results.errors:
        # Below it may stand what the nodes logged: the page has that beside it.
        error = (str(results.errors[0]).splitlines() or [""])[0]
        return failed_set_up.as_sentence(error) or f"The rig failed: {error}"
    if verdict is Verdict.INVALID and clearest is not None:
        return _headline(clearest)
    for name, check in results.checkers.items():
        if check.verdict is verdict and verdict is not Verdict.VALID:
            if check.findings and verdict is not Verdict.UNKNOWN:
                return _headline(check.findings[0])
            return f"{name}: {check.summary}"
    if verdict is Verdict.VALID:
        summaries = [f"{name}: {check.summary}" for name, check in results.checkers.items()]
        found = f"No violation was found by {len(summaries)} checkers."
        return f"{found} {summaries[0]}" if summaries else found
    return "No checker gave a reason."


def details(results: Results, clearest: Finding | None) -> list[str]:
    """Return the lines that follow the cause, unless they tell of operations: those are drawn."""
    if results.verdict is Verdict.ERROR and results.errors:
        return str(results.errors[0]).splitlines()[1:]
    check = deciding_result(results, clearest)
    if check is None or check.verdict is Verdict.UNKNOWN or not check.findings:
        return []
    finding = clearest or check.findings[0]
    return [] if finding.ops and finding is clearest else [*finding.details]


def deciding_result(results: Results, clearest: Finding | None) -> CheckResult | None:
    """Return the result that the cause is from; None if it is from no checker."""
    verdict = results.verdict
    if verdict is Verdict.VALID or (verdict is Verdict.ERROR and results.errors):
        return None
    alike = (check for check in results.checkers.values() if check.verdict is verdict)
    return next((one for one in alike if clearest is None or clearest in one.findings), None)


def _headline(finding: Finding) -> str:
    """Return the headline of a finding, with its key."""
    headline = finding.headline
    if finding.key is not None and finding.key not in headline:
        headline = f"key {finding.key}: {headline}"
    return headline if finding.kind else with_reason(headline, refused(finding.data))
