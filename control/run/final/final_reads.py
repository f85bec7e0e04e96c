"""The reads after recovery: every key once more, and every node until it answers.

If they succeed, the final writes follow. A client with marked methods first gets `marked_checks`.
"""

from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from functools import partial
from typing import Final

from labrys.checkers.history import FINAL
from labrys.checkers.long.long_history import LongHistory
from labrys.checkers.op import Op
from labrys.checkers.run.facts.after_heal import AfterHeal
from labrys.control.clients.interpreter import Interpreter
from labrys.control.clients.router import Router
from labrys.control.judging.rules.remarks import Awaited
from labrys.control.run.final.final_calls import FinalCalls
from labrys.control.run.final.final_writes import FinalWrites
from labrys.control.run.final.marked_checks import MarkedChecks
from labrys.control.run.final.recap import Recap
from labrys.control.run.final.unrecorded import Aside, again
from labrys.control.scenario.scenario import Scenario
from labrys.workloads import generator
from labrys.workloads.builtin import queue
from labrys.workloads.eventual.converging import ConvergingReads
from labrys.workloads.final_reads import begins_at_checkpoint, needs_only_keys
from labrys.workloads.final_writes import Writes
from labrys.workloads.generator import Generator, Source
from labrys.workloads.keyed_workload import FINAL_RETRY_S
from labrys.workloads.promises.final_phase import FinalPhase
from labrys.workloads.promises.planner import Planning
from labrys.workloads.promises.workload import PromiseWorkload
from labrys.workloads.registry import WORKLOADS

_LAST_TRY_S: Final = 0.5
"""Reads that are repeated up to a time limit may end this much before it."""
_OTHERS_S: Final = 10.0
"""How long the reads may take at nodes that had no client."""
_FOLLOWERS_S: Final = 1.0
"""How long nodes are asked again that may be followers: a list of operations need not show that."""
_PROBES_MAX: Final = 3
"""During a long wait, this many of the keys that could not be read are tried."""
_REPEATABLE: Final = (("total-queue", "dequeue"), ("unique-ids", "generate"), ("echo", "echo"))
"""The final operations of built-in models that have no reads. Other writes are never repeated,
because a user's checker may allow them only once."""


class FinalReads:
    """Performs the final reads of a run, or of a test with the fixture."""

    def __init__(
        self,
        scenario: Scenario,
        interpreter: Interpreter,
        *,
        recorded: Callable[[], LongHistory],
        clock_ns: Callable[[], int],
        aside: Aside,
        recap: Callable[[], Recap],
        is_scripted: bool = False,
    ) -> None:
        """`recorded` returns the history so far, and `recap` what is usually needed of it."""
        self._recap = recap
        self._scenario = scenario
        self._spec = scenario.spec
        self._workload = scenario.workload
        self._nodes = scenario.client_nodes
        self._interpreter = interpreter
        self._play = interpreter.run
        self._recorded = recorded
        self._clock_ns = clock_ns
        self._is_scripted = is_scripted
        self._aside = aside

    def read(
        self, within_s: float, without: Collection[str] = (), router: Router | None = None
    ) -> AfterHeal | None:
        """Read for up to `within_s`, or longer if the system or the length of the run needs it.

        If reads were still failing at that limit, returns what the clients learned. Otherwise the
        final writes follow, and it is returned if no node accepts them. With a new `router` each
        node is asked, but the clients of one that refuses soon move on.
        """
        scenario, workload, aside = self._scenario, self._workload, self._aside
        calls = FinalCalls(
            scenario, self._interpreter, aside, self._clock_ns, within_s, without, router
        )
        reads, nodes = self._reads(), [node for node in self._nodes if node not in without]
        marked, is_finished, after = None, True, None
        if isinstance(workload, PromiseWorkload):
            marked = MarkedChecks(scenario, workload, calls, aside, self._recorded)
        if isinstance(reads, ConvergingReads):  # they ask every node, up to a limit of their own
            summary = self._play(generator.clients(reads.at(nodes)), without=without, by_node=True)
        else:
            summary = calls.play(reads)
        has_failures = summary.fail or summary.info
        if has_failures and self._after_heal().silent() and aside.restart_after_disk_errors():
            return self.read(within_s, without, router)
        if isinstance(reads, ConvergingReads):
            after = self._after_heal() if summary.fail else None
        elif has_failures:
            is_leader_elsewhere = not summary.ok and self._is_served_without_client(nodes)
            if marked and isinstance(reads, Planning) and not is_leader_elsewhere:
                assert isinstance(reads.planner, FinalPhase), "that is the workload's planner"
                is_finished = marked.finish(reads.planner)
            after = self._outlast_failures(calls, self._ask_silent_nodes(calls))
        if after is not None and (self._has_given_up() or calls.left_s() <= _LAST_TRY_S):
            return after
        if marked is not None and is_finished:
            marked.look_again(has_faults=bool(self._is_scripted or self._spec.fault_kinds))
        return self._write(within_s, without)

    def _has_given_up(self) -> bool:
        return Awaited.RECOVERY in self._aside.patience.failed

    def _outlast_failures(self, calls: FinalCalls, after: AfterHeal) -> AfterHeal:
        """Give silent nodes and unread keys more time, and read again whenever one has answered."""
        patience = self._aside.patience
        # No real minutes are spent on a client that fails by itself.
        while patience.has_patience(Awaited.RECOVERY) and (
            patience.can_skip or not after.mistake()
        ):
            probes = self._probes(after)
            attempt, glance = partial(_attempt, calls, probes), partial(_glance, calls, probes)
            if not (probes and patience.outlast(Awaited.RECOVERY, attempt, glance)):
                return self._after_heal()
            lacks = after.unread(), after.silent().keys()
            if after.unread() and not isinstance(self._workload, PromiseWorkload):
                calls.play(self._reads(after.unread()))
            after = self._ask_silent_nodes(calls)
            if lacks == (after.unread(), after.silent().keys()):
                return after
        return self._ask_for_unread_keys(calls, after)

    def _ask_for_unread_keys(self, calls: FinalCalls, after: AfterHeal) -> AfterHeal:
        """Use the rest of the time limit for the keys whose first reads have failed."""
        if isinstance(self._workload, PromiseWorkload) or self._has_given_up() or after.mistake():
            return after
        while not after.silent() and calls.left_s() > 0 and (probes := self._probes(after)):
            node, (op, *_) = next(iter(probes.items()))
            reads = generator.time_limit(calls.left_s(), _until_answered(0, op))
            is_read = self._play(reads, without={*self._nodes} - {node}).ok
            if is_read and (unread := self._after_heal().unread()):
                calls.play(self._reads(unread))
            after = self._after_heal()
            if not is_read:
                break
        return after

    def _probes(self, after: AfterHeal) -> dict[str, list[Op]]:
        """Return, by node, a few final reads that have failed and that the run needs."""
        silent = {} if self._may_be_followers(after) else after.silent()
        failed = [one.invoke for one in silent.values()]
        if not failed and (unread := {*after.unread()}):
            last = {one.key: one for one in self._recorded().of_phase(FINAL) if one.key in unread}
            failed = [one.invoke for one in last.values() if not one.is_ok][:_PROBES_MAX]
        probes: dict[str, list[Op]] = {}
        for op in filter(self._can_repeat, failed):
            probes.setdefault(str(op.node), []).append(again(op))
        return probes

    def _may_be_followers(self, after: AfterHeal) -> bool:
        """Whether silent nodes may be followers: a list of operations need not show that."""
        return bool(self._spec.follow_leader and self._spec.is_listed and after.answering)

    def _write(self, within_s: float, without: Collection[str]) -> AfterHeal | None:
        """Perform the final writes, unless a key or a node could not be read.

        If the cluster has become read-only as a whole, returns what the clients learned.
        """
        recap = self._recap()
        after, past = recap.after_heal(), recap.past()
        if after.unread() or after.silent():
            return None
        writes = Writes(self._workload, self._scenario.options, past)
        final = FinalWrites(
            self._scenario,
            self._interpreter,
            after,
            recorded=self._recorded,
            clock_ns=self._clock_ns,
            within_s=max(within_s, self._scenario.system.healthy_within_s),
            without=without,
            aside=self._aside,
        )
        return None if final.perform(writes) else after

    def _reads(self, keys: Collection[str | None] = ()) -> Source:
        """Return the final reads. Reading all keys again could use up a rate limit every time."""
        readers = self._scenario.final_readers
        recorded: Iterable[Op]
        if needs_only_keys(self._workload, self._scenario.options):
            recorded = (generator.template("read", key=key) for key in self._recap().used_keys())
        elif begins_at_checkpoint(self._workload):
            recorded = self._recorded().since(self._recap().last_checkpoint())
        else:
            recorded = self._recorded().ops
        wanted = {*keys}
        if wanted and None not in wanted and WORKLOADS.get(self._spec.workload) is self._workload:
            recorded = [op for op in recorded if op.key in wanted]
        if self._workload is WORKLOADS[queue.QUEUE.name]:  # A user's client may not know `drain`.
            return queue.drain(self._scenario.options, readers, recorded, at_once=True)
        return self._workload.final_generator(self._scenario.options, readers, recorded)

    def _is_served_without_client(self, nodes: Sequence[str]) -> bool:
        """Read at the other nodes, until one answers: it may be the leader, and no other serves."""
        spec = self._spec
        for first in range(spec.concurrency, len(nodes), spec.concurrency):
            reads = generator.time_limit(_OTHERS_S, generator.clients(self._reads()))
            if self._play(reads, without={*self._nodes} - {*nodes[first:]}).ok:
                return True
        return False

    def _ask_silent_nodes(self, calls: FinalCalls) -> AfterHeal:
        """Repeat the last read at each node that has answered none: it may only need longer."""
        after, nodes = self._after_heal(), self._nodes
        silent = after.silent().items()
        last = {node: one.invoke for node, one in silent if self._can_repeat(one.invoke)}
        if not last or self._has_given_up() or (seconds := calls.left_s()) <= 0:
            return after
        if self._may_be_followers(after):
            seconds = min(seconds, _FOLLOWERS_S)
        asked = [last[node] for node in nodes if node in last]
        reads = generator.any_of(*map(_until_answered, range(len(asked)), asked))
        self._play(generator.time_limit(seconds, reads), without={*nodes} - {*last})
        return self._after_heal()

    def _can_repeat(self, op: Op) -> bool:
        """Whether a final operation may be sent again."""
        return self._workload.has_no_effect(op) or (self._workload.model, op.f) in _REPEATABLE

    def _after_heal(self) -> AfterHeal:
        return self._recap().after_heal()


def _attempt(calls: FinalCalls, probes: Mapping[str, list[Op]], is_last: bool) -> bool:
    return sum(calls.play(ops, [node]).ok for node, ops in probes.items()) > 0


def _glance(calls: FinalCalls, probes: Mapping[str, list[Op]]) -> bool:
    tries = (one for node, ops in probes.items() for one in calls.play_unrecorded(ops, [node]))
    return any(one.is_ok for one in tries)


def _until_answered(thread: int, failed: Op) -> Generator:
    """Return the same read for one worker, until it succeeds."""
    read = generator.repeat(again(failed))
    return generator.on_threads([thread], generator.until_ok(generator.delay(FINAL_RETRY_S, read)))
