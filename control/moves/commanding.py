"""Sends the commands of moves; see `nemesis.events.commands`."""

from labrys.checkers.op import Op
from labrys.control.moves.injector import Injector
from labrys.control.moves.load import Load
from labrys.control.moves.nodes import World
from labrys.control.nemesis.events.commands import Commands
from labrys.control.nemesis.timing.moves.moves import Move


class Commanding:
    """The commands of one run."""

    def __init__(self, world: World, faults: Injector, load: Load, commands: Commands) -> None:
        self._world, self._faults, self._load = world, faults, load
        self.commands = commands
        self._move = Move()
        self._writes = 0
        """How many writes of the current move it has seen."""

    def begin(self, move: Move) -> None:
        """Begin a move, once its faults are in place."""
        self._move, self._writes = move, 0
        if move.commands_first:
            self._send_all()
        self.step()

    def step(self) -> None:
        """Begin the commands that are due, and end those that have returned. The nodes must run."""
        while self._writes < self._load.writes:
            self._writes += 1
            if self._writes == 1 and not self._move.commands_first:
                self._send_all()
            else:
                self.commands.see_write(self._move.commands)
        while isinstance(op := self.commands.next(self._world.now_ns), Op):
            self._faults.carry_out(op)

    def _send_all(self) -> None:
        for kind in self._move.commands:
            self.commands.send(kind, self._move.draw)
