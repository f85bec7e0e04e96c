"""Calls of marked methods that stay out of the history, because they may fail without any bug."""

import re
from collections.abc import Callable, Collection, Iterable
from typing import Any, Final, NamedTuple

import msgspec

from labrys.checkers.history import Operation
from labrys.checkers.op import Op
from labrys.checkers.promises.promise import READS, WRITES, Kind, Promise
from labrys.checkers.run.errors import error_code, error_message
from labrys.checkers.text import json_text
from labrys.checkers.wording import ended
from labrys.control.clients.interpreter import Interpreter
from labrys.control.judging.rules.remarks import Remark
from labrys.control.run.final.patience import Waiting
from labrys.workloads import generator
from labrys.workloads.generator import Source

_TRIES: Final = 3

Perform = Callable[[Source], list[Operation]]
"""Sends operations outside the history, and returns them."""


class Aside(NamedTuple):
    """What a run, or a test with the fixture, offers for looking at a recovered system."""

    interpreter: Callable[[Callable[[Op], Op]], Interpreter]
    """Returns an interpreter that passes its operations to a function, instead of the history."""
    patience: Waiting
    restarts: Callable[[], int]
    """Returns how often the supervisor has restarted a node."""
    restart_after_disk_errors: Callable[[], bool]
    """Restarts the nodes that may not serve before that, and returns whether there were any."""
    remark: Callable[[Remark], None]
    say: Callable[[str], None]


class Call(NamedTuple):
    """A call of a marked method, with its arguments as JSON."""

    name: str
    key: str | None
    arguments: str

    @classmethod
    def of(cls, op: Op) -> "Call":
        """Return the call of an invocation."""
        return cls(op.f, op.key, json_text(op.value))


def recording(ops: list[Op]) -> Callable[[Op], Op]:
    """Return a function that numbers each op and appends it to this list."""

    def record(op: Op) -> Op:
        ops.append(op := msgspec.structs.replace(op, index=len(ops)))
        return op

    return record


def ask(promise: Promise, perform: Perform, invocations: Iterable[Op]) -> dict[Call, Operation]:
    """Make each call once, or a few times if it gets no answer. Return the last tries."""
    left, last = [*invocations], dict[Call, Operation]()
    for _ in range(_TRIES):
        tries = perform([*map(again, left)]) if left else []
        last |= {Call.of(one.invoke): one for one in tries}
        left = [one.invoke for one in tries if not promise.is_answer(one.completion)]
    return last


def again(invocation: Op) -> Op:
    """Return the same call for any worker."""
    return generator.template(invocation.f, invocation.value, key=invocation.key)


def last_reads(promise: Promise, operations: Iterable[Operation]) -> dict[Call, Operation]:
    """Return the last answer to each read, unless a later write may rightly have changed it."""
    by_key: dict[str | None, dict[Call, Operation]] = {}
    for one in operations:
        kind = promise.methods[one.f].kind
        if kind in WRITES and not one.is_fail:
            whole = by_key.get(None, {})
            by_key.pop(one.key, None)
            # An assertion about the whole service has to hold after every write.
            by_key[None] = {
                call: read
                for call, read in whole.items()
                if promise.methods[call.name].kind is not Kind.QUERY
            }
        elif kind in READS and promise.is_answer(one.completion):
            by_key.setdefault(one.key, {})[Call.of(one.invoke)] = one
    return {call: one for reads in by_key.values() for call, one in reads.items()}


def outcomes(operation: Operation) -> tuple[Any, ...]:
    """Return how a call ended, first roughly and then exactly, without the name of its object."""
    end = ended(operation)
    text = json_text(end.value) if operation.is_ok else error_message(end)
    if operation.key is not None:
        text = without_key(text, operation.key)
    rough = "ok" if operation.is_ok else (error_code(end), _line(text))
    return rough, (rough, text)


def without_key(text: str, key: str) -> str:
    """Return a text in which a placeholder replaces the name of an object."""
    return re.sub(rf"(?<![^\W_]){re.escape(key)}(?![^\W_])", "KEY", text)


def _line(message: str) -> Collection[str]:
    """Return the `FILE:LINE` at which the message of a failed assertion begins."""
    return tuple(re.findall(r"^\S+:\d+(?=: )", message))
