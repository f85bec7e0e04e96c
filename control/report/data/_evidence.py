"""The evidence of findings, for the page; see `checkers.run._notes`."""

from labrys.checkers.run._facts.notes import Note, notes_of
from labrys.checkers.verdict import Finding
from labrys.control.report.data.cause import _deciding
from labrys.control.report.labels import one_line
from labrys.control.store.results import Results


def of_finding(finding: Finding) -> list[Note]:
    """Return its evidence, with control characters made visible."""
    return [Note(one_line(each.title), (*map(one_line, each.lines),)) for each in notes_of(finding)]


def of_cause(results: Results, clearest: Finding | None) -> list[Note]:
    """Return the evidence of the finding that the page opens with."""
    check = _deciding(results, clearest)
    return [] if check is None or not check.findings else of_finding(clearest or check.findings[0])
