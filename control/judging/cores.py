"""Uses all cores for one check: calls are spread over forked processes."""

import os
import signal
from collections.abc import Callable, Iterator
from typing import Any, TypeVar

from labrys.control.forking import forking

T = TypeVar("T")

_function: Callable[[int], Any] | None = None
"""The function for the forked processes, which inherit it and its data without a copy."""


def spread(function: Callable[[int], T], count: int) -> Iterator[T]:
    """Yield `function(0)`, `function(1)`, ... in order, computed on all cores at once.

    Closing the iterator stops the remaining calls.
    """
    global _function
    cores = min(len(os.sched_getaffinity(0)), count)
    if cores < 2 or _function is not None:
        yield from map(function, range(count))
        return
    _function = function
    import multiprocessing  # Imported here, because it takes long.

    from labrys.control.environments.namespaces import end_with_parent

    try:
        with forking():
            pool = multiprocessing.get_context("fork").Pool(
                cores, end_with_parent, (signal.SIGKILL,)
            )
        with pool:
            yield from pool.imap(_call, range(count), chunksize=max(1, count // (8 * cores)))
    finally:
        _function = None


def apart(work: Callable[[], T]) -> T:
    """Return `work()`, computed by a forked process, so that its memory is free afterwards.

    Raises MemoryError if the kernel ends that process.
    """
    global _function
    from concurrent.futures import ProcessPoolExecutor  # Imported here, because it takes long.
    from concurrent.futures.process import BrokenProcessPool
    from multiprocessing import get_context

    from labrys.control.environments.namespaces import end_with_parent

    _function = lambda _: work()  # noqa: E731
    try:
        with (
            forking(),
            ProcessPoolExecutor(1, get_context("fork"), end_with_parent, (signal.SIGKILL,)) as pool,
        ):
            result: T = pool.submit(_call, 0).result()
            return result
    except BrokenProcessPool:
        raise MemoryError("the machine has too little memory for this history") from None
    finally:
        _function = None


def _call(place: int) -> Any:
    assert _function is not None, "set before the fork"
    return _function(place)
