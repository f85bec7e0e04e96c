"""The events for a simulated process, and what delays them.

Events for a process that is held (paused, for example) wait until it continues; events for a dead
one are dropped. On a slow CPU each step takes time.

If disk operations may wait, everything that uses the disk runs in a greenlet. The log writer and
background work wait alone, like the threads that they stand for. When the engine itself waits for
the disk, nothing else happens in the process.
"""

from abc import ABC, abstractmethod
from collections import deque
from collections.abc import Callable
from functools import partial
from typing import TYPE_CHECKING, Any, Final

from labrys.control.sim.base_machine import Hold
from labrys.control.sim.raftkv.timer import is_timer

if TYPE_CHECKING:
    from labrys.control.sim.raftkv.machine import Machine


_DISK_ALONE: Final = {Hold.DISK}


class Inbox(ABC):
    """Delivers events to a process, in order."""

    def __init__(self, machine: "Machine") -> None:
        self.machine = machine
        self.is_alive = True
        self.holds: set[Hold] = set()
        self._world = machine.world
        self._held: deque[tuple[Callable[..., None], Callable[..., object], tuple[Any, ...]]]
        self._held = deque()
        """Waiting events: how to deliver each, and its argument."""
        self.reconsider()

    def deliver(self, call: Callable[..., object], *args: Any) -> None:
        """Deliver an event to the process, or queue it."""
        if not self.is_alive:
            return
        if self._is_hindered:
            self._deliver_hindered(call, args)
            return
        try:
            call(*args)
        except Exception as error:
            self._meet(error)

    def deliver_beside(self, call: Callable[..., object], *args: Any) -> None:
        """The same for background work, which may wait for the disk while the engine continues."""
        if not self.is_alive:
            return
        if self.holds and self.holds != _DISK_ALONE:
            self._keep(self.deliver_beside, call, args)
        elif self.machine.makes_wait:
            self._world.spawn(partial(self._carry_out, call, args))
        else:
            self._carry_out(call, args)

    def hold(self, hold: Hold) -> None:
        """Stop handling events for this reason."""
        self.holds.add(hold)
        self.reconsider()

    def release(self, hold: Hold) -> None:
        """Remove this reason, and handle waiting events in order if no other reason is left."""
        if hold in self.holds:
            self.holds.discard(hold)
            if hold is Hold.PAUSE:  # An event loop serves its sockets before its timers.
                self._held = deque(sorted(self._held, key=lambda event: is_timer(event[1])))
            self.reconsider()
            self._world.call_soon(self._catch_up)

    def reconsider(self) -> None:
        """Update whether events have to wait."""
        machine = self.machine
        self._is_hindered = bool(
            self.holds or self._held or machine.makes_wait or machine.cpu is not None
        )

    def _catch_up(self) -> None:
        while self._held and not self.holds:
            deliver, call, args = self._held.popleft()
            deliver(call, *args)
        self.reconsider()

    def _deliver_hindered(self, call: Callable[..., object], args: tuple[Any, ...]) -> None:
        if self.holds or self._held:
            self._keep(self._act, call, args)
        else:
            self._act(call, *args)

    def _keep(
        self, deliver: Callable[..., None], call: Callable[..., object], args: tuple[Any, ...]
    ) -> None:
        self._held.append((deliver, call, args))
        if Hold.CPU in self.holds and self.machine.cpu is not None:
            self.machine.cpu.waits += 1

    def _act(self, call: Callable[..., object], *args: Any) -> None:
        if self.machine.makes_wait:
            self._world.spawn(partial(self._take_turn, call, args))
        else:
            self._carry_out(call, args)

    def _take_turn(self, call: Callable[..., object], args: tuple[Any, ...]) -> None:
        """Let the engine handle an event in a greenlet; later events wait until it is done."""
        if not self.is_alive:
            return
        if self.holds:
            self._keep(self._act, call, args)
            return
        self.hold(Hold.DISK)
        try:
            self._carry_out(call, args)
        finally:
            self.release(Hold.DISK)

    def _carry_out(self, call: Callable[..., object], args: tuple[Any, ...]) -> None:
        if self.is_alive:
            self._compute()
            try:
                call(*args)
            except Exception as error:
                self._meet(error)

    def _compute(self) -> None:
        """Let a step take its time on a slow CPU."""
        cpu = self.machine.cpu
        if cpu is not None:
            self.hold(Hold.CPU)
            self._world.call_at(self._world.now_ns + cpu.turn_ns, self.release, Hold.CPU)

    @abstractmethod
    def _meet(self, error: Exception) -> None:
        """Handle an error that work for the process raised."""
