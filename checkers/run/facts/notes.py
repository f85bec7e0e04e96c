"""The evidence beside a finding: it explains the finding, and never decides a verdict."""

from collections.abc import Sequence
from typing import Final

import msgspec

from labrys.checkers.verdict import Finding

_FIELD: Final = "evidence"
"""In the data of a finding."""


class Note(msgspec.Struct, frozen=True):
    """One piece of evidence, for people."""

    title: str
    lines: tuple[str, ...] = ()


def notes_of(finding: Finding) -> list[Note]:
    """Return the evidence of a finding, the most telling first."""
    try:
        return msgspec.convert(finding.data.get(_FIELD, []), list[Note])
    except msgspec.ValidationError:  # a user's checker means something else by this word
        return []


def with_notes(finding: Finding, notes: Sequence[Note]) -> Finding:
    """Return the finding with this evidence after what it has."""
    own = notes_of(finding)
    if not notes or (_FIELD in finding.data and not own):
        return finding
    listed = [{"title": note.title, "lines": [*note.lines]} for note in (*own, *notes)]
    return msgspec.structs.replace(finding, data={**finding.data, _FIELD: listed})
