"""The log writer of a simulated node: it does the work of the real thread, without a thread."""

from collections.abc import Callable
from typing import TYPE_CHECKING, Final

from labrys.control.sim.disk_fault import Crash
from labrys.control.sim.raftkv.invariants.violation import Violation
from labrys.control.sim.simulator import SECOND_NS
from labrys.node.errors import DiskFull, NodeError
from labrys.node.runtime import Chore, Job
from labrys.node.storage.durable_log import LOG_PREFIX, Received, Storage
from labrys.node.storage.writer import RETRY_S

if TYPE_CHECKING:
    from labrys.control.sim.raftkv.process import Process

SYNC_NS: Final = (200_000, 1_500_000)
"""How long a write with its flush takes; sometimes it takes `SLOW_SYNC` times as long."""
SLOW_SYNC: Final = (0.01, 30)
"""How often a write is slow, and by which factor."""


class Writer:
    """Implements `LogWriter` of `labrys.node.runtime`."""

    def __init__(
        self,
        process: "Process",
        storage: Storage,
        on_done: Callable[[list[Job], list[Received]], None],
        on_failure: Callable[[Exception], None],
        on_full: Callable[[DiskFull | None], None],
    ) -> None:
        self._process = process
        self._world = process.machine.world
        self._storage = storage
        self._on_done = on_done
        self._on_failure = on_failure
        self._on_full = on_full
        self._rng = process.rng
        self.waiting: list[Job | Chore] = []
        self.under_way: list[Job | Chore] = []
        self._is_full = False
        self.is_at_disk = False
        """Whether the current job has reached the disk, and may be waiting there."""
        self._has_failed = False
        """After a failure nothing more is written: the thread of the real writer ends."""

    def submit(self, job: Job) -> None:
        if job[0] is None and not self.waiting and not self.under_way:
            if job[1]:
                self._on_done([job], [])
            return
        self.submit_chore(job)

    def submit_chore(self, chore: Job | Chore) -> None:
        self.waiting.append(chore)
        if not self.under_way:
            self._begin()

    def carry_out(self) -> list[Received]:
        """Do the current job now; raises the errors of the disk."""
        batches = [
            each[0] for each in self.under_way if isinstance(each, tuple) and each[0] is not None
        ]
        received = self._storage.write(batches) if batches else []
        if self._process.is_alive:
            machine = self._process.machine
            # If the disk ignores flushes, the node is not to blame.
            unflushed = 0 if machine.disk.lies else machine.disk.unflushed_bytes(LOG_PREFIX)
            machine.watch.store(self._process.name, batches, unflushed)
            if batches and machine.network.observer is not None:
                machine.network.observer.has_written(machine.name)
        for each in self.under_way:
            if not isinstance(each, tuple):
                each()
        return received

    def flush(self) -> None:
        """Finish all queued jobs for a clean end, except those that hang."""
        if self.is_at_disk or self._has_failed:
            return
        self.under_way += self.waiting
        self.waiting.clear()
        try:
            self.carry_out()
        except NodeError as error:
            self._process.say(warning="the last writes failed", reason=error)

    def _begin(self) -> None:
        self.under_way, self.waiting = self.waiting, []
        self._world.call_at(self._due_ns(), self._process.deliver_beside, self._finish)

    def _due_ns(self) -> int:
        least_ns, most_ns = SYNC_NS
        taken_ns = least_ns + int(self._rng.random() * (most_ns - least_ns))
        often, factor = SLOW_SYNC
        if self._rng.random() < often:
            taken_ns *= factor
        return self._world.now_ns + taken_ns

    def _finish(self) -> None:
        self.is_at_disk = True
        try:
            received = self.carry_out()
        except DiskFull as error:
            self.is_at_disk = False
            if not self._is_full:
                self._is_full = True
                self._on_full(error)
            due_ns = self._world.now_ns + int(RETRY_S * SECOND_NS)
            self._world.call_at(due_ns, self._process.deliver_beside, self._finish)
            return
        except (Crash, Violation):
            raise
        except Exception as error:  # Any other error must stop the node too.
            self.is_at_disk = False
            self._has_failed = True
            self._on_failure(error)
            return
        self.is_at_disk = False
        if self._is_full:
            self._is_full = False
            self._on_full(None)
        jobs = [each for each in self.under_way if isinstance(each, tuple)]
        self.under_way = []
        # Jobs without disk operations only waited for the earlier ones.
        idle = [each for each in self.waiting if isinstance(each, tuple) and each[0] is None]
        if len(idle) == len(self.waiting):
            jobs += idle
            self.waiting = []
        else:
            self._begin()
        if jobs:
            self._on_done(jobs, received)
