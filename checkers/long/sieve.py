"""Proves most registers of a long run correct in one pass, and names the others.

A refusal that reports what it has found counts as a read of that value. A register that is
linearizable with these reads is so without them, and its refusals are possible. The sieve convicts
nobody: the usual checkers judge the keys that it cannot prove.
"""

from collections.abc import Iterable
from typing import Any, NamedTuple

from labrys.checkers.history import FOREVER, Operation
from labrys.checkers.long.register import LiveRegister, Unfit, Violated
from labrys.checkers.long.stream import Stream, plain
from labrys.checkers.op import Op
from labrys.checkers.responses import registers
from labrys.checkers.responses.calls import MISMATCH


class Sifted(NamedTuple):
    """What is left to check, and the totals of the whole history."""

    suspects: set[str | None]
    """The keys that may not be linearizable."""
    refusing: set[str | None]
    """The keys whose refusals may be untrue, including all suspects."""
    keys: int
    operations: int
    refusals: int


def sift(ops: Iterable[Op], stream: Stream, *, with_refusals: bool) -> Sifted:
    """Pass events with their calls through a new stream. Raises Unfit and HistoryError."""
    refusing: set[str | None] = set()
    refusals = 0

    def see_failure(register: LiveRegister, process: int, at: int, failed: Operation) -> None:
        nonlocal refusals
        call = registers.call_of(failed) if registers.is_refusal(failed) else None
        if call is not None:
            refusals += 1
            found = call.value
            is_mismatch = call.outcome == MISMATCH
            if found not in (None, call.arguments[1]) if is_mismatch else found is None:
                register.refused(process, at, plain(found))
                return
            refusing.add(failed.key)
        register.failed(process)

    if with_refusals:
        stream.see_failure = see_failure
    see, suspects = stream.see, stream.ignored
    for op in ops:
        try:
            see(op)
        except (Violated, Unfit):
            if op.index >= FOREVER or (op.f == "cas" and not _is_pair(op.value)):
                raise Unfit(f"op {op.index} is malformed") from None
            stream.ignore_key()
    if not stream.observed or len(suspects) == stream.keys:
        raise Unfit("no register is proven")
    return Sifted(suspects, refusing | suspects, stream.keys, stream.operations, refusals)


def _is_pair(value: Any) -> bool:
    return isinstance(value, list) and len(value) == 2
