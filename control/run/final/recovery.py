"""Waits for a cluster after the heal, and notes what is needed to judge one that stays down."""

from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import AbstractContextManager, nullcontext, suppress
from typing import Final

from labrys.checkers.fault import FaultEvent
from labrys.checkers.logs.excuses import Excuses, clocks_caught_up_ns
from labrys.checkers.run.liveness import NotRecovered
from labrys.control.environments.supervisor import supervisor_of
from labrys.control.errors import ClusterError, NotHealthyError, RefusedUndoError
from labrys.control.judging.rules.remarks import Awaited
from labrys.control.run.deployment.supervision import Supervision
from labrys.control.run.diagnostics.doubts import Ticker, doubts_of_nodes
from labrys.control.run.diagnostics.waits import waits_of
from labrys.control.run.final.patience import Patience
from labrys.control.run.stage import Stage
from labrys.control.systems.process_system import ProcessSystem
from labrys.control.systems.roles.stack import parts_of

_CATCH_UP_MAX_S: Final = 120.0
"""The longest wait for clocks. After a larger jump, a failure to recover is excused instead."""
_MARGIN_S: Final = 2.0
"""How much longer the wait lasts, because the checker can only estimate when it began."""


def refusal_of(heal: Callable[[], object]) -> ExceptionGroup[Exception] | None:
    """Heal; return its errors instead of raising them if only the database has refused an undo."""
    try:
        heal()
    except ExceptionGroup as errors:
        if not all(isinstance(error, RefusedUndoError) for error in errors.exceptions):
            raise
        return errors
    return None


def survivors_of_disk_errors(
    system: ProcessSystem, faults: Sequence[FaultEvent], last_write_ns: Mapping[str, int]
) -> Iterator[tuple[ProcessSystem, str]]:
    """Yield the running processes that disk errors excuse until a restart, with their roles."""
    latest_ns = max(last_write_ns.values(), default=-1)
    hit = {node for event in faults if event.kind == "disk" for node in event.targets}
    for part in parts_of(system):
        is_serving = not last_write_ns.keys().isdisjoint(part.nodes)
        for node in filter(hit.__contains__, part.nodes):
            life = supervisor_of(part.env, part.process_name).life(node)
            written_ns = last_write_ns.get(node, -1) if is_serving else latest_ns
            is_excused = Excuses(faults, node).may_need_restart(written_ns, life.number)
            if is_excused and life.age_ms is not None:
                yield part, node


class Recovery:
    """The recovery of one cluster."""

    def __init__(
        self,
        stage: Stage,
        supervisor: Supervision,
        patience: Patience,
        give_up: Callable[[], bool],
        faults: Sequence[FaultEvent] = (),
    ) -> None:
        self._supervisor = supervisor
        self._had_crash_loop = supervisor.has_crash_loop
        self._patience = patience
        patience.begin(Awaited.RECOVERY)
        self._stage = stage
        self._faults = faults
        self._caught_up_ns = clocks_caught_up_ns(faults)
        self._system = system = stage.system
        self._is_real = stage.is_real
        self._give_up = give_up
        self._ticker = Ticker()
        self._healed_s = system.monotonic_s()
        self.failure: NotRecovered | None = None
        """What is known of a cluster that has not recovered."""
        self.refusal: ExceptionGroup[Exception] | None = None
        """The undos that such a cluster did not carry out."""

    def watched(self) -> AbstractContextManager[None]:
        """Return the context of a wait for the cluster: the machine has to have time in it."""
        return self._ticker.running() if self._is_real else nullcontext()

    def patience_s(self, usual_s: float) -> float:
        """Return how long to wait: `usual_s`, or until clocks that were set back have caught up.

        Only after that time can a cluster that does not serve be told from one that is waiting.
        """
        if not self._caught_up_ns:
            return usual_s
        left_s = (self._caught_up_ns - self._stage.clock_ns()) / 1e9 + _MARGIN_S
        return max(usual_s, left_s) if left_s <= _CATCH_UP_MAX_S else usual_s

    def await_healthy(self, heal: Callable[[], object], first_s: float, then_s: float) -> bool:
        """Wait until the cluster is healthy; False after a `failure` or an interruption.

        If it does not recover, the backend may look closer and let it try once more.
        """
        is_well = False

        def try_again() -> None:
            nonlocal is_well
            is_well = self._wait(heal, first_s, then_s)
            if self.failure is not None:
                raise ClusterError(self.failure.in_words())

        try:
            is_well = self._wait(heal, first_s, then_s)
        except (ClusterError, ExceptionGroup):
            self._stage.has_not_recovered(try_again)
            raise
        if self.failure is not None:
            self._stage.has_not_recovered(try_again)
        elif is_well and self._had_crash_loop:
            # Even if it serves at once, it was time that cured it: the heal only started it again.
            self._patience.note_end(Awaited.RECOVERY)
        return is_well

    def _wait(self, heal: Callable[[], object], first_s: float, then_s: float) -> bool:
        """Wait for `first_s`, heal once more, and wait for `then_s`.

        A node that was paused may have received a membership change, and carried it out after the
        undo, and no write succeeds through a removed node. After `first_s` every node has carried
        out all earlier requests. A dead process is started, too.
        """
        system, self.failure, refusal = self._system, None, None
        try:
            with self.watched():
                is_well = False
                with suppress(ClusterError):  # the second wait reports what is still wrong then
                    if not (is_well := system.await_healthy(first_s, give_up=self._give_up)):
                        return False
                refusal = refusal_of(heal)
                if not is_well:
                    self._start_dead(then_s)
                is_well = self._await_healthy(system, then_s)
        except NotHealthyError as error:
            self.has_failed(error.nodes, logs=error.logs)
            self.refusal = refusal
            return False
        if refusal is not None:
            raise refusal
        return is_well

    def restart_after_disk_errors(self, last_write_ns: Mapping[str, int]) -> list[str]:
        """Restart the processes that disk errors excuse until then, and return their nodes."""
        restarted = []
        for part, node in survivors_of_disk_errors(self._system, self._faults, last_write_ns):
            part.stop(node)
            part.start(node)
            restarted.append(node)
        if restarted:
            self._patience.begin(Awaited.RECOVERY)
        return restarted

    def has_failed(
        self,
        nodes: Mapping[str, str],
        *,
        logs: str = "",
        doubt: str = "",
        is_deadlock: bool = False,
    ) -> None:
        """Note what is wrong with these nodes, and whether the machines may be the cause.

        `doubt` says how the client failed by itself, if it did.
        """
        waited_s = round(self._system.monotonic_s() - self._healed_s, 3)
        if (wait := self._patience.failed.get(Awaited.RECOVERY)) and not is_deadlock:
            waited_s = wait.limit_s
        # Before the doubts, whose connections would be among those of the nodes.
        waits = waits_of(self._system, nodes, is_real=self._is_real)
        doubts = [doubt] if doubt else []
        if self._is_real:
            doubts += [*self._ticker.doubts(), *doubts_of_nodes(self._system)]
        self.failure = NotRecovered(
            dict(nodes),
            waited_s,
            tuple(doubts),
            logs,
            waits,
            lost=tuple(sorted(self._system.lost)),
            has_client_failed=bool(doubt),
            is_deadlock=is_deadlock,
        )

    def _start_dead(self, timeout_s: float) -> None:
        """Start each role when the one before is healthy: it may not start without that."""
        *needed, last = parts_of(self._system)
        for part in needed:
            self._supervisor.start_dead(part)
            self._await_healthy(part, timeout_s)
        self._supervisor.start_dead(last)

    def _await_healthy(self, system: ProcessSystem, usual_s: float) -> bool:
        return self._patience.await_recovery(system, self.patience_s(usual_s))
