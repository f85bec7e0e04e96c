"""Lines of events like ours with further fields that say nothing, read almost as fast as those."""

from collections.abc import Callable
from operator import attrgetter
from types import NoneType
from typing import Any, Final

import msgspec

from labrys.checkers.formats.records.event_records import assert_nothing_more
from labrys.checkers.formats.records.outcome import is_alarming
from labrys.checkers.op import Op

_OURS: Final = Op.__struct_fields__
_SCALARS: Final = (int, float, bool, str)


def decoder_for(lines: bytes) -> Callable[[bytes], list[Op]]:
    """Return what decodes lines with the fields of these, and refuses all others.

    Both raise `ValueError` or `msgspec.DecodeError` where a field may say something.
    """
    kinds: dict[str, Any] = {}
    shapes = {}
    for event in msgspec.json.Decoder(dict[str, Any]).decode_lines(lines):
        shapes[*event, *map(type, event.values())] = event
    for event in shapes.values():
        for name in event.keys() - _OURS:
            kind = type(event[name])
            if event[name] is not None and kind not in _SCALARS:
                raise ValueError(f"{name} has parts")
            # What is harmless beside nothing else is harmless beside everything.
            assert_nothing_more({"type": "ok", name: event[name]})
            kinds[name] = kinds.get(name, NoneType) | kind
    names = {f"extra{number}": name for number, name in enumerate(kinds)}
    texts = [attrgetter(ours) for ours, name in names.items() if isinstance("", kinds[name])]
    extras = [(ours, kinds[name], None) for ours, name in names.items()]
    wider = msgspec.defstruct("Event", extras, bases=(Op,), rename=names)
    decode_lines, fields_of = msgspec.json.Decoder(wider).decode_lines, attrgetter(*_OURS)

    def decode(piece: bytes) -> list[Op]:
        events = decode_lines(piece)
        words = {word for text_of in texts for word in map(text_of, events)}
        if any(type(word) is str and is_alarming(word) for word in words):
            raise ValueError("a field may tell an outcome")
        return [Op(*fields) for fields in map(fields_of, events)]

    return decode
