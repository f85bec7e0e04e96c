"""The common part of workloads over many independent keys: options, threads, final reads."""

from collections import OrderedDict
from collections.abc import Callable, Iterable
from typing import Final, TypeVar

import msgspec

from labrys.checkers.op import Op
from labrys.workloads.generator import Source, any_of, on_threads, relay, template
from labrys.workloads.generator.independent import (
    default_threads_per_key,
    divide_threads,
    independent_keys,
)
from labrys.workloads.store import Consistency

FINAL_KEYS_EVERYWHERE: Final = 4
"""How many of the newest keys every worker reads at the end, and so every node."""

FINAL_RETRY_S: Final = 0.1
"""The pause after a read that failed, so that an unreachable node is not flooded."""

T = TypeVar("T")


class KeyedOptions(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """Options of every workload over many keys."""

    ops_per_key: int = 150
    """The number of operations on a key before a new key replaces it. Each key gets 90 to 100 % of
    this number."""
    threads_per_key: int | None = None
    """How many workers share a key; must divide the concurrency. The default is 5 or the closest
    smaller number that divides it."""


class ReadOptions(KeyedOptions, frozen=True, forbid_unknown_fields=True):
    """Options of workloads in which reads can be weaker, and writes repeated."""

    consistency: Consistency = Consistency.LINEARIZABLE
    """The consistency that reads request from the system. The checker does not relax its rules, so
    it reports the outdated reads that `stale` allows."""
    sessions: bool = False
    """Whether each client has a session, and repeats a write until it knows the outcome."""


def keyed_ops(options: KeyedOptions, concurrency: int, make: Callable[[str], Source]) -> Source:
    """Return the ops of the main phase: one key after the other, on several keys at a time."""
    return independent_keys(
        make,
        threads_per_key=options.threads_per_key or default_threads_per_key(concurrency),
        ops_per_key=options.ops_per_key,
    )


def validate(options: KeyedOptions, concurrency: int) -> None:
    """Raise ValueError, with advice, for options that cannot be combined."""
    if options.ops_per_key < 1:
        raise ValueError(f"ops_per_key must be at least 1, not {options.ops_per_key}")
    if options.threads_per_key is not None:
        divide_threads(concurrency, options.threads_per_key)


def final_reads(options: KeyedOptions, concurrency: int, recorded: Iterable[Op]) -> Source:
    """Return reads of the keys in `recorded`, each by one worker until it succeeds.

    The keys are divided among the workers; all workers read the newest FINAL_KEYS_EVERYWHERE.
    """
    return shared_reads([template("read", key=key) for key in last_used(recorded)], concurrency)


def last_used(recorded: Iterable[Op]) -> list[str]:
    """Return the keys of `recorded`, the most recently used first."""
    return newest(op.key for op in recorded if op.key is not None)


def newest(keys: Iterable[str]) -> list[str]:
    """Return the different `keys`, the newest first."""
    last: OrderedDict[str, None] = OrderedDict()
    for key in keys:
        last[key] = None
        last.move_to_end(key)
    return list(reversed(last))


def shared_reads(reads: list[Op], concurrency: int) -> Source:
    """Return `reads`, divided among the workers, each until it succeeds, if need be at another
    node.

    All workers do the first FINAL_KEYS_EVERYWHERE.
    """
    return relay(reads, concurrency, by_all=FINAL_KEYS_EVERYWHERE, pause_s=FINAL_RETRY_S)


def shared_out(tasks: list[T], concurrency: int, make: Callable[[T, int], Source]) -> Source:
    """Return `make(task, worker)` for tasks that are divided as in `shared_reads`."""

    def tasks_of(thread: int) -> Source:
        return [
            make(task, thread)
            for place, task in enumerate(tasks)
            if place < FINAL_KEYS_EVERYWHERE or place % concurrency == thread
        ]

    return any_of(*[on_threads([thread], tasks_of(thread)) for thread in range(concurrency)])
