"""EDN with one event per line, as Jepsen writes it, read almost as fast as JSON.

But for its digits such a file repeats itself. So each line is reduced to its shape, in which every
digit is 0. A shape is translated to JSON once, the digits are put back, and the JSON decoder makes
ops of the lines. A line that it refuses (a set, an event on several lines, some errors with numbers
in them) is read by `edn.py`, which knows all of EDN and is much slower.

Lines with long lists seldom have the same shape, but the pieces between their numbers repeat:
`, :time` or `{:type :ok, :f :read, :value nil, :process`. So shapes are translated by pieces.
A piece is translated without knowing what comes before it. What cannot be decided from the piece
alone becomes `_REFUSED`, which is not JSON in any place.
"""

import re
from array import array
from collections.abc import Callable, Iterable, Iterator
from typing import Any, Final

import msgspec

from labrys.checkers.formats.edn import (
    KEYWORD,
    SHORT_STRING,
    TOKEN,
    EdnError,
    atom,
    read_forms,
    read_members,
    read_recorded,
)
from labrys.checkers.formats.edn_events import plain_fields
from labrys.checkers.formats.event import Events, op_of
from labrys.checkers.formats.text_file import pieces_of
from labrys.checkers.op import Op, OpDecoder
from labrys.checkers.text import json_text

_NUMBER: Final = re.compile(rb" (-?\d++)(?![.:]| [A-Za-mo-z(])")
"""A whole number that does not look like part of a sentence."""
_BRACKET: Final = re.compile(rb"\s*([\[(])")
_PIECES_MAX: Final = 10_000
_SHAPES_BYTES_MAX: Final = 1 << 22
_AS_ZERO: Final = bytes.maketrans(b"123456789", b"0" * 9)
_ONLY_DIGITS: Final = bytes(byte if byte in b"0123456789" else ord(" ") for byte in range(256))
_ZEROS: Final = re.compile(rb"0+")
_DECIMAL: Final = re.compile(r"-?0+(?:\.0+)?")
_UNREAD_LINES_MAX: Final = 1_000
"""A file with more lines in a row that are not an event each has another layout."""
_REFUSED: Final = "!"


def read_event_lines(text: bytes) -> Events | None:
    """Return the events of `text`, or None if it must be read as a whole, by `read_edn`."""
    try:
        return _Reader(OpDecoder().decode_lines).read(text)
    except (ValueError, RecursionError):  # it may be wrong, or just unusual
        return None


def read_pieces(texts: Iterable[bytes]) -> Iterator[Events]:
    """Yield the events of each piece of a text. Raises `ValueError` if it must be read whole."""
    reader = _Reader(msgspec.json.Decoder(Op).decode_lines)
    for text in texts:
        yield reader.read(text)


class _Reader:
    def __init__(self, decode: Callable[[bytes], list[Op]]) -> None:
        self._ops: list[Op] = []
        self._lines = array("Q")
        self._line = 1
        self._unread: list[bytes] = []
        """The latest lines, if they are not an event each."""
        self._pieces = _Pieces()
        self._shapes = _Shapes(self._pieces)
        self._decode = decode

    def read(self, text: bytes) -> Events:
        """Raises `ValueError` for a text that must be read as a whole."""
        self._ops, self._lines = [], array("Q")
        bracket = _BRACKET.match(text)
        start = bracket.end() if bracket else 0
        end = len(text.rstrip()) if bracket else len(text)
        tail = text.rfind(b"\n", start, end) + 1
        self._line += text.count(b"\n", 0, start)
        for piece in pieces_of(text, start, tail):
            self._read_lines(piece)
        self._read_unread()
        if not self._ops:
            raise ValueError("no line is an event")
        torn = self._read_last(bracket[1] if bracket else b"", text[tail:end])
        if not self._pieces.keywords.isdisjoint(self._pieces.strings):
            raise ValueError("a keyword and a string have the same spelling")
        return Events(self._ops, self._lines, torn)

    def _read_lines(self, chunk: bytes) -> None:
        translated = self._shapes.translate(chunk)
        count = chunk.count(b"\n")
        try:
            ops = self._decode(translated)
        except msgspec.DecodeError:
            ops = []
        if len(ops) == count:
            self._read_unread()
            self._ops += ops
            self._lines.extend(range(self._line, self._line + count))
            self._line += count
            return
        for line, json in zip(chunk.split(b"\n")[:-1], translated.split(b"\n")[:-1], strict=True):
            try:
                (op,) = self._decode(json)
            except (msgspec.DecodeError, ValueError):
                self._unread.append(line)
                if len(self._unread) > _UNREAD_LINES_MAX:
                    raise ValueError("another layout") from None
            else:
                self._read_unread()
                self._ops.append(op)
                self._lines.append(self._line)
            self._line += 1

    def _read_unread(self) -> None:
        if self._unread:
            text = b"\n".join(self._unread).decode()
            self._add(read_forms(text), text, self._line - len(self._unread))
            self._unread.clear()

    def _read_last(self, bracket: bytes, line: bytes) -> bool:
        """Read the last line, which closes `bracket` or has no newline; return if it is torn."""
        text = (bracket + line).decode()
        if bracket:
            members, torn = read_members(text), False
        elif text[:1] in ("{", ""):
            members, torn = read_recorded(text)
        else:
            raise ValueError("not an event")
        self._add(members, text, self._line)
        return torn

    def _add(self, forms: list[tuple[Any, int]], text: str, first_line: int) -> None:
        self._pieces.note(text.encode().translate(_AS_ZERO).decode())
        for form, line in forms:
            fields = plain_fields(form)
            if not isinstance(fields, dict) or type(fields.get("time")) is float:
                raise ValueError("the record is not an event, or its time is in seconds")
            if not isinstance(fields.get("key", ""), str):
                raise ValueError("a non-string key may collide with a string key")
            self._ops.append(op_of(fields))
            self._lines.append(first_line + line - 1)


class _Shapes:
    """Shapes of lines, and for each its JSON, with `%b` in the place of each run of digits."""

    def __init__(self, pieces: "_Pieces") -> None:
        self._pieces = pieces
        self._templates: dict[bytes, bytes] = {}
        self._size_bytes = 0

    def translate(self, chunk: bytes) -> bytes:
        """Return lines of EDN as lines of JSON, with `_REFUSED` in those that cannot be."""
        shapes = chunk.translate(_AS_ZERO).split(b"\n")
        try:
            template = b"\n".join(map(self._templates.__getitem__, shapes))
        except KeyError:
            self._learn(shapes)
            template = b"\n".join(map(self._templates.__getitem__, shapes))
        return template % tuple(chunk.translate(_ONLY_DIGITS).split())

    def _learn(self, shapes: Iterable[bytes]) -> None:
        if self._size_bytes > _SHAPES_BYTES_MAX:
            self._templates, self._size_bytes = {}, 0
        for shape in {*shapes}.difference(self._templates):
            json = self._pieces.translate(shape + b"\n")[:-1]
            if _REFUSED.encode() in json:  # a piece may have ended in a string
                json = self._pieces[b"\n%b\n" % shape][1:-1]
            template, count = _ZEROS.subn(b"%b", json.replace(b"%", b"%%"))
            if count != (runs := len(shape.translate(_ONLY_DIGITS).split())):
                template = _REFUSED.encode() + b"%b" * runs
            self._templates[shape] = template
            self._size_bytes += len(shape)


class _Pieces(dict[bytes, bytes]):
    """Pieces of shapes, and the JSON for each."""

    def __init__(self) -> None:
        self.keywords: set[str] = set()
        self.strings: set[str] = set()

    def translate(self, chunk: bytes) -> bytes:
        parts = _NUMBER.split(b"\n" + chunk)  # the first piece does not follow a number either
        parts[::2] = map(self.__getitem__, parts[::2])
        return b"".join(parts)[1:]

    def note(self, text: str) -> None:
        """Remember the words in `text`: a keyword and a string must not be taken for another."""
        self.keywords.update(KEYWORD.findall(text))
        self.strings.update(SHORT_STRING.findall(text))

    def __missing__(self, piece: bytes) -> bytes:
        text = piece.decode()
        self.note(text)
        if len(self) >= _PIECES_MAX:
            self.clear()
        self[piece] = translated = "".join(_in_json(text + " ")).encode()
        return translated


def _in_json(piece: str) -> Iterator[str]:
    """Translate the tokens of a piece one by one.

    Jepsen has commas only in maps, so the word after a brace or a comma is a name. Where this is
    wrong, the colon after it is in the wrong place too, and the line is refused.
    """
    position = 0
    may_be_name = is_name = False
    follows_value = True  # a number, without a blank
    while position < len(piece):
        match = TOKEN.match(piece, position)
        kind, token = (match.lastgroup, match.group()) if match else (None, piece[position])
        position += len(token)
        newlines = token.count("\n")
        if kind == "blank" and ";" not in token:
            yield "\n" * newlines or ("," if "," in token else ":" if is_name else ",")
            may_be_name, is_name, follows_value = "," in token, False, False
            continue
        if newlines:
            yield f"{_REFUSED}\n" * newlines + _REFUSED
        elif token in ("}", "]"):
            yield token
        elif follows_value or kind is None:
            yield _REFUSED
        elif token in ("{", "["):
            yield token
        elif kind in ("string", "char", "atom"):
            yield _value(kind, token)
        elif kind != "tag" or "0" in token:
            yield _REFUSED
        may_be_name, is_name = token == "{", may_be_name
        follows_value = kind not in ("open", "tag")


def _value(kind: str, token: str) -> str:
    """Return the JSON for a token, in which any other digits mean the same as in the token."""
    if _DECIMAL.fullmatch(token):
        return token
    try:
        value = atom(kind, token, 1)
    except EdnError:
        return _REFUSED
    text = json_text(value)
    if "0" in token and ("\\u" in token or text not in (token, f'"{token.removeprefix(":")}"')):
        return _REFUSED
    return _REFUSED if isinstance(value, str) and value[:1] == ":" else text
