"""The `World` of real nodes: the machine's clock, and threads that take turns."""

import math
import queue
import threading
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from functools import partial
from heapq import heappop, heappush
from itertools import count
from typing import Any, Final

from labrys.control.moves.nodes import MS_NS, SECOND_NS

_WAIT_MAX_NS: Final = 200 * MS_NS
"""A request to stop wakes nobody, so the player looks for one at least this often."""
_ALL_WITHIN_NS: Final = 5 * SECOND_NS

_Inbox = queue.SimpleQueue[Callable[[], object] | None]


class RealWorld:
    """See `World`. A thread has to have the `turn` for anything but `outside` work."""

    is_real = True
    latency_min_ns = 5 * MS_NS

    def __init__(self, clock_ns: Callable[[], int]) -> None:
        self._clock_ns = clock_ns
        self.turn = threading.Condition(threading.Lock())
        self._calls: list[tuple[int, int, Callable[..., object], tuple[Any, ...]]] = []
        self._numbers = count()
        self._is_woken = self._has_ended = False
        self._idle: dict[int, _Inbox] = {}
        """By worker: the thread that last served it, since a client may belong to its thread."""
        self._error: Exception | None = None

    @property
    def now_ns(self) -> int:
        return self._clock_ns()

    def call_at(self, at_ns: int, call: Callable[..., object], *args: Any) -> None:
        """See `World`. The player makes the call while it waits."""
        heappush(self._calls, (at_ns, next(self._numbers), call, args))
        self.turn.notify()

    def spawn(self, work: Callable[[], object], worker: int) -> None:
        if (inbox := self._idle.pop(worker, None)) is None:
            inbox = _Inbox()
            name = f"labrys-worker-{worker}"
            # A daemon, because a stuck client must not keep the program from ending.
            threading.Thread(
                target=self._serve, args=(worker, inbox), name=name, daemon=True
            ).start()
        inbox.put(work)

    def all_of(self, pieces: Sequence[tuple[Callable[[], object], int]]) -> None:
        """See `World`. Work that hangs is left behind."""
        left, until_ns = {*range(len(pieces))}, self.now_ns + _ALL_WITHIN_NS

        def run(number: int) -> None:
            pieces[number][0]()
            left.remove(number)
            self.wake()

        for number, (_, worker) in enumerate(pieces):
            self.spawn(partial(run, number), worker)
        while left and self.now_ns < until_ns:
            self.wait(until_ns)

    @contextmanager
    def outside(self) -> Iterator[None]:
        self.turn.release()
        try:
            yield
        finally:
            self.turn.acquire()
        if self._has_ended:
            raise InterruptedError("the moves are over, so this work must record nothing")

    def wait(self, until_ns: float = math.inf) -> None:
        """See `World`. It raises what some spawned work has raised."""
        # Even a wait that is over has to let the other threads have their turns.
        until_ns = min(max(until_ns, self.now_ns + MS_NS), self.now_ns + _WAIT_MAX_NS)
        while not self._is_woken and (now_ns := self.now_ns) < until_ns:
            due_ns = self._calls[0][0] if self._calls else until_ns
            if due_ns <= now_ns:
                _, _, call, args = heappop(self._calls)
                call(*args)
            else:
                self.turn.wait((min(due_ns, until_ns) - now_ns) / SECOND_NS)
        self._is_woken = False
        if self._error is not None:
            raise self._error

    def wake(self) -> None:
        """See `World`. If the player is `outside`, this ends its next wait."""
        self._is_woken = True
        self.turn.notify()

    def end(self) -> None:
        """Let each thread end after its present work."""
        self._has_ended = True
        while self._idle:
            self._idle.popitem()[1].put(None)

    def _serve(self, worker: int, inbox: _Inbox) -> None:
        while (work := inbox.get()) is not None:
            with self.turn:
                try:
                    work()
                except Exception as error:
                    self._error = self._error or error
                    self.wake()
                if self._has_ended or self._idle.setdefault(worker, inbox) is not inbox:
                    return
