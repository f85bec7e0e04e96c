"""Lets the player of moves drive simulated nodes; see `moves.nodes`."""

import math
from collections.abc import Callable, Sequence
from contextlib import AbstractContextManager, nullcontext
from typing import Any, cast

from labrys.control.environments.base import Environment
from labrys.control.moves.watcher import Watcher
from labrys.control.sim.base_environment import simulated
from labrys.control.sim.base_machine import Hold
from labrys.control.sim.kernel.programs.observer import Observer
from labrys.control.sim.kernel.programs.process import GuestProcess
from labrys.control.sim.kernel.tcp import CLIENTS
from labrys.control.sim.programs.machine import OwnMachine
from labrys.control.sim.simulator import MS_NS, Signal, World


class _SimulatedWorld:
    """See `nodes.World`."""

    is_real = False
    latency_min_ns = MS_NS

    def __init__(self, world: World) -> None:
        self._world = world
        self._signal = Signal()

    @property
    def now_ns(self) -> int:
        return self._world.now_ns

    def call_at(self, at_ns: int, call: Callable[..., object], *args: Any) -> None:
        self._world.call_at(at_ns, call, *args)

    def spawn(self, work: Callable[[], object], worker: int) -> None:
        self._world.spawn(work)

    def all_of(self, pieces: Sequence[tuple[Callable[[], object], int]]) -> None:
        self._world.all_of([work for work, _ in pieces])

    def outside(self) -> AbstractContextManager[object]:
        return nullcontext()

    def wait(self, until_ns: float = math.inf) -> None:
        self._signal = Signal()
        self._world.wait(self._signal, until_ns - self._world.now_ns)

    def wake(self) -> None:
        self._world.set(self._signal)


class _ToWatcher(Observer):
    """Passes on what simulated programs do."""

    def __init__(self, watcher: Watcher) -> None:
        self.watcher = watcher

    def has_sent(self, process: GuestProcess, target: str, unflushed: list[str]) -> None:
        self.watcher.has_sent(process, None if target == CLIENTS else target, unflushed)

    def has_written(self, node: str, name: str) -> None:
        self.watcher.has_written(node, name)

    def will_operate(self, process: GuestProcess, verb: str, name: str) -> None:
        self.watcher.will_operate(process, verb, name)


class SimulatedNodes:
    """See `Nodes`."""

    def __init__(self, env: Environment) -> None:
        self._env = simulated(env)
        self._machines = self._env.machines
        self.world = _SimulatedWorld(self._env.world)
        self._members: Sequence[str] = ()
        self._observer: _ToWatcher | None = None
        self._told: dict[str, tuple[GuestProcess, bool]] = {}
        """By node: its process, and whether that reports its file operations."""

    def process(self, node: str) -> object:
        return self._machines[node].process

    def lives(self, node: str) -> int:
        return self._machines[node].lives

    def has_exited(self, node: str) -> bool:
        return self._machines[node].process is None

    def is_up(self, node: str) -> bool:
        """Whether its process was started before this moment."""
        return self._machines[node].born_ns < self.world.now_ns

    def await_start(self, node: str, within_ns: int) -> None:
        """Asking costs a simulated program no time."""

    def can_tear(self, node: str, name: str) -> bool:
        return cast(OwnMachine, self._machines[node]).can_tear(name)

    def is_flushed(self, node: str) -> bool:
        machine = self._machines[node]
        return isinstance(machine, OwnMachine) and not machine.unflushed.writes

    def expect_power_failure(self, node: str) -> None:
        """A simulated power failure takes no time."""

    def note_crash(self, node: str) -> None:
        """A simulated crash does both by itself."""

    def connect(self, watcher: Watcher, members: Sequence[str]) -> None:
        self._observer, self._members = _ToWatcher(watcher), members
        self._env.network.observer = watcher

    def follow(self) -> None:
        assert self._observer is not None, "it has been connected"
        observer = self._observer
        observer.wants_files = observer.watcher.wants_files
        observer.operation_ns = observer.watcher.operation_ns
        for node in self._members:
            process = self._machines[node].process
            if isinstance(process, GuestProcess):
                self._observe(node, process, observer)
            if process is not None:
                process.release(Hold.EVENT)

    def hold(self) -> None:
        for process in self._processes():
            process.hold(Hold.EVENT)

    def release(self) -> None:
        for process in self._processes():
            process.release(Hold.EVENT)

    def hurry(self) -> None:
        self._env.network.hurry()

    def disconnect(self) -> None:
        for process in self._processes():
            if isinstance(process, GuestProcess):
                process.observe(None)

    def _processes(self) -> list[Any]:
        found = (self._machines[node].process for node in self._members)
        return [process for process in found if process is not None]

    def _observe(self, node: str, process: GuestProcess, observer: Observer) -> None:
        """Each change of what a process reports costs it a turn, so make only those needed."""
        if process.stalled_flushes is not None:
            process.observe(None)
            self._told.pop(node)
        if self._told.get(node) != (process, observer.wants_files):
            self._told[node] = process, observer.wants_files
            process.observe(observer)
