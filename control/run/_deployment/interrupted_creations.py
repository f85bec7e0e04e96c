"""Finds the objects that exist although their creation got no response.

Such an object may be absent, and then its checks may fail. It counts as absent if every read of it
ends as it does for keys that were never used. Such keys are read before and after it, so that
details that always vary, such as a timestamp or a replica's name, can be ignored.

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
_UNUSED_KEYS: Final = tuple(f"absent{7**power}" for power in range(8))
_LOOKS: Final = 2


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
    suspects = [
        one
        for one in operations
        if one.f in creating and one.is_info and error_code(ended(one)) != FAILED_ASSERT
    ][-_OBJECTS_MAX:]
    for _ in range(_LOOKS):
        suspects = _differing(workload, suspects, unrecorded) if suspects else []
    for name in sorted({one.f for one in suspects}):
        if _requests(workload.counted_creations(options, name), unrecorded) != 1:
            key = next(str(one.key) for one in suspects if one.f == name)
            suspects = [one for one in suspects if one.f != name]
            say(
                f"{key_name(key)} exists although {name}() was interrupted; it is not checked, "
                "because that method is not known to send a single request"
            )
    return suspects


def _differing(
    workload: PromiseWorkload, creations: Sequence[Operation], unrecorded: Unrecorded
) -> list[Operation]:
    """Return the creations whose objects do not look absent, unless they pass all checks."""

    def read(keys: Iterable[str]) -> list[list[Operation | None]]:
        asked = [workload.reads_of(key) for key in keys]
        answers = unrecorded.ask(op for reads in asked for op in reads)
        return [[answers.get(Call.of(op)) for op in reads] for reads in asked]

    def shows_object(own: Operation | None, *of_unused: Operation | None) -> bool:
        if own is None or None in of_unused or not workload.promise.is_answer(own.completion):
            return False
        by_exactness = zip(outcomes(own), *map(outcomes, filter(None, of_unused)), strict=True)
        return any(len({*usual}) == 1 and its not in usual for its, *usual in by_exactness)

    unused = read(_UNUSED_KEYS[::2])
    found = read(str(one.key) for one in creations)
    unused += read(_UNUSED_KEYS[1::2])
    return [
        creation
        for creation, reads in zip(creations, found, strict=True)
        if (workload.promise.model or not all(one and one.is_ok for one in reads))
        and any(map(shows_object, reads, *unused))
    ]


def _requests(counted: list[Op], unrecorded: Unrecorded) -> int | None:
    """Return how many requests a `@creates` method sends, once its client is connected."""
    creations = unrecorded.perform(generator.on_threads([0], counted))
    counts = [one.value[RETURNED] for one in creations if one.is_ok]
    return max(counts[1:], default=None)
