"""Hands on the operations of each key once it is out of use, while the history is still read.

Most tests use a key for a short while and then take a new one. Their histories need little memory
and no temporary file, and are read only once.
"""

from collections.abc import Iterable, Iterator
from itertools import compress
from operator import attrgetter, not_
from typing import Final

from labrys.checkers.history import History, Operation, Pairing, already_paired
from labrys.checkers.long.register import Unfit

_IDLE_OPERATIONS: Final = 2_000
"""A key counts as retired if none of the last that many operations had it."""
_KEYS_MAX: Final = 500_000
_KEY: Final = attrgetter("invoke.key")


def retiring(batches: Iterable[list[Operation]], pairing: Pairing) -> Iterator[History]:
    """Yield histories with all operations of some keys. `pairing` makes the batches.

    Raises Unfit if a key comes back, and then all that was yielded is void.
    """
    held: list[Operation] = []
    keys: list[str | None] = []
    retired: set[str | None] = set()
    looked_at = 0
    for batch in batches:
        held += batch
        keys += map(_KEY, batch)
        if len(held) < looked_at + max(_IDLE_OPERATIONS, looked_at // 2):
            continue
        in_use = {*keys[looked_at:], *map(_KEY, pairing.running.values())}
        _assert_new(in_use, retired)
        if idle := set(keys[:looked_at]) - in_use:
            retired |= idle
            are_idle = [*map(idle.__contains__, keys)]
            yield already_paired(compress(held, are_idle), pairing.remarks)
            are_kept = [*map(not_, are_idle)]
            held, keys = [*compress(held, are_kept)], [*compress(keys, are_kept)]
        looked_at = len(held)
    _assert_new(set(keys), retired)
    yield already_paired(held, pairing.remarks)


def _assert_new(keys: set[str | None], retired: set[str | None]) -> None:
    if not keys.isdisjoint(retired):
        raise Unfit("its keys are used again after a long time")
    if len(retired) > _KEYS_MAX:
        raise Unfit("it has too many keys")
