"""Finds an operation that stopped getting responses, although every fault was undone.

That alone is not a deadlock. A long poll, a blocking read from a queue, and a request for a lock
that another client holds all wait by design. So a hang is ignored if the history looks like that
of a queue or a lock, and otherwise says whether its operation could still be such a wait.
"""

from collections import Counter, defaultdict
from collections.abc import Callable, Iterable, Mapping, Sequence
from itertools import pairwise
from typing import Final, NamedTuple

from labrys.checkers.history import FINAL, Operation
from labrys.checkers.op import Op, OpType
from labrys.checkers.promises.promise import Kind, Promise
from labrys.checkers.run.errors import error_code, is_answer, is_mistake
from labrys.checkers.support.final_phases import FINAL_WRITES, REREADS

_FINAL_PHASES: Final = (FINAL, FINAL_WRITES, REREADS)
_TRIES_MIN: Final = 2
_WRITES_MAX: Final = 5000
"""Only this number of writes is searched for operations that keep a lock."""


class Hang(NamedTuple):
    """An operation whose last tries after the recovery all failed, on a node that serves others."""

    invoke: Op
    tries: int
    may_wait: bool
    """Whether it could be designed to wait for an event, as a long poll does."""


class _Write(NamedTuple):
    f: str
    begin_ns: int
    end_ns: int
    is_ok: bool


def find_hang(
    operations: Iterable[tuple[Operation, str]],
    is_read: Callable[[Op], bool],
    promise: Promise | None,
    *,
    never_blocks: bool,
) -> Hang | None:
    """Return the most suspicious hang among operations with their phases.

    If the workload `never_blocks`, its operations neither wait for events nor keep locks.
    """
    responses: Counter[tuple[str | None, str]] = Counter()
    serving: set[str | None] = set()
    unanswered: defaultdict[tuple[str | None, str | None, str], list[Op]] = defaultdict(list)
    writes = _Writes()
    for operation, phase in operations:
        invoke, end = operation.invoke, operation.completion
        if end is None:
            continue
        if not never_blocks and not is_read(invoke) and _kind(promise, invoke) is not Kind.CREATES:
            writes.add(invoke.key, _Write(invoke.f, invoke.time, end.time, operation.is_ok))
        is_final, request = phase in _FINAL_PHASES, (invoke.node, invoke.key, invoke.f)
        if is_response(end, promise):
            responses[invoke.key, invoke.f] += 1
            serving |= {invoke.node} if is_final else set()
            unanswered.pop(request, None)
        elif is_final and not is_mistake(error_code(end)):
            unanswered[request].append(invoke)
    answered = {f for _, f in responses}
    hangs = [
        Hang(last, len(tries), not never_blocks and _kind(promise, last) is not Kind.INVARIANT)
        for tries in unanswered.values()
        if len(tries) >= _TRIES_MIN and (last := tries[-1]).f in answered and last.node in serving
    ]
    hangs.sort(key=lambda hang: (hang.may_wait, -hang.tries))
    for hang in hangs:
        counts = {key: count for (key, f), count in responses.items() if f == hang.invoke.f}
        may_take = hang.may_wait and writes.may_feed(hang.invoke.f, counts)
        if not may_take and not writes.may_keep_lock(hang.invoke.key):
            return hang
    return None


def may_have_hang(final_events: Iterable[Op], promise: Promise | None) -> bool:
    """Whether a request of the final phases has failed often enough for `find_hang` to name it."""
    failures = Counter(
        (op.node, op.key, op.f)
        for op in final_events
        if op.is_client and op.type is not OpType.INVOKE and not is_response(op, promise)
    )
    return any(count >= _TRIES_MIN for count in failures.values())


def is_response(completion: Op, promise: Promise | None) -> bool:
    """Whether the service looked at the object, even if it then refused the operation."""
    is_judged = promise is not None and promise.is_answer(completion)
    return completion.type is OpType.OK or is_judged or is_answer(completion)


def _kind(promise: Promise | None, invoke: Op) -> Kind | None:
    method = None if promise is None else promise.methods.get(invoke.f)
    return None if method is None else method.kind


class _Writes:
    """The writes of a run, by object."""

    def __init__(self) -> None:
        self._by_key: defaultdict[str | None, list[_Write]] = defaultdict(list)
        self._kept = 0
        self._tries: defaultdict[str, Counter[str | None]] = defaultdict(Counter)
        """By function and key."""

    def add(self, key: str | None, write: _Write) -> None:
        self._tries[write.f][key] += 1
        if self._kept < _WRITES_MAX:
            self._kept += 1
            self._by_key[key].append(write)

    def may_feed(self, f: str, responses: Mapping[str | None, int]) -> bool:
        """Whether `f`, with these responses by key, may take what another function has queued."""
        return any(
            all(
                count <= (tries.total() if key is None else tries[key] + tries[None])
                for key, count in responses.items()
            )
            for other, tries in self._tries.items()
            if other != f
        )

    def may_keep_lock(self, key: str | None) -> bool:
        """Whether a write to this object may have left it locked for its client.

        If `acquire` keeps a lock until `release`, it cannot succeed twice on one object without a
        `release` in between. A function is cleared once it has done so for every other function.
        """
        used = (f for f, tries in self._tries.items() if key is None or tries[key] or tries[None])
        return not all(
            self._repeats_without(f, release)
            for f in used
            for release in self._tries.keys() - {f} or [None]
        )

    def _repeats_without(self, f: str, release: str | None) -> bool:
        keyless = self._by_key.get(None, [])
        return any(
            _repeats(
                [write for write in writes if write.f == f and write.is_ok],
                [write for write in (*writes, *keyless) if write.f == release],
            )
            for writes in self._by_key.values()
        )


def _repeats(successes: Sequence[_Write], releases: Sequence[_Write]) -> bool:
    """Whether no release overlaps some two successive successes and the time between them."""
    spans = ((one.begin_ns, max(one.end_ns, other.end_ns)) for one, other in pairwise(successes))
    return any(
        all(each.end_ns < begin_ns or end_ns < each.begin_ns for each in releases)
        for begin_ns, end_ns in spans
    )
