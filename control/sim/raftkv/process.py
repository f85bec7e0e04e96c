"""A simulated process: one run of a node's engine.

The engine takes no time, unless the machine's CPU is slow; disk and network do.
"""

import contextlib
import traceback
from collections.abc import Callable, Iterable
from concurrent.futures import Future
from functools import partial
from signal import Signals
from typing import TYPE_CHECKING, Final

from labrys.checkers.logs.marks import BY_SIGNAL
from labrys.control.nemesis.disks import fuse
from labrys.control.sim.disk_fault import Crash
from labrys.control.sim.inspection.debugging import Session
from labrys.control.sim.raftkv.disk import sound
from labrys.control.sim.raftkv.inbox import Inbox
from labrys.control.sim.raftkv.invariants.violation import Violation
from labrys.control.sim.raftkv.links import Links
from labrys.control.sim.raftkv.request import Exchange
from labrys.control.sim.raftkv.threads import connections_of, threads_of
from labrys.control.sim.raftkv.timer import ProcessTimer
from labrys.control.sim.raftkv.writer import Writer
from labrys.control.sim.simulator import MS_NS
from labrys.control.store.files.inspection import Thread
from labrys.control.store.files.trace import Kind
from labrys.node.engine import EXIT_INTERNAL, Engine, open_storage
from labrys.node.errors import DiskFull, NodeError
from labrys.node.probes import ProbeHook
from labrys.node.raft.messages import Message, NodeId
from labrys.node.runtime import Job, Scheduler, T
from labrys.node.settings import Settings
from labrys.node.storage.durable_log import Received, Storage

if TYPE_CHECKING:
    from labrys.control.sim.raftkv.machine import Machine

START_NS: Final = (50 * MS_NS, 250 * MS_NS)
"""How long a program takes to start."""
ASIDE_NS: Final = (2 * MS_NS, 60 * MS_NS)
"""How long it takes to write or read a snapshot."""
CRASH_STEPS_MAX: Final = 6
"""A crash happens before or after one of the next disk operations, at most this many."""


class Process(Inbox):
    """One run of a node. Implements the runtime and the scheduler of `labrys.node.runtime`."""

    def __init__(self, machine: "Machine", settings: Settings, life: str) -> None:
        super().__init__(machine)
        self.name = machine.name
        self.engine: Engine | None = None
        self.exchanges: dict[Exchange, None] = {}
        self.links = Links(machine.network, self, settings.listen)
        self.rng = machine.world.stream(f"process/{life}")
        self.scheduler: Scheduler = self
        self.call_soon = partial(machine.world.call_soon, self.deliver)
        """See `Scheduler`."""
        self.say = machine.say
        self.write_text = machine.write_text
        self.now_ms = machine.clock.now_ms
        self.time = machine.clock.now_s
        self.wall_ms = machine.clock.wall_ms
        self.reach: ProbeHook = machine.watch.probes.reach
        self._settings = settings
        self.asides: list[tuple[Callable[[], None], Callable[[], None]]] = []
        """Background work, the current job first: the work, and the call that follows it."""
        self._is_at_disk = False
        """Whether the current job has reached the disk, and may be waiting there."""
        self._storage: Storage | None = None
        self.writer: Writer | None = None
        taken_ns = self.rng.randrange(*START_NS)
        if machine.cpu is not None:
            taken_ns = round(taken_ns / machine.cpu.share)
        self._world.call_at(self._world.now_ns + taken_ns, self.deliver_beside, self._start)

    @property
    def is_listening(self) -> bool:
        """Whether it accepts connections."""
        return self.is_alive and self.engine is not None

    def _start(self) -> None:
        if self._world.on_first_line is not None:
            self._world.on_first_line(self.name)
        try:
            self._storage = open_storage(self._settings, self.machine.disk)
            self.engine = self.machine.watch.engine(self._settings, self._storage, self)
        except NodeError as error:
            self.write_text(f"labrys-node: {error}")
            self._die()
            self.machine.has_exited(error.exit_code)
            return
        self.machine.network.processes[self.name] = self
        self.engine.start()

    def _threads(self) -> Iterable[Thread]:
        return threads_of(self)

    def _debug(self, session: Session) -> None:
        from labrys.control.sim.raftkv.debugger import debug  # pdb takes long to import

        assert self.engine is not None, "it has threads"
        debug(self.engine, self.machine.violated_at, session)

    def _debug_start(self, session: Session) -> None:
        from labrys.control.sim.raftkv.debugger import debug_next_call

        debug_next_call(session)

    def _connections(self) -> Iterable[str]:
        return connections_of(self)

    # ---- its end ------------------------------------------------------------------------------

    def _meet(self, error: Exception) -> None:
        """Handle an error that work for the process raised."""
        if isinstance(error, Violation):
            self.machine.report_violation(error)
        elif isinstance(error, Crash):
            assert not self.is_alive, "a crash without a power failure"
        elif self.engine is not None:
            self.engine.fail(error)
        else:  # It failed before its start: like a real process it writes a traceback.
            self.write_text("".join(traceback.format_exception(error)))
            self._die()
            self.machine.has_exited(EXIT_INTERNAL)

    def _signal(self, number: int) -> None:
        if self.engine is None:  # It is still starting, and has no handler yet.
            self.machine.kill()
            self.machine.has_exited(BY_SIGNAL + number)
        else:
            self.deliver(self.engine.stop, Signals(number).name)

    def crash(self) -> None:
        """End at once; see `Machine.kill`."""
        self._die()
        condition, disk = self.machine.condition, self.machine.disk
        if condition is not None and condition.mode == fuse.HANG:
            return
        if condition is not None and condition.mode == fuse.SLOW:
            disk.fail = sound  # The disk of a dead process is not slow.
        disk.torn_bytes = self.rng.randrange(256)
        # Each thread that uses the disk continues a little, or not at all.
        pieces: list[Callable[[], object]] = []
        if self.asides and not self._is_at_disk:
            pieces.append(self.asides[0][0])
        if self.writer is not None and not self.writer.is_at_disk:
            pieces.append(self.writer.carry_out)
        for piece in pieces:
            steps = self.rng.randrange(CRASH_STEPS_MAX)
            disk.crash_at = disk.operations + steps
            if steps:
                with contextlib.suppress(Crash, NodeError, OSError):
                    piece()

    def _die(self) -> None:
        self.is_alive = False
        self.machine.trace(Kind.END)
        self._held.clear()
        if self.machine.condition is not None:
            self.machine.condition.crash()
        self.machine.watch.end(self.name)
        network = self.machine.network
        if network.processes.get(self.name) is self:
            del network.processes[self.name]
        network.has_ended(self)
        for exchange in list(self.exchanges):
            exchange.break_off()
        self.exchanges.clear()

    def _exit(self, code: int) -> None:
        engine, storage = self.engine, self._storage
        assert engine is not None
        assert storage is not None
        engine.close()
        if self.writer is not None:
            self.writer.flush()
        storage.close()
        self.say(event="stop", code=code, term=engine.durable_term, commit=engine.raft.commit)
        self._die()
        self.machine.has_exited(code)

    # ---- labrys.node.runtime.Runtime ------------------------------------------------

    def new_id(self) -> int:
        return self.rng.getrandbits(62)

    def connect(
        self, on_message: Callable[[NodeId, Message], None], on_lost: Callable[[NodeId], None]
    ) -> Links:
        self.on_message = on_message
        self.on_lost = on_lost
        return self.links

    def write_behind(
        self,
        storage: Storage,
        on_done: Callable[[list[Job], list[Received]], None],
        on_failure: Callable[[Exception], None],
        on_full: Callable[[DiskFull | None], None],
    ) -> "Writer":
        self.writer = Writer(self, storage, on_done, on_failure, on_full)
        return self.writer

    def work_aside(self, work: Callable[[], T], done: Callable[[Future[T]], None]) -> None:
        future: Future[T] = Future()

        def carry_out() -> None:
            try:
                future.set_result(work())
            except Crash:
                raise
            except Exception as error:
                future.set_exception(error)

        def finish() -> None:
            self._is_at_disk = True
            carry_out()
            self._is_at_disk = False
            del self.asides[0]
            self._world.call_soon(self.deliver, done, future)
            if self.asides:
                self._begin_aside()

        self.asides.append((carry_out, finish))
        if len(self.asides) == 1:
            self._begin_aside()

    def _begin_aside(self) -> None:
        _, finish = self.asides[0]
        due_ns = self._world.now_ns + self.rng.randrange(*ASIDE_NS)
        self._world.call_at(due_ns, self.deliver_beside, finish)

    def end(self, code: int) -> None:
        self._world.call_soon(self.deliver, self._exit, code)

    # ---- labrys.node.runtime.Scheduler ---------------------------------------------------

    def call_later(self, delay: float, callback: Callable[[], object], /) -> ProcessTimer:
        return ProcessTimer(self, delay, callback)

    # ---- clients ------------------------------------------------------------------------------

    def client_due_ns(self) -> int:
        """Return when a packet arrives that is sent now between a client and this process."""
        return self._world.now_ns + 100_000 + int(self.rng.expovariate(1.0) * 100_000)
