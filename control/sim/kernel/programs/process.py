"""One run of a program on a simulated machine, whichever guest it runs on.

It is a real process that stands still most of the time. When events have come for it, or the time
has come until which it waits, it gets them and computes until it waits again; meanwhile no
simulated time passes. Then its requests are carried out: for each of their words there is a method
of its `Sockets`, or `_on_WORD`.
"""

import marshal
import os
import re
import signal
from abc import ABC, abstractmethod
from collections import deque
from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import suppress
from errno import EIO
from pathlib import Path
from random import Random
from typing import Any, Final, NoReturn, Protocol

from labrys.checkers.logs.marks import STARTED
from labrys.control.sim.base_machine import Hold
from labrys.control.sim.clock import Clock
from labrys.control.sim.cpu import Cpu
from labrys.control.sim.disk_fault import Crash
from labrys.control.sim.inspection.debugging import Session
from labrys.control.sim.kernel.disk_condition import FLUSH, OPERATIONS, DiskCondition
from labrys.control.sim.kernel.file_log import FileLog
from labrys.control.sim.kernel.files import Files
from labrys.control.sim.kernel.programs.log_budget import LogBudget
from labrys.control.sim.kernel.programs.observer import Observer
from labrys.control.sim.kernel.programs.pids import first_pid
from labrys.control.sim.kernel.programs.traced_files import TracedFiles
from labrys.control.sim.kernel.programs.unflushed import Unflushed
from labrys.control.sim.kernel.sockets import Sockets
from labrys.control.sim.kernel.tcp import CLIENTS, Host, OwnNetwork
from labrys.control.sim.simulator import MS_NS, World
from labrys.control.store.files.inspection import Frame, Thread
from labrys.control.store.files.trace import Kind

START_NS: Final = (50 * MS_NS, 250 * MS_NS)
"""How long a program takes to start."""
FLUSH_NS: Final = (200_000, 1_500_000)
"""How long a flush takes; one in a hundred takes 30 times as long."""
_LEAST_WAIT_NS: Final = 1000
NEVER_NS: Final = 1 << 63
_TURN_ENDS: Final = ord("T")
_IN_PYTHON: Final = re.compile(r"/lib(?:64)?/(python3\.\d+t?/.+)")
"""A file in the library folder of a Python."""
_READ_BYTES: Final = 1 << 16
_CODES: Final = 256
_SENDS: Final = ("send", "send_datagram")
_CONTACTS: Final = frozenset({*_SENDS, "connect"})
_MESSAGES: Final = frozenset({*_SENDS, "received", "messages"})
"""The requests and events that carry data."""
_DONE_ALREADY: Final = ("change", "file_room", "sync", "digest")
"""Requests that tell what has happened, so a program that is stopped cannot take them back."""


class Machine(Host, Protocol):
    """What a process needs of its machine; see `labrys.control.sim.programs.machine`."""

    world: World
    network: OwnNetwork
    hosts: dict[str, str]
    clock: Clock
    cpu: Cpu | None
    process: "GuestProcess | None"
    home: Path
    inside: str
    files: Files
    _file_log: FileLog
    unflushed: Unflushed
    data_dir: str
    condition: DiskCondition | None
    has_no_power: bool
    log_budget: LogBudget
    on_flood: Callable[[str], None]
    on_turn: Callable[[], None]

    def write_text(self, text: str) -> None:
        """Write a line to the log."""

    def trace(self, kind: Kind, text: str = "") -> None:
        """Tell the tracer of an event, if there is one."""

    def has_exited(self, code: int | None = None) -> None:
        """Handle the end of a process that ended by itself."""

    def take_answer(self, call: int, answer: bytes) -> None:
        """Take the answer to a call of labrys."""

    def _data(self) -> Path | None:
        """Return the data folder as labrys sees it; None if it is not in the home."""


class GuestProcess(ABC):
    """A running program. A subclass says how it is started, and what its end means."""

    _marshal_version = marshal.version
    _reports_changes = True
    """Whether the guest sends `change` for each write; otherwise its files are compared."""
    _late_ns = 0
    """How much later than it asks it is woken, if no event does that."""

    def __init__(
        self, machine: Machine, argv: Sequence[str], environ: Mapping[str, str], life: int
    ) -> None:
        self.name = machine.name
        self.is_alive = True
        self.holds: set[Hold] = set()
        self.sockets = Sockets(self, machine, machine.network)
        self._machine = machine
        self._world = machine.world
        self._exchanges = machine.network.exchanges
        self.life = life
        self._rng = self._own_stream()
        self._events: list[tuple[Any, ...]] = []
        self._is_waiting = False
        """Whether it waits for events; otherwise it starts."""
        self._is_planned = False
        self.due_ns = self._wakes_ns = NEVER_NS
        """Until when it waits, and when the next `_wake` is planned: not later."""
        self._postponed: Callable[[], None] | None = None
        """What happens once the process is no longer held."""
        self._requests: deque[tuple[Any, ...]] = deque()
        """What is left of its last turn, because it was stopped at an event."""
        self._methods: dict[str, Callable[..., object]] = {}
        """By the word of a request: what carries it out."""
        self._observer: Observer | None = None
        self.contacts = 0
        """How often it has connected or sent data."""
        self._operating = 0
        """The thread that has last reported an operation on its data."""
        self._at_disk: set[int] = set()
        """The threads that wait for the outcome of an operation of the disk."""
        self.stalled_flushes: list[Callable[[], None]] | None = None
        """The ends of flushes that wait for a fault; None: flushes take their usual time."""
        self._traced: TracedFiles | None = None
        if (tracer := self._world.tracer) is not None:
            self._traced = TracedFiles(tracer, self.name, machine.home, machine._data())
        taken_ns = self._rng.randrange(*START_NS)
        if machine.cpu is not None:
            taken_ns = round(taken_ns / machine.cpu.share)
        self.log(STARTED)
        machine.files.begin_life(machine._data(), compares=not self._reports_changes)
        self._pid, self._file = self._spawn(
            {
                "node": self.name,
                "host": machine.host,
                "hosts": machine.hosts,
                "argv": list(argv),
                "home": machine.inside,
                "environ": dict(environ),
                "random": self._rng.getrandbits(63),
                "first_pid": first_pid(life),
                "data": machine.data_dir,
                "asks": machine.condition is not None,
                # It computes at once, but in its own eyes after the start.
                "mono_ns": machine.clock.now_ns() + int(taken_ns * machine.clock.rate),
                "wall_ns": machine.clock.wall_ms() * MS_NS + taken_ns,
            }
        )
        self._world.call_at(self._world.now_ns + taken_ns, self._unless_held, self._listen)

    # ---- what happens to it -------------------------------------------------------------------

    def add_event(self, *event: Any) -> None:
        """Let the process know of something; see `labrys.control.sim.programs.guest.kernel`."""
        if self.is_alive:
            self._events.append(event)
            if event[0] in _MESSAGES:
                self._machine.log_budget.add_message(*event)
            if self._machine.cpu is not None and Hold.CPU in self.holds:
                self._machine.cpu.waits += 1
            self._plan()

    def hold(self, hold: Hold) -> None:
        """Stop it for this reason."""
        self.holds.add(hold)

    def release(self, hold: Hold) -> None:
        """Remove this reason, and let it continue if no other is left."""
        self.holds.discard(hold)
        if not self.holds and self.is_alive:
            if self._requests:
                self._world.call_soon(self._resume)
            postponed, self._postponed = self._postponed, None
            if postponed is not None:
                # As an event: its errors end the run, not the fault that lets it continue.
                self._world.call_soon(self._unless_held, postponed)
            self._plan()

    def observe(self, observer: Observer | None) -> None:
        """Tell an observer what it does from now on; None: nobody, and it goes on as before."""
        self._observer = observer
        if observer is not None:
            self.add_event("watch", int(observer.wants_files), int(observer.wants_calls))
        else:
            self.add_event("watch", 0, 0)
            flushes, self.stalled_flushes = self.stalled_flushes or [], None
            for flushed in flushes:
                flushed()
            self.release(Hold.EVENT)

    def stall_flushes(self) -> None:
        """Let no flush end as long as it is observed."""
        self.stalled_flushes = self.stalled_flushes or []

    def detain_operation(self) -> Callable[[], None]:
        """Keep only the thread waiting at whose file operation the process is held.

        Returns the function that lets the thread continue.
        """
        permission = "operated", self._operating, 0
        self._events.remove(permission)
        return lambda: self.add_event(*permission)

    def tell_of_disk(self) -> None:
        """Let the guest know whether it has to ask about each operation on its data."""
        self.add_event("disk", int(self._machine.condition is not None))

    def kill(self) -> None:
        """End it, and return when it is gone, so that its files no longer change."""
        if not self.is_alive:
            return
        self.is_alive = False
        self._machine.process = None
        self._machine.trace(Kind.END)
        with suppress(ProcessLookupError):
            os.kill(self._pid, signal.SIGKILL)
        with suppress(ConnectionError):
            while os.read(self._file, _READ_BYTES):
                pass
        os.close(self._file)
        self._machine.files.end_life()
        self._machine.unflushed.writes.clear()
        self.sockets.abandon(has_power=not self._machine.has_no_power)

    def _own_stream(self) -> Random:
        return self._world.stream(f"process/{self.name}/{self.life}")

    def follow_seed(self) -> None:
        """Follow the world to its new seed."""
        self._rng = self._own_stream()

    def _threads(self) -> list[Thread]:
        """Return what its threads are doing; none while it starts. It gets no turn for that."""
        if not self._is_waiting:
            return []
        home = f"{self._machine.inside}/"
        return [
            Thread(
                each.name, each.doing.replace(home, ""), _shortened(each.frames, home), each.wait
            )
            for each in self._ask_for_threads()
        ]

    def waits_ns(self) -> list[int]:
        """Return the time that is left on each of its timers. It gets no turn for that."""
        clock = self._machine.clock
        return [int((each - clock.now_ns()) / clock.rate) for each in self.deadlines_ns()]

    def deadlines_ns(self) -> list[int]:
        """Return when its timers are due on the monotonic clock. It gets no turn for that."""
        return [*filter(None, self._ask_for_deadlines())] if self._is_waiting else []

    def is_busy(self) -> bool:
        """Whether it starts, computes on a slow CPU, or waits for its disk."""
        return not self._is_waiting or Hold.CPU in self.holds or bool(self._at_disk)

    def skip(self, length_ns: int) -> None:
        """Wake it earlier, because its clock has skipped this much time."""
        if self.due_ns != NEVER_NS:
            earlier_ns = self.due_ns - round(length_ns / self._machine.clock.rate)
            self.due_ns = max(earlier_ns, self._world.now_ns)
            self._plan_wake()

    def _wait_in_words(self, link: int, until_ns: int) -> str:
        """Return the socket of a wait, and its end on the node's clock; 0: it has none."""
        left_s = max(until_ns - self._machine.clock.now_ns(), 0) / 1e9
        socket = f" on {self.sockets.name_of(link)}" if link else ""
        return socket + (f", for at most {left_s:.3f} s more" if until_ns else "")

    def _connections(self) -> list[str]:
        return self.sockets.in_words()

    def _unless_held(self, call: Callable[[], None]) -> None:
        if self.holds:
            self._postponed = call
        elif self.is_alive:
            call()

    def _plan(self) -> None:
        if self._events and self._is_waiting and not self._is_planned and not self.holds:
            self._is_planned = True
            self._world.call_soon(self._take_turn)

    def _take_turn(self) -> None:
        self._is_planned = False
        if self.is_alive and not self.holds and not self._requests:
            clock = self._machine.clock
            news = clock.now_ns(), clock.wall_ms() * MS_NS, self._events
            self._events = []
            self._tell(marshal.dumps(news, self._marshal_version))
            if self._machine.cpu is not None:
                self._compute(self._machine.cpu)
            self._listen()

    def _compute(self, cpu: Cpu) -> None:
        """Let a turn take its time on a slow CPU."""
        self.hold(Hold.CPU)
        self._world.call_at(self._world.now_ns + cpu.turn_ns, self.release, Hold.CPU)

    def _plan_wake(self) -> None:
        # Most waits end early, by an event: a call that is planned already serves the next one.
        if self.due_ns < self._wakes_ns:
            self._wakes_ns = self.due_ns
            self._world.call_at(self.due_ns, self._wake, self.due_ns)

    def _wake(self, planned_ns: int) -> None:
        if planned_ns == self._wakes_ns:
            self._wakes_ns = NEVER_NS
            if self.due_ns <= planned_ns:
                self.due_ns = NEVER_NS
                self.add_event("tick")
            else:
                self._plan_wake()

    # ---- what it does -------------------------------------------------------------------------

    def _listen(self) -> None:
        """Let it compute until it waits, and carry out its requests."""
        frame = self._receive()
        self._machine.on_turn()
        self._is_waiting = bool(frame)
        if not frame:
            self._has_died()
            return
        assert frame[0] == _TURN_ENDS, f"a frame of the kind {frame[0]}"
        until_ns, requests = marshal.loads(frame[1:])
        self._requests.extend(requests)
        self._carry_out()
        if self._traced is not None:
            self._traced.end_turn()
        self.due_ns = NEVER_NS
        if until_ns >= 0:
            clock = self._machine.clock
            left_ns = int((until_ns - clock.now_ns()) / clock.rate) + 1
            self.due_ns = self._world.now_ns + max(left_ns, _LEAST_WAIT_NS) + self._late_ns
            self._plan_wake()
        self._plan()

    def _carry_out(self) -> None:
        """Carry out its requests in order, up to an event at which it is stopped."""
        requests, holds, writes = self._requests, self.holds, self._machine.unflushed.writes
        file_log = self._machine._file_log
        while requests and self.is_alive:
            if holds and Hold.EVENT in holds:
                for request in [each for each in requests if each[0] in _DONE_ALREADY]:
                    requests.remove(request)
                    self._method(request[0])(*request[1:])
                return
            word, *args = requests.popleft()
            if word == "send":
                self._exchanges.will_send(self, args[0], args[1], self._world.now_ns)
                if Hold.EVENT in holds:
                    requests.appendleft((word, *args))
                    continue
            if word in _MESSAGES:
                self._machine.log_budget.add_message(*args)
            self.contacts += word in _CONTACTS
            if word == "send" and file_log.awaits_response and self._target(word, *args) == CLIENTS:
                file_log.responded()
            if self._traced is not None and word in _SENDS:
                self._traced.look()
            (self._methods.get(word) or self._method(word))(*args)
            if (writes or self._observer) and word in _SENDS:
                self._has_sent(self._target(word, *args))

    def _method(self, word: str) -> Callable[..., object]:
        self._methods[word] = getattr(self.sockets, word, None) or getattr(self, f"_on_{word}")
        return self._methods[word]

    def _resume(self) -> None:
        self._carry_out()
        self._plan()

    def _target(self, word: str, *args: Any) -> str | None:
        """Return the other machine that a send goes to."""
        if word == "send":
            connection = self.sockets.connections.get(args[0])
            names = [sockets.name for sockets, _ in connection.ends] if connection else []
        else:
            names = [name for name, host in self._machine.hosts.items() if host == args[1]]
        return next((name for name in names if name != self.name), None)

    def _has_sent(self, target: str | None) -> None:
        if target is not None:
            unflushed = self._machine.unflushed.sent(to_client=target == CLIENTS)
            if self._observer is not None:
                self._observer.has_sent(self, target, unflushed)

    def _tell(self, frame: bytes) -> None:
        data = len(frame).to_bytes(4, "little") + frame
        while data:
            data = data[os.write(self._file, data) :]

    def _receive(self) -> memoryview:
        """Return its next frame; nothing if it has ended. After the size comes a letter."""
        data, size = bytearray(), 5
        while len(data) < size:
            try:
                more = os.read(self._file, _READ_BYTES)
            except BlockingIOError:
                if self._has_had_time():
                    self._report_busy()
                continue
            except ConnectionError:
                more = b""
            if not more:
                return memoryview(b"")
            if not data and len(more) == int.from_bytes(more[:4], "little") + 5:
                return memoryview(more)[4:]  # nearly always, and without a copy
            data += more
            size = int.from_bytes(data[:4], "little") + 5
        return memoryview(data)[4:]

    def log(self, line: str) -> None:
        """Write a line to the log of its node."""
        self._machine.write_text(line)

    def _on_log(self, line: str) -> None:
        self.log(line)
        if self._observer is not None:
            self._observer.has_logged(self, line)
        budget = self._machine.log_budget
        if not budget.admits(line, self._world.now_ns) and self.is_alive:
            self._machine.on_flood(
                f"{self.name} is flooding its log: it wrote {budget.lines} lines with almost no "
                "other activity"
            )

    def _on_exit(self, code: int) -> None:
        self.kill()
        self._machine.has_exited(code % _CODES)

    def _on_answer(self, call: int, answer: bytes) -> None:
        self._machine.take_answer(call, answer)

    def _on_follows_clock(self) -> None:
        """It waits for times of day, so it needs a turn when the wall clock jumps."""
        self._machine.clock.watch(lambda: self.add_event("clock"))

    def _on_passed(self, place: int, words: str) -> None:
        if self._observer is not None:
            self._observer.has_passed(self, place, words)

    def _on_stalled(self, thread: int, place: int) -> None:
        if self._observer is None:
            self.add_event("operated", thread, 0)
        else:
            self._observer.has_stalled(self, thread, place)

    # ---- the disk -----------------------------------------------------------------------------

    def _on_change(self, inode: int, size: int, at: int, written: int, old: bytes) -> None:
        self._machine.files.change(inode, size, at, written, old)
        self._on_file_room(inode, "write" if written else "resize", size, at, at + written)

    def _on_file_room(self, inode: int, what: str, size: int, low: int, high: int) -> None:
        """Note a change of the room of a data file that had this size; see `Room`."""
        room = self._machine.files.rooms[inode]
        match what:
            case "write":
                room.write(size, low, high)
                if low > size:
                    self._machine.files.note_jump(inode, size, low, high - low)
            case "resize":
                room.resize(size, high)
                self._machine.files.note_jump(inode, size, high, 0)
            case "reserve":
                if room.missing_bytes(size, low, high):
                    self._machine.files.note_blocks(inode)
                room.reserve(low, high)
            case _:
                self._machine.files.note_blocks(inode)
                room.punch(size, low, high)

    def _on_wrote(self, inode: int, path: bytes) -> None:
        self._machine.unflushed.wrote(inode, _name(path))
        self._machine._file_log.wrote(inode, path, self._machine.inside)
        if self._observer is not None:
            self._observer.has_written(self.name, _name(path))
        if self._traced is not None:
            self._traced.wrote(inode, _name(path))

    def _on_operation(self, thread: int, verb: str, path: bytes) -> None:
        self._operating = thread
        if self._observer is not None:
            self._observer.will_operate(self, verb, _name(path))
            if taken_ns := self._observer.operation_ns:
                due_ns = self._world.now_ns + taken_ns
                self._world.call_at(due_ns, self.add_event, "operated", thread, 0)
                return
        self.add_event("operated", thread, 0)

    def _on_sync(self) -> None:
        self._machine.unflushed.writes.clear()
        if not self._machine.files.ignores_flushes:
            self._machine.files.flush_all()

    def _on_operate(
        self, thread: int, letter: str, inode: int, is_data: int, size: int, low: int, high: int
    ) -> None:
        """Carry out an operation of the disk; the event `operated` tells the thread its outcome.

        It concerns the bytes from `low` to `high` of a file with this size. A flush without any
        bytes covers the whole file. The outcome of a write is the number of bytes that fit.
        """
        files, condition = self._machine.files, self._machine.condition
        operation, part = OPERATIONS[letter], (low, high) if low < high else None
        last = files.begin_flush(inode, part) if operation == FLUSH else files.last
        last_write = self._machine.unflushed.number
        traced = self._traced if operation == FLUSH else None
        if traced is not None:
            traced.begins_flush(inode)
        if operation == FLUSH:
            self._machine._file_log.look_for_renames()
        self._at_disk.add(thread)

        def tell(answer: int) -> None:
            self._at_disk.discard(thread)
            self.add_event("operated", thread, answer)

        def flushed() -> None:
            if self.stalled_flushes is not None:
                self.stalled_flushes.append(flushed)
            elif self.is_alive:
                files.end_flush(inode, last, part=part, is_data_only=letter == "D")
                self._machine._file_log.flushed(inode, has_failed=files.ignores_flushes)
                if part is None or files.ignores_flushes or not files.is_dirty(inode):
                    self._machine.unflushed.flushed(inode, last_write)
                if traced is not None:
                    traced.flush(inode, "ends")
                tell(0)

        def finish(answer: int) -> None:
            if operation != FLUSH or answer < 0:
                if traced is not None:
                    traced.flush(inode, f"fails: {os.strerror(-answer)}")
                tell(answer)
                return
            taken_ns = self._rng.randrange(*FLUSH_NS) * (30 if self._rng.random() < 0.01 else 1)
            self._world.call_at(self._world.now_ns + taken_ns, flushed)

        def meet_fault() -> None:
            assert condition is not None
            if not self.is_alive:
                return
            try:
                if operation == FLUSH and files.is_dirty(inode):
                    condition.meet_flush_of(inode)
                if letter == "W":
                    finish(condition.admit_write(files.rooms[inode], size, low, high))
                elif letter == "A":
                    finish(condition.admit_reservation(files.rooms[inode], size, low, high))
                else:
                    finish(condition.admit(operation, 0))
            except Crash:
                pass  # nobody waits for the outcome
            except OSError as error:
                if operation == FLUSH and error.errno == EIO:
                    files.end_flush(inode, last, fails=True, part=part)
                    self._machine._file_log.flushed(inode, has_failed=True)
                finish(-(error.errno or EIO))

        if condition is not None and is_data:
            self._world.spawn(meet_fault)  # it may take long
        else:
            finish(high - low)

    # ---- what differs between guests ----------------------------------------------------------

    def _has_had_time(self) -> bool:
        """Whether it could compute for so long; a busy machine may not have let it."""
        facts = Path(f"/proc/{self._pid}/stat").read_text().rpartition(")")[2].split()
        state, used_ticks = facts[0], int(facts[11]) + int(facts[12])
        return state != "R" or used_ticks >= self._busy_s * os.sysconf("SC_CLK_TCK")

    @property
    @abstractmethod
    def _busy_s(self) -> int:
        """How long it may compute without waiting for anything."""

    @abstractmethod
    def _spawn(self, wish: dict[str, Any]) -> tuple[int, int]:
        """Start the real process; return its pid, and the file by which it talks to labrys."""

    @abstractmethod
    def _signal(self, number: int) -> None:
        """See `Stoppable`."""

    @abstractmethod
    def _ask_for_deadlines(self) -> Iterable[int]:
        """Ask the guest when its timers are due on the monotonic clock; 0 means never."""

    @abstractmethod
    def _ask_for_threads(self) -> Iterable[Thread]:
        """Ask the guest, which waits for a turn."""

    @abstractmethod
    def _debug(self, session: Session) -> None:
        """See `Stoppable`."""

    @abstractmethod
    def _debug_start(self, session: Session) -> None:
        """See `Stoppable`."""

    @abstractmethod
    def _has_died(self) -> None:
        """Handle an end without a request."""

    @abstractmethod
    def _report_busy(self) -> NoReturn:
        """End the run, because it computes and never waits."""


def _shortened(frames: Iterable[Frame], home: str) -> tuple[Frame, ...]:
    """Return frames without the folders of the node and of any Python."""

    def short(frame: Frame) -> Frame:
        in_python = _IN_PYTHON.search(frame.file)
        file = in_python[1] if in_python else frame.file.removeprefix(home)
        is_library = in_python is not None and "-packages/" not in file
        return Frame(frame.function, file, frame.line, is_library or frame.is_library)

    return tuple(map(short, frames))


def _name(path: bytes) -> str:
    return path.rpartition(b"/")[2].decode(errors="replace")
