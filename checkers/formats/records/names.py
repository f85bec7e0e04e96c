"""What recorders call the fields of an operation, and its function.

A name is understood, or it only resembles one of ours, or it says nothing. The second kind is never
guessed: dropped it could leave every value null, and taken wrongly it is no better.
"""

import functools
import re
from typing import Final, NamedTuple

from labrys.checkers.formats.records.layout import FIELDS

KIND: Final = "kind"
"""The role of a field whose value decides: it is the function, or the type of an event."""
RESULT: Final = "result"
"""The role of a field that holds what was returned, or the outcome."""
SIGNALS: Final = frozenset(
    {"outcome", "error", "ok", "unknown", "found", "swapped"}
    | {"completed", "failed", "aborted", "missing"}
)
"""The roles of fields that tell an outcome. Any number of them can be in a record."""
SAID, OURS, COMMON, RARE = range(4)
"""Ranks: of two fields with one role, that with the lower counts."""

_COMMON: Final = {
    "process": "client clientid processid proc procid",
    "f": "op operation optype opkind opname opcode operationtype fn func function",
    KIND: "type kind event eventtype eventkind",
    "value": "val",
    "input": "in arg args argument request req inputvalue inputval invalue writevalue written",
    "output": "out outputvalue outputval outvalue readvalue returnvalue retval observed got",
    RESULT: "result res response resp reply resultvalue",
    "expected": "expect expectedvalue expectedval old oldvalue oldval compare",
    "new": "newvalue newval",
    "id": "opid operationid callid",
    "outcome": "outcome status code statuscode httpstatus resultcode opstatus rc",
    "error": "error err errors errmsg errormsg errormessage errstr errorcode errcode errorkind "
    "errortype errno exception",
    "ok": "ok okay success succeeded successful applied committed",
    "unknown": "unknown timeout timedout indeterminate uncertain ambiguous pending crashed maybe "
    "gaveup incomplete info indefinite lost dropped canceled cancelled indoubt",
    "found": "found exists exist existed present",
    "swapped": "swapped casok casapplied cassuccess cassucceeded",
    "completed": "completed complete done finished returned ack acked acknowledged definite known",
    "failed": "failed failure fail",
    "aborted": "aborted rejected",
    "missing": "notfound missing absent empty",
}
_RARE: Final = {
    "process": "pid cid thread threadid tid worker workerid session sessionid goroutine",
    "f": "method cmd command action verb",
    "input": "amount delta",
    "expected": "from prev prevvalue",
    "new": "to",
    "id": "requestid reqid",
}
_ROLES: Final = {
    **{name: (name, OURS) for name in FIELDS if name not in ("duration", "ignore")},
    **{name: (role, RARE) for role, names in _RARE.items() for name in names.split()},
    **{name: (role, COMMON) for role, names in _COMMON.items() for name in names.split()},
}
_MOMENTS: Final = {
    ("call", OURS): "call|called|invoke|invoked|invocation|inv",
    ("call", COMMON): "start|started|begin|began",
    ("return", OURS): "return|returned",
    ("return", COMMON): "ret|end|ended|finish|finished|complete|completed|completion|done|stop"
    "|response|resp",
    ("time", COMMON): "time|timestamp|ts",
}
_MOMENT: Final = "(?:t|ts|time)?(?:{})(?:at|time|timestamp|ts|unix|mono)*"
_UNITS: Final = {
    **dict.fromkeys(("ns", "nano", "nanos", "nsec", "nanoseconds"), 1),
    **dict.fromkeys(("us", "micro", "micros", "usec", "microseconds"), 10**3),
    **dict.fromkeys(("ms", "milli", "millis", "msec", "milliseconds"), 10**6),
    **dict.fromkeys(("s", "sec", "secs", "seconds"), 10**9),
}
_RESEMBLING: Final = {
    "error": "err error errors exception reason",
    "unknown": "unknown timeout timedout indeterminate uncertain",
    "ok": "ok success succeeded applied acked committed swapped",
    "found": "found exists",
    "outcome": "status outcome result fail failed failure aborted completed verdict",
    "key": "k key keys register reg object obj partition path",
    "value": "v val value values data payload item element returned",
    "time": "t at when clock",
    "process": "client process actor",
}
"""Words that make a name look like one of ours."""
OBJECTS: Final = frozenset({"name", "account", "row", "var", "variable", "slot", "resource"})
"""Names that may be those of a key, in a record that is not like ours."""
_HARMLESS: Final = frozenset(
    {"latency", "duration", "elapsed", "seq", "phase", "attempt", "attempts", "retries", "run"}
    | {"metadata", "server", "endpoint", "term", "revision", "version", "idempotency", "id"}
)

READS: Final = frozenset({"read", "get", "dequeue", "pop", "drain"})
"""Functions that can find nothing."""
UPDATES: Final = frozenset(
    {"write", "put", "set", "cas", "append", "add", "remove", "enqueue", "push", "broadcast"}
    | {"inc", "increment", "dec", "decrement", "transfer", "commit", "execute", "book"}
    | {"delete", "release"}
)
"""Functions whose answer says no more than that what was asked for has been done."""
_FUNCTIONS: Final = {
    **{f: f for f in (*READS, *UPDATES, "contains", "acquire", "generate", "txn", "query")},
    **{"compareandswap": "cas", "compareandset": "cas", "del": "delete"},
    **{"enq": "enqueue", "deq": "dequeue"},
}


class Meaning(NamedTuple):
    """What a field is, and how sure its name makes that."""

    role: str
    rank: int


def plain(name: str) -> str:
    """Return a name in small letters alone: `ClientId` and `client_id` are one."""
    return "".join(filter(str.isalnum, name)).lower()


def meaning_of(name: str, kind: type) -> Meaning | None:
    """Return what a field with this name and this type of value is; None if that is not known."""
    words = _words(name)
    if words[:1] in (["is"], ["was"], ["has"]):
        words = words[1:]
    role, rank = _ROLES.get("".join(words), (None, RARE))
    if role is None or (role == "completed" and kind is not bool):
        stem = "".join(words[:-1] if unit_of(name) else words)
        moments = (
            Meaning(*what)
            for what, stems in _MOMENTS.items()
            if re.fullmatch(_MOMENT.format(stems), stem)
        )
        if moment := next(moments, None):
            return moment
    return None if role is None else Meaning(role, rank)


def unit_of(name: str) -> int | None:
    """Return the nanoseconds in the unit that a name ends in."""
    words = _words(name)
    return _UNITS.get(words[-1]) if len(words) > 1 else None


def resembled(name: str) -> str | None:
    """Return which of our fields a name looks like that is none of them."""
    words = _words(name)
    if unit_of(name) or "idempotency" in words:
        return None
    if re.search("error|^err", plain(name)):
        return "error"
    if "id" in words[1:]:
        return None
    for ours, others in _RESEMBLING.items():
        # A word of a longer name says enough about an outcome, a key or a value.
        inner = words if ours in SIGNALS else [word for word in words if word == ours != "time"]
        if not {plain(name), *inner}.isdisjoint(others.split()):
            return ours
    if re.search("status|outcome", plain(name)) or _is_mistyped(plain(name), "status"):
        return "outcome"
    mistyped = ("key", "value", "time", "process", "type", "outcome", "error")
    return next((ours for ours in mistyped if _is_mistyped(plain(name), ours)), None)


@functools.lru_cache(maxsize=1024)
def is_harmless(name: str) -> bool:
    """Whether a name is one of those that recorders add, which is no argument and no answer."""
    return bool(unit_of(name)) or not _HARMLESS.isdisjoint(_words(name))


def function_of(name: str) -> str:
    """Return our name of a function such as `Put` or `OP_GET`; others keep theirs."""
    return _FUNCTIONS.get(plain(name)) or _FUNCTIONS.get(plain(name).removeprefix("op"), name)


def is_function(name: str) -> bool:
    """Whether a word is the name of a function that some model has."""
    return function_of(name) in _FUNCTIONS


def _words(name: str) -> list[str]:
    return [word.lower() for word in re.findall(r"[A-Z]+(?![a-z])|[A-Z]?[^\W_A-Z]+", name)]


def _is_mistyped(name: str, word: str) -> bool:
    """Whether one letter too many, too few, wrong, or two exchanged make `name` of `word`."""
    if name[:1] != word[:1] or abs(len(name) - len(word)) > 1:
        return False
    if sorted(name) == sorted(word):
        return True
    start = next((n for n, (a, b) in enumerate(zip(name, word, strict=False)) if a != b), len(name))
    rests = (name[start + 1 :], word[start + 1 :]), (name[start:], word[start + 1 :])
    return any(a == b for a, b in (*rests, (name[start + 1 :], word[start:])))
