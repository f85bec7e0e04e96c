"""Events in EDN, as Jepsen writes them: maps in a vector, a list or one after another."""

from typing import Any, Final

from labrys.checkers.formats.edn import read_recorded
from labrys.checkers.formats.event import Events, events_of
from labrys.checkers.formats.records.kafka_fields import with_notes

_WORDS: Final = ("type", "process", "f")
"""Fields in which a keyword and a string are the same."""


def read_edn(text: bytes) -> Events:
    """Read events in any layout. Raises `LineError`."""
    members, torn = read_recorded(text.decode())
    return events_of([(plain_fields(form), line) for form, line in members], torn=torn)


def plain_fields(fields: Any) -> Any:
    """Take the colons away that tell keywords from strings, where only a keyword can be.

    The notes of a kafka history move into the value.
    """
    if not isinstance(fields, dict):
        return fields
    has_colon = any(name[:1] == ":" for name in fields) or any(
        isinstance(word := fields.get(name), str) and word[:1] == ":" for name in _WORDS
    )
    return with_notes(_without_colons(fields) if has_colon else fields)


def _without_colons(fields: dict[str, Any]) -> dict[str, Any]:
    plain = {name.removeprefix(":"): value for name, value in fields.items()}
    for name in _WORDS:
        if isinstance(plain.get(name), str):
            plain[name] = plain[name].removeprefix(":")
    return plain
