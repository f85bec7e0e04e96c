"""Applies and undoes the faults of moves through the nemesis, and records them in the history."""

from collections.abc import Callable, Mapping
from typing import Any

from labrys.checkers.op import NEMESIS, Op, OpType
from labrys.control.clients.interpreter import completed
from labrys.control.clients.worker import ByNemesis
from labrys.control.moves.nodes import World
from labrys.control.nemesis.events.background import Background
from labrys.control.nemesis.nemesis import Nemesis


class Injector:
    """The faults of one run."""

    def __init__(self, world: World, nemesis: Nemesis, record: Callable[[Op], Op]) -> None:
        self._world, self._nemesis, self._record = world, nemesis, record
        self.packages = {package.kind: package for package in nemesis.packages}
        self.late = nemesis.late
        """The kinds that only running nodes can undo."""
        self.move = 0
        """The number of the current move."""
        self.at: dict[str, Any] = {}
        """Where the last move ended, for the ledger entry of the next fault."""
        self.in_force: dict[str, object] = {}
        """By kind of fault: whatever tells one fault of that kind from another."""
        self.effective: set[str] = set()
        """The kinds of faults that have taken effect."""
        self.errors: list[str] = []

    def apply(self, kind: str, plan: Mapping[str, Any], label: object = True) -> Mapping[str, Any]:
        """Apply a fault in place of the last one of its kind, and return what was done."""
        self.undo(kind)
        self.in_force[kind] = label
        at, self.at = self.at, {}
        return self._invoke(kind, self.packages[kind].start_f, {"move": self.move, **plan}, at)

    def undo(self, *kinds: str) -> None:
        """Undo those of these kinds that are in force."""
        for kind, package in self.packages.items():
            if kind in kinds and self.in_force.pop(kind, None) is not None:
                background = self.background(kind)
                self._invoke(kind, package.stop_f, None, {})
                if background is not None and background.result and background.result.took_effect:
                    self.effective.add(kind)
                if kind in self.late and self._nemesis.active.of(kind):
                    self.in_force[kind] = True  # perhaps it needs a node that is away

    def carry_out(self, op: Op) -> None:
        """Begin or end a command, which never counts as `in_force`."""
        package = self._nemesis.by_f[op.f]
        move = {"move": self.move} if op.f == package.start_f else {}
        self._invoke(package.kind, op.f, move | op.value, {})

    def background(self, kind: str) -> Background | None:
        """Return the active fault of this kind if it was started in the background."""
        return self._nemesis.in_background.get((kind, 0))

    def _invoke(
        self, kind: str, f: str, plan: dict[str, Any] | None, at: Mapping[str, Any]
    ) -> Mapping[str, Any]:
        op = self._record(Op(OpType.INFO, NEMESIS, f, time=self._world.now_ns, value=plan))
        with self._world.outside():
            done, error = ByNemesis(lambda op: self._nemesis.invoke_at(op, at))(op)
        self.errors += filter(None, [error])
        facts: Mapping[str, Any] = done.value or {}
        if facts.get("bit") and not facts.get("no_leader"):
            self.effective.add(kind)
        self._record(completed(op, done, self._world.now_ns))
        return facts
