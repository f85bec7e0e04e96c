"""Runs a small Python program on a simulated machine, without a system or clients."""

from datetime import UTC, datetime
from pathlib import Path
from textwrap import dedent

from labrys.checkers.logs.marks import ENDED, STARTED
from labrys.control.sim.programs.environment import OwnEnvironment
from labrys.control.sim.programs.machine import OwnMachine
from labrys.control.sim.simulator import World

PROGRAM = "program.py"


class SimulatedProgram:
    """One program on n1; `with` removes it."""

    def __init__(self, folder: Path, program: str, *, nodes: int = 1, seed: int = 1) -> None:
        self.world = World(seed)
        names = tuple(f"n{number}" for number in range(1, nodes + 1))
        self.env = OwnEnvironment(self.world, names, datetime.now(UTC), folder)
        for name in names:
            self.env.upload(name, {PROGRAM: dedent(program).encode()})

    def __enter__(self) -> "SimulatedProgram":
        return self

    def __exit__(self, *_: object) -> None:
        self.env.destroy()

    def machine(self, node: str = "n1") -> OwnMachine:
        return self.env.machines[node]

    def start(self) -> None:
        self.env.begin([])
        for machine in self.env.machines.values():
            machine.start([PROGRAM, machine.name], {})

    def output(self, node: str = "n1") -> list[str]:
        return [line for _, line in self.machine(node).log if not line.startswith((STARTED, ENDED))]


def output_of(folder: Path, program: str, seconds: float = 10, *, seed: int = 1) -> list[str]:
    """Return what a program prints in so many simulated seconds."""
    with SimulatedProgram(folder, program, seed=seed) as simulated:
        simulated.start()
        simulated.world.sleep(seconds)
        return simulated.output()
