"""The context: everything that a generator may know about the run.

The threads of a run are the nemesis and the clients 0 .. n-1. A thread carries out one op at a time
under a *process* number. When an op ends in `info`, the database may still be busy with it, so its
process number is never used again, and the thread continues as process + n. So the thread of a
process is always `process % n`, before and after such a change.

Sets of threads are integers used as bit masks (bit 0 the nemesis, bit i + 1 client i), because
every scheduling step limits nested generators to some of the threads, and `free & mask` is the
cheapest way to do that in Python.
"""

import random
from collections.abc import Iterable, Sequence

import msgspec

from labrys.checkers.op import NEMESIS

Thread = int | str
"""A client thread's number, or NEMESIS."""

Mask = int
"""A set of threads."""

NEMESIS_MASK: Mask = 1
CLIENTS_MASK: Mask = ~NEMESIS_MASK
"""All client threads, whatever their number."""


def mask_of(threads: Iterable[Thread]) -> Mask:
    """Return the mask for these threads."""
    mask = 0
    for thread in threads:
        mask |= NEMESIS_MASK if isinstance(thread, str) else 2 << thread
    return mask


def bits_of(mask: Mask) -> list[Mask]:
    """Return the masks of the single threads in `mask`: the nemesis first, then clients in
    order."""
    assert mask >= 0, f"not a set of known size: {mask}"
    bits = []
    while mask:
        bit = mask & -mask
        bits.append(bit)
        mask ^= bit
    return bits


class Context(msgspec.Struct, frozen=True):
    """One moment of a run, as a generator sees it. Immutable, except for the state of `rng`."""

    time: int
    """Nanoseconds since the run began."""
    threads: Mask
    """The threads of this view."""
    free: Mask
    """The threads of this view without an op in flight."""
    processes: tuple[int | str, ...]
    """The process of each thread of the whole run, by bit number."""
    rng: random.Random
    """The only source of randomness. Every returned step is used, so one seed gives one
    sequence."""
    _fault_steps: int = 0
    """How often an op of the nemesis has begun or ended. Every view can see this number change."""

    @property
    def clients(self) -> int:
        """The number of client threads in the whole run."""
        return len(self.processes) - 1

    def thread_of(self, process: int | str) -> Thread:
        """Return the thread that runs or ran `process`."""
        return process if isinstance(process, str) else process % (len(self.processes) - 1)

    def bit_of(self, process: int | str) -> Mask:
        """Return the mask of the thread that runs or ran `process`."""
        if isinstance(process, str):
            return NEMESIS_MASK
        return 2 << (process % (len(self.processes) - 1))

    def process_of(self, bit: Mask) -> int | str:
        """Return the current process of the single thread in the mask `bit`."""
        return self.processes[bit.bit_length() - 1]

    def free_process(self) -> int | str | None:
        """Return the process of a random free thread, or None if all are busy.

        Random, because otherwise fast threads would get all ops. Only clients, unless this view has
        none: an op goes to the nemesis only if the generator says so.
        """
        free = self.free & CLIENTS_MASK if self.threads & CLIENTS_MASK else self.free
        if not free:
            return None
        for _ in range(self.rng.randrange(free.bit_count())):
            free &= free - 1
        return self.processes[(free & -free).bit_length() - 1]

    def shuffled(self, count: int) -> list[int]:
        """Return `range(count)` as `rng.shuffle` would order it, but without its Python calls."""
        places, draw = list(range(count)), self.rng.getrandbits
        for last in range(count - 1, 0, -1):
            while (other := draw((last + 1).bit_length())) > last:
                pass
            places[last], places[other] = places[other], places[last]
        return places

    def only(self, mask: Mask) -> "Context":
        """Return this context limited to the threads in `mask`."""
        threads = self.threads & mask
        if threads == self.threads:
            return self
        free = self.free & mask
        return Context(self.time, threads, free, self.processes, self.rng, self._fault_steps)

    def at(self, time: int) -> "Context":
        """Return this context at another time."""
        return Context(time, self.threads, self.free, self.processes, self.rng, self._fault_steps)

    def busy(self, time: int, process: int | str) -> "Context":
        """Return the context after `process` began an op."""
        bit = self.bit_of(process)
        assert self.free & bit, f"process {process} began an op while it was busy"
        return self._flipped(time, bit)

    def freed(self, time: int, process: int | str) -> "Context":
        """Return the context after `process` ended its op, with the same process numbers."""
        bit = self.bit_of(process)
        assert not self.free & bit, f"process {process} ended an op while it was free"
        return self._flipped(time, bit)

    def _flipped(self, time: int, bit: Mask) -> "Context":
        steps = self._fault_steps + (bit == NEMESIS_MASK)
        return Context(time, self.threads, self.free ^ bit, self.processes, self.rng, steps)

    def retired(self, process: int) -> "Context":
        """Return the context in which the thread of `process` has a new process number."""
        place = self.bit_of(process).bit_length() - 1
        assert self.processes[place] == process, f"process {process} was retired before"
        fresh = process + self.clients
        processes = (*self.processes[:place], fresh, *self.processes[place + 1 :])
        return Context(self.time, self.threads, self.free, processes, self.rng, self._fault_steps)

    def afresh(self) -> "Context":
        """Return the context in which all threads are free and have new process numbers."""
        numbers = [p + self.clients for p in self.processes if isinstance(p, int)]
        return context(self.clients, self.rng, time=self.time, processes=numbers)


def context(
    clients: int, rng: random.Random, *, time: int = 0, processes: Sequence[int] | None = None
) -> Context:
    """Return the context at the start of a run: all threads are free.

    `processes` are the client processes, in the order of threads; by default thread i is process i.
    Raises ValueError without at least one client.
    """
    if clients < 1:
        raise ValueError(f"a run needs at least one client thread, not {clients}")
    numbers = tuple(range(clients)) if processes is None else tuple(processes)
    if [number % clients for number in numbers] != list(range(clients)):
        raise ValueError(f"processes {numbers} do not fit {clients} threads")
    everybody = (2 << clients) - 1
    return Context(time, everybody, everybody, (NEMESIS, *numbers), rng)
