"""How the first sentence of a finding names operations: by node and time, which people look for.

Where a history does not say which node a client talked to, the process is named instead.
"""

import re
from collections.abc import Iterable, Mapping
from datetime import UTC, datetime
from typing import Any, Final

from labrys.checkers import kinds
from labrys.checkers.history import Operation
from labrys.checkers.op import Op
from labrys.checkers.text import as_key, json_text
from labrys.checkers.verdict import Finding, with_sentence

_VALUE_CHARS_MAX: Final = 60
_HALF_MS_NS: Final = 500_000
_TIME: Final = re.compile(r" at (?:\d+\.\d{3} s|[\d-]{10}T[\d:.]+Z)\b")
_DATES_NS: Final = range(10**18, 4 * 10**18)
"""As times since 1970, these are the years 2001 to 2096. No test runs for that long."""
_OP: Final = re.compile(r"\bops? \d")
_NUMBERS_MAX: Final = 6
UNWRITTEN: Final = "Value that was never"
"""How findings about values from nowhere begin."""


def began_at(operation: Operation) -> str:
    """Return when an operation was invoked: ` at 12.410 s`, or ` in op 17` without a clock."""
    return _at(operation, operation.invoke)


def ended_at(operation: Operation) -> str:
    """Return when an operation was completed, in the same way."""
    return _at(operation, ended(operation))


def _at(operation: Operation, event: Op) -> str:
    return at(event.time) or f" in op {operation.call}"


def at(time_ns: int) -> str:
    """Return ` at 12.410 s`, or nothing if the time is unknown.

    A time that would be rounded to zero keeps all its digits: other tools often count in ticks.
    """
    if date := date_text(time_ns):
        return f" at {date}"
    digits = 9 if 0 < time_ns < _HALF_MS_NS else 3
    return f" at {time_ns / 1e9:.{digits}f} s" if time_ns >= 0 else ""


def date_text(time_ns: int) -> str | None:
    """Return a wall-clock time as `2026-01-01T10:00:00.500Z`, or None for any other time."""
    if not _DATES_NS.start <= time_ns < _DATES_NS.stop:
        return None
    seconds, fraction_ns = divmod(time_ns, 10**9)
    fraction = f"{fraction_ns:09}".removesuffix("000").removesuffix("000")
    return f"{datetime.fromtimestamp(seconds, UTC):%Y-%m-%dT%H:%M:%S}.{fraction}Z"


def with_op_numbers(finding: Finding) -> Finding:
    """Name the operations of a finding by number if its first line has the same time twice."""
    head = finding.headline
    times = _TIME.findall(head)
    numbers = sorted({*finding.ops})
    if len({*times}) == len(times) or _OP.search(head) or not 1 < len(numbers) <= _NUMBERS_MAX:
        return finding
    told = f"The times are rounded; see ops {', '.join(map(str, numbers[:-1]))} and {numbers[-1]}."
    return with_sentence(finding, told)


def client(operation: Operation) -> str:
    """Return who did an operation: `a client of n3`, or `process 5`."""
    node = operation.invoke.node
    return f"process {operation.process}" if node is None else f"a client of {node}"


def answered(operation: Operation, what: str) -> str:
    """Return what an operation returned, and when: `n3 answered 2 at 7.540 s`."""
    node = node_of(operation)
    who = f"process {operation.process} read" if node is None else f"{node} answered"
    return f"{who} {what}{ended_at(operation)}"


def on_node(operation: Operation) -> str:
    """Return ` on n3`, or nothing where the node is unknown."""
    node = node_of(operation)
    return "" if node is None else f" on {node}"


def place(operation: Operation) -> str:
    """Return where and when an operation was done, as far as it is known: ` on n3 at 7.540 s`."""
    return on_node(operation) + ("" if ended(operation).time < 0 else ended_at(operation))


def whom(operation: Operation) -> str:
    """Return who acknowledged or returned something, or to whom: `by n1`, or `to process 5`."""
    node = node_of(operation)
    return f"to process {operation.process}" if node is None else f"by {node}"


def by(operation: Operation) -> str:
    """Return the same with the time: `by n1 at 6.450 s`."""
    return f"{whom(operation)}{ended_at(operation)}"


def failed_writes(operations: Iterable[Operation]) -> dict[Any, Operation]:
    """Return by value the first write, add or enqueue of it that was reported as failed."""
    failed: dict[Any, Operation] = {}
    for operation in operations:
        if operation.is_fail:
            value = operation.invoke.value
            written = value[-1] if operation.f == "cas" and isinstance(value, list) else value
            failed.setdefault(as_key(written), operation)
    return failed


def failed_before(
    failed: Mapping[Any, Operation], value: Any, found: Operation
) -> Operation | None:
    """Return the `failed` write that an operation has `found`; None if it began only later."""
    write = failed.get(value)
    return write if write is not None and write.call < ended(found).index else None


def unwritten(done: str, found: str, failed: Operation | None) -> str:
    """Return that a client found a value that was never `done` (written, added), or `failed` to be.

    The latter is a common mistake of clients: they report a write as failed without knowing that.
    """
    if failed is None:
        return f"{UNWRITTEN} {done}: {found}."
    error = ended(failed).error
    parts = error if isinstance(error, list | tuple) else [] if error is None else [error]
    said = ": ".join(part if isinstance(part, str) else json_text(part) for part in parts)
    because = f" ({shortened(said)})" if said else ""
    return (
        f"Failed {failed.f} took effect: {found}, but its {failed.f} was reported as failed "
        f"{by(failed)}{because}."
    )


def unwritten_kind(failed: Operation | None) -> str:
    """Return the kind of the finding that `unwritten` tells."""
    return kinds.UNWRITTEN if failed is None else kinds.FAILED_WRITE


def before_it_began(found: str, cause: Operation, done: str) -> str:
    """Return that a client `found` a value before another one began to have it `done`: to `write
    it`, or to `enqueue it`."""
    return f"{found}, before {client(cause)} began to {done}{began_at(cause)}."


def ended(operation: Operation) -> Op:
    """Return the completion of an operation; of one that has none, its invocation."""
    return operation.completion or operation.invoke


def node_of(operation: Operation) -> str | None:
    """Return the node that answered an operation, or else the one that was asked."""
    return ended(operation).node or operation.invoke.node


def of_key(operation: Operation) -> str:
    """Return ` for k2`, or nothing where there is only one object."""
    return "" if operation.key is None else f" for {key_name(operation.key)}"


def key_name(key: str) -> str:
    """Return a key as it is, or as JSON text where it would not stand out in a sentence."""
    return key if key.isidentifier() else shortened(json_text(key))


def shown(value: Any) -> str:
    """Return a value as JSON text that is short enough for a sentence."""
    return shortened(json_text(value))


def shortened(text: str) -> str:
    """Return a text that is short enough for a sentence."""
    return text if len(text) <= _VALUE_CHARS_MAX else f"{text[: _VALUE_CHARS_MAX - 1]}…"
