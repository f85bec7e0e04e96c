"""The writes after the final reads. They show whether a cluster that answers reads still works.

1. One key is written through every node. A node whose last cas got no answer is sent another.
2. The old keys are read again. An acknowledged write that appears now was late, and not lost.
3. The old keys are written.
4. The keys are read once more.

The final reads come first, so that a write cannot hide a loss. A write that fails is repeated, with
a new value, until the time limit of its step, and usually for longer; see `patience`.
"""

from collections.abc import Callable, Collection, Iterable, Sequence
from functools import partial
from itertools import count, cycle
from typing import Final

from msgspec.structs import replace

from labrys.checkers.history import PHASE, Operation
from labrys.checkers.long.long_history import LongHistory
from labrys.checkers.op import Op, OpType
from labrys.checkers.run.errors import CLIENT_STARTS, error_code
from labrys.checkers.run.facts.after_heal import AfterHeal
from labrys.checkers.support.final_phases import FINAL_WRITES, REREADS
from labrys.control.clients.interpreter import Interpreter
from labrys.control.clients.router import Router
from labrys.control.judging.rules.remarks import Awaited
from labrys.control.run.final.unrecorded import Aside
from labrys.control.scenario.scenario import Scenario
from labrys.control.spec.spec import stream
from labrys.workloads import generator
from labrys.workloads.final_writes import Writes
from labrys.workloads.generator import Generator, Pending, Source, Step
from labrys.workloads.generator.context import Context
from labrys.workloads.generator.core import DONE, PENDING, assign

_FIRST_PAUSE_S: Final = 0.05
_PAUSE_MAX_S: Final = 2.0
_ROUNDS_MIN: Final = 3
"""A write is tried at least this often, even if each try takes up the whole time limit."""
_PROBES: Final = 32
"""After a round in which no write has succeeded, the keys take turns in groups of this size."""
_ATTEMPT_S: Final = 2.0
"""How long reads are repeated after each pause of a long wait."""
_KEYS_PER_READER: Final = 16
"""Step 2 needs no read at every node, so it uses few workers."""


class FinalWrites:
    """Performs the final writes of a run, or of a test with the fixture."""

    def __init__(
        self,
        scenario: Scenario,
        interpreter: Interpreter,
        after: AfterHeal,
        *,
        recorded: Callable[[], LongHistory],
        clock_ns: Callable[[], int],
        within_s: float,
        without: Collection[str],
        aside: Aside,
    ) -> None:
        """`after` has seen the history so far, and is also given the operations from now on."""
        self._scenario = scenario
        self._interpreter = interpreter
        self._after = after
        self._recorded = recorded
        self._clock_ns = clock_ns
        self._within_s = within_s
        self._without = without
        self._aside = aside
        self._nodes = [node for node in scenario.client_nodes if node not in without]
        self._router = _Directing(self._nodes, scenario)
        self._is_stopped = False

    def perform(self, writes: Writes) -> bool:
        """Do the four steps. Returns False if the cluster has refused all writes to a new key."""
        if not writes.first_keys:
            return True
        first, after, in_turn = [*writes.first_keys], self._after, cycle(self._nodes)

        def through_nodes(round_: int) -> Source:
            nodes = [*after.read_only_nodes()] if round_ else self._nodes
            if round_ and not after.writable and writes.new_key not in (None, *first):
                first.append(writes.new_key)  # perhaps only the old key refuses writes
                nodes = self._nodes
            ops = [_write_at(node, partial(writes.write, first[-1])) for node in nodes]
            owing = [node for node in after.owing_cas if node in after.writable]
            ops += filter(None, (_write_at(node, partial(writes.cas, first[-1])) for node in owing))
            return generator.on_threads([0], ops) if ops else None  # one after the other

        def to_old_keys(round_: int) -> Source:
            if not round_:
                ops = [writes.write(key) for key in old]
                return generator.time_limit(self._within_s, ops)
            # The keys stay with a node that accepts writes. The leader may have changed, so after a
            # round in vain they try all nodes in turn. The store may be overloaded, so one worker
            # does it.
            writers = [one.invoke.node for one in self._router.ended if one.is_ok]
            node = writers[-1] if writers else next(in_turn)
            keys = [*after.read_only_keys()]
            if len(keys) > _PROBES and not writers:
                keys = (keys * 2)[round_ * _PROBES % len(keys) :][:_PROBES]
            again = [_write_at(node, partial(writes.write, key)) for key in keys]
            by_one = generator.on_threads([0], again)
            return generator.time_limit(self._within_s, by_one) if again else None

        self._write(through_nodes)
        if self._is_stopped or not after.writable:
            return self._is_stopped or writes.new_key is None or not after.read_only_nodes()
        old = [key for key in writes.old_keys if key not in after.rewritten]
        keys = writes.reread_keys
        if old:
            self._read(writes, keys, 1 + len(keys) // _KEYS_PER_READER)
            self._write(to_old_keys)
        keys = [*dict.fromkeys([*keys[:1], *first, *keys])]  # every worker reads the first few
        self._read(writes, keys, max(len(self._nodes), len(keys) // _KEYS_PER_READER))
        return True

    def _write(self, ops_of: Callable[[int], Source]) -> None:
        """Play one round of writes after another, until there are none or the time is over."""
        until_ns = self._clock_ns() + self._within_s * 1e9
        pause_s = _FIRST_PAUSE_S
        rounds = count()
        for round_ in rounds:
            if self._is_stopped or (ops := ops_of(round_)) is None:
                return
            if round_ >= _ROUNDS_MIN and self._clock_ns() >= until_ns:
                is_restarted = self._aside.restart_after_disk_errors()
                if not (is_restarted or self._outlast(lambda: ops_of(next(rounds)))):
                    return
                until_ns = self._clock_ns() + self._within_s * 1e9
                continue
            before = generator.sleep(pause_s) if round_ else generator.mark(PHASE, FINAL_WRITES)
            self._play_writes([before, generator.clients(ops)])
            pause_s = min(2 * pause_s, _PAUSE_MAX_S)

    def _outlast(self, next_round: Callable[[], Source]) -> bool:
        """Let time pass until a write that has failed so far succeeds."""

        def attempt(is_last: bool) -> bool:
            return self._play_writes(generator.clients(next_round()))

        def glance() -> bool:
            unrecorded = self._aside.interpreter(lambda op: op)
            ops = generator.clients(next_round())
            return unrecorded.run(ops, without=self._without, router=self._router).ok > 0

        # If any node accepts writes, reads will follow, which must not see an unrecorded write.
        patience, may_glance = self._aside.patience, not self._after.writable
        return patience.outlast(Awaited.RECOVERY, attempt, glance if may_glance else None)

    def _play_writes(self, source: Source) -> bool:
        """Return whether any of these writes succeeded."""
        operations = self._play(source)
        for operation in operations:
            self._after.see(operation, FINAL_WRITES)
        return any(one.is_ok for one in operations)

    def _read(self, writes: Writes, keys: Sequence[str | None], workers: int) -> None:
        scenario = self._scenario
        concurrency = scenario.spec.concurrency
        if writes.is_built_in:
            reads = writes.reads(keys, min(workers, concurrency))
        else:  # its generator may need the whole history, and all workers
            recorded = self._recorded().ops
            reads = scenario.workload.final_generator(scenario.options, concurrency, recorded)
        limited = generator.time_limit(self._within_s, generator.clients(reads))
        ended = self._play([generator.mark(PHASE, REREADS), limited])
        if writes.is_built_in and not all(one.is_ok for one in ended):
            self._outlast_reads(writes, keys, ended)

    def _outlast_reads(
        self, writes: Writes, keys: Sequence[str | None], ended: Sequence[Operation]
    ) -> None:
        """Let time pass until the keys can be read that have failed so far, as at a rate limit."""
        unread, patience = dict.fromkeys(keys), self._aside.patience

        def take(operations: Iterable[Operation]) -> bool:
            before = len(unread)
            for one in operations:
                if one.is_ok:
                    unread.pop(one.key, None)
            return len(unread) < before

        def attempt(is_last: bool) -> bool:
            reads = generator.clients(writes.reads([*unread], len(self._nodes)))
            return take(self._play(generator.time_limit(_ATTEMPT_S, reads)))

        take(ended)
        while unread and None not in unread and not self._is_stopped:
            if not patience.outlast(Awaited.RECOVERY, attempt):
                return

    def _play(self, source: Source) -> list[Operation]:
        self._router.ended = []
        summary = self._interpreter.run(source, without=self._without, router=self._router)
        self._is_stopped = summary.is_stopped
        return self._router.ended


class _Write(Generator, frozen=True):
    """One write, which is repeated with a new value while the client's program is starting.

    The next round would not help, because each round starts its clients anew.
    """

    write: Op
    draw: Callable[[], Op | None]
    is_open: bool = False

    def op(self, ctx: Context) -> Step | None:
        if self.is_open or type(op := assign(ctx, self.write)) is Pending:
            return PENDING, self
        return op, replace(self, is_open=True)

    def update(self, ctx: Context, event: Op) -> Generator:
        if not self.is_open or not event.is_client or event.type is OpType.INVOKE:
            return self
        if event.type is OpType.FAIL and error_code(event) == CLIENT_STARTS:
            return _write_at(self.write.node, self.draw) or DONE
        return DONE


def _write_at(node: str | None, draw: Callable[[], Op | None]) -> _Write | None:
    """Return a write to this node, if `draw` makes one."""
    write = draw()
    return None if write is None else _Write(replace(write, node=node), draw)


class _Directing(Router):
    """Sends an operation to the node that it names, and others to a node that serves."""

    def __init__(self, nodes: Sequence[str], scenario: Scenario) -> None:
        super().__init__(nodes, scenario.workload, stream(scenario.spec.seed or 0, FINAL_WRITES))
        self.ended: list[Operation] = []

    def node_for(self, op: Op, worker: int) -> str:
        return op.node or super().node_for(op, worker)

    def see(self, invocation: Op, completion: Op, worker: int) -> None:
        super().see(invocation, completion, worker)
        self.ended.append(Operation(invocation, completion))
