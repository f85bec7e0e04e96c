"""The workers of a real run: greenlets for clients that never block, and threads for the rest."""

import time
from collections import deque
from collections.abc import Sequence
from typing import Final

from greenlet import getcurrent, greenlet

from labrys.checkers.op import Op
from labrys.control.clients.loop import Loop
from labrys.control.clients.worker import Answer, ByClient, CarryOut, ThreadWorker, Worker, join
from labrys.workloads.network.sockets import current_loop

_TURN_EVERY_S: Final = 0.002
"""How long responses may stay unread while the interpreter keeps beginning operations."""


class LoopCrew:
    """Implements `Crew`."""

    def __init__(self, *, clients_may_block: bool) -> None:
        self._clients_may_block = clients_may_block
        self._loop = Loop()
        self._answers: deque[Answer] = deque()
        self._is_waiting = False
        self._next_turn_s = 0.0

    @property
    def slept_s(self) -> float:
        """The total time for which `wait` had nothing to do."""
        return self._loop.slept_s

    def worker(self, name: str, carry_out: CarryOut) -> Worker:
        if self._clients_may_block or not isinstance(carry_out, ByClient):
            return ThreadWorker(name, carry_out, self)
        return _LoopWorker(self._loop, carry_out, self._answers)

    def put(self, answer: Answer) -> None:
        """Take the answer of a thread."""
        self._answers.append(answer)
        if self._is_waiting:
            self._is_waiting = False
            self._loop.wake()

    def take(self) -> Answer | None:
        if not (self._answers or self._clients_may_block) and time.monotonic() > self._next_turn_s:
            return self.wait(0)
        return self._answers.popleft() if self._answers else None

    def wait(self, seconds: float) -> Answer | None:
        until_s = time.monotonic() + seconds
        while True:
            self._is_waiting = True  # Set before the look at the answers, so that none is missed.
            self._loop.turn(0 if self._answers else seconds)
            now_s = time.monotonic()
            seconds = until_s - now_s
            if self._answers or seconds <= 0:
                self._is_waiting, self._next_turn_s = False, now_s + _TURN_EVERY_S
                return self._answers.popleft() if self._answers else None

    def dismiss(self, workers: Sequence[Worker], seconds: float) -> None:
        self._loop.close()
        join(workers, seconds)


class _LoopWorker:
    """A worker in a greenlet."""

    def __init__(self, loop: Loop, carry_out: CarryOut, answers: deque[Answer]) -> None:
        self._loop = loop
        self._carry_out = carry_out
        self._answers = answers
        self._interpreter = getcurrent()
        self._greenlet = greenlet(self._work)

    def give(self, op: Op) -> None:
        self._greenlet.switch(op)

    def end(self) -> None:
        """End at once. If an op is in flight, nobody waits for it any more."""
        while self.is_alive:
            self._greenlet.throw()

    give_up = end

    @property
    def is_alive(self) -> bool:
        return not self._greenlet.dead

    def _work(self, op: Op) -> None:
        current_loop.set(self._loop)
        try:
            while True:
                self._answers.append((self, self._carry_out(op)))
                op = self._interpreter.switch()
        finally:
            self._carry_out.close()
