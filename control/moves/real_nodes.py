"""The `Nodes` of Docker and network namespaces, which the player sees through their gates.

A real process cannot stand still together with its clocks. So only its messages are held between
two moves, and its timers run on.
"""

import socket
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager, suppress
from typing import Final

from labrys.control.environments.process import State
from labrys.control.environments.supervisor import Life, supervisor_of
from labrys.control.errors import ClusterError
from labrys.control.moves.nodes import SECOND_NS
from labrys.control.moves.real_world import RealWorld
from labrys.control.moves.watcher import Watcher
from labrys.control.nemesis.ledger import Ledger
from labrys.control.nemesis.network.gates import Gates
from labrys.control.nemesis.package import each
from labrys.control.systems.process_system import ProcessSystem
from labrys.control.systems.roles.stack import parts_of

_LOOKS_EVERY_NS: Final = 2 * SECOND_NS
"""How often it looks whether a program has exited."""
_STARTING_LOOKS_NS: Final = SECOND_NS // 2
"""The same while it waits for a new one."""
_KNOCKS_EVERY_S: Final = 0.015


class _Process:
    """See `Process`."""

    def __init__(self, name: str, gates: Gates) -> None:
        self.name, self._gates = name, gates
        self.unflushed: dict[str, None] = {}
        """The files that it has written since their last flush."""
        self.is_stalled = self.was_awaited = self.can_tear = False

    def stall_flushes(self) -> None:
        self.is_stalled = True
        self._gates.tell([self.name], "stall_flushes")


class RealNodes:
    """See `Nodes`. It is also the `Listener` of the gates."""

    def __init__(self, system: ProcessSystem, gates: Gates, clock_ns: Callable[[], int]) -> None:
        self.world = RealWorld(clock_ns)
        self._gates = gates
        self._parts = {node: part for part in parts_of(system) for node in part.nodes}
        self._processes = {node: _Process(node, gates) for node in self._parts}
        self._lives: dict[str, Life] = {}
        self._looked_ns = self._starts = 0
        """When it last asked for those, and how many starts had been requested by then."""
        self._watcher: Watcher | None = None
        self._members: Sequence[str] = ()

    @contextmanager
    def played(self, ledger: Ledger) -> Iterator[None]:
        """Open the gates, and give the caller the turn."""
        try:
            self._gates.open(ledger, self)
            with self.world.turn:
                try:
                    self._look()
                    yield
                finally:
                    self.world.end()
        finally:
            self._gates.end()

    def process(self, node: str) -> object:
        return self._processes[node]

    def lives(self, node: str) -> int:
        return self._lives[node].number

    def has_exited(self, node: str) -> bool:
        is_late = self.world.now_ns >= self._looked_ns + _LOOKS_EVERY_NS
        if is_late or self._lives[node].age_ms is None:
            self._look()
        return self._lives[node].age_ms is None

    def is_up(self, node: str) -> bool:
        return True

    def await_start(self, node: str, within_ns: int) -> None:
        """Wait until a new process listens."""
        process, part = self._processes[node], self._parts[node]
        if process.was_awaited or not part.endpoint(node)[1]:
            return
        process.was_awaited, watcher = True, self._watcher
        until_ns, stop = self.world.now_ns + within_ns, watcher and watcher.stop
        with self.world.outside():
            look_ns = self.world.now_ns + _STARTING_LOOKS_NS
            while self.world.now_ns < until_ns and stop is (watcher and watcher.stop):
                with suppress(OSError), socket.create_connection(part.endpoint(node), 1):
                    return
                if self.world.now_ns > look_ns:
                    if part.state(node) is not State.RUNNING:
                        return
                    look_ns += _STARTING_LOOKS_NS
                time.sleep(_KNOCKS_EVERY_S)

    def can_tear(self, node: str, name: str) -> bool:
        return self._processes[node].can_tear

    def is_flushed(self, node: str) -> bool:
        return not self._processes[node].unflushed

    def expect_power_failure(self, node: str) -> None:
        self._processes[node].stall_flushes()

    def note_crash(self, node: str) -> None:
        self._free_disk(node)
        with self.world.outside():
            self._gates.lose_unsent(node)

    def connect(self, watcher: Watcher, members: Sequence[str]) -> None:
        self._watcher, self._members = watcher, members

    def follow(self) -> None:
        assert self._watcher is not None, "it has been connected"
        watcher = self._watcher
        for node in self._members:
            self._free_disk(node)
        wishes = watcher.ends_at_message, watcher.ends_at_file, watcher.operation_ns / SECOND_NS
        self._gates.tell(self._members, "ask", *wishes)
        self._gates.tell(self._members, "hold", False)
        self._look_after_starts()

    def hold(self) -> None:
        self._gates.tell(self._members, "hold", True)
        self._gates.tell(self._members, "ask", False, False, 0)
        if self._watcher is not None:
            self._watcher.disarm()

    def release(self) -> None:
        self._look_after_starts()
        self._gates.tell(self._members, "hold", False)

    def hurry(self) -> None:
        """A gate loses nothing, so nothing has to be sent again."""

    def disconnect(self) -> None:
        self._watcher = None

    # ---- what the gates report ----

    def has_sent(self, node: str, target: str) -> None:
        with self.world.turn:
            if self._watcher is not None and node in self._members:
                process = self._processes[node]
                self._watcher.has_sent(process, target, [*process.unflushed])

    def stops_at(self, node: str, verb: str, name: str, *, can_tear: bool, waits: bool) -> bool:
        with self.world.turn:
            watcher, process = self._watcher, self._processes[node]
            if watcher is None or node not in self._members:
                return False
            before, process.can_tear = watcher.stop, can_tear
            if waits and watcher.wants_files:
                watcher.will_operate(process, verb, name)
            if waits and (watcher.stop is not before or (verb == "flush" and process.is_stalled)):
                return True
            if verb == "write":
                process.unflushed[name] = None
                watcher.has_written(node, name)
            else:
                process.unflushed.pop(name, None)
            return False

    def _free_disk(self, node: str) -> None:
        self._processes[node].is_stalled = False
        self._gates.tell([node], "free_disk")

    def _starts_so_far(self) -> int:
        return sum(part._labrys_starts[node] for node, part in self._parts.items())

    def _look_after_starts(self) -> None:
        if self._starts != self._starts_so_far():
            self._look()

    def _look(self) -> None:
        """Find out which programs run, and which are new. A frozen node stays as it was."""

        def life(node: str) -> Life:
            part = self._parts[node]
            return supervisor_of(part.env, part.process_name).life(node)

        self._starts = self._starts_so_far()
        with self.world.outside():
            found, errors = each(self._parts, life)
        self._looked_ns = self.world.now_ns
        for node in errors.keys() - self._lives.keys():
            raise ClusterError(errors[node])
        for node, its in found.items():
            if self._lives.get(node, its).number != its.number:
                self._processes[node] = _Process(node, self._gates)
            self._lives[node] = its
