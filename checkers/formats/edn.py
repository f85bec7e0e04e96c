"""A small EDN reader: as much of Clojure's data notation as histories use, as JSON values.

Keywords and symbols become strings, lists, vectors and sets become lists, tags are dropped. A set
is printed in any order, so its members are sorted. Written here because the packages there are
neither say on which line a fault is nor read a stream of forms.
"""

import math
import re
from collections.abc import Iterator, Set
from typing import Any, Final, NamedTuple

from labrys.checkers.formats.text_file import LineError
from labrys.checkers.text import json_text

TOKEN: Final = re.compile(
    r"""(?P<blank>[\s,]+|;[^\n]*)
      | (?P<discard>\#_)
      | (?P<open>\#\{|[(\[{])
      | (?P<close>[)\]}])
      | (?P<string>"(?:[^"\\]|\\.)*")
      | (?P<other>\#\#-?[A-Za-z]+|\#"(?:[^"\\]|\\.)*")
      | (?P<tag>\#:{0,2}[A-Za-z][^\s,()\[\]{}";]*)
      | (?P<char>\\(?:[A-Za-z0-9]+|.))
      | (?P<atom>[^\s,()\[\]{}";\\#][^\s,()\[\]{}";\\]*)""",
    re.VERBOSE | re.DOTALL,
)
_INTEGER: Final = re.compile(r"[+-]?\d+N?")
_FLOAT: Final = re.compile(r"[+-]?\d+(\.\d*)?([eE][+-]?\d+)?M?")
_SIMPLE: Final = re.compile(r"(nil|-?\d+)(?=\s|$)")
"""Most values of most histories."""
_DEPTH_MAX: Final = 10_000
"""Collections in one another. Deeper ones would take long to read and could not be judged."""
_CLOSES: Final = {"(": ")", "[": "]", "{": "}", "#{": "}"}
_CHARS: Final = {"newline": "\n", "space": " ", "tab": "\t", "return": "\r"}
_CONSTANTS: Final = {"nil": None, "true": True, "false": False}
_ESCAPE: Final = re.compile(r"\\(u[0-9A-Fa-f]{4}|[0-7]{1,3}|.)", re.DOTALL)
_ESCAPES: Final = {
    **{char: char for char in '"\\/'},
    **{"b": "\b", "f": "\f", "n": "\n", "r": "\r", "t": "\t"},
}
KEYWORD: Final = re.compile(r":([^\s,()\[\]{}\";\\]+)")
SHORT_STRING: Final = re.compile(r'"([^\s,()\[\]{}\";\\]+)"')


class EdnError(LineError):
    """Text that is no EDN."""


class _Open(NamedTuple):
    """A collection that is being read."""

    bracket: str
    line: int
    items: list[Any]
    lines: list[int]
    discards: list[int]
    """Lengths of `items` after which the next form is to be thrown away."""


def read_forms(text: str) -> list[tuple[Any, int]]:
    """Return all forms of `text`, each with the line it begins on. Raises `EdnError`."""
    whole, _, is_open = _read(text, frozenset())
    _assert_closed(is_open)
    if whole.discards:
        raise EdnError("#_ has nothing after it", text.count("\n") + 1)
    return list(zip(whole.items, whole.lines, strict=True))


def read_first(text: str) -> tuple[Any, str]:
    """Return the first form of a text, and the text after it, which may be anything."""
    if simple := _SIMPLE.match(text):
        return atom("atom", simple[1], 1), text[simple.end() :]
    position = depth = 0
    while (match := TOKEN.match(text, position)) is not None:
        kind, position = match.lastgroup, match.end()
        depth += (kind == "open") - (kind == "close")
        if depth <= 0 and kind in ("close", "string", "char", "atom"):
            return read_forms(text[:position])[0][0], text[position:]
    read_forms(text)  # says what is wrong
    raise EdnError(f"cannot read {text[:20]!r}", 1)


def read_members(text: str) -> list[tuple[Any, int]]:
    """Return what stands in the one list or vector that `text` is, or else all its forms."""
    whole, last, is_open = _read(text, frozenset())
    _assert_closed(is_open)
    return _members(whole, last)


def read_recorded(text: str) -> tuple[list[tuple[Any, int]], bool]:
    """Return the same of a text that may have been cut off, and whether it was.

    What it was cut off in is left out. A keyword is told from a string of the same letters by its
    colon, where there are both. Raises `EdnError`.
    """
    both = set(KEYWORD.findall(text)).intersection(SHORT_STRING.findall(text))
    whole, last, is_open = _read(text, both)
    if not is_open:
        return _members(whole, last), False
    outer, *inner = is_open
    if outer.bracket in ("[", "(") and not whole.items:
        whole = outer
    else:
        inner = is_open
    # A bracket that somebody forgot has whole maps after it, or a newline at the end.
    if inner and (text.endswith("\n") or any(_holds_map(one) for one in inner)):
        _assert_closed(inner)
    return list(zip(whole.items, whole.lines, strict=True)), True


def _assert_closed(is_open: list[_Open]) -> None:
    if is_open:
        raise EdnError(f"{is_open[-1].bracket} is never closed", is_open[-1].line)


def _holds_map(inner: _Open) -> bool:
    return any(isinstance(item, dict) and "type" in item for item in inner.items)


def _members(whole: _Open, last: _Open | None) -> list[tuple[Any, int]]:
    if len(whole.items) == 1 and last is not None and last.bracket in ("(", "["):
        whole = last
    return list(zip(whole.items, whole.lines, strict=True))


def _read(text: str, with_colon: Set[str]) -> tuple[_Open, _Open | None, list[_Open]]:
    """Return the forms of `text`, its last top-level collection, and those that are still open.

    Raises RecursionError for a value that is nested too deeply.
    """
    whole = _Open("", 1, [], [], [])
    last: _Open | None = None
    stack = [whole]
    for kind, token, line in _tokens(text):
        inner = stack[-1]
        if kind == "open":
            if len(stack) > _DEPTH_MAX:
                raise RecursionError
            stack.append(_Open(token, line, [], [], []))
        elif kind == "discard":
            inner.discards.append(len(inner.items))
        elif kind == "close":
            if len(stack) == 1 or _CLOSES[inner.bracket] != token:
                raise EdnError(f"unexpected {token}", line)
            stack.pop()
            last = inner
            _add(stack[-1], _collection(inner), inner.line)
        elif kind != "tag":
            value = atom(kind, token, line)
            if with_colon and kind == "atom" and token[0] == ":" and value in with_colon:
                value = token
            _add(inner, value, line)
    return whole, last, stack[1:]


def _tokens(text: str) -> Iterator[tuple[str, str, int]]:
    position, line = 0, 1
    while position < len(text):
        match = TOKEN.match(text, position)
        if match is None:
            if text[position] == '"' or position == len(text) - 1:
                yield "open", text[position], line  # a string without an end: that is the text's
                return
            raise EdnError(f"cannot read {text[position : position + 20]!r}", line)
        kind = match.lastgroup
        assert kind is not None, "every alternative has a name"
        if kind != "blank":
            yield kind, match.group(), line
        line += text.count("\n", position, match.end())
        position = match.end()


def _add(inner: _Open, value: Any, line: int) -> None:
    if inner.discards and inner.discards[-1] == len(inner.items):
        inner.discards.pop()
        return
    inner.items.append(value)
    inner.lines.append(line)


def _collection(inner: _Open) -> Any:
    if inner.bracket == "#{":
        return sorted(inner.items, key=json_text)
    if inner.bracket != "{":
        return inner.items
    if len(inner.items) % 2:
        raise EdnError("a map has a key without a value", inner.line)
    pairs = zip(inner.items[::2], inner.items[1::2], strict=True)
    return {key if isinstance(key, str) else json_text(key): value for key, value in pairs}


def atom(kind: str, token: str, line: int) -> Any:
    """Return the value of a token that is no bracket; `kind` is its group in `TOKEN`."""
    if kind == "string":
        return token[1:-1] if "\\" not in token else _unescaped(token[1:-1], line)
    if kind == "char":
        return _CHARS.get(token[1:], token[1:])
    if token in _CONSTANTS:
        return _CONSTANTS[token]
    if _INTEGER.fullmatch(token):
        return int(token.rstrip("N"))
    if _FLOAT.fullmatch(token):
        number = float(token.rstrip("M"))
        if math.isinf(number):  # JSON has no such value: it would be written as null
            raise EdnError(f"number out of range: {token[:40]}", line)
        return number
    return token.removeprefix(":")


def _unescaped(text: str, line: int) -> str:
    """Return a string without its escapes, which are those of Java. Raises `EdnError`."""

    def char(escape: re.Match[str]) -> str:
        code = escape[1]
        if code[0] == "u" and len(code) == 5:
            return chr(int(code[1:], 16))
        if code[0] in "01234567":
            return chr(int(code, 8))
        if code not in _ESCAPES:
            raise EdnError(f"a string has no escape \\{code}: {text[:40]!r}", line)
        return _ESCAPES[code]

    try:  # two escapes can be one character
        return _ESCAPE.sub(char, text).encode("utf-16", "surrogatepass").decode("utf-16")
    except UnicodeDecodeError:
        raise EdnError(f"unpaired Unicode surrogate in the string {text[:40]!r}", line) from None
