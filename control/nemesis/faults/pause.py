"""Pauses: the process stops, with its connections open, and continues later."""

from collections.abc import Callable, Sequence
from typing import Any

from labrys.control.environments.base import on_nodes
from labrys.control.environments.process import State
from labrys.control.errors import UsageError
from labrys.control.nemesis.at_event import EventFault
from labrys.control.nemesis.events.event_options import EventOptions
from labrys.control.nemesis.events.events import OF_ONE_THREAD
from labrys.control.nemesis.package import Outcome, Planned
from labrys.control.nemesis.process.processes import ProcessFault


class _PauseOptions(EventOptions, frozen=True, forbid_unknown_fields=True, kw_only=True):
    """Options of `faults: {pause: ...}`."""

    thread: bool = False
    """Stall only the thread at which the event occurs, and let the rest of the node run. At a
    `call` or `reply`, only that connection is stalled. This needs the simulator, and one of the
    events `file`, `maintenance`, `stall`, `call` and `reply`."""

    def check(self, nodes: Sequence[str] | None) -> None:
        """Raise UsageError for invalid values."""
        super().check(nodes)
        if self.thread and not (self.at and {*self.at} <= {*OF_ONE_THREAD}):
            raise UsageError(
                "thread: needs an event that tells which thread to stall; set `at` to some of "
                f"{', '.join(OF_ONE_THREAD)}"
            )


class Pause(EventFault, ProcessFault):
    """Pauses the database on the targets. When the fault ends, it is resumed on all nodes."""

    kind = "pause"
    start_f = "pause"
    stop_f = "resume"
    undo_order = 1
    mechanism = "SIGSTOP to the database"
    evidence = "state of the process"
    undo_description = "SIGCONT"
    applied_state = State.STOPPED
    applied_text = "paused"
    options_type = _PauseOptions
    _stalled: tuple[tuple[str, Callable[[], None]], ...] = ()
    """The node of each stalled thread, and what releases the thread."""

    def plan(self, turn: int, seed: str) -> dict[str, Any]:
        is_of_thread = isinstance(self.options, _PauseOptions) and self.options.thread
        return super().plan(turn, seed) | ({"thread": True} if is_of_thread else {})

    def apply(self, planned: Planned) -> Outcome:
        """Pause the targets, or stall the one thread whose event has come."""
        seen, watch = self._sighting, self._waiting
        if seen is None or watch is None or not planned.plan.get("thread"):
            return super().apply(planned)
        self._stalled += ((seen.node, watch.detain()),)
        return Outcome(done={seen.node: "has one thread stalled"}, took_effect=True)

    def undo(self) -> Outcome:
        """Let the stalled thread and all processes continue."""
        stalled = self._stalled
        self._stalled = tuple(each for each in stalled if each[0] in self._left_alone)
        for node, release in stalled:
            if node not in self._left_alone:
                release()
        return super().undo()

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
