"""A correct store, as a pure function from a state and a call to a response and the next state.

A call is a tuple such as `("cas", key, expected, new)`. A response is `("ok", value)`, a refusal
such as `("mismatch", found)`, FAILED or UNKNOWN. Lists are tuples here, so that states can be
hashed. Nothing in this module comes from labrys.
"""

import re
import sqlite3
from collections.abc import Callable, Mapping, Sequence
from contextlib import closing
from functools import lru_cache
from typing import Any, NamedTuple

Call = tuple[Any, ...]
Response = tuple[str, Any]
State = Mapping[Any, Any]
Outcome = tuple[Response, State]

DONE: Response = ("ok", None)
NOT_FOUND: Response = ("not-found", None)
FAILED: Response = ("failed", None)
"""An error that says that the call had no effect, and claims nothing about the state."""
UNKNOWN: Response = ("unknown", None)
"""A timeout: the call may take effect at any later time, or never."""

_BATCH = 5
"""The largest number of messages in a response."""


class Model(NamedTuple):
    """What the oracle and the lies know about a store. Its initial state is `{}`."""

    step: Callable[[State, Call], Outcome]
    only_reads: Callable[[Call], bool]
    refusals: Mapping[str, str] = {}
    """Of a service behind a marked client: the code with which it may refuse each kind of call."""


def frozen(value: Any) -> Any:
    return tuple(map(frozen, value)) if isinstance(value, list | tuple) else value


def thawed(value: Any) -> Any:
    return [thawed(part) for part in value] if isinstance(value, tuple) else value


def is_same(one: Any, other: Any) -> bool:
    """Compare as JSON does, where 1, 1.0 and true are three values."""
    return bool(one == other) and repr(one) == repr(other)


def _only_reads(call: Call) -> bool:
    if call[0] == "txn":
        return all(micro[0] == "r" for micro in call[1])
    if call[0] == "sql":
        return bool(call[1].startswith("SELECT"))
    return call[0] in ("get", "read", "poll", "watch", "fetch", "marks", "echo")


def _step(state: State, call: Call) -> Outcome:
    match call:
        case "get", key:
            return ("ok", state.get(key)), state
        case "put", key, value:
            return DONE, _with_revision({**state, key: value}, [(key, value)])
        case "delete" | "cas", key, *_ if key not in state:
            return NOT_FOUND, state
        case "delete", key:
            return DONE, {name: value for name, value in state.items() if name != key}
        case "cas", key, expected, new:
            if not is_same(state[key], expected):
                return ("mismatch", state[key]), state
            return DONE, {**state, key: new}
        case "append" | "enqueue", key, value:
            if not isinstance(state.get(key, ()), tuple):
                return ("wrong-type", state[key]), state
            return DONE, {**state, key: (*state.get(key, ()), value)}
        case "insert", key, value:  # into a set, whose order means nothing
            return DONE, {**state, key: tuple(sorted((*state.get(key, ()), value), key=repr))}
        case "add" | "increase", key, delta:
            if type(state.get(key, 0)) is not int:
                return ("wrong-type", state[key]), state
            total = state.get(key, 0) + delta
            return ("ok", total if call[0] == "add" else None), {**state, key: total}
        case "txn", micros:
            return _transaction(state, micros)
        case "dequeue", key:
            if not (values := state.get(key)):
                return DONE, state
            return ("ok", values[0]), {**state, key: values[1:]}
        case "watch", prefix, after:
            return ("ok", tuple(one for one in state.get(prefix, ()) if one[0] > after)), state
        case "echo", text:
            return ("ok", text), state
        case "sql", statement:
            return _sql(state, statement)
    return _log_step(state, call)


def _log_step(state: State, call: Call) -> Outcome:
    """Execute a call of the log workload, or of Maelstrom's kafka workload."""
    match call:
        case "send", key, value:
            log = state.get(key, ())
            return ("ok", len(log)), {**state, key: (*log, value)}
        case "read", key, offset:
            return ("ok", tuple(enumerate(state.get(key, ())))[offset : offset + _BATCH]), state
        case "poll", key, group:
            return _log_step(state, ("read", key, state.get((key, group), 0)))
        case "commit", key, group, offsets:
            return DONE, {**state, (key, group): max(state.get((key, group), 0), offsets[-1] + 1)}
        case "fetch", offsets:
            logs = ((key, _log_step(state, ("read", key, at))[0][1]) for key, at in offsets)
            return ("ok", tuple(logs)), state
        case "mark", offsets:
            return DONE, {**state, **{(key,): max(at, state.get((key,), 0)) for key, at in offsets}}
        case "marks", keys:
            return ("ok", tuple((key, state[key,]) for key in keys if (key,) in state)), state
    raise NotImplementedError(call)


def _with_revision(state: State, writes: Sequence[tuple[Any, Any]]) -> State:
    """Give the next revision to writes below a watched prefix, which ends with a slash."""
    prefix, slash, _ = str(writes[0][0]).partition("/") if writes else ("", "", "")
    if not slash:
        return state
    changes = state.get(prefix + slash, ())
    revision = changes[-1][0] + 1 if changes else 1
    return {**state, prefix + slash: (*changes, *((revision, value) for _, value in writes))}


def _transaction(state: State, micros: Sequence[tuple[str, Any, Any]]) -> Outcome:
    now, results = state, []
    for word, key, value in micros:
        if word == "w":
            now = {**now, key: value}
        elif word == "append":
            response, now = _step(now, ("append", key, value))
            if response != DONE:
                return response, state
        results.append((word, key, now.get(key) if word == "r" else value))
    writes = [(key, value) for word, key, value in micros if word == "w"]
    return ("ok", tuple(results)), _with_revision(now, writes)


def _sql(state: State, statement: str) -> Outcome:
    """Execute a statement. The state holds the rows of each table, or of each room."""
    if statement.startswith("CREATE"):
        return ("ok", ()), state
    name = re.findall(r"\bk\d+\b", statement)[0]
    try:
        answer, rows = _executed(name, state.get(name, ()), statement)
    except sqlite3.IntegrityError:
        return FAILED, state
    return ("ok", answer), state if rows == state.get(name, ()) else {**state, name: rows}


@lru_cache(maxsize=20_000)
def _executed(name: str, rows: tuple[Any, ...], statement: str) -> tuple[Any, Any]:
    table, columns = name, "id INTEGER PRIMARY KEY, number INTEGER, word TEXT"
    if "bookings" in statement:
        table, columns = "bookings", "id TEXT PRIMARY KEY, room, start, stop, number"
    with closing(sqlite3.connect(":memory:", isolation_level=None)) as database:
        database.execute(f"CREATE TABLE {table} ({columns})")
        for row in rows:
            database.execute(f"INSERT INTO {table} VALUES ({','.join('?' * len(row))})", row)
        answer = tuple(database.execute(statement))
        return answer, tuple(database.execute(f"SELECT * FROM {table} ORDER BY id"))


BUILT_IN = Model(_step, _only_reads)
"""Serves every built-in workload. It raises NotImplementedError for any other call."""
