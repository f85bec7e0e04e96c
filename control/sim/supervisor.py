"""Supervises the programs of simulated machines."""

from collections.abc import Callable
from signal import SIGCONT, SIGSTOP, SIGTERM, Signals
from typing import Any, Generic, TypeVar

from labrys.control.environments.process import State
from labrys.control.environments.supervisor import (
    Launch,
    Life,
    Supervisor,
    excerpt,
    last_exit_code,
)
from labrys.control.sim.base_environment import BaseEnvironment
from labrys.control.sim.base_machine import BaseMachine
from labrys.control.sim.simulator import SECOND_NS

_MachineT = TypeVar("_MachineT", bound=BaseMachine[Any])


class SimSupervisor(Supervisor, Generic[_MachineT]):
    """See `Supervisor`."""

    def __init__(
        self, env: BaseEnvironment[_MachineT], start: Callable[[_MachineT, Launch], None]
    ) -> None:
        """`start` starts a program on this kind of machine, unless one runs."""
        self._env = env
        self._start = start

    def start(self, node: str, launch: Launch) -> None:
        self._start(self._env.awake(node), launch)

    def signal(self, node: str, signal: Signals) -> None:
        machine = self._env.awake(node)
        actions = {SIGSTOP: machine.pause, SIGCONT: machine.resume, SIGTERM: machine.stop}
        actions.get(signal, machine.kill)()

    def stop(self, node: str) -> int | None:
        return self._env.awake(node).stop()

    def exit_code(self, node: str) -> int | None:
        return last_exit_code(text for _, text in self._env.machines[node].log)

    def state(self, node: str) -> State:
        return self._env.machines[node].state

    def log_end(self, node: str) -> int:
        return len(self._env.machines[node].log)

    def log(self, node: str, lines: int, since: int | None = None) -> tuple[str, ...]:
        return excerpt((text for _, text in self._env.machines[node].log), lines, since)

    def note_during(self, node: str, what: str, *, goes_on: bool) -> None:
        during = self._env.machines[node].during
        (during.add if goes_on else during.discard)(what)

    def life(self, node: str) -> Life:
        machine = self._env.machines[node]
        return Life(machine.lives, None if machine.process is None else machine.age_ms())

    def monotonic_s(self) -> float:
        return self._env.world.now_ns / SECOND_NS

    def sleep(self, seconds: float) -> None:
        self._env.world.sleep(seconds)
