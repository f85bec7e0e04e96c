"""The reads after recovery: every key once more, and every node until it answers.

If they succeed, the final writes follow. A client with marked methods first gets `late_checks`, and
the checks of `interrupted_creations`.
"""

from collections.abc import Callable, Collection, Sequence
from functools import partial
from typing import Any, Final, NamedTuple

import msgspec

from labrys.checkers._promises.promise import Kind, Promise
from labrys.checkers.history import FINAL, History, Operation
from labrys.checkers.live.long_history import LongHistory, paired
from labrys.checkers.op import Op, OpType
from labrys.checkers.run._facts.after_heal import AfterHeal
from labrys.checkers.run.assertions import is_failed_assert
from labrys.control.clients.interpreter import Interpreter, Summary
from labrys.control.clients.router import Router
from labrys.control.nemesis._routine.age import Age
from labrys.control.nemesis.ledger import read_ledger
from labrys.control.report._wording.progress import Routine
from labrys.control.run._deployment.final_writes import FinalWrites
from labrys.control.run._deployment.interrupted_creations import existing
from labrys.control.run._deployment.late_checks import LateChecks
from labrys.control.run._deployment.restarts import Restarts
from labrys.control.run._deployment.unrecorded import Aside, Call, Unrecorded
from labrys.control.spec._scenario.scenario import Scenario
from labrys.control.store.run_directory import RunDirectory
from labrys.workloads import generator
from labrys.workloads._eventual.converging import ConvergingReads
from labrys.workloads._final.writes import Writes
from labrys.workloads._promises.final_phase import TRIES_PER_WAIT
from labrys.workloads._promises.workload import PromiseWorkload
from labrys.workloads.generator import Generator, Pending, Source, Step
from labrys.workloads.generator.context import Context
from labrys.workloads.keyed_workload import FINAL_RETRY_S

_SHARE_OF_RUN: Final = 0.1
"""After a long run the reads may take this part of its time, because they read all its keys."""
_LAST_TRY_S: Final = 0.5
"""Reads that are repeated up to a time limit may end this much before it."""
_OTHERS_S: Final = 10.0
"""How long the reads may take at nodes that had no client."""
_FOLLOWERS_S: Final = 1.0
"""How long nodes are asked again that may be followers: a list of operations need not show that."""
_SIMULATED_WAIT_S: Final = 420.0
"""How long work in the background may take in the simulator. It outlasts a timeout of five minutes
and the polling that notices it."""
_REPEATABLE: Final = (("total-queue", "dequeue"), ("unique-ids", "generate"), ("echo", "echo"))
"""The final operations of built-in models that have no reads. Other writes are never repeated,
because a user's checker may allow them only once."""


class FinalReads:
    """Performs the final reads of a run, or of a test with the fixture."""

    def __init__(
        self,
        scenario: Scenario,
        directory: RunDirectory,
        interpreter: Interpreter,
        *,
        recorded: Callable[[], History | LongHistory],
        clock_ns: Callable[[], int],
        aside: Aside,
        restarts: Restarts,
        is_scripted: bool = False,
    ) -> None:
        """`recorded` returns the history so far. `restarts` apply only to marked methods."""
        self._scenario = scenario
        self._spec = scenario.spec
        self._workload = scenario.workload
        self._nodes = scenario.client_nodes
        self._directory = directory
        self._interpreter = interpreter
        self._play = interpreter.run
        self._recorded = recorded
        self._clock_ns = clock_ns
        self._is_scripted = is_scripted
        self._aside = aside
        self._restarts = restarts if isinstance(self._workload, PromiseWorkload) else None
        self._options = self._final_options()
        may_expire = scenario.system.keeps_data_s is None
        self._first_options = scenario.options if may_expire else self._options
        """If data may expire, the objects are read before the long wait for late work."""
        self._answered_ns = 0

    def read(
        self, within_s: float, without: Collection[str] = (), router: Router | None = None
    ) -> AfterHeal | None:
        """Read for up to `within_s`, or longer if the system or the length of the run needs it.

        If reads were still failing at that limit, returns what the clients learned. Otherwise the
        final writes follow, and it is returned if no node accepts them. With a new `router` each
        node is asked, but the clients of one that refuses soon move on.
        """
        needed_s = self._scenario.system.healthy_within_s, self._spec.time_limit * _SHARE_OF_RUN
        usual_s = max(within_s, *needed_s) + self._pause_max_s()
        self._answered_ns = began_ns = self._clock_ns()

        def left_s() -> float:
            return (self._answered_ns - self._clock_ns()) / 1e9 + usual_s

        after = self._read(left_s, without, router)
        if after is not None and left_s() <= _LAST_TRY_S:
            return after
        if isinstance(self._workload, PromiseWorkload):
            self._look_again(self._workload, began_ns, left_s, without, router)
        return self._write(within_s, without)

    def _final_options(self) -> Any:
        """Return the options of the workload. Simulated work may take longer, unless they say."""
        workload, options = self._workload, self._scenario.options
        if not (isinstance(workload, PromiseWorkload) and self._scenario.backend.is_simulated):
            return options
        if workload.states_patience or "eventually_within_s" in self._spec.workload_options:
            return options
        return msgspec.structs.replace(options, eventually_within_s=_SIMULATED_WAIT_S)

    def _pause_max_s(self) -> float:
        """Return for how long the reads may pause while they wait for a condition to hold."""
        promise = self._scenario.declared.promise
        if promise is None or not promise.of_kind(Kind.EVENTUALLY):
            return 0.0
        stated_s: float = self._scenario.options.eventually_within_s
        return max(stated_s, float(self._options.eventually_within_s) / TRIES_PER_WAIT)

    def _look_again(
        self,
        workload: PromiseWorkload,
        began_ns: int,
        left_s: Callable[[], float],
        without: Collection[str],
        router: Router | None,
    ) -> None:
        """Look for broken promises that the final phase of marked methods cannot have seen."""
        promise, options = workload.promise, self._options

        def play(interpreter: Interpreter, source: Source) -> None:
            self._answered_ns = self._clock_ns()
            interpreter.run(self._limited(source, left_s), without=without, _router=router)

        def go_on(source: Source) -> _Seen:
            self._answered_ns = self._clock_ns()
            self._play_with_restarts(source, left_s, without, router)
            return _Seen.of(workload, self._recorded())

        unrecorded = Unrecorded(promise, self._aside, play)
        checks = LateChecks(self._scenario, workload, self._aside, unrecorded)
        seen = _Seen.of(workload, self._recorded())
        is_late = self._first_options is not options and seen.waits_only_for_conditions(promise)
        if is_late:
            conditions = [one.invoke for one in seen.open_reads]
            rest_s = options.eventually_within_s - self._first_options.eventually_within_s
            rest = msgspec.structs.replace(options, eventually_within_s=rest_s)
            seen = go_on(workload.late_work(rest, self._recorded().ops, conditions))
            if not (seen.is_broken or seen.open_reads):
                unchanged = partial(checks.unchanged_keys, seen.final)
                seen = go_on(workload.late_writes(options, self._recorded().ops, unchanged))
        if seen.is_broken or seen.open_reads:
            return
        if is_late or self._lets_time_pass():
            now_s, wait_s = (
                self._clock_ns() / 1e9,
                max(_SIMULATED_WAIT_S, options.eventually_within_s),
            )
            if changed := checks.changed_reads(seen.final, began_ns / 1e9 + wait_s - now_s, now_s):
                play(self._interpreter, changed)
        if found := existing(workload, options, seen.interrupted, unrecorded, self._aside.say):
            play(self._interpreter, workload.checks_after(options, found))

    def _lets_time_pass(self) -> bool:
        """Whether a later change could be a bug. The fault `age` has let hours pass already."""
        scenario = self._scenario
        has_faults = self._is_scripted or self._spec.fault_kinds
        may_be_bug = has_faults or scenario.system.keeps_data_s is not None
        is_aged = Age.kind in self._spec.fault_kinds
        return bool(scenario.backend.is_simulated and may_be_bug and not is_aged)

    def _limited(self, reads: Source, left_s: Callable[[], float]) -> Generator:
        """Return these reads, which end once there is no time left."""
        least_ns = self._clock_ns() + FINAL_RETRY_S * 1e9

        def limit_ns() -> int:
            return round(max(self._clock_ns() + left_s() * 1e9, least_ns))

        return _Until(generator.clients(reads), limit_ns, self._see)

    def _play_with_restarts(
        self,
        reads: Source,
        left_s: Callable[[], float],
        without: Collection[str],
        router: Router | None,
    ) -> list[Summary]:
        """Play these reads, with a pause whenever a node needs a restart."""
        restarts, played = self._restarts, []
        while True:
            limited = self._limited(reads, left_s)
            watched = limited if restarts is None else _Unless(limited, restarts.is_due)
            played.append(self._play(watched, without=without, _router=router))
            if restarts is None or played[-1].is_stopped or not (nodes := restarts.perform()):
                return played
            self._aside.say(Routine(f"restarted {', '.join(nodes)}, which had exited"))
            # The reads of marked methods keep their state, so they continue where they stopped.
            self._answered_ns = self._clock_ns()

    def _see(self, op: Op) -> None:
        promise = self._scenario.declared.promise
        if promise is not None and op.type is not OpType.INVOKE and promise.is_answer(op):
            self._answered_ns = op.time

    def _write(self, within_s: float, without: Collection[str]) -> AfterHeal | None:
        """Perform the final writes, unless a key or a node could not be read.

        If the cluster has become read-only as a whole, returns what the clients learned.
        """
        history = self._recorded()
        after = self._after_heal(history)
        if after.unread() or after.silent():
            return None
        writes = Writes(self._workload, self._scenario.options, history.ops)
        final = FinalWrites(
            self._scenario,
            self._interpreter,
            after,
            recorded=self._recorded,
            clock_ns=self._clock_ns,
            within_s=max(within_s, self._scenario.system.healthy_within_s),
            without=without,
        )
        return None if final.perform(writes) else after

    def _read(
        self, left_s: Callable[[], float], without: Collection[str], router: Router | None
    ) -> AfterHeal | None:
        reads = self._reads()
        if isinstance(reads, ConvergingReads):  # they ask every node, up to a limit of their own
            reads = reads.at([node for node in self._nodes if node not in without])
            summary = self._play(generator.clients(reads), without=without, by_node=True)
            return self._after_heal() if summary.fail else None
        played = self._play_with_restarts(reads, left_s, without, router)
        if not any(summary.fail or summary.info for summary in played):
            return None
        if not any(summary.ok for summary in played):
            self._ask_nodes_without_client([n for n in self._nodes if n not in without])
        return self._ask_silent_nodes(left_s)

    def _reads(self) -> Source:
        readers, recorded = self._scenario.final_readers, self._recorded().ops
        return self._workload.final_generator(self._first_options, readers, recorded)

    def _ask_nodes_without_client(self, nodes: Sequence[str]) -> None:
        """Read there, too, until one answers: it may be the leader, and no other serves."""
        spec = self._spec
        for first in range(spec.concurrency, len(nodes), spec.concurrency):
            reads = self._reads()
            others = {*self._nodes} - {*nodes[first:]}
            if self._play(
                generator.time_limit(_OTHERS_S, generator.clients(reads)), without=others
            ).ok:
                return

    def _ask_silent_nodes(self, left_s: Callable[[], float]) -> AfterHeal:
        """Repeat the last read at each node that has answered none: it may only need longer."""
        after, nodes = self._after_heal(), self._nodes
        silent = after.silent().items()
        last = {node: one.invoke for node, one in silent if self._can_repeat(one.invoke)}
        if not last or (seconds := left_s()) <= 0:
            return after
        if self._spec.follow_leader and self._spec._is_listed and after.answering:
            seconds = min(seconds, _FOLLOWERS_S)
        asked = [last[node] for node in nodes if node in last]
        reads = generator.any_of(*map(_until_answered, range(len(asked)), asked))
        self._play(generator.time_limit(seconds, reads), without={*nodes} - {*last})
        return self._after_heal()

    def _can_repeat(self, op: Op) -> bool:
        """Whether a final operation may be sent again."""
        return self._workload.has_no_effect(op) or (self._workload.model, op.f) in _REPEATABLE

    def _after_heal(self, history: History | LongHistory | None = None) -> AfterHeal:
        after = AfterHeal(
            read_ledger(self._directory.ledger),
            self._workload.has_no_effect,
            self._scenario.declared,
            is_scripted=self._is_scripted,
        )
        history = self._recorded() if history is None else history
        for operation in paired(history.ops):
            after.see(operation, history.phases.of(operation.call))
        return after


class _Seen(NamedTuple):
    """What the calls of marked methods have shown so far."""

    final: list[Operation]
    interrupted: list[Operation]
    open_reads: list[Operation]
    """The last tries of final reads that got no answer, or are conditions that do not hold."""
    is_broken: bool
    """Whether an assertion has failed."""

    @classmethod
    def of(cls, workload: PromiseWorkload, history: History | LongHistory) -> "_Seen":
        final, interrupted, is_broken = [], [], False
        for one in paired(history.ops):
            is_broken |= one.completion is not None and is_failed_assert(one.completion)
            final += [one] if history.phases.of(one.call) == FINAL else []
            interrupted += [one] if one.is_info else []
        last = {Call.of(one.invoke): one for one in final if workload.has_no_effect(one.invoke)}
        open_reads = [one for one in last.values() if _is_open(workload.promise, one)]
        return cls(final, interrupted, open_reads, is_broken)

    def waits_only_for_conditions(self, promise: Promise) -> bool:
        kinds = {promise.methods[one.f].kind for one in self.open_reads}
        return kinds == {Kind.EVENTUALLY} and not self.is_broken


class _Until(Generator, frozen=True):
    """The ops of `child`, until a deadline that `see` may move."""

    child: Generator
    deadline_ns: Callable[[], int]
    see: Callable[[Op], None]

    def op(self, ctx: Context) -> Step | None:
        deadline_ns = self.deadline_ns()
        if ctx.time >= deadline_ns or (step := self.child.op(ctx)) is None:
            return None
        op, child = step
        if type(op) is Pending and op.until > deadline_ns:
            op = Pending(deadline_ns)
        return op, _Until(child, self.deadline_ns, self.see)

    def update(self, ctx: Context, event: Op) -> Generator:
        self.see(event)
        return _Until(self.child.update(ctx, event), self.deadline_ns, self.see)


class _Unless(Generator, frozen=True):
    """The ops of `child`, until `is_over` returns true."""

    child: Generator
    is_over: Callable[[], bool]

    def op(self, ctx: Context) -> Step | None:
        if self.is_over() or (step := self.child.op(ctx)) is None:
            return None
        return step[0], _Unless(step[1], self.is_over)

    def update(self, ctx: Context, event: Op) -> Generator:
        return _Unless(self.child.update(ctx, event), self.is_over)


def _is_open(promise: Promise, read: Operation) -> bool:
    """Whether a read got no answer, or is a condition that does not hold."""
    is_condition = promise.methods[read.f].kind is Kind.EVENTUALLY
    return not (read.is_ok if is_condition else promise.is_answer(read.completion))


def _until_answered(thread: int, failed: Op) -> Generator:
    """Return the same read for one worker, until it succeeds."""
    read = generator.repeat(generator.template(failed.f, failed.value, key=failed.key))
    return generator.on_threads([thread], generator.until_ok(generator.delay(FINAL_RETRY_S, read)))
