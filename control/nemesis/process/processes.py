"""The common part of kills and pauses: a signal to the database process of some nodes.

The evidence is the state of the process before and after. A fault took effect if the state changed:
to kill a dead process is no error, but no evidence either.
"""

from abc import abstractmethod
from collections.abc import Collection
from typing import ClassVar, Final

from labrys.control.environments.process import State
from labrys.control.errors import ClusterError
from labrys.control.nemesis.aimed import AimedFault
from labrys.control.nemesis.events.polling import poll_state
from labrys.control.nemesis.network.gates import Gates
from labrys.control.nemesis.package import KEPT_DOWN, Outcome, Planned, each

SETTLE_TIMEOUT_S: Final = 2.0
"""How long a signal may take. A process in the middle of an fsync reacts after it."""
_POLL_S: Final = 0.01


class ProcessFault(AimedFault):
    """Sends a signal to the database process of some nodes; the undo goes to all nodes."""

    applied_state: ClassVar[State]
    """The state of the process while the fault is in force."""
    applied_text: ClassVar[str]
    _moved: Collection[str] = ()
    """The targets of a move on real nodes. Its undo spares the others their scripts."""

    @abstractmethod
    def hurt(self, node: str) -> None:
        """Inject the fault on one node."""

    @abstractmethod
    def cure(self, node: str) -> bool:
        """Undo the fault on one node; return False if another fault prevents it. Idempotent."""

    def apply(self, planned: Planned) -> Outcome:
        """Inject the fault on all targets, in parallel."""

        def inject(node: str) -> tuple[State, State]:
            before = self.system.state(node)
            self.hurt(node)
            return before, self._settled(node, before)

        if isinstance(getattr(self.env, "network", None), Gates):
            self._moved = planned.targets
        found, errors = each(planned.targets, inject)
        effective = {
            node: before is not self.applied_state and after is self.applied_state
            for node, (before, after) in found.items()
        }
        return Outcome(
            done={
                node: self.applied_text if effective[node] else f"is {after}, was {before}"
                for node, (before, after) in found.items()
            },
            observed={
                node: {"before": before, "after": after} for node, (before, after) in found.items()
            },
            took_effect=any(effective.values()),
            errors=errors,
        )

    def undo(self) -> Outcome:
        """Undo the fault on all nodes, in parallel, and check the state of their processes."""

        def revert(node: str) -> str:
            before = self.system.state(node)
            if not self.cure(node):
                return KEPT_DOWN
            after = self.system.state(node)
            if before is self.applied_state:
                after = self._left(node)
            return f"is {after}, was {before}" if before is not after else f"is {after}"

        moved, self._moved = self._moved or self.env.nodes, ()
        done, errors = each([node for node in self._undone_nodes if node in moved], revert)
        return Outcome(done=done, errors=errors)

    def _settled(self, node: str, before: State) -> State:
        """Wait until the signal took effect; return the last state."""
        if before is State.DEAD:
            return self.system.state(node)  # there was no process to signal
        return poll_state(self.system, node, self.applied_state, SETTLE_TIMEOUT_S, _POLL_S)

    def _left(self, node: str) -> State:
        """Wait until the process has left the faulty state; ClusterError if it does not.

        A node with damaged files may have ended again.
        """
        deadline = self.system.monotonic_s() + SETTLE_TIMEOUT_S
        while (state := self.system.state(node)) is self.applied_state:
            if node in self.system.damaged:
                break
            if self.system.monotonic_s() >= deadline:
                raise ClusterError(
                    f"{node}: the process is still {state} after the fault was undone"
                )
            self.system.sleep(_POLL_S)
        return state
