"""What the clients do between two skips of time."""

from labrys.checkers.op import Op, OpType
from labrys.workloads.promises.steering import Steering


class Traffic:
    """Counts operations. An object is fresh if it was first used after the last long skip."""

    def __init__(self) -> None:
        self.steering = Steering()
        self.in_flight = 0
        self.ended = 0
        """The number of operations that have ended since the counts were reset."""
        self.fresh_writes = 0
        self.fresh_reads = 0
        """The number of reads of fresh objects that were written before the counts were reset."""
        self._known: set[str | None] = set()
        self._fresh: set[str | None] = set()
        self._written: set[str | None] = set()
        self._awaited: set[str | None] = set()

    def see(self, op: Op, *, is_write: bool) -> None:
        """Learn that an operation has begun or ended."""
        if op.type is OpType.INVOKE:
            self.in_flight += 1
            if op.key not in self._known:
                self._known.add(op.key)
                self._fresh.add(op.key)
            return
        self.in_flight -= 1
        self.ended += 1
        if not is_write:
            self.fresh_reads += op.key in self._awaited
        elif op.type is OpType.OK and op.key in self._fresh:
            self.fresh_writes += 1
            self._written.add(op.key)

    def forget_fresh(self) -> None:
        """Regard all objects so far as old."""
        self.steering.renew()
        self._fresh, self._written = set(), set()

    def ask_for_reads(self) -> None:
        """Count the reads of the fresh objects from now on."""
        self.fresh_reads = 0
        self.steering.check()

    def reset_counts(self) -> None:
        """Begin to count again."""
        self.ended = self.fresh_writes = self.fresh_reads = 0
        self._awaited = {*self._written}
