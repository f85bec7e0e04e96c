"""The clients of moves. They have no rate, and send an operation only when they are told to.

The operations still come from the workload's generator, so every workload works. When a write is
wanted and the generator offers a read, it is told that the read has failed, and is asked again.
"""

from collections import Counter
from collections.abc import Callable
from functools import partial
from typing import Final, NamedTuple

from msgspec.structs import replace

from labrys.checkers.op import Op, OpType
from labrys.checkers.run.errors import is_answer
from labrys.checkers.run.stats import OK_MIN
from labrys.control.clients.interpreter import completed, past_deadline
from labrys.control.clients.worker import ByClient
from labrys.control.moves.latency import Latency
from labrys.control.moves.nodes import SECOND_NS, Nodes
from labrys.control.scenario.scenario import Scenario
from labrys.control.scenario.timing import workload_operations
from labrys.workloads import generator
from labrys.workloads.builtin.append import APPEND
from labrys.workloads.client import Client, UnavailableError
from labrys.workloads.generator import MARKS, Pending
from labrys.workloads.generator.context import CLIENTS_MASK, Context, mask_of

_HASTY_LATENCIES: Final = 50
"""The timeout of a hasty operation, in latencies. Otherwise clients retry for seconds."""
_USUAL_EVERY: Final = 3
"""The interval between the workers of a node that have the usual timeout. The others are hasty,
unless they are patient."""
_OFFERS_MAX: Final = 8
"""How many operations of the wrong sort are turned down before one is sent anyway."""


class Wiring(NamedTuple):
    """How the clients are connected to their run."""

    client: Callable[..., Client]
    """Returns a new client for a node, with the keyword `timeout_s`."""
    margin_s: float
    """How much later than `op_timeout` an operation is given up."""
    record: Callable[[Op], Op]
    context: Context


class _Connection(ByClient):
    """Keeps its client after a refusal, since most questions go to nodes that do not lead."""

    def _needs_new_client(self, error: Exception) -> bool:
        is_refusal = isinstance(error, UnavailableError) and self._client is not None
        return not is_refusal and super()._needs_new_client(error)


class _Flight(NamedTuple):
    op: Op
    move: int
    is_write: bool
    """Whether a write was wanted. A workload may have none."""
    is_alone: bool


class Load:
    """Sends single operations, and counts the outcomes of those that began in the current move."""

    def __init__(self, scenario: Scenario, nodes: Nodes, wiring: Wiring) -> None:
        """It wakes the player whenever an operation has ended."""
        self._spec, self._world, self._lives = scenario.spec, nodes.world, nodes.lives
        self._wiring = wiring
        self._nodes = scenario.client_nodes
        self._is_read = scenario.workload.has_no_effect
        self._generator = workload_operations(scenario)
        self._connections: dict[int, tuple[_Connection, int]] = {}
        """By worker: its connection, and the life of the node's process that it was made for."""
        self.has_results = scenario.spec.workload != APPEND.name
        """Whether writes have results, which a race or a retry can get wrong."""
        self._moved: dict[int, str] = {}
        self._patient = scenario.patient_workers
        workers = {*range(self._spec.concurrency)} - self._patient
        self._hasty = {each for each in workers if each // len(self._nodes) % _USUAL_EVERY}
        """The workers with a short timeout. If there are few, each changes it as needed."""
        self._flights: dict[int, _Flight] = {}
        self._outwaiting: set[int] = set()
        """The workers whose operations the moves no longer wait for, such as patient ones that
        have waited for longer than `op_timeout`."""
        self.latency = Latency(self._world.latency_min_ns)
        self._move = 0
        self.context = wiring.context
        self.is_exhausted = False
        """Whether the workload has no more operations."""
        self.is_slowed = False
        """Whether a fault may be slowing the writes down, so that their latency does not count."""
        self.writer: str | None = None
        """The node that acknowledged the last write."""
        self._oks = 0
        self._is_answered: dict[str, bool] = {}
        """For each function that was called: whether any call has been answered."""
        self.begin_move()

    def begin_move(self) -> None:
        """Count anew."""
        self._move += 1
        self.open: Counter[str] = Counter()
        """By node: the operations in flight."""
        self.server: str | None = None
        """The node that answered last, unless it has failed since."""
        self._answered = -1
        """The index of the last operation that it has answered."""
        self.reads = self.writes = self.refused_writes = 0
        """How many were answered. A write can be refused because of the data, as a cas can."""

    @property
    def answers(self) -> int:
        """How many operations of this move were answered."""
        return self.reads + self.writes + self.refused_writes

    @property
    def has_evidence(self) -> bool:
        """Whether enough operations of all moves have succeeded for a verdict; see `Stats`."""
        return self._oks >= OK_MIN and all(self._is_answered.values())

    @property
    def is_idle(self) -> bool:
        """Whether no operation of any move is in flight that the moves have to wait for."""
        return len(self._flights) == len(self._outwaiting)

    @property
    def has_ended(self) -> bool:
        """Whether even the patient clients have no operation in flight."""
        return not self._flights

    @property
    def has_few_workers(self) -> bool:
        """Whether some nodes have no worker of their own."""
        return self._spec.concurrency < len(self._nodes)

    def is_busy(self, node: str) -> bool:
        """Whether an operation of any move is in flight at a node."""
        flights = self._flights.items()
        return any(its.op.node == node for each, its in flights if each not in self._outwaiting)

    def forget_overtaken(self, node: str) -> None:
        """Stop waiting for the operations at a node that a later one has overtaken."""
        for worker, flight in self._flights.items():
            is_open = flight.move == self._move and worker not in self._outwaiting
            if is_open and flight.op.node == node and flight.op.index < self._answered:
                self._outwaiting.add(worker)
                self.open[node] -= 1

    def send(self, node: str, *, is_write: bool, is_hasty: bool = False) -> bool:
        """Begin an operation at a node; return False if no worker or no operation is available."""
        count = self._spec.concurrency
        own = range(self._nodes.index(node), count, len(self._nodes)) or range(count)
        free = [worker for worker in own if worker not in self._flights]
        if not free:
            return False
        free.sort(key=lambda each: (each in self._patient) == is_hasty)
        worker = next((each for each in free if (each in self._hasty) == is_hasty), free[0])
        self._move_to(worker, node)
        if self.has_few_workers and (worker in self._hasty) != is_hasty:
            self._hasty ^= {worker}
            self._disconnect(worker)
        op = self._offered(mask_of([worker]), is_write=is_write)
        if op is None and self.is_idle:  # the workload may be waiting for another worker
            op = self._offered(CLIENTS_MASK, is_write=None)
        if op is not None:
            self._begin(op, is_write=is_write)
        return op is not None

    def close(self) -> None:
        """Close all clients, and let the workers return to their usual nodes."""
        for worker in [*self._moved]:
            self._move_to(worker, self._nodes[worker % len(self._nodes)])
        connections = self._connections.items()
        self._world.all_of([(partial(self._close, its), each) for each, (its, _) in connections])

    def _node_of(self, worker: int) -> str:
        return self._moved.get(worker) or self._nodes[worker % len(self._nodes)]

    def _move_to(self, worker: int, node: str) -> None:
        """With fewer workers than nodes, one may have to move. It continues as a new process."""
        if node != self._node_of(worker):
            self._moved[worker] = node
            self.context = self.context.retired(int(self.context.process_of(mask_of([worker]))))
            self._disconnect(worker)

    def _disconnect(self, worker: int) -> None:
        if worker in self._connections:
            self._world.spawn(partial(self._close, self._connections.pop(worker)[0]), worker)

    def _close(self, connection: _Connection) -> None:
        with self._world.outside():
            connection.close()

    def _offered(self, workers: int, *, is_write: bool | None) -> Op | None:
        """Return the workload's next operation for one of these workers, of this sort if it can."""
        for left in reversed(range(_OFFERS_MAX)):
            context = self.context
            step = self._generator.op(
                replace(context, time=self._world.now_ns, free=context.free & workers)
            )
            if step is None:
                self.is_exhausted = True
                return None
            op, self._generator = step
            if type(op) is Pending:
                return None
            if op.f in MARKS:
                self._tell_begin(self._wiring.record(op))
            elif not left or is_write != self._is_read(op):
                return op
            else:
                self._tell_begin(op)
                self._tell_end(replace(op, type=OpType.FAIL, error="not-sent"))
        return None

    def _tell_begin(self, op: Op) -> None:
        self._generator, self.context = generator.begin(self._generator, self.context, op)

    def _tell_end(self, completion: Op) -> None:
        self._generator, self.context = generator.end(self._generator, self.context, completion)

    def _begin(self, op: Op, *, is_write: bool) -> None:
        worker = int(self.context.thread_of(op.process))
        node = self._node_of(worker)
        op = self._wiring.record(replace(op, node=node))
        self._tell_begin(op)
        flight = self._flights[worker] = _Flight(op, self._move, is_write, not self.open[node])
        self.open[node] += 1
        limit_s = self._timeout_s(worker) + self._wiring.margin_s
        self._world.call_at(op.time + round(limit_s * SECOND_NS), self._expire, worker, flight)
        if worker in self._patient:
            due_ns = op.time + round(self._spec.op_timeout * SECOND_NS)
            self._world.call_at(due_ns, self._go_on_without, worker, flight)
        self._world.spawn(partial(self._carry_out, worker, node, flight), worker)

    def _carry_out(self, worker: int, node: str, flight: _Flight) -> None:
        connection, life = self._connections.get(worker) or (self._connection(worker, node), 0)
        self._connections[worker] = connection, self._lives(node)
        if life != self._lives(node):  # the operation would only find that out
            self._close(connection)
        with self._world.outside():
            completion, _ = connection(flight.op)
        if self._flights.get(worker) is flight:
            self._end(worker, completion)
        else:
            self._close(connection)

    def _connection(self, worker: int, node: str) -> _Connection:
        def make() -> Client:
            timeout_s = self._timeout_s(worker)
            if worker in self._hasty and self.latency.is_measured:
                timeout_s = min(timeout_s, _HASTY_LATENCIES * self.latency.ns / SECOND_NS)
            return self._wiring.client(node, timeout_s=timeout_s)

        return _Connection(make, self._is_read, sleep=lambda seconds: None)

    def _timeout_s(self, worker: int) -> float:
        return (worker in self._patient and self._spec.patient_timeout) or self._spec.op_timeout

    def _go_on_without(self, worker: int, flight: _Flight) -> None:
        if self._flights.get(worker) is flight and worker not in self._outwaiting:
            self._outwaiting.add(worker)
            if flight.move == self._move:
                self._count(flight, replace(flight.op, type=OpType.INFO))
            self._world.wake()

    def _expire(self, worker: int, flight: _Flight) -> None:
        if self._flights.get(worker) is flight:
            connection, _ = self._connections.pop(worker)
            self._end(worker, past_deadline(flight.op, self._world.now_ns, connection))
            if self._world.is_real:  # A transaction would keep its locks until it ends.
                self._world.spawn(partial(self._close, connection), worker)

    def _end(self, worker: int, outcome: Op) -> None:
        flight = self._flights.pop(worker)
        completion = self._wiring.record(completed(flight.op, outcome, self._world.now_ns))
        self._tell_end(completion)
        f = completion.f
        self._is_answered[f] = self._is_answered.get(f, False) or is_answer(completion)
        self._oks += completion.type is OpType.OK
        if flight.move == self._move and worker not in self._outwaiting:
            self._count(flight, completion)
        self._outwaiting.discard(worker)
        self._world.wake()

    def _count(self, flight: _Flight, completion: Op) -> None:
        node = str(flight.op.node)
        self.open[node] -= 1
        if not is_answer(completion):
            self.server = None if self.server == node else self.server
            return
        self.server, self._answered = node, flight.op.index
        if not flight.is_write:
            self.reads += 1
        elif completion.type is not OpType.OK:
            self.refused_writes += 1
        else:
            self.writes += 1
            self.writer = node
            if flight.is_alone and not self.is_slowed:
                self.latency.add(completion.time - flight.op.time)
