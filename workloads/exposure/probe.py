"""Finds out which unusual operations a system and its client can take.

The probe runs before the first fault, on keys that no history contains, and finds no bugs itself.
What is refused or ends in an error is left out of the run. What is answered is sent in the run,
even if the answer was wrong, so that the checkers see it. A crash is in the node's log.
"""

import collections.abc
from collections.abc import Collection
from itertools import pairwise
from typing import Final, TypeVar

from labrys.checkers.op import Op, OpType
from labrys.checkers.run.errors import is_answer
from labrys.workloads.exposure.unusual import LARGE_TEXTS, TEXTS, Unusual
from labrys.workloads.generator import template

_KEY: Final = "k999999999"
_MISSING_KEY: Final = "k999999998"
"""They look like the keys of a run, because a client may take the number out of a key."""
_PLAIN_TEXTS: Final = ("12", "text")
"""A store of numbers takes the first without harm and returns a number. It gets no other text."""
_SHORTER: Final = {
    longer: shorter
    for shorter, longer in pairwise((Unusual.LONG_TEXT, Unusual.VERY_LONG_TEXT, *LARGE_TEXTS))
}
"""A text is tried only if the next shorter one was accepted."""

_T = TypeVar("_T")
Dialogue = collections.abc.Generator[Op, Op, _T]
"""Yields operations, and is sent the completion of each."""


def probe(wanted: Collection[Unusual]) -> Dialogue[frozenset[Unusual] | None]:
    """Try the wanted operations. The result is None if the node does not even take a number."""
    if (yield from _read_back(1)) is None:
        return None
    requests = {
        Unusual.CAS_ON_MISSING: template("cas", [0, 1], key=_MISSING_KEY),
        Unusual.DELETE: template("delete", key=_KEY),
    }
    accepted: set[Unusual] = set()
    for kind, request in requests.items():
        if kind in wanted and is_answer((yield request)):
            accepted.add(kind)
    if TEXTS.keys() & {*wanted}:
        accepted |= yield from _texts(wanted)
    return frozenset(accepted)


def _texts(wanted: Collection[Unusual]) -> Dialogue[set[Unusual]]:
    """Return the accepted kinds of texts."""
    for text in _PLAIN_TEXTS:
        read = yield from _read_back(text)
        if read is None or read.value != text:
            return set()
    accepted = set()
    for kind, text in TEXTS.items():
        if kind not in wanted or (kind in _SHORTER and _SHORTER[kind] not in accepted):
            continue
        read = yield from _read_back(text)
        # Some databases treat the empty text as no value, by design.
        if read is not None and (text or read.value is not None):
            accepted.add(kind)
    return accepted


def _read_back(value: object) -> Dialogue[Op | None]:
    """Write a value and return the read that follows; None unless both succeed."""
    if (yield template("write", value, key=_KEY)).type is not OpType.OK:
        return None
    read = yield template("read", key=_KEY)
    return read if read.type is OpType.OK else None
