"""Translates a filter such as `key:k7 outcome:fail,info -node:n3 duration:>1s text` into SQL.

All terms must hold; a comma means any of them, and a minus in front means none. `assets/filter.js`
is the same for the report.
"""

import re
from collections.abc import Callable, Iterable
from typing import Final, NamedTuple, Self

from labrys.control.errors import UsageError

_TERM: Final = re.compile(r'(?:[^\s"]|"[^"]*")+')
_WORD: Final = re.compile(r'(?:[^,"]|"[^"]*")+')
_DURATION: Final = re.compile(r"([<>]=?)(\d+\.?\d*|\.\d+)(us|µs|ms|s|min)?", re.ASCII)
_UNITS_S: Final = {"us": 1e-6, "µs": 1e-6, "ms": 1e-3, "s": 1.0, "min": 60.0}
_BETWEEN_PARTS: Final = re.compile(r"[^\w.-]+")
_OUTCOME: Final = "outcome = ? OR (? = 'open' AND kind = 'op' AND end_op IS NULL)"
_FIELDS: Final = {
    "key": "key = ?",
    "f": "f = ?",
    "outcome": _OUTCOME,
    "type": _OUTCOME,
    "process": "process = ? OR (kind = 'op' AND text = ?) "
    "OR (? = 'nemesis' AND kind IN ('fault', 'phase', 'nemesis'))",
    "thread": "thread = ?",
    "node": "node = ? OR (kind = 'fault' AND instr(',' || node || ',', ',' || ? || ','))",
    "op": "op = ? OR end_op = ?",
    "value": "(? = 'null' AND kind = 'op' AND value IS NULL) "
    "OR (instr(value, ?) AND holds(value, ?)) OR (instr(result, ?) AND holds(result, ?))",
    "error": "error = ? OR instr(error, ? || ':') = 1",
    "duration": "",
    "kind": "kind = ?",
}
"""The test for one word of each field. Every `?` stands for that word."""
_TEXT: Final = " || ' ' || ".join(
    f"ifnull({column}, '')" for column in ("f", "value", "result", "error", "key", "text")
)


class Condition(NamedTuple):
    """What a row has to meet."""

    sql: str = "1"
    parameters: tuple[str | float, ...] = ()
    fields: frozenset[str] = frozenset()
    """The words before the colons of a filter, known or not."""

    def and_(self, sql: str, *parameters: str | float, field: str = "") -> Self:
        """Return the condition with a further test."""
        return self._replace(
            sql=f"{self.sql} AND ({sql})",
            parameters=(*self.parameters, *parameters),
            fields=self.fields | {field} - {""},
        )

    def having(self, field: str, words: Iterable[str], *, is_not: bool = False) -> Self:
        """Return the condition with a test for any of these words. Raises UsageError."""
        tests = [_test(field, word) for word in words]
        sql = " OR ".join(f"({each})" for each, _ in tests)
        parameters = (one for _, its in tests for one in its)
        return self.and_(f"({sql}) IS NOT 1" if is_not else sql, *parameters, field=field)

    def notes(self) -> list[str]:
        """Say which words look like fields, but are searched for as text."""
        known = ", ".join(_FIELDS)
        return [
            f'there is no field "{name}": {known}; searching for it as text'
            for name in sorted(self.fields.difference(_FIELDS))
        ]


def parse_filter(query: str) -> Condition:
    """Return the condition of a filter. Raises UsageError."""
    if query.count('"') % 2:
        raise UsageError(f"filter {query}: a quote is not closed")
    condition = Condition()
    for whole in _TERM.findall(query):
        is_not = len(whole) > 1 and whole[0] == "-"
        term = re.sub("^duration(?=[<>])", "duration:", whole[is_not:])
        name, colon, rest = term.partition(":")
        if colon and name in _FIELDS:
            words = [word.replace('"', "") for word in _WORD.findall(rest)]
            if not words:
                raise UsageError(f"filter {whole}: write a value after the colon")
            condition = condition.having(name, words, is_not=is_not)
        else:
            text = term.replace('"', "").lower()
            found = f"instr({'lower' if text.isascii() else 'in_lower_case'}({_TEXT}), ?)"
            field = name if colon and name.isidentifier() else ""
            condition = condition.and_(f"{'NOT ' * is_not}{found}", text, field=field)
    return condition


def _test(field: str, word: str) -> tuple[str, list[str | float]]:
    if field != "duration":
        return _FIELDS[field], [word] * _FIELDS[field].count("?")
    if (bound := _DURATION.fullmatch(word)) is None:
        raise UsageError(
            f"filter duration:{word}: write a duration as duration:>1s or duration:<5ms, in quotes "
            "for the shell"
        )
    return f"duration_s {bound[1]} ?", [round(float(bound[2]) * _UNITS_S[bound[3] or "s"], 9)]


def _holds(text: str, word: str) -> bool:
    """Whether a value is the word, or holds it: `4` is in `[3,4]`, but not in `41`."""
    return word == text or word in _BETWEEN_PARTS.split(text)


FUNCTIONS: Final[dict[str, Callable[..., str | bool]]] = {
    "holds": _holds,
    "in_lower_case": str.lower,
}
"""The functions that conditions call, besides those that SQLite has."""
