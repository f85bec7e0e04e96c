"""Virtual time: runs events in order, and wakes the code that waits for them.

Everything in a simulation is an event: a call that is due at a time. Events of the same time run in
the order in which they were planned. No time passes during an event.

Code that waits (a client for an answer, a nemesis that sleeps) runs in a greenlet: it is suspended
while it waits, and an event resumes it. Only the greenlet that created the world runs events,
whenever it waits itself. There are no threads.
"""

import contextvars
import math
import random
from collections import deque
from collections.abc import Callable, Sequence
from functools import partial
from heapq import heappop, heappush
from typing import Any, Final

import greenlet

from labrys.control.base.own_errors.watch import report
from labrys.control.base.transcript.traffic import Traffic
from labrys.control.errors import InternalError
from labrys.control.sim.inspection.tracer import Tracer
from labrys.control.spec.spec import stream
from labrys.control.store.files.transcript import PowerFailure

SECOND_NS: Final = 1_000_000_000
_POWER_FAILURES_MAX: Final = 50
MS_NS: Final = 1_000_000


class Timer:
    """An event that can be cancelled."""

    __slots__ = ("at_ns", "call")

    def __init__(self, at_ns: int, call: Callable[[], object]) -> None:
        self.at_ns = at_ns
        self.call: Callable[[], object] | None = call

    def cancel(self) -> None:
        """Cancel the call."""
        self.call = None

    def fire(self) -> None:
        """Make the call, unless it was cancelled."""
        call, self.call = self.call, None
        if call is not None:
            call()


class Signal:
    """Something that one greenlet waits for; see `World.wait`."""

    __slots__ = ("is_set", "waiter")

    def __init__(self) -> None:
        self.is_set = False
        self.waiter: greenlet.greenlet | None = None


class World:
    """The events of one simulation."""

    def __init__(self, seed: int) -> None:
        self.seed = seed
        self.now_ns = 0
        self.events = 0
        """The number of events so far."""
        self.date_ms: int | None = None
        """The time of day at which it begins, if the test names a date."""
        self.skipped_ns = 0
        """How far the fault `age` has put the clocks of all machines ahead."""
        self.tracer: Tracer | None = None
        """Is told what the nodes do, if a diagram is wanted."""
        self.traffic = Traffic(lambda: self.now_ns)
        self.power_failures: deque[PowerFailure] = deque(maxlen=_POWER_FAILURES_MAX)
        """The clients' requests and the last power failures are kept for a bug report."""
        self.on_violation: Callable[[], None] = lambda: None
        """Is called when an invariant of the nodes is broken, which ends the run."""
        self.on_first_line: Callable[[str], None] | None = None
        """Is told of a node whose program is about to begin, if a debugger may want that."""
        self._heap: list[tuple[int, int, Callable[..., object], tuple[Any, ...]]] = []
        self._ready: deque[tuple[Callable[..., object], tuple[Any, ...]]] = deque()
        self.planned = 0
        self.writers_of_files: dict[str, set[str]] = {}
        """By path outside the run: the nodes that have opened that file for writing."""
        self.kills_by_programs = 0
        """How often one process of a node has killed another, as a watchdog does."""
        self._main = greenlet.getcurrent()
        self._greenlets: dict[greenlet.greenlet, None] = {}
        """The greenlets that have not ended."""
        self._idle: list[greenlet.greenlet] = []
        """Idle greenlets, for reuse: creating one takes longer than most pieces of work."""

    def stream(self, name: str) -> random.Random:
        """Return the random stream of one part of the simulation."""
        return stream(self.seed, f"sim/{name}")

    def pace(self, taken_s: float) -> str:
        """Say how much was simulated in `taken_s` seconds of real time."""
        simulated_s = self.now_ns / SECOND_NS
        times = simulated_s / taken_s
        return (
            f"simulated {simulated_s:.1f} s in {taken_s:.1f} s: {self.events} events, "
            f"{times:.{0 if times >= 1 else 2}f}x real time"
        )

    # ---- events -------------------------------------------------------------------------------

    def call_soon(self, call: Callable[..., object], *args: Any) -> None:
        """Plan a call for now, after those that are already planned for now."""
        self._ready.append((call, args))

    def call_at(self, at_ns: int, call: Callable[..., object], *args: Any) -> None:
        """Plan a call for a time, or for now if that is past."""
        self.planned += 1
        if at_ns < self.now_ns:
            at_ns = self.now_ns
        heappush(self._heap, (at_ns, self.planned, call, args))

    def timer(self, at_ns: int, call: Callable[[], object]) -> Timer:
        """Plan a call that can be cancelled."""
        timer = Timer(at_ns, call)
        self.call_at(at_ns, timer.fire)
        return timer

    def next_ns(self) -> float:
        """Return when the next event is due."""
        return self._heap[0][0] if self._heap else math.inf

    def run_until(self, now_ns: int) -> None:
        """Run the events up to a time, for a world that follows a real clock."""
        self._run(Signal(), now_ns)

    # ---- greenlets ----------------------------------------------------------------------------

    def spawn(self, work: Callable[[], object]) -> None:
        """Start `work` in a greenlet, as an event."""
        if self._idle:
            free = self._idle.pop()
        else:
            free = greenlet.greenlet(self._work, self._main)
            self._greenlets[free] = None
        free.gr_context = contextvars.copy_context()
        self._ready.append((free.switch, (work,)))

    def _work(self, work: Callable[[], object]) -> None:
        """Run one piece of work after the other in a greenlet, until one raises an error."""
        me = greenlet.getcurrent()
        try:
            while True:
                work()
                self._idle.append(me)
                work = self._main.switch()
        finally:
            self._greenlets.pop(me, None)

    def wait(self, signal: Signal, timeout_ns: float = math.inf) -> bool:
        """Wait until the signal is set or the time is over; return whether it was set."""
        if signal.is_set:
            return True
        me = greenlet.getcurrent()
        if me is self._main:
            return self._run(signal, self.now_ns + timeout_ns)
        signal.waiter = me
        if timeout_ns != math.inf:
            self.call_at(self.now_ns + round(timeout_ns), self._give_up, signal, me)
        self._main.switch()
        return signal.is_set

    def set(self, signal: Signal) -> None:
        """Set a signal, and resume the greenlet that waits for it."""
        signal.is_set = True
        waiter, signal.waiter = signal.waiter, None
        if waiter is not None:
            self._ready.append((waiter.switch, ()))

    def sleep(self, seconds: float) -> None:
        """Wait for a time."""
        self.wait(Signal(), round(seconds * SECOND_NS))

    def all_of(self, pieces: Sequence[Callable[[], object]]) -> None:
        """Run all pieces of work concurrently, each in a greenlet, and wait for their end."""
        done = Signal()
        left = len(pieces)

        def run(piece: Callable[[], object]) -> None:
            nonlocal left
            try:
                piece()
            finally:
                left -= 1
                if not left:
                    self.set(done)

        for piece in pieces:
            self.spawn(partial(run, piece))
        if pieces:
            self.wait(done)

    def end(self) -> None:
        """Stop running events, and end the greenlets that still wait."""
        self._heap.clear()
        self._ready.clear()
        for waiting in list(self._greenlets):
            if waiting:
                waiting.throw(greenlet.GreenletExit)
        self._greenlets.clear()
        self._idle.clear()

    def _give_up(self, signal: Signal, waiter: greenlet.greenlet) -> None:
        if signal.waiter is waiter:
            signal.waiter = None
            waiter.switch()

    def _run(self, signal: Signal, until_ns: float) -> bool:
        """Run events until the signal is set or it is `until_ns`; return whether it was set."""
        ready, heap, pop = self._ready, self._heap, heappop
        events = 0
        try:
            while not signal.is_set:
                if ready:
                    call, args = ready.popleft()
                elif heap and heap[0][0] <= until_ns:
                    self.now_ns, _, call, args = pop(heap)
                elif until_ns == math.inf:
                    raise InternalError(
                        "the simulation is stuck: it is waiting, but no event is scheduled"
                    )
                else:
                    self.now_ns = max(self.now_ns, int(until_ns))
                    return False
                events += 1
                call(*args)
        except Exception as error:
            # The error is raised in whatever code happens to be waiting, which may ignore it.
            report(error)
            raise
        finally:
            self.events += events
        return True
