"""Finds the objects that exist although their creation got no response.

Such an object may be absent, and then its checks may fail. It counts as absent if every read of it
ends as it does for keys that were never used. Two such keys are read, one before and one after, so
that a detail that varies by itself, such as a timestamp, is not taken for a difference.

If a `@creates` method sends several requests, the client itself may have left an object half made.
The service is not to blame for that, so such an object is not checked.
"""

from collections.abc import Callable, Iterable, Sequence
from typing import Final

from labrys.checkers._promises.promise import Kind
from labrys.checkers.history import RETURNED, Operation
from labrys.checkers.op import Op
from labrys.checkers.run.errors import FAILED_ASSERT, error_code
from labrys.checkers.wording import ended, key_name
from labrys.control.run._deployment.unrecorded import Call, Unrecorded, outcomes
from labrys.workloads import generator
from labrys.workloads._promises.workload import PromiseOptions, PromiseWorkload

_OBJECTS_MAX: Final = 200
_UNUSED_KEYS: Final = ("absent0", "absent-object1")


def existing(
    workload: PromiseWorkload,
    options: PromiseOptions,
    operations: Iterable[Operation],
    unrecorded: Unrecorded,
    say: Callable[[str], None],
) -> list[Operation]:
    """Return the interrupted creations whose objects exist, and may break a promise."""
    promise = workload.promise
    creating = {method.name for method in promise.of_kind(Kind.CREATES) if method.has_key}
    interrupted = [
        one
        for one in operations
        if one.f in creating and one.is_info and error_code(ended(one)) != FAILED_ASSERT
    ][-_OBJECTS_MAX:]
    if not interrupted:
        return []

    def read(keys: Sequence[str]) -> list[list[Operation]]:
        asked = [workload.reads_of(key) for key in keys]
        answers = unrecorded.ask(op for reads in asked for op in reads)
        return [[*filter(None, map(answers.get, map(Call.of, reads)))] for reads in asked]

    [before] = read(_UNUSED_KEYS[:1])
    found = read([str(one.key) for one in interrupted])
    [after] = read(_UNUSED_KEYS[1:])
    suspects = [
        creation
        for creation, reads in zip(interrupted, found, strict=True)
        if (promise.model or not all(one.is_ok for one in reads))
        and any(_shows_object(workload, *each) for each in zip(reads, before, after, strict=False))
    ]
    for name in sorted({one.f for one in suspects}):
        if _requests(workload.counted_creations(options, name), unrecorded) != 1:
            key = next(one.key for one in suspects if one.f == name)
            suspects = [one for one in suspects if one.f != name]
            say(
                f"{key_name(key)} exists although {name}() was interrupted; it is not checked, "
                "because that method is not known to send a single request"
            )
    return suspects


def _shows_object(
    workload: PromiseWorkload, read: Operation, before: Operation, after: Operation
) -> bool:
    """Whether a read has an answer that the reads of both unused keys did not have."""
    is_answer = workload.promise.is_answer(read.completion)
    by_exactness = zip(outcomes(read), outcomes(before), outcomes(after), strict=True)
    return is_answer and any(own != first == second for own, first, second in by_exactness)


def _requests(counted: list[Op], unrecorded: Unrecorded) -> int | None:
    """Return how many requests a `@creates` method sends, once its client is connected."""
    creations = unrecorded.perform(generator.on_threads([0], counted))
    counts = [one.value[RETURNED] for one in creations if one.is_ok]
    return max(counts[1:], default=None)
