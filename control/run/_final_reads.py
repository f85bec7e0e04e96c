"""The reads after recovery: every key once more, and every node until it answers."""

from collections.abc import Callable, Collection, Sequence
from typing import Any, Final, Protocol

from labrys.checkers.history import History
from labrys.checkers.live.long_history import LongHistory, paired
from labrys.checkers.op import Op
from labrys.checkers.run._facts.after_heal import AfterHeal
from labrys.control.clients.interpreter import Summary
from labrys.control.clients.router import Router
from labrys.control.nemesis.ledger import read_ledger
from labrys.control.spec.spec import Spec
from labrys.control.store.run_directory import RunDirectory
from labrys.workloads import generator
from labrys.workloads._eventual.converging import ConvergingReads
from labrys.workloads.generator import Generator, Source
from labrys.workloads.keyed_workload import FINAL_RETRY_S
from labrys.workloads.workload import Workload

_OTHERS_S: Final = 10.0
"""How long the reads may take at nodes that had no client."""
_FOLLOWERS_S: Final = 1.0
"""How long nodes are asked again that may be followers: a list of operations need not show that."""


class Play(Protocol):
    """Plays and records operations; see `Interpreter.run`."""

    def __call__(
        self,
        source: Generator,
        *,
        without: Collection[str] = (),
        by_node: bool = False,
        router: Router | None = None,
    ) -> Summary: ...


class FinalReads:
    """Those of one run."""

    def __init__(
        self,
        spec: Spec,
        workload: Workload[Any],
        options: Any,
        directory: RunDirectory,
        *,
        play: Play,
        recorded: Callable[[], History | LongHistory],
    ) -> None:
        """`recorded` returns the history so far."""
        self._spec = spec
        self._workload = workload
        self._options = options
        self._directory = directory
        self._play = play
        self._recorded = recorded

    def read(
        self, left_s: Callable[[], float], without: Collection[str], router: Router | None = None
    ) -> AfterHeal | None:
        """Read while time is left. Returns what the clients learned, or None if nothing failed.

        With a new `router` each node is asked, but the clients of one that refuses soon move on.
        """
        spec = self._spec
        reads: Source = self._workload.final_generator(
            self._options, spec.concurrency, self._recorded().ops
        )
        if isinstance(reads, ConvergingReads):  # they ask every node, up to a limit of their own
            reads = reads.at([node for node in spec._client_nodes if node not in without])
            summary = self._play(generator.clients(reads), without=without, by_node=True)
            return self._after_heal() if summary.fail else None
        reads = generator.time_limit(max(left_s(), FINAL_RETRY_S), generator.clients(reads))
        summary = self._play(reads, without=without, router=router)
        if not summary.fail and not summary.info:
            return None
        if not summary.ok:
            self._ask_nodes_without_client([n for n in spec._client_nodes if n not in without])
        return self._ask_silent_nodes(left_s)

    def _ask_nodes_without_client(self, nodes: Sequence[str]) -> None:
        """Read there, too, until one answers: it may be the leader, and no other serves."""
        spec = self._spec
        for first in range(spec.concurrency, len(nodes), spec.concurrency):
            reads = self._workload.final_generator(
                self._options, spec.concurrency, self._recorded().ops
            )
            others = {*spec._client_nodes} - {*nodes[first:]}
            if self._play(
                generator.time_limit(_OTHERS_S, generator.clients(reads)), without=others
            ).ok:
                return

    def _ask_silent_nodes(self, left_s: Callable[[], float]) -> AfterHeal:
        """Repeat the last read at each node that has answered none: it may only need longer."""
        after, nodes = self._after_heal(), self._spec._client_nodes
        is_read = self._workload.has_no_effect
        last = {node: one.invoke for node, one in after.silent().items() if is_read(one.invoke)}
        if not last or (seconds := left_s()) <= 0:
            return after
        if self._spec.follow_leader and self._spec.operations is not None and after.answering:
            seconds = min(seconds, _FOLLOWERS_S)
        asked = [last[node] for node in nodes if node in last]
        reads = generator.any_of(*map(_until_answered, range(len(asked)), asked))
        self._play(generator.time_limit(seconds, reads), without={*nodes} - {*last})
        return self._after_heal()

    def _after_heal(self) -> AfterHeal:
        after = AfterHeal(read_ledger(self._directory.ledger), self._workload.has_no_effect)
        history = self._recorded()
        for operation in paired(history.ops):
            after.see(operation, history.phases.of(operation.call))
        return after


def _until_answered(thread: int, failed: Op) -> Generator:
    """Return the same read for one worker, until it succeeds."""
    read = generator.repeat(generator.template(failed.f, failed.value, key=failed.key))
    return generator.on_threads([thread], generator.until_ok(generator.delay(FINAL_RETRY_S, read)))
