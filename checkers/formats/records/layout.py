"""What a user says about the records of a file: the names of their fields, and their words."""

from collections.abc import Iterable, Mapping
from typing import Any, Final

import msgspec

from labrys.checkers.formats.text_file import LineError
from labrys.checkers.text import json_text

IGNORE: Final = "ignore"
FIELDS: Final = (
    *("process", "f", "key", "value", "input", "output", "expected", "new"),
    *("call", "return", "duration", "time", "type", "id", "index", "node"),
    *("outcome", "error", "ok", "unknown", "found", "swapped", IGNORE),
)
"""What a field can be."""
OUTCOMES: Final = ("ok", "fail", "info", "absent", "invoke", "return")
"""What a word can mean. `absent`: a read found nothing. `return`: other fields tell the outcome."""
_SYNONYMS: Final = {"op": "f", "client": "process", "status": "outcome"}
_FLAGS: Final = {"fields": "--field", "ops": "--op", "outcomes": "--outcome"}
_EXAMPLES: Final = {"fields": "call=start_ns", "ops": "0=get", "outcomes": "busy=fail"}

Pairs = tuple[tuple[str, str], ...]


class Layout(msgspec.Struct, frozen=True):
    """All that `--field`, `--op` and `--outcome` say. It is false if they say nothing."""

    fields: Pairs = ()
    """One of `FIELDS`, and its name in the file, with dots for what is nested."""
    ops: Pairs = ()
    """A code or name in the file, and the function that it is."""
    outcomes: Pairs = ()
    """A word in the file, or `f:word` for one function, and which of `OUTCOMES` it is."""

    def __bool__(self) -> bool:
        return bool(self.fields or self.ops or self.outcomes)

    def __add__(self, other: "Layout") -> "Layout":
        return Layout(
            self.fields + other.fields, self.ops + other.ops, self.outcomes + other.outcomes
        )

    def readings(self) -> dict[str, list[str]]:
        """Return the values of the flags, as `layout_of` takes them."""
        found = {name: ["=".join(pair) for pair in getattr(self, name)] for name in _FLAGS}
        return {name: words for name, words in found.items() if words}

    def flag_names(self) -> list[str]:
        """Return which flags were given."""
        return [_FLAGS[name] for name in self.readings()]

    def flags(self) -> str:
        """Return the flags as they are typed in a shell."""
        import shlex

        given = self.readings().items()
        return " ".join(f"{_FLAGS[name]} {shlex.quote(one)}" for name, all in given for one in all)

    def meaning(self, f: str | None, word: str) -> str | None:
        """Return which of `OUTCOMES` a word was said to be in an operation of this function."""
        meanings = dict(self.outcomes)
        return meanings.get(f"{f}:{word}") or meanings.get(word)


USUAL: Final = Layout()
"""Nothing is said: names and words are the usual ones."""


class Unclear(ValueError):
    """A record that can be read once the user has said more; `guess` is what that probably is."""

    def __init__(self, message: str, guess: Layout) -> None:
        super().__init__(message)
        self.guess = guess


class UnclearLine(LineError):
    """The same with its line."""

    def __init__(self, message: str, line: int, guess: Layout) -> None:
        super().__init__(message, line)
        self.guess = guess


def on_line(error: ValueError, line: int) -> LineError:
    """Return the error about a record with its line."""
    if isinstance(error, Unclear):
        return UnclearLine(str(error), line, error.guess)
    return LineError(str(error), line)


def field_is(ours: str, theirs: str) -> Layout:
    """Return the layout that names one field."""
    return Layout(fields=((ours, theirs),))


def word_is(word: str, meaning: str) -> Layout:
    """Return the layout that explains one word."""
    return Layout(outcomes=((word, meaning),))


def word_of(value: Any) -> str:
    """Return how a value of a file is written in a flag."""
    if type(value) is bool:
        return "true" if value else "false"
    return value if type(value) is str and value else json_text(value)


def layout_of(
    fields: Iterable[str] = (), ops: Iterable[str] = (), outcomes: Iterable[str] = ()
) -> Layout:
    """Return what the values of the flags say. Raises `ValueError` naming the flag."""
    named = tuple((_SYNONYMS.get(ours, ours), theirs) for ours, theirs in _pairs("fields", fields))
    layout = Layout(named, _pairs("ops", ops), _pairs("outcomes", outcomes))
    for ours, theirs in layout.fields:
        if ours not in FIELDS:
            raise ValueError(
                f"--field {ours}={theirs}: expected FIELD=NAME_IN_FILE, where FIELD is one of "
                f"{', '.join(FIELDS)}"
            )
    for word, meaning in layout.outcomes:
        if meaning not in OUTCOMES:
            raise ValueError(
                f"--outcome {word}={meaning}: expected WORD_IN_FILE=OUTCOME, where OUTCOME is one "
                f"of {', '.join(OUTCOMES)}"
            )
    _assert_one_meaning("--field", [(theirs, ours) for ours, theirs in layout.fields])
    _assert_one_meaning("--op", layout.ops)
    _assert_one_meaning("--outcome", layout.outcomes)
    return layout


def layout_from(
    fields: Mapping[str, str | Iterable[str]], ops: Mapping[Any, str], outcomes: Mapping[Any, str]
) -> Layout:
    """Return the same of mappings, in which one of our fields may have several names."""
    return layout_of(
        [
            f"{ours}={name}"
            for ours, theirs in fields.items()
            for name in ([theirs] if isinstance(theirs, str) else theirs)
        ],
        [f"{word_of(code)}={f}" for code, f in ops.items()],
        [f"{word_of(word)}={meaning}" for word, meaning in outcomes.items()],
    )


def _pairs(name: str, words: Iterable[str]) -> Pairs:
    pairs = []
    for word in words:  # what is from the file may have an equals sign in it
        left, _, right = word.partition("=") if name == "fields" else word.rpartition("=")
        if not left or not right:
            raise ValueError(f"{_FLAGS[name]} {word}: needs two sides, as in {_EXAMPLES[name]}")
        pairs.append((left, right))
    return tuple(dict.fromkeys(pairs))


def _assert_one_meaning(flag: str, pairs: Iterable[tuple[str, str]]) -> None:
    meanings: dict[str, str] = {}
    for theirs, ours in pairs:
        if meanings.setdefault(theirs, ours) != ours:
            raise ValueError(f"{flag}: {theirs!r} cannot be both {meanings[theirs]} and {ours}")
