"""Kills: the process is gone at once, the machine and its disk stay."""

from collections.abc import Sequence
from typing import ClassVar

from labrys.control.environments.base import on_nodes
from labrys.control.environments.process import State
from labrys.control.nemesis.events.event_options import EventOptions
from labrys.control.nemesis.events.events import ACK, FILE, STALL, TIME
from labrys.control.nemesis.process.crash import CrashFault


class _KillOptions(EventOptions, frozen=True, forbid_unknown_fields=True, kw_only=True):
    """Options of `faults: {kill: ...}`."""

    first_start: bool = False
    """Whether the program that serves the clients is also killed during its first start, in which
    it may create its files or migrate its schema."""


class Kill(CrashFault):
    """Kills the database on the targets. When the fault ends, it is started on all nodes."""

    kind = "kill"
    start_f = "kill"
    stop_f = "start"
    undo_order = 2
    """After pauses: a start leaves a paused process alone."""
    mechanism = "SIGKILL to the database"
    evidence = "state of the process"
    undo_description = "starting the database"
    applied_state = State.DEAD
    applied_text = "killed"
    options_type: ClassVar[type[EventOptions]] = _KillOptions
    _mix: ClassVar[Sequence[str]] = (TIME, FILE, FILE, FILE, ACK, STALL)

    @property
    def in_first_start(self) -> bool:
        return isinstance(self.options, _KillOptions) and self.options.first_start

    def hurt(self, node: str) -> None:
        """Kill the process and wait until it is gone."""
        self.kill(node)

    def cure(self, node: str) -> bool:
        """Start the process if it is dead."""
        return self.start(node)

    def set_up(self) -> None:
        """Mount faulty disks if kills are to fall at file operations. Raises MachineError."""
        if self._has_disks():
            on_nodes(self.env.nodes, self._disks().mount)

    def tear_down(self) -> None:
        """Unmount those disks."""
        if self._has_disks():
            on_nodes(self.env.nodes, self._disks().leave)
