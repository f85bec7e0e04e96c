"""Bisection follows the same findings that hunts, suites and shrinking call failures."""

from tests.results import results_from

from labrys.control.judging.failures.names import kinds_of


def test_only_findings_that_convict_give_a_run_its_kinds() -> None:
    findings = [{"message": "", "kind": kind} for kind in ("G2-item", "undecided", "G0")]
    checkers = {
        "transactions": {"verdict": "invalid", "findings": findings, "data": {"forbidden": ["G0"]}},
        "own": {"verdict": "invalid", "summary": "wrong"},
        "errors": {"verdict": "valid", "findings": [{"message": "", "kind": "client-error"}]},
    }
    assert kinds_of(results_from({"checkers": checkers})) == ("G0", "own")
