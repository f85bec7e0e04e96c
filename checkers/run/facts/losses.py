"""What a power failure did to the files of a node, and the same in words."""

from typing import Final, Literal

import msgspec

from labrys.checkers.text import counted

_BINARY_BYTES: Final = 16
_CUT_BYTES_MAX: Final = 3
"""Of a character at which a piece of text was cut."""


class FileLoss(msgspec.Struct, frozen=True, omit_defaults=True):
    """How a file differs from what the program had written."""

    file: str
    """Its path, from the home of the node if it is below that."""
    what: Literal["cut", "changed", "longer", "gone", "older", "back"]
    size: int = 0
    """Before the power failure."""
    left: int = 0
    """Its size afterwards."""
    low: int = 0
    high: int = 0
    """Of `changed`: the first byte that differs, and the one after the last."""
    lost: str = ""
    instead: str = ""
    """The first bytes that are lost, and those in their place; each byte is one character."""
    last: str = ""
    """Of `cut`: the last bytes that are lost, after those in `lost`."""
    name: str | None = None
    """Of `gone` and `older`: the name that the file has again, as before it was renamed."""

    def in_words(self) -> str:
        """Return it as a line."""
        size, left = counted(self.size, "byte"), counted(self.left, "byte")
        renamed = f"; the rename from {self.name} was not flushed" if self.name else ""
        match self.what:
            case "cut":
                lost = f"; it lost {self._cut_off()}" if self.lost else ""
                return f"{self.file} was cut from {size} to {self.left}{lost}"
            case "changed":
                count = self.high - self.low
                resized = "" if self.size == self.left else f", and has {left} instead of {size}"
                return (
                    f"{self.file} lost writes between the bytes {self.low} and {self.high}"
                    f"{resized}; it has {_shown(self.instead, count)} in place of "
                    f"{_shown(self.lost, count)}"
                )
            case "longer":
                return f"{self.file} has {left} again; its truncation to {size} was not flushed"
            case "gone":
                return f"{self.file} ({size}) is gone{renamed or '; its name was not flushed'}"
            case "older":
                why = renamed or "; its replacement was not flushed"
                return f"{self.file} reverted to the earlier file with that name ({left}){why}"
            case "back":
                return f"{self.file} ({left}) is back; its removal was not flushed"

    def _cut_off(self) -> str:
        count, known = self.size - self.left, self.lost + self.last
        if len(known) >= count or not _text(self.lost) or not _text(self.last):
            return _shown(known if len(known) >= count else self.lost, count)
        return f"{_text(self.lost)!r} ... {_text(self.last)!r}"


class PowerLoss(msgspec.Struct, frozen=True):
    """What one node lost in one power failure: a line of `losses.jsonl`."""

    fault: int
    """The id in the ledger."""
    node: str
    life: int
    """The number of the node's last process before it."""
    files: tuple[FileLoss, ...]
    more: int = 0
    """How many other files lost something."""


def _shown(content: str, size_bytes: int) -> str:
    """Return the beginning of so many bytes: as text in quotes if it is text, or in hex."""
    data = content[:size_bytes].encode("latin-1", errors="replace")
    if not any(data):
        return "zeros"
    if text := _text(content[:size_bytes]):
        shown, is_whole = repr(text), len(data) >= size_bytes
    else:
        shown, is_whole = f"hex {data[:_BINARY_BYTES].hex()}", size_bytes <= _BINARY_BYTES
    return shown if is_whole else f"{shown}..."


def _text(content: str) -> str:
    """Return the text that these bytes are, without zeros at the end; empty if they are none."""
    data = content.encode("latin-1", errors="replace").rstrip(b"\0")
    text = data.decode(errors="ignore")
    is_cut_only = text.encode() in data and len(data) - len(text.encode()) <= _CUT_BYTES_MAX
    is_short = len(data) < _BINARY_BYTES and text.encode() != data
    return text if is_cut_only and not is_short and "".join(text.split()).isprintable() else ""
