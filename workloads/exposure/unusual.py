"""Unusual operations on a register, as short scripts that each get a new key.

No script writes a value that the key may still hold, and so none deletes a missing key: the check
of a run in progress depends on that. The final reads check what a script has left.
"""

from collections.abc import Collection, Mapping
from enum import StrEnum
from typing import Final

from labrys.checkers.op import Op
from labrys.workloads.generator import template


class Unusual(StrEnum):
    """What not every system can take. Each value is a name for people."""

    CAS_ON_MISSING = "a cas on a missing key"
    DELETE = "deletes"
    EMPTY_TEXT = "an empty text"
    NON_ASCII_TEXT = "a non-ASCII text"
    LONG_TEXT = "a text of 300 characters"
    VERY_LONG_TEXT = "a text of 5,000 characters"
    BEYOND_8_KIB = "a text of 9,000 characters"
    BEYOND_16_KIB = "a text of 17,000 characters"
    BEYOND_64_KIB = "a text of 70,000 characters"


LARGE_TEXTS: Final = (Unusual.BEYOND_8_KIB, Unusual.BEYOND_16_KIB, Unusual.BEYOND_64_KIB)
"""They exceed common buffers, and are sent only with `values=large`."""


def _counting(length: int) -> str:
    """Return a text in which no part repeats, so that a part that has moved is noticed."""
    return "".join(f"x{number:04}" for number in range(length // 5))[:length]


TEXTS: Final[Mapping[Unusual, str]] = {
    Unusual.EMPTY_TEXT: "",
    Unusual.NON_ASCII_TEXT: "zé€語🙂",  # in UTF-8, characters of one to four bytes
    Unusual.LONG_TEXT: _counting(300),
    Unusual.VERY_LONG_TEXT: _counting(5000),
    Unusual.BEYOND_8_KIB: _counting(9000),
    Unusual.BEYOND_16_KIB: _counting(17_000),
    Unusual.BEYOND_64_KIB: _counting(70_000),
}
"""They have no spaces or quotes, which simple clients do not escape."""

Script = tuple[Op, ...]

_READ: Final = template("read")
_DELETE: Final = template("delete")


def _write(value: object) -> Op:
    return template("write", value)


def _cas(expected: int, new: int) -> Op:
    return template("cas", [expected, new])


_SCRIPTS: Final[tuple[tuple[set[Unusual], Script], ...]] = (
    *(({kind}, (_write(TEXTS[kind]), _READ)) for kind in reversed(LARGE_TEXTS)),
    ({Unusual.BEYOND_8_KIB}, (_write(1), _write(TEXTS[Unusual.BEYOND_8_KIB]), _write(2), _READ)),
    ({Unusual.DELETE}, (_write(1), _DELETE)),
    ({Unusual.VERY_LONG_TEXT}, (_write(TEXTS[Unusual.VERY_LONG_TEXT]),)),
    (set(), (_write(0),)),
    ({Unusual.CAS_ON_MISSING}, (_cas(0, 1), _READ)),
    ({Unusual.NON_ASCII_TEXT}, (_write(TEXTS[Unusual.NON_ASCII_TEXT]),)),
    ({Unusual.EMPTY_TEXT}, (_write(1), _write(""))),
    ({Unusual.LONG_TEXT}, (_write(TEXTS[Unusual.LONG_TEXT]),)),
    ({Unusual.CAS_ON_MISSING}, (_write(0), _cas(0, 1))),
    ({Unusual.DELETE, Unusual.CAS_ON_MISSING}, (_write(1), _DELETE, _cas(1, 2), _READ)),
    ({Unusual.DELETE}, (_write(1), _DELETE, _READ, _write(2))),
    ({Unusual.CAS_ON_MISSING}, (_write(1), _cas(1, 0))),
    ({Unusual.CAS_ON_MISSING}, (_write(1), _cas(0, 2), _READ)),
    (set(), (_write(1), _write(0), _READ)),
    ({Unusual.DELETE}, (_write(1), _write(2), _DELETE)),
)
"""Each script with what it needs. A short run may get only to the first ones."""


def scripts_for(accepted: Collection[Unusual]) -> tuple[Script, ...]:
    """Return the scripts that a system can take."""
    return tuple(script for needs, script in _SCRIPTS if needs.issubset(accepted))
