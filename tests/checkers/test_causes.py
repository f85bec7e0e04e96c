"""Every `unknown` result has a cause, so that no decision has to read its wording."""

import ast
from pathlib import Path

import msgspec
from tests.results import results_from

from labrys.checkers.support.causes import main_cause
from labrys.checkers.verdict import Cause, CheckResult, Verdict, vacuous

ROOT = Path(__file__).parents[2]


def test_every_place_that_makes_an_unknown_result_names_its_cause():
    without_cause = []
    for package in ("checkers", "control", "workloads"):
        for path in (ROOT / package).rglob("*.py"):
            if "Verdict.UNKNOWN" not in (source := path.read_text()):
                continue
            for call in ast.walk(ast.parse(source)):
                if not isinstance(call, ast.Call) or ast.unparse(call.func) != "CheckResult":
                    continue
                verdict = ast.unparse(call.args[0] if call.args else call.keywords[0].value)
                is_decided = verdict.startswith("Verdict.") and "UNKNOWN" not in verdict
                is_decided &= "otherwise" not in verdict
                if not is_decided and "cause" not in {each.arg for each in call.keywords}:
                    without_cause.append(f"{path.relative_to(ROOT)}:{call.lineno}")
    assert without_cause == []


def test_only_an_unknown_result_has_a_cause():
    assert vacuous("nothing").cause is Cause.TOO_LITTLE
    assert CheckResult(Verdict.VALID, "", cause=Cause.LIMIT).cause is None
    assert msgspec.structs.replace(vacuous("nothing"), verdict=Verdict.VALID).cause is None


def test_a_harmless_cause_does_not_hide_another():
    assert main_cause([Cause.LIMIT, None, Cause.UNSUITABLE]) is Cause.UNSUITABLE


def test_results_of_earlier_releases_get_their_causes():
    stored = {
        "checkers": {
            "linearizable": {"verdict": "unknown", "summary": "", "hint": "raise --check-timeout"},
            "liveness": {
                "verdict": "unknown",
                "summary": "",
                "data": {"doubts": ["files were damaged"]},
            },
            "own": {"verdict": "unknown", "summary": "who knows"},
        },
        "not_recovered": {"nodes": {"n1": "silent"}, "waited_s": 35},
    }
    results = results_from(stored)
    causes = [check.cause for check in results.checkers.values()]
    assert causes == [Cause.LIMIT, Cause.EXCUSED, Cause.OTHER]
    assert results.not_recovered["doubts"] == ["files were damaged"]
