"""Events in JSON: one a line, as our own history files are, or in any other layout.

{"type": "invoke", "process": 0, "f": "read"}       one a line
[{...}, {...}]                                      an array, on one line or many
{"history": [{...}, {...}]}                         the one array in an object
{"ClientId": 0, "Input": ..., "Call": 1, ...}       whole operations (intervals.py)
"""

import json
import re
from collections.abc import Callable
from contextlib import suppress
from typing import Any, Final, NoReturn, TypeAlias

import msgspec

from labrys.checkers.formats.event import Events, assert_ok_without_error, events_of, op_of
from labrys.checkers.formats.records.layout import USUAL, Layout
from labrys.checkers.formats.text_file import LineError, pieces_of
from labrys.checkers.op import Op, OpDecoder, OpType

_COMMENT: Final = re.compile(rb"^[ \t]*(?:#|//)[^\n]*", re.MULTILINE)
_BETWEEN: Final = re.compile(r"[\s,\[\]]*")
_decoder: Final[msgspec.json.Decoder[Op]] = msgspec.json.Decoder(Op)
HALF_CHARACTERS: Final = (b"\\ud", b"\\uD")
"""How what may be half a character begins, which no text can hold: the decoder lets it pass."""
_Values: TypeAlias = list[tuple[Any, int]]
"""JSON values, and the line on which each begins."""


def read_json(text: bytes, layout: Layout = USUAL) -> Events:
    """Read events or whole operations, however they are arranged. Raises `LineError`."""
    if _COMMENT.match(text):  # who begins with a comment may write more of them
        text = _COMMENT.sub(b"", text)
    events = None if layout else _plain_events(text)
    if events is None:
        values, torn = json_values(text)
        events = events_of(values, torn=torn, layout=layout)
    if b"error" in text:
        assert_ok_without_error(events)
    return events


def may_have_halves(text: bytes) -> bool:
    """Whether JSON may have half a character in it; then each text has to be looked at."""
    # Most files have no backslash at all, and to look for a single byte is much faster.
    return b"\\" in text and any(half in text for half in HALF_CHARACTERS)


def read_lines(text: bytes) -> Events:
    """Read an event a line. Raises `LineError`, and UnicodeDecodeError for what is not UTF-8.

    Half a line at the end is left out: a process that is killed leaves one. A whole one counts.
    """
    events = _plain_events(text)
    if events is not None:
        return events
    text, torn = _whole_lines(text)
    return _like_ours(_line_values(text), torn=torn)


def decode_event(line: bytes | str) -> Op:
    """Return the op that a line is. Raises `ValueError` saying what is wrong with it."""
    try:
        return _decoder.decode(line)
    except (msgspec.DecodeError, UnicodeDecodeError, RecursionError):
        return _like_ours([(_value(line), 1)]).ops[0]


def is_cut_off(line: bytes) -> bool:
    """Whether this is the beginning of a JSON object, and not a whole one with a mistake in it."""
    text = line.decode(errors="replace").rstrip()
    try:
        json.loads(text)
    except json.JSONDecodeError as error:
        is_open = error.pos >= len(text) or error.msg.startswith("Unterminated string")
        is_whole = error.msg == "Extra data" or text.endswith("}")
        return text.startswith("{") and (is_open or not is_whole)
    except (RecursionError, ValueError):
        return False
    return False


def _like_ours(values: _Values, *, torn: bool = False) -> Events:
    """Return the events of a history of ours, in which no other types can be meant."""
    for value, line in values:
        if isinstance(value, dict) and value.get("type") not in list(OpType):
            try:
                op_of(value)
            except ValueError as error:
                raise LineError(str(error), line) from None
    return events_of(values, torn=torn)


def _whole_lines(text: bytes) -> tuple[bytes, bool]:
    """Return a text without half a line at its end, and whether there was one."""
    last = text.rfind(b"\n") + 1
    return (text[:last], True) if is_cut_off(text[last:]) else (text, False)


def _plain_events(text: bytes) -> Events | None:
    """Return the events of a text that has one a line and needs no closer look; else None."""
    if may_have_halves(text):
        return None
    whole, torn = _whole_lines(text)
    try:  # all at once is three times as fast as one by one, which tells what is wrong
        ops = _decoded(whole)
    except (ValueError, msgspec.DecodeError, RecursionError):
        return None
    if not ops and torn and b'"type"' not in text:
        return None
    if whole.count(b"\n") + (not whole.endswith(b"\n")) == len(ops):
        return Events(ops, range(1, len(ops) + 1), torn)
    lines = [n for n, line in enumerate(whole.split(b"\n"), 1) if line.strip()]
    return Events(ops, lines, torn) if len(lines) == len(ops) else None


def _decoded(text: bytes) -> list[Op]:
    """Raises `ValueError` or `msgspec.DecodeError` if some line is no event like ours."""
    ops: list[Op] = []
    decode: Callable[[bytes], list[Op]] = OpDecoder().decode_lines
    for piece in pieces_of(text):
        try:
            ops += decode(piece)
        except msgspec.ValidationError:
            from labrys.checkers.formats.records.extra_fields import decoder_for

            decode = decoder_for(piece)
            ops += decode(piece)
    return ops


def json_values(text: bytes) -> tuple[_Values, bool]:
    """Return the records of a text, and whether it was cut off in the last one."""
    first = next((line for line in text.split(b"\n", 100) if line.strip()), b"")
    try:
        value = msgspec.json.decode(first)
    except (msgspec.DecodeError, UnicodeDecodeError, RecursionError):
        value = None
    if isinstance(value, dict) and _only_array(value) is None:
        whole, torn = _whole_lines(text)
        try:
            return _line_values(whole), torn
        except LineError:
            if "type" in value:  # else later ones may take several lines
                raise
    return _values(text.decode())


def _line_values(text: bytes) -> _Values:
    """Return the value on each line that has one."""
    lines = text.split(b"\n")
    decode = msgspec.json.Decoder().decode
    with suppress(msgspec.DecodeError, UnicodeDecodeError, RecursionError):
        return [(decode(line), number) for number, line in enumerate(lines, 1) if line]
    text.decode()  # tells where it is not UTF-8
    found: _Values = []
    for number, line in enumerate(lines, 1):
        if line.strip():
            try:
                found.append((_value(line), number))
            except ValueError as error:
                raise LineError(str(error), number) from None
    return found


def _value(line: bytes | str) -> Any:
    try:
        return msgspec.json.decode(line)
    except RecursionError:
        raise ValueError("not a history event: nested too deeply") from None
    except (msgspec.DecodeError, UnicodeDecodeError) as error:
        raise ValueError(f"not a history event: {error}") from None


def _values(text: str, position: int = 0, count: int | None = None) -> tuple[_Values, bool]:
    """Return the members of an array, or values that follow each other, each with its line.

    Also whether the text was cut off in the last one. `count`: only so many, from `position` on.
    """
    decode = json.JSONDecoder(parse_constant=_no_number).raw_decode
    found: _Values = []
    line = 1 + text.count("\n", 0, position)
    while len(found) != count:
        between = _BETWEEN.match(text, position)
        assert between is not None, "it matches nothing as well"
        line += text.count("\n", position, between.end())
        position = between.end()
        if position == len(text):
            return found, text.lstrip()[:1] == "[" and text.rstrip()[-1:] != "]"
        try:
            value, end = decode(text, position)
        except json.JSONDecodeError as error:
            if found and is_cut_off(text[position:].encode()):
                return found, True
            raise LineError(f"not JSON: {error.msg}", error.lineno) from None
        except ValueError as error:
            raise LineError(f"not JSON: {error}", line) from None
        name = _only_array(value)
        if name is not None and not found:
            begins = re.compile(rf"{re.escape(json.dumps(name))}\s*:\s*").search(text, position)
            if begins is not None:
                return _values(text, begins.end(), len(value[name]))
        found.append((value, line))
        line += text.count("\n", position, end)
        position = end
    return found, False


def _only_array(value: Any) -> str | None:
    """Return the name of the one array of objects in an object that is no event itself."""
    if not isinstance(value, dict) or "type" in value:
        return None
    arrays = [
        name
        for name, member in value.items()
        if isinstance(member, list) and member and isinstance(member[0], dict)
    ]
    if not arrays:
        return None
    from labrys.checkers.formats.records.plan import Plans

    plan_of = Plans(USUAL).of
    try:
        outer = plan_of(value)[1]
        plans = {name: plan_of(value[name][0])[1] for name in arrays}
    except ValueError:
        return None
    if "f" in outer.paths and (outer.is_whole or "type" in outer.paths):
        return None
    known = [name for name, plan in plans.items() if plan.is_whole or "type" in plan.paths]
    if not known and not {"f", "call", "value"} & {*outer.paths}:
        known = [name for name, plan in plans.items() if "f" in plan.paths] or arrays
    return known[0] if len(known) == 1 else None


def _no_number(name: str) -> NoReturn:
    raise ValueError(f"{name} is not a valid JSON number")
