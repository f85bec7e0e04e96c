"""Finds the objects that exist although their creation got no response.

Such an object may be absent, and then its checks may fail; see `absence`. If a `@creates` method
sends several requests, the client itself may have left an object half made. The service is not to
blame for that, so such an object is not checked.
"""

from collections import Counter
from collections.abc import Iterable
from typing import Final

from labrys.checkers.history import RETURNED, Operation
from labrys.checkers.op import Op
from labrys.checkers.promises.promise import Kind
from labrys.checkers.run.errors import FAILED_ASSERT, error_code, was_answered
from labrys.checkers.wording import ended
from labrys.control.judging.rules.remarks import Creations
from labrys.control.run.final.absence import Presence, presence_of
from labrys.control.run.final.unrecorded import Perform
from labrys.workloads import generator
from labrys.workloads.promises.workload import PromiseOptions, PromiseWorkload

_OBJECTS_MAX: Final = 200


def existing(
    workload: PromiseWorkload,
    options: PromiseOptions,
    operations: Iterable[Operation],
    perform: Perform,
) -> tuple[list[Operation], Creations | None]:
    """Return the interrupted creations whose objects exist, and an account of all of them."""
    methods = workload.promise.methods
    creations = [one for one in operations if methods[one.f].kind is Kind.CREATES]
    interrupted = [
        one for one in creations if one.is_info and error_code(ended(one)) != FAILED_ASSERT
    ]
    if not interrupted or not workload.reads_of(""):
        return [], None
    named = [one for one in interrupted if methods[one.f].has_key]
    suspects = {str(one.key): one for one in named[-_OBJECTS_MAX:]}
    unchecked = Counter(
        {
            "the service chooses their ids": len(interrupted) - len(named),
            f"only the last {_OBJECTS_MAX} are checked": len(named) - len(suspects),
        }
    )
    refused = [str(one.key) for one in creations if one.is_fail and not was_answered(one)]
    reads = {key: workload.reads_of(key) for key in suspects}
    presence = presence_of(reads, workload.promise, perform, refused)
    counts = Counter(presence.values())
    unchecked["the answers do not show whether they exist"] = counts[Presence.UNKNOWN]
    found = [one for key, one in suspects.items() if presence[key] is Presence.EXISTS]
    for name, count in Counter(one.f for one in found).items():
        if _requests(workload.counted_creations(options, name), perform) != 1:
            found = [one for one in found if one.f != name]
            unchecked[f"{name}() is not known to send a single request"] = count
    return found, Creations(len(found), counts[Presence.ABSENT], dict(+unchecked))


def _requests(counted: list[Op], perform: Perform) -> int | None:
    """Return how many requests a `@creates` method sends, once its client is connected."""
    creations = perform(generator.on_threads([0], counted))
    counts = [one.value[RETURNED] for one in creations if one.is_ok]
    return max(counts[1:], default=None)
