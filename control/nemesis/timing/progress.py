"""What the clients have achieved so far, for faults that wait for it; see `pace`."""

from collections import Counter
from collections.abc import Callable
from typing import Final

from labrys.checkers.op import Op, OpType
from labrys.checkers.promises.promise import NOT_YET
from labrys.checkers.run.errors import error_code, is_answer
from labrys.control.clients.write_watch import WriteWatch
from labrys.workloads.generator import NEVER

ASKED_MIN: Final = 6
"""With a limit on stalls: the requests in a second, and those to each node within the limit."""


class Progress:
    """Counts and times of the operations of one run."""

    def __init__(
        self,
        is_write: Callable[[Op], bool],
        started_ns: int,
        dead_after_s: float | None = None,
        *,
        has_one_node: bool = False,
        clients: int = 1,
        watch: WriteWatch | None = None,
    ) -> None:
        """`started_ns`: when the nodes were started. A cluster counts as dead if it answers no
        write for `dead_after_s` without a fault; None: it never does. A run with a limit on stalls
        has a `watch`."""
        self.dead_after_s = dead_after_s
        self._watch = watch
        self.rounds = 0
        """How many rounds of faults have begun."""
        self.has_one_node = has_one_node
        """Whether all clients ask the same node."""
        self.clients = clients
        self.in_flight = 0
        self.started_ns = started_ns
        self.oks = 0
        self.ended = 0
        self.asked: set[str | None] = set()
        """The nodes at which an operation has ended."""
        self.is_answered: dict[str, bool] = {}
        """By function that was tried: whether it ever got an answer."""
        self.writes: list[int] = []
        """When writes were acknowledged that began after the last `mark`."""
        self.writer: str | None = None
        """The node that acknowledged the last of them."""
        self.answers: Counter[str | None] = Counter()
        """By node: how many operations got an answer that began after the last `mark`."""
        self.serving: set[str | None] = set()
        """The nodes that have ever answered."""
        self.begun_ns = self.answered_ns = started_ns
        """When an operation last began, and when one last got an answer."""
        self.unanswered = 0
        """How many have begun since then."""
        self.failed_writes = 0
        """How many writes in a row got no answer, of those that began after the last `mark`."""
        self.failing_since_ns = started_ns
        """When the first of them ended."""
        self._is_write = is_write
        self._writing: set[int | str] = set()
        self._asking: set[int | str] = set()

    @property
    def suspicious_ns(self) -> int:
        """From when on the wait for a write is long enough to become a stall."""
        if self._watch is None or self._watch.waiting_ns == NEVER:
            return NEVER
        return self._watch.waiting_ns + round(self._watch.limit_ns / ASKED_MIN)

    def mark(self) -> None:
        """Count writes and answers anew."""
        self.writes = []
        self.failed_writes = 0
        self.answers.clear()
        self._asking.clear()
        self._writing.clear()

    def see(self, op: Op) -> None:
        """Take the next op of a client."""
        if op.type is OpType.INVOKE:
            self.begun_ns = op.time
            self.in_flight += 1
            self.unanswered += 1
            self.is_answered.setdefault(op.f, False)
            self._asking.add(op.process)
            if self._is_write(op):
                self._writing.add(op.process)
            return
        is_ok = op.type is OpType.OK
        self.oks += is_ok
        self.ended += 1
        self.in_flight -= 1
        self.asked.add(op.node)
        if is_answer(op) or error_code(op) == NOT_YET:
            self.is_answered[op.f], self.answered_ns, self.unanswered = True, op.time, 0
            self.serving.add(op.node)
            if op.process in self._asking:
                self.answers[op.node] += 1
        if is_ok and op.process in self._writing:
            self.writes.append(op.time)
            self.writer = op.node
        if op.process in self._writing:
            if not self.failed_writes:
                self.failing_since_ns = op.time
            self.failed_writes = 0 if is_answer(op) else self.failed_writes + 1
        self._writing.discard(op.process)
