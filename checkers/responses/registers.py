"""The operations of a register as calls, and a quick proof that their refusals are possible.

A refused compare-and-set has found some other value. If the history is still linearizable when each
refusal is replaced by a read of such a value, the refusals are possible. With distinct values that
takes no search. Where the store did not report the value, it is guessed; a wrong guess only means
that the search has to decide.
"""

from collections.abc import Mapping, Sequence
from typing import Any, Final

from labrys.checkers.history import FOREVER, Operation
from labrys.checkers.linearizability.distinct import register
from labrys.checkers.linearizability.distinct.outcome import Linearizable
from labrys.checkers.op import Op, OpType
from labrys.checkers.responses.calls import CLAIMS, FAILED, MISMATCH, NOT_FOUND, OK, UNKNOWN, Call
from labrys.checkers.run.errors import error_code

_METHODS: Final = {"read": "get", "write": "put", "cas": "cas", "delete": "delete"}
_CLAIMS: Final = {**CLAIMS, "read": (NOT_FOUND,)}
_NEAR: Final = 10
"""A guess looks at this many operations on either side of a refusal."""


def is_refusal(operation: Operation) -> bool:
    """Return whether an operation failed with a claim about the register."""
    end = operation.completion
    return end is not None and end.type is OpType.FAIL and error_code(end) in _CLAIMS.get(end.f, ())


def call_of(operation: Operation) -> Call | None:
    """Return the one call that an operation stands for; None if registers have no such call."""
    end, asked = operation.completion, operation.invoke.value
    if (method := _METHODS.get(operation.f)) is None:
        return None
    key = operation.key or ""
    arguments = [key, *asked] if method == "cas" else [key, asked] if method == "put" else [key]
    if end is None or end.type is OpType.INFO:
        return Call(method, arguments, UNKNOWN)
    if end.type is OpType.OK:
        return Call(method, arguments, OK, end.value if method == "get" else None)
    if not is_refusal(operation):
        return Call(method, arguments, FAILED)
    if method == "get":
        return Call(method, arguments, OK)  # it has read that there is no such key
    return Call(method, arguments, error_code(end), end._calls[-1].value if end._calls else None)


def are_surely_possible(
    operations: Sequence[Operation], refusals: Mapping[int, Call], initial: Any
) -> bool:
    """Return whether the `refusals`, by their places among `operations`, are proven possible."""
    with_reads = list(operations)
    for place, call in refusals.items():
        refused, found = operations[place], call.value
        if call.outcome == MISMATCH:
            expected = call.arguments[1]
            if found is None:
                near = operations[max(0, place - _NEAR) : place + _NEAR]
                found = _likely_found(near, refused.ret or 0, expected)
            if found == expected:
                return False
        elif found is not None:
            return False
        with_reads[place] = Operation(
            Op(OpType.INVOKE, refused.process, "read", refused.call),
            Op(OpType.OK, refused.process, "read", refused.ret or 0, value=found),
        )
    return isinstance(register.check(with_reads, initial), Linearizable)


def _likely_found(near: Sequence[Operation], refused_at: int, expected: Any) -> Any:
    """Return the newest value before a refusal or, if that was expected, its likely successor."""
    others: list[tuple[int, Any]] = []
    since = None
    for operation in reversed(near):
        end = operation.completion
        if end is None or end.type is OpType.FAIL or operation.invoke.index > refused_at:
            continue
        value = operation.invoke.value[1] if end.f == "cas" else operation.value
        ret = end.index if end.type is OpType.OK else FOREVER
        if since is None and ret < refused_at:
            if value != expected:
                return value
            since = operation.invoke.index
        elif value != expected and (since is None or ret > since):
            others.append((ret, value))
    return min(others, key=lambda other: other[0])[1] if others else None
