"""`junit.xml`: the verdict of a run for CI systems, one test case for each checker.

`Suite` is the form that Jenkins and GitHub's readers accept, for a run and for a suite.

`invalid` is a failure; `error` is an error; `unknown` is an error of the type `unknown`, because an
inconclusive check has not passed. An error after which a run was repeated is written as Maven's
Surefire does: `flakyError` if the case passed in the end, otherwise `rerunError`.
"""

import xml.etree.ElementTree as ET
from collections.abc import Mapping, Sequence
from typing import Any

from labrys.checkers.verdict import CheckResult, Verdict
from labrys.control.base.secrets.masking import masked
from labrys.control.store.results import Results

_OUTPUT_CHARS_MAX = 8192

_TAGS = {
    Verdict.VALID: None,
    Verdict.INVALID: "failure",
    Verdict.UNKNOWN: "error",
    Verdict.ERROR: "error",
    None: "skipped",
}
_COUNTED_AS = {"failure": "failures", "error": "errors", "skipped": "skipped"}


class Suite:
    """A `testsuite` that grows case by case."""

    def __init__(self, name: str, properties: Mapping[str, Any]) -> None:
        self._element = ET.Element("testsuite", name=_text(name))
        self._name = name
        self._counts = {"tests": 0, "failures": 0, "errors": 0, "skipped": 0}
        listed = ET.SubElement(self._element, "properties")
        for key, value in properties.items():
            if value is not None:
                ET.SubElement(listed, "property", name=key, value=_text(value))

    def case(
        self,
        name: str,
        verdict: Verdict | None,
        summary: str,
        detail: str,
        *,
        seconds: float | None = None,
        output: str = "",
        retried: Sequence[str] = (),
    ) -> None:
        """Add a case; without a verdict it was skipped, and `summary` has the reason.

        `retried` are the errors of earlier attempts.
        """
        element = ET.SubElement(
            self._element, "testcase", classname=_text(self._name), name=_text(name)
        )
        if seconds is not None:
            element.set("time", f"{seconds:.3f}")
        self._counts["tests"] += 1
        tag = _TAGS[verdict]
        if tag is not None:
            self._counts[_COUNTED_AS[tag]] += 1
            kind = "skipped" if verdict is None else verdict.value
            problem = ET.SubElement(element, tag, type=kind, message=_text(summary))
            problem.text = _text(detail)[:_OUTPUT_CHARS_MAX]
        for error in retried:
            earlier = "flakyError" if tag is None else "rerunError"
            ET.SubElement(element, earlier, type=Verdict.ERROR.value, message=_text(error))
        if output:
            ET.SubElement(element, "system-out").text = _text(output)[:_OUTPUT_CHARS_MAX]

    def document(self, *, seconds: float, started_at: str) -> bytes:
        """Return the document as XML."""
        for name, count in self._counts.items():
            self._element.set(name, str(count))
        self._element.set("time", f"{seconds:.3f}")
        self._element.set("timestamp", _text(started_at))
        ET.indent(self._element)
        document: bytes = ET.tostring(self._element, encoding="utf-8", xml_declaration=True)
        return document + b"\n"


def junit_xml(results: Results, checkers: Mapping[str, CheckResult]) -> bytes:
    """Return the document for the results of a run and its checkers."""
    names = ("seed", "rerun", "environment", "workload", "bug")
    suite = Suite(results.name or "", {name: getattr(results, name) for name in names})
    for name, result in checkers.items():
        findings = [finding.message for finding in result.findings]
        detail = "\n".join([result.summary, *findings, result.hint or ""]).strip()
        suite.case(name, result.verdict, result.reason, detail)
    for number, error in enumerate(results.errors, start=1):
        suite.case(f"rig-{number}", Verdict.ERROR, error.splitlines()[0], error)
    return suite.document(seconds=results.duration_s or 0, started_at=results.started_at or "")


def _text(value: object) -> str:
    """Return `value` without credentials and the characters that XML 1.0 does not allow."""
    return "".join(
        c if c in "\t\n" or " " <= c < "\ud800" or "\udfff" < c < "\ufffe" or c > "\uffff" else "�"
        for c in masked(str(value))
    )
