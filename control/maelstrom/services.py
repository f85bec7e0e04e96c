"""The stores that nodes may ask. Each is as weak as its name allows."""

import re
from collections import deque
from collections.abc import Callable, Mapping
from random import Random
from typing import Any, Final, NamedTuple, Protocol

import msgspec

from labrys.workloads.lines.envelope import Body

STATES_KEPT: Final = 32
"""Among how many of its newest states `seq-kv` chooses."""
_MERGES: Final = 0.25
"""How often the replicas of `lww-kv` agree on a key before it is used."""
_TYPES: Final = ("read", "write", "cas")
_CREATES: Final = "create_if_not_exists"
_TOKEN: Final = re.compile(r'(,?)("(?:[^"\\]+|\\.)*+")(:?)|,|null')
"""In compact JSON: a string with the separators around it, any other comma, or null."""

_Json = bytes
"""A key or a value. Equal ones are equal bytes, and `true` is not 1."""


class Service(Protocol):
    """Answers at once, and never fails."""

    def answer(self, sender: str, request: Body) -> Body:
        """Carry out a request."""


def services(stream: Callable[[str], Random]) -> Mapping[str, Service]:
    """Return empty services by name; `stream` returns the randomness for a name."""
    return {
        "lin-kv": _Sequential(stream("lin-kv"), states_kept=1),
        "seq-kv": _Sequential(stream("seq-kv"), STATES_KEPT),
        "lww-kv": _LastWriteWins(stream("lww-kv")),
        "lin-tso": _Timestamps(),
    }


class _Sequential:
    """One order of all changes. A request that changes nothing may see an older state, but none
    older than its sender has seen. With only the newest state it is linearizable."""

    def __init__(self, rng: Random, states_kept: int) -> None:
        self._rng = rng
        self._values: dict[_Json, _Json] = {}
        self._changes = 0
        self._replaced: deque[tuple[_Json, _Json | None]] = deque(maxlen=states_kept - 1)
        """The key of each of the last changes, and the value that it had before."""
        self._seen: dict[str, int] = {}
        """By sender: how many changes its last state had."""

    def answer(self, sender: str, request: Body) -> Body:
        if (refusal := _refusal(request)) is not None:
            return refusal
        key = _json(request.get("key"))
        missed = self._rng.randint(
            0, min(self._changes - self._seen.get(sender, 0), len(self._replaced))
        )
        old = self._before(missed, key)
        answer, new = _applied(request, old)
        if new != old:
            missed, old = 0, self._values.get(key)
            answer, new = _applied(request, old)
        if new is not None and new != old:
            self._values[key] = new
            self._replaced.append((key, old))
            self._changes += 1
        self._seen[sender] = self._changes - missed
        return answer

    def _before(self, changes: int, key: _Json) -> _Json | None:
        """Return the value of a key without so many of the last changes."""
        undone = (self._replaced[place] for place in range(-changes, 0))
        return next((value for its, value in undone if its == key), self._values.get(key))


class _Written(NamedTuple):
    time: int
    value: _Json | None


class _LastWriteWins:
    """Two replicas, of which any one answers. Now and then both take the later write of a key."""

    def __init__(self, rng: Random) -> None:
        self._rng = rng
        self._replicas: dict[_Json, list[_Written]] = {}
        self._time = 0

    def answer(self, sender: str, request: Body) -> Body:
        if (refusal := _refusal(request)) is not None:
            return refusal
        both = self._replicas.setdefault(_json(request.get("key")), [_Written(0, None)] * 2)
        if self._rng.random() < _MERGES:
            both[:] = [max(both, key=lambda written: written.time)] * 2
        one = self._rng.randrange(2)
        answer, new = _applied({**request, _CREATES: False}, both[one].value, quotes_from=False)
        if answer["type"] in ("write_ok", "cas_ok"):
            self._time += 1
            both[one] = _Written(self._time, new)
        return answer


class _Timestamps:
    def __init__(self) -> None:
        self._last = -1

    def answer(self, sender: str, request: Body) -> Body:
        if request.get("type") != "ts":
            return _error(10, "the only supported request type is ts")
        self._last += 1
        return {"type": "ts_ok", "ts": self._last}


def _refusal(request: Body) -> Body | None:
    """A missing field is no reason: it is null, as encoders leave out what is empty."""
    if request.get("type") in _TYPES:
        return None
    return _error(10, f"the supported request types are {', '.join(_TYPES)}")


def _applied(
    request: Body, old: _Json | None, *, quotes_from: bool = True
) -> tuple[Body, _Json | None]:
    """Return the answer for a key with this value, and its value afterwards; None: it has none.

    The errors have Maelstrom's texts, because some programs look at those instead of the codes.
    Maelstrom's `lww-kv` writes an expected string without quotes, and null as nothing.
    """
    kind = request["type"]
    if kind == "write":
        return {"type": "write_ok"}, _json(request.get("value"))
    if old is None and not (kind == "cas" and request.get(_CREATES)):
        return _error(20, "key does not exist"), old
    if old is not None and kind == "read":
        return {"type": "read_ok", "value": msgspec.Raw(old)}, old
    expected = request.get("from")
    if old is not None and old != _json(expected):
        is_bare = not quotes_from and isinstance(expected, str | None)
        wanted = (expected or "") if is_bare else _as_edn(_json(expected))
        return _error(22, f"current value {_as_edn(old)} is not {wanted}"), old
    return {"type": "cas_ok"}, _json(request.get("to"))


def _json(value: Any) -> _Json:
    return msgspec.json.encode(value, order="sorted")


def _as_edn(value: _Json) -> str:
    """Return a value as Clojure prints it: `{"a" [1 nil], "b" 2}`."""

    def translated(token: re.Match[str]) -> str:
        comma, string, colon = token.groups()
        if string is None:
            return " " if token[0] == "," else "nil"
        return f"{', ' * len(comma)}{string} " if colon else f"{' ' * len(comma)}{string}"

    text = value.decode()
    if '"' not in text:  # long lists of numbers are common, and this is much faster
        return text.replace(",", " ").replace("null", "nil")
    return _TOKEN.sub(translated, text)


def _error(code: int, text: str) -> Body:
    return {"type": "error", "code": code, "text": text}
