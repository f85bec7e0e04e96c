"""Pauses: the process stops, with its connections open, and continues later."""

from labrys.control.environments.base import on_nodes
from labrys.control.environments.process import State
from labrys.control.nemesis.at_event import EventFault
from labrys.control.nemesis.process.processes import ProcessFault


class Pause(EventFault, ProcessFault):
    """Pauses the database on the targets. When the fault ends, it is resumed on all nodes."""

    kind = "pause"
    start_f = "pause"
    stop_f = "resume"
    undo_order = 1
    shade = "#a9cfe8"
    mechanism = "SIGSTOP to the database"
    evidence = "state of the process"
    cure_word = "SIGCONT"
    hurt_state = State.STOPPED
    hurt_word = "paused"

    def hurt(self, node: str) -> None:
        """Stop the process."""
        self.system.pause(node)

    def cure(self, node: str) -> bool:
        """Continue the process if there is one."""
        self.system.resume(node)
        return True

    def set_up(self) -> None:
        """Continue processes that an earlier run may have left paused."""
        on_nodes(self.env.nodes, self.cure)

    def tear_down(self) -> None:
        """Continue all processes."""
        on_nodes(self.env.nodes, self.cure)
