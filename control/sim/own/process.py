"""One run of a user's program on a simulated machine.

It is a real process that stands still most of the time. When events have come for it, or the time
has come until which it waits, it gets them and computes until it waits again; meanwhile no
simulated time passes. Then its requests are carried out: for each of their words there is a method
of its `Sockets`, or `_on_WORD`.
"""

import marshal
import os
import re
import signal
import struct
import time
from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import suppress
from errno import EIO
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final, NamedTuple, NoReturn

from labrys.checkers.run._marks import BY_SIGNAL, STARTED
from labrys.control.errors import ClusterError
from labrys.control.sim.base_machine import Hold
from labrys.control.sim.cpu import Cpu
from labrys.control.sim.disk_fault import Crash
from labrys.control.sim.kernel.disk_condition import FLUSH, OPERATIONS, DiskCondition
from labrys.control.sim.kernel.sockets import Sockets
from labrys.control.sim.own.zygote import BUSY_S, ONE_THREAD, PLACE
from labrys.control.sim.simulator import MS_NS

if TYPE_CHECKING:
    from labrys.control.sim.own.machine import OwnMachine

START_NS: Final = (50 * MS_NS, 250 * MS_NS)
"""How long a program takes to start."""
FLUSH_NS: Final = (200_000, 1_500_000)
"""How long a flush takes; one in a hundred takes 30 times as long."""
_LEAST_WAIT_NS: Final = 1000
NEVER_NS: Final = 1 << 63
_FILE_AND_MORE: Final = struct.Struct("=qq")
_ANSWER: Final = struct.Struct("=qqq")
_TURN_ENDS: Final = ord("T")
_READ_BYTES: Final = 1 << 16
_TOLD_LINES: Final = 3
_ASKED_WITHIN_S: Final = 0.5
_LINE: Final = re.compile(r'File "([^<"][^"]*)", line (\d+)')
_CODES: Final = 256
_SIGNALS: Final = {
    "Segmentation fault": signal.SIGSEGV,
    "Aborted": signal.SIGABRT,
    "Bus error": signal.SIGBUS,
    "Illegal instruction": signal.SIGILL,
    "Floating point exception": signal.SIGFPE,
    "Floating-point exception": signal.SIGFPE,
}
"""By what `faulthandler` calls them."""
_FATAL: Final = re.compile(f"Fatal Python error: ({'|'.join(_SIGNALS)})")


class _Flush(NamedTuple):
    inode: int
    content: bytes


class OwnProcess:
    """A running program."""

    def __init__(
        self, machine: "OwnMachine", argv: Sequence[str], environ: Mapping[str, str], life: int
    ) -> None:
        self.name = machine.name
        self.is_alive = True
        self.holds: set[Hold] = set()
        self.sockets = Sockets(self, machine, machine.network)
        self._machine = machine
        self._world = machine.world
        self._rng = self._world.stream(f"process/{self.name}/{life}")
        self._events: list[tuple[Any, ...]] = []
        self._is_waiting = False
        """Whether it waits for events; otherwise it starts, or waits for a flush."""
        self._is_planned = False
        self._due_ns = self._wakes_ns = NEVER_NS
        """Until when it waits, and when the next `_wake` is planned: not later."""
        self._postponed: Callable[[], None] | None = None
        """What happens once the process is no longer held."""
        self._where = machine.home.with_suffix(".where")
        taken_ns = self._rng.randrange(*START_NS)
        if machine.cpu is not None:
            taken_ns = round(taken_ns / machine.cpu.share)
        self.log(STARTED)
        self._pid, self._file = machine.zygote.fork(
            {
                "node": self.name,
                "host": machine.host,
                "hosts": machine.hosts,
                "argv": list(argv),
                "home": machine.inside,
                "where": f"{PLACE}/{self._where.name}",
                "environ": {
                    **{"HOME": machine.inside, "TMPDIR": f"{PLACE}/{machine.temporary.name}"},
                    **{"PATH": os.defpath, "TZ": "UTC", **ONE_THREAD},
                    **environ,
                },
                "random": self._rng.getrandbits(63),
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
        """Let the process know of something; see `labrys.control.sim.own.guest.kernel`."""
        if self.is_alive:
            self._events.append(event)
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
            postponed, self._postponed = self._postponed, None
            if postponed is not None:
                # As an event: its errors end the run, not the fault that lets it continue.
                self._world.call_soon(self._unless_held, postponed)
            self._plan()

    def kill(self) -> None:
        """End it, and return when it is gone, so that its files no longer change."""
        if not self.is_alive:
            return
        self.is_alive = False
        self._machine.process = None
        with suppress(ProcessLookupError):
            os.kill(self._pid, signal.SIGKILL)
        with suppress(ConnectionError):
            while os.read(self._file, _READ_BYTES):
                pass
        os.close(self._file)
        self.sockets.abandon(has_power=not self._machine.has_no_power)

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
        if self.is_alive and not self.holds:
            clock = self._machine.clock
            told = marshal.dumps((clock.now_ns(), clock.wall_ms() * MS_NS, self._events))
            self._events = []
            self._send(len(told).to_bytes(4, "little") + told)
            if self._machine.cpu is not None:
                self._compute(self._machine.cpu)
            self._listen()

    def _compute(self, cpu: Cpu) -> None:
        """Let a turn take its time on a slow CPU."""
        self.hold(Hold.CPU)
        self._world.call_at(self._world.now_ns + cpu.turn_ns, self.release, Hold.CPU)

    def _plan_wake(self) -> None:
        # Most waits end early, by an event: a call that is planned already serves the next one.
        if self._due_ns < self._wakes_ns:
            self._wakes_ns = self._due_ns
            self._world.call_at(self._due_ns, self._wake, self._due_ns)

    def _wake(self, planned_ns: int) -> None:
        if planned_ns == self._wakes_ns:
            self._wakes_ns = NEVER_NS
            if self._due_ns <= planned_ns:
                self._due_ns = NEVER_NS
                self.add_event("tick")
            else:
                self._plan_wake()

    # ---- what it does -------------------------------------------------------------------------

    def _listen(self) -> None:
        """Let it compute until it waits, and carry out its requests."""
        frame = self._receive()
        self._is_waiting = bool(frame) and frame[0] == _TURN_ENDS
        if not frame:
            self._has_died()
        elif self._is_waiting:
            until_ns, requests = marshal.loads(frame[1:])
            for word, *args in requests:
                (getattr(self.sockets, word, None) or getattr(self, f"_on_{word}"))(*args)
            self._due_ns = NEVER_NS
            if until_ns >= 0:
                clock = self._machine.clock
                left_ns = int((until_ns - clock.now_ns()) / clock.rate) + 1
                self._due_ns = self._world.now_ns + max(left_ns, _LEAST_WAIT_NS)
                self._plan_wake()
            self._plan()
        else:
            self._operate(chr(frame[0]), *_FILE_AND_MORE.unpack(frame[1:]))

    def _send(self, data: bytes) -> None:
        while data:
            data = data[os.write(self._file, data) :]

    def _receive(self) -> memoryview:
        """Return its next frame; nothing if it has ended. After the size comes a letter."""
        data, size = b"", 5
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
            data = data + more if data else more
            size = int.from_bytes(data[:4], "little") + 5
        return memoryview(data)[4:]

    def _on_log(self, line: str) -> None:
        self._machine.write_text(line)

    log = _on_log

    def _on_exit(self, code: int) -> None:
        self.kill()
        self._machine.has_exited(code % _CODES)

    def _on_answer(self, call: int, answer: bytes) -> None:
        self._machine.take_answer(call, answer)

    # ---- the disk -----------------------------------------------------------------------------

    def _operate(self, letter: str, number: int, more: int) -> None:
        """Carry out an operation of the disk; it waits until that is done."""
        condition, operation = self._machine.condition, OPERATIONS[letter]
        flush = self._flushed(number) if operation == FLUSH else None
        if condition is not None and (flush is None or more):
            meet = partial(self._meet_fault, condition, operation, flush, more)
            self._world.spawn(meet)
        else:
            self._carry_out(flush, more)

    def _meet_fault(
        self, condition: DiskCondition, operation: str, flush: "_Flush | None", more: int
    ) -> None:
        """Meet a faulty disk, in a greenlet, because that may take long."""
        try:
            if flush is not None:
                condition.meet_flush_of(flush.inode)
            more = condition.admit(operation, 0 if flush else more)
        except Crash:
            return
        except OSError as error:
            if flush is not None:
                self._machine.files.flush(*flush, fails=True)
            flush, more = None, -(error.errno or EIO)
        self._world.call_soon(self._carry_out, flush, more)

    def _flushed(self, number: int) -> "_Flush":
        with open(f"/proc/{self._pid}/fd/{number}", "rb", buffering=0) as file:
            return _Flush(os.fstat(file.fileno()).st_ino, file.readall())

    def _carry_out(self, flush: "_Flush | None", answer: int) -> None:
        def done() -> None:
            if flush is not None:
                self._machine.files.flush(*flush)
            clock = self._machine.clock
            self._send(_ANSWER.pack(answer, clock.now_ns(), clock.wall_ms() * MS_NS))
            self._listen()

        taken_ns = 0
        if flush is not None:
            taken_ns = self._rng.randrange(*FLUSH_NS) * (30 if self._rng.random() < 0.01 else 1)
        self._world.call_at(self._world.now_ns + taken_ns, self._unless_held, done)

    # ---- what cannot be simulated -------------------------------------------------------------

    def _has_died(self) -> None:
        """Handle an end without a request: a crash in C code, or a system call that is barred."""
        self.kill()
        lines, code = self._lines(), None
        if fatal := _FATAL.match(self._where.read_text(errors="replace")):
            code = BY_SIGNAL + _SIGNALS[fatal[1]]
            self.log(f"{fatal[0]}, at {_place(lines)}")
        elif lines:
            self._on_escape("goes past Python to the real machine, in C code", lines)
        self._machine.has_exited(code)

    def _on_escape(self, what: str, lines: Iterable[tuple[str, int]]) -> None:
        """End the run, and name the line of the program."""
        self.kill()
        raise ClusterError(
            f"{self.name}: {_place(lines)}: the program {what}, which cannot be simulated; "
            "test it with --env netns"
        )

    def _has_had_time(self) -> bool:
        """Whether it could compute for so long; a busy machine may not have let it."""
        facts = Path(f"/proc/{self._pid}/stat").read_text().rpartition(")")[2].split()
        state, used_ticks = facts[0], int(facts[11]) + int(facts[12])
        return state != "R" or used_ticks >= BUSY_S * os.sysconf("SC_CLK_TCK")

    def _report_busy(self) -> NoReturn:
        os.kill(self._pid, signal.SIGUSR1)
        time.sleep(_ASKED_WITHIN_S)
        lines = self._lines()
        self.kill()
        raise ClusterError(
            f"{self.name}: {_place(lines)}: the program has computed for {BUSY_S} s without "
            "waiting for anything, and in a simulation no time passes meanwhile; let it sleep in "
            "its loop, or test it with --env netns"
        )

    def _lines(self) -> list[tuple[str, int]]:
        """Return what the process wrote about its own calls, the innermost first."""
        text = self._where.read_text(errors="replace")
        return [(file, int(line)) for file, line in _LINE.findall(text)]


def _place(lines: Iterable[tuple[str, int]]) -> str:
    """Return FILE:LINE of the innermost call in the user's files."""
    found = [(file, line) for file, line in lines if not file.startswith("<")]
    own = [each for each in found if each[0].startswith(PLACE) or not each[0].startswith("/")]
    file, line = (own or found or [("?", 0)])[0]
    return f"{Path(file).name}:{line}"
