"""What `labrys.control.hunt.pool` had."""

import operator
from collections.abc import Callable, Iterator, Sequence
from contextlib import AbstractContextManager, contextmanager
from functools import partial
from typing import Any

from labrys.control.errors import MachineError
from labrys.control.forking import Died, _Pool

MapInOrder = Callable[[Callable[[Any], Any], Sequence[Any]], Iterator[Any]]
MapAsTheyEnd = MapInOrder


def in_order(jobs: int) -> AbstractContextManager[MapInOrder]:
    """Yield a function that makes calls for many arguments, in `jobs` processes; 1: in this one.

    Results come in the order of the arguments. It raises MachineError if a process dies.
    """
    return _calls(jobs, ordered=True, on_own_cores=False)


def as_they_end(jobs: int, *, on_own_cores: bool = False) -> AbstractContextManager[MapAsTheyEnd]:
    """The same, but each result comes as soon as it is there."""
    return _calls(jobs, ordered=False, on_own_cores=on_own_cores)


@contextmanager
def _calls(jobs: int, *, ordered: bool, on_own_cores: bool) -> Iterator[MapInOrder]:
    def call(function: Callable[[Any], Any], arguments: Sequence[Any]) -> Iterator[Any]:
        # A pool serves one map at a time, and callers may read several by turns.
        pool = idle.pop() if idle else _Pool(operator.call, jobs, on_own_cores=on_own_cores)
        pools.add(pool)
        for result in pool.map((partial(function, each) for each in arguments), ordered=ordered):
            if isinstance(result, Died):
                raise MachineError(f"the process for {result.item.args[-1]!r} died: {result}")
            yield result
        idle.append(pool)

    idle: list[_Pool[Any, Any]] = []
    pools: set[_Pool[Any, Any]] = set()
    try:
        yield map if jobs == 1 else call
    finally:
        for pool in pools:
            pool.close()
