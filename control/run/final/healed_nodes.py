"""What the final phase asks of the nodes once their faults are undone."""

from collections.abc import Callable, Collection, Mapping
from contextlib import ExitStack
from typing import Any, Final

from labrys.checkers.run.liveness import NotRecovered
from labrys.control.report.labels import one_line
from labrys.control.run.deployment.deployment import Deployment
from labrys.control.run.diagnostics.waiters import Waiter, waiters_of
from labrys.control.run.diagnostics.waits import waits_of
from labrys.control.run.final.patience import Patience
from labrys.control.run.final.recovery import Recovery
from labrys.control.run.steps.timeouts import Timeouts
from labrys.control.systems.process_system import LOG_TOLD_NODES_MAX

EndStates = dict[str, dict[str, Any] | None]
_WAITS_SAID_MAX: Final = 16


class HealedNodes:
    """The nodes of a deployment.

    The fixture calls these methods from another process if its nodes are in namespaces, so their
    arguments and results are plain data.
    """

    def __init__(self, deployment: Deployment, heal: Callable[[], object] = lambda: None) -> None:
        """`heal` undoes the faults once more, if the nodes do not recover at once."""
        self._deployment = deployment
        self._heal = heal
        self._recovery: Recovery | None = None
        self._watching = ExitStack()
        self.patience: Patience | None = deployment.patience
        """None in another process."""

    def recover(self, timeouts: Timeouts) -> bool:
        """Wait until the cluster is healthy. Return False after a `failure` or a stop."""
        self._recovery = self._deployment.recovery()
        return self._recovery.await_healthy(self._heal, timeouts.sleepers_s, timeouts.healthy_s)

    def restart_after_disk_errors(
        self, timeouts: Timeouts, last_write_ns: Mapping[str, int]
    ) -> list[str]:
        """Restart the nodes that may need it on a sound disk, recover again, and return them."""
        if restarted := self._begun.restart_after_disk_errors(last_write_ns):
            self.end_wait()
            self._begun.await_healthy(self._heal, timeouts.sleepers_s, timeouts.healthy_s)
            self.begin_wait()
        return restarted

    def failure(self) -> NotRecovered | None:
        """Return what is known about a cluster that has not recovered."""
        return self._recovery.failure if self._recovery else None

    def refusal(self) -> ExceptionGroup[Exception] | None:
        """Return the undos that such a cluster did not carry out."""
        return self._recovery.refusal if self._recovery else None

    def has_failed(
        self, nodes: Mapping[str, str], *, doubt: str = "", is_deadlock: bool = False
    ) -> None:
        """Note that these nodes became healthy, but then failed to serve."""
        self._begun.has_failed(nodes, doubt=doubt, is_deadlock=is_deadlock)

    def lost(self) -> frozenset[str]:
        """Return the nodes that stay down because their files were damaged."""
        return frozenset(self._deployment.system.lost)

    def patience_s(self, usual_s: float) -> float:
        return self._begun.patience_s(usual_s)

    def begin_wait(self) -> None:
        """Watch whether this machine is overloaded, which would excuse nodes that do not serve."""
        self._watching.enter_context(self._begun.watched())

    def end_wait(self) -> None:
        """Stop watching the machine."""
        self._watching.close()

    def restarts(self) -> int:
        """Return how often the supervisor has restarted a node."""
        return self._deployment.supervisor.restarts

    def end_states(self, timeout_s: float) -> EndStates:
        """Return what each node holds once the cluster is at rest."""
        return self._deployment.end_states(timeout_s)

    def timers(self) -> dict[str, Any]:
        """Return what the simulator has learned about the timers of the programs."""
        return self._deployment.stage.timers()

    def waiters(self) -> list[Waiter]:
        """Return the threads that wait for another thread without a deadline."""
        return waiters_of(self._deployment.system, is_real=self._deployment.stage.is_real)

    def waits_in_words(self, nodes: Collection[str]) -> list[str]:
        """Return lines that say what the first few of these nodes wait for."""
        system, is_real = self._deployment.system, self._deployment.stage.is_real
        lines = []
        for node, waits in waits_of(system, [*nodes][:LOG_TOLD_NODES_MAX], is_real=is_real).items():
            lines.append(f"what {node} waits for:")
            lines += [f"  {one_line(wait)}" for wait in waits[:_WAITS_SAID_MAX]]
        return lines

    @property
    def _begun(self) -> Recovery:
        assert self._recovery is not None, "`recover` comes first"
        return self._recovery
