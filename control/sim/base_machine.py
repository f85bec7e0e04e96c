"""What simulated machines have in common, whatever they run: clocks, processor, memory and log."""

from abc import ABC, abstractmethod
from collections.abc import Iterable, Mapping, Set
from enum import Enum, auto
from pathlib import Path
from signal import SIGKILL, SIGSTOP, SIGTERM
from typing import Any, Final, Generic, Protocol, TypeVar

from labrys.checkers.logs.marks import GRACE_S, KILLED, STARTED, STOPPING, End, is_orderly
from labrys.control.environments.process import State
from labrys.control.sim.clock import EPOCH_MS, Clock
from labrys.control.sim.cpu import Cpu
from labrys.control.sim.inspection.debugging import Session
from labrys.control.sim.simulator import MS_NS, SECOND_NS, Signal, World
from labrys.control.store.files.inspection import Inspection, Thread
from labrys.control.store.files.trace import Kind

MIB: Final = 1 << 20
HOG_NS_PER_MIB: Final = MS_NS
"""How long a process takes to allocate this much memory."""


class Hold(Enum):
    """Reasons why a process handles no events."""

    PAUSE = auto()
    FREEZE = auto()
    CPU = auto()
    """The last step is not over yet."""
    DISK = auto()
    """It waits for the disk."""
    EVENT = auto()
    """It has come to an event at which a fault may fall."""


_HELD: Final = {Hold.PAUSE: "is paused", Hold.FREEZE: "is frozen", Hold.EVENT: "is held by a fault"}


class Stoppable(Protocol):
    """A process that can be stopped for several reasons at once."""

    @property
    def holds(self) -> Set[Hold]:
        """The reasons why it is stopped."""

    def hold(self, hold: Hold) -> None:
        """Stop it for this reason."""

    def release(self, hold: Hold) -> None:
        """Remove this reason, and let it continue if no other is left."""

    def _signal(self, number: int) -> None:
        """Send a signal that asks it to exit to its main process."""

    def _threads(self) -> Iterable[Thread]:
        """Return what its threads are doing; none while it starts."""

    def _connections(self) -> Iterable[str]:
        """Return its sockets in words."""

    def _debug(self, session: Session) -> None:
        """Open a debugger, and return when that lets it continue. It has to have threads."""

    def _debug_start(self, session: Session) -> None:
        """Let a debugger open before its first line. Only for `World.on_first_line`."""


ProcessT = TypeVar("ProcessT", bound=Stoppable)


class BaseMachine(ABC, Generic[ProcessT]):
    """A machine with at most one process. Its methods may be called in any state."""

    def __init__(self, world: World, name: str) -> None:
        self.world = world
        self.name = name
        self.rng = world.stream(f"machine/{name}")
        self.clock = Clock(world, self.rng)
        self.process: ProcessT | None = None
        self.is_frozen = False
        """Whether the whole machine is frozen: nothing runs, and no command works on it."""
        self.cpu: Cpu | None = None
        """The limit of its CPU; None: no limit."""
        self._cpu_waits = 0
        self._oom_kills = 0
        self._room_bytes: int | None = None
        self.hog_mib: int | None = None
        """How much memory the hog has allocated; None: no hog is running."""
        self.log: list[tuple[int, str]] = []
        """(wall clock in ms, the rest of the line). This is the true time: by the clocks of the
        nodes, lines of several nodes could not be sorted."""
        self.lives = 0
        self.born_ns = self._born_at_ns = 0
        self.during: set[str] = set()
        """What goes on, for the record of an end."""
        self._stop_signal: int = SIGTERM
        self._grace_ns = GRACE_S * SECOND_NS
        self._stopping: Signal | None = None
        """Is set when the process exits during a graceful stop."""
        self._last_code: int | None = None

    @property
    def state(self) -> State:
        """The state of the process."""
        if self.process is None:
            return State.DEAD
        return State.STOPPED if Hold.PAUSE in self.process.holds else State.RUNNING

    @abstractmethod
    def kill(self) -> None:
        """End the process at once."""

    def stop(self) -> int | None:
        """Stop the process gracefully; see `Supervisor.stop`."""
        process, self._last_code = self.process, None
        if process is not None:
            self._last_code = KILLED
        # SIGKILL and SIGSTOP come from outside a container, so even process 1 cannot ignore them.
        if process is not None and self._stop_signal != SIGKILL:
            self._stopping = Signal()
            if self._stop_signal == SIGSTOP:
                self.pause()
            else:
                process._signal(self._stop_signal)
            self.world.wait(self._stopping, self._grace_ns)
            self._stopping = None
        self.kill()
        return self._last_code

    def pause(self) -> None:
        """Pause the process."""
        if self.process is not None:
            self.process.hold(Hold.PAUSE)

    def resume(self) -> None:
        """Continue the process."""
        if self.process is not None:
            self.process.release(Hold.PAUSE)

    def freeze(self) -> int:
        """Freeze the machine; return the number of its processes."""
        self.is_frozen = True
        if self.process is None:
            return 0
        self.process.hold(Hold.FREEZE)
        return 1

    def thaw(self) -> bool:
        """Thaw the machine; return whether it was frozen."""
        was_frozen, self.is_frozen = self.is_frozen, False
        if self.process is not None:
            self.process.release(Hold.FREEZE)
        return was_frozen

    def limit_cpu(self, share: float | None) -> int:
        """Limit the CPU to a share of a core; None: no limit. Return how often it was throttled so
        far."""
        if self.cpu is not None:
            self._cpu_waits += self.cpu.waits
        self.cpu = None if share is None else Cpu(share)
        if self.process is not None:
            self.process.release(Hold.CPU)
        return self._cpu_waits

    def limit_memory(self, room_bytes: int | None) -> int:
        """Limit the memory to `room_bytes` more than now; None: no limit. Return the OOM kills so
        far.

        The limit has an effect only while a hog is running, which uses up the rest.
        """
        self._room_bytes = room_bytes
        if room_bytes is not None and self.hog_mib is not None:
            due_ns = self.world.now_ns + room_bytes * HOG_NS_PER_MIB // MIB
            self.world.call_at(due_ns, self._run_out_of_memory, self.process)
        return self._oom_kills

    def _run_out_of_memory(self, process: ProcessT | None) -> None:
        if process is self.process and None not in (process, self._room_bytes, self.hog_mib):
            assert self._room_bytes is not None
            self.hog_mib = self._room_bytes // MIB
            self.kill()
            self._oom_kills += 1

    def write_text(self, text: str) -> None:
        """Write a line to the log."""
        self.log.append((EPOCH_MS + self.world.now_ns // MS_NS, text))
        if text != STARTED:
            self.trace(Kind.LOG, text)

    def trace(self, kind: Kind, text: str = "") -> None:
        if self.world.tracer is not None:
            self.world.tracer.note(kind, self.name, text)

    def inspect(self) -> Inspection:
        """Return what the node is doing now. No time passes, and no thread runs.

        The Python guest creates objects to answer, which moves later ones to other addresses. So
        ask at the same moment in a run and in its replay, or when nothing depends on it any more.
        """
        if (process := self.process) is None:
            return Inspection(self.name, "is down")
        threads = tuple(process._threads())
        held = (words for hold, words in _HELD.items() if hold in process.holds)
        state = next(held, "is running" if threads else "is starting")
        return Inspection(self.name, state, threads, tuple(process._connections()))

    def _begin_life(self) -> None:
        self.lives += 1
        self.born_ns = self.world.now_ns
        self._born_at_ns = self.world.now_ns + self.world.skipped_ns
        self.trace(Kind.START)

    def age_ms(self) -> int:
        return (self.world.now_ns - self.born_ns) // MS_NS

    def _uptime_ns(self) -> int:
        """Return the age of the process, including skipped time."""
        return self.world.now_ns + self.world.skipped_ns - self._born_at_ns

    def waits_ns(self) -> list[int]:
        """Return the time that is left on each pending timer, as far as they can be seen."""
        return []

    def _note_end(self, code: int | None) -> None:
        """Write to the log that the process has ended by itself."""
        during = self.during
        if self._stopping is not None:
            self._last_code, during = code, {*during, STOPPING}
            self.world.set(self._stopping)
            if is_orderly(code, self._stop_signal):
                return
        self.write_text(End(self.lives, code, self.age_ms(), during).line())

    # ---- the disk, which each kind of machine has in its own way --------------------------------

    def _copy_files(self, into: Path) -> None:
        """Write its files, as a program would read them, into a new folder. Raises OSError."""
        raise NotImplementedError

    def spoil(self, wish: Mapping[str, Any]) -> None:
        """Inject a disk fault; see `labrys.control.sim.disk_fault`."""
        raise NotImplementedError

    def mend(self) -> dict[str, Any]:
        """Repair the disk; return the effects of the fault, if there was one."""
        raise NotImplementedError

    def cut_power(self) -> None:
        """Let the next kill be a power failure."""
        raise NotImplementedError

    def restore_power(self, unsynced: str, seed: str) -> dict[str, int]:
        """After a power failure, leave what survives; return what was lost."""
        raise NotImplementedError

    def lie(self, writeback_s: float | None) -> None:
        """Ignore flushes of data that is younger than `writeback_s`; None: honour all."""
        raise NotImplementedError

    def keep_names(self, names: str) -> None:
        """Set which names of files survive a power failure; see `nemesis.disks.volume`."""
        raise NotImplementedError
