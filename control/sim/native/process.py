"""One run of a native program, with its children, on a simulated machine."""

import marshal
import os
import signal
import socket
import struct
import subprocess
from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import suppress
from typing import Any, Final, NoReturn

from labrys.checkers.logs.marks import BY_SIGNAL, INEXACT, SHARED_FILE, UNKNOWN_CALL
from labrys.control.base.temporary import MEMORY
from labrys.control.environments.scripts import search_path
from labrys.control.errors import ClusterError
from labrys.control.sim.inspection.debugging import Session
from labrys.control.sim.kernel.programs.process import GuestProcess
from labrys.control.sim.native import bytecode, host, launch
from labrys.control.sim.native.build import MARSHAL_VERSION, Schedule, first_frame, kernel
from labrys.control.sim.simulator import MS_NS
from labrys.control.store.files.digests import Mark
from labrys.control.store.files.inspection import Thread

BUSY_S: Final = 20
"""How long a process may compute without a system call."""
_USUAL: Final = Schedule()
_LOADED, _COMPILE = b"PC"
_PID_AND_ENTRY: Final = struct.Struct("<QQ")


class NativeProcess(GuestProcess):
    """A running program."""

    _machine: Any
    """It has the mounts of the run, too."""
    _marshal_version = MARSHAL_VERSION
    _busy_s = BUSY_S
    _hashes_files = True
    _late_ns = MS_NS
    """Most short sleeps of a runtime then end with the next message, and cost no turn."""

    def __init__(
        self,
        machine: Any,
        argv: Sequence[str],
        environ: Mapping[str, str],
        life: int,
        *,
        schedule: Schedule = _USUAL,
        around: Sequence[str] = (),
    ) -> None:
        """`argv` begins with the path of the program; for `around` see `Launch`."""
        self.marks: list[Mark] = []
        """Its digests so far."""
        self.files: dict[str, str] = {}
        """The hashes of its programs and libraries, by path; known when it has ended."""
        self.take_messages: Callable[[bytes], Iterable[str]] = lambda data: ()
        """Gets what it writes to /dev/messages, and returns where that goes."""
        self.on_line: Callable[[str], None] = lambda line: None
        """Is told each line that it logs."""
        self.on_end: Callable[[], None] = lambda: None
        self.real_env = "netns"
        """Where it could be tested instead."""
        self._schedule = schedule
        self._around = around
        self._busy_s = BUSY_S
        self._unfinished = b""
        """The beginning of the next line of its log."""
        self._has_said_last = False
        """Whether it has sent a request after which it answers nothing."""
        self._is_asked = False
        """Whether it was asked where it computes."""
        self._is_debugged = False
        self._loaded: tuple[int, int, str] | None = None
        """The pid, the entry point and the path of its program, once the kernel has told them."""
        self.keeper = 0
        """The real process that keeps a snapshot of it, if one was taken."""
        self._revived: list[int] = []
        """The real processes with which a branch has begun. They are not related."""
        self._errors = machine.home.with_suffix(".errors")
        """What the commands around the kernel say."""
        super().__init__(machine, argv, environ, life)

    def kill(self) -> None:
        """End all its processes."""
        if not self.is_alive:
            return
        if self._is_waiting:
            for pid in (self._revived or [self._pid]) if self._hashes_files else ():
                self.files |= host.mapped_files(pid)
            if not self._has_said_last:
                self._announce_kill()
        with suppress(ProcessLookupError):
            os.killpg(self._pid, signal.SIGKILL)
        super().kill()
        self._real.wait()
        self.on_end()
        if self._unfinished:
            self._on_output(b"\n")

    def reseed(self, schedule: Schedule) -> None:
        """Give it new chance, and another schedule."""
        self.add_event("reseed", self._rng.getrandbits(63), schedule.preempt, schedule.stall)

    def freeze(self) -> bool:
        """Take a snapshot, and end the live processes. Return False if that is not possible."""
        if not self._is_waiting or not (answers := self._ask("snapshot", "snapshot")):
            return False
        os.killpg(self._pid, signal.SIGKILL)
        self._real.wait()
        # From now on, `kill` ends the snapshot.
        self._pid = self.keeper = answers[0][0]
        self._is_waiting = False
        return True

    def revive(self) -> bool:
        """Continue from the snapshot with new live processes. Return whether they have begun."""
        ours, theirs = _door()
        with ours, theirs, socket.socket(fileno=self._file) as control:
            socket.send_fds(control, [b"d"], [theirs.fileno()])
            self._file = ours.detach()
        if not (frame := self._receive()):
            return False
        self._revived = [pid for _, pid in marshal.loads(frame[1:])[1]]
        self._pid, self._is_waiting = self._revived[0], True
        return True

    def _signal(self, number: int) -> None:
        self.add_event("signal", int(number))

    def _spawn(self, wish: dict[str, Any]) -> tuple[int, int]:
        self._wish: dict[str, Any] | None = wish | {
            "announces_programs": self._world.on_first_line is not None,
            "began_ns": self._machine.view().began_ns,
        }
        """Until the program begins."""
        within = ("nsenter", *self._nsenter_options())
        self._errors.unlink(missing_ok=True)  # an earlier life may have left a link
        ours, theirs = _door()
        with ours, theirs, self._errors.open("wb") as errors:
            self._real = subprocess.Popen(
                [*within, *host.offline(within), *self._around, kernel()],
                env={"PATH": search_path()},
                stdin=theirs.fileno(),
                stdout=subprocess.DEVNULL,
                stderr=errors,
                start_new_session=True,
            )
            return self._real.pid, ours.detach()

    def _nsenter_options(self) -> Sequence[str]:
        options: Sequence[str] = self._machine.view().nsenter_options
        return options

    def _listen(self) -> None:
        # Only now it may begin: a kill during the start must not race with its first writes.
        if (wish := self._wish) is not None:
            self._wish = None
            # A fault may be waiting for the program's first file operations.
            wish["watches_files"] = self._observer is not None and self._observer.wants_files
            place = wish.get("place", str(MEMORY))
            with suppress(ConnectionError):  # `_has_died` says why
                self._tell(first_frame(wish, wish["argv"], place, self._schedule))
        super()._listen()

    def _receive(self) -> memoryview:
        """See `GuestProcess`; before that it compiles modules and lets announced programs begin."""
        while (frame := super()._receive()) and frame[0] in (_COMPILE, _LOADED):
            if frame[0] == _COMPILE:
                with suppress(ConnectionError):  # the next frame tells that it has ended
                    self._tell(bytecode.pyc_of(bytes(frame[1:])))
                continue
            assert self._world.on_first_line is not None, "it has asked for that"
            path = os.fsdecode(bytes(frame[1 + _PID_AND_ENTRY.size :]))
            if self._loaded is None and not launch.is_script_tool(path):
                pid, entry = _PID_AND_ENTRY.unpack_from(frame, 1)
                self._loaded = pid, entry, path
                self._world.on_first_line(self.name)
            os.write(self._file, b"\0")
        return frame

    def _ask(self, question: str, answer: str) -> list[list[Any]]:
        """Send an event that is no turn; return the values of the requests that answer it."""
        return [args for word, *args in self._answers_to(question) if word == answer]

    def _answers_to(self, *event: Any) -> list[tuple[Any, ...]]:
        clock = self._machine.clock
        news = clock.now_ns(), clock.wall_ms() * MS_NS, [event]
        with suppress(ConnectionError):  # something else has killed it
            self._tell(marshal.dumps(news, MARSHAL_VERSION))
            if frame := self._receive():
                return list(marshal.loads(frame[1:])[1])
        return []

    def _announce_kill(self) -> None:
        """Take its last digest, and let the kernel mark the robust mutexes that it holds."""
        for word, *args in self._answers_to("kill", int(not self._machine.has_no_power)):
            if word in ("change", "digest"):
                self._method(word)(*args)

    def _ask_for_deadlines(self) -> list[int]:
        return [due_ns for (due_ns,) in self._ask("timers", "timer")]

    def _ask_for_threads(self) -> Iterable[Thread]:
        from labrys.control.sim.native.stacks.threads import Told, threads_of  # few runs need it

        told = [Told(*args) for args in self._ask("inspect", "thread")]
        return threads_of(told, self._wait_in_words)

    def _debug(self, session: Session) -> None:
        from labrys.control.sim.native.stacks.gdb import attach
        from labrys.control.sim.native.stacks.threads import Told

        self._is_debugged = True
        gdb = attach([Told(*args) for args in self._ask("inspect", "thread")], session)
        self._stop_after(gdb, session)
        if gdb is None:  # it may have been left with the registers of a thread
            self._has_said_last = True
            self.kill()

    def _debug_start(self, session: Session) -> None:
        from labrys.control.sim.native.stacks.gdb import attach_at_entry

        assert self._loaded is not None, "it waits before its first instruction"
        self._is_debugged = True
        self._stop_after(attach_at_entry(*self._loaded, session), session)

    def _stop_after(self, gdb: "subprocess.Popen[bytes] | None", session: Session) -> None:
        if gdb is None or gdb.poll() is not None:
            session.stop()
        else:
            self._world.call_at(self._world.now_ns + MS_NS, self._stop_after, gdb, session)

    def _has_had_time(self) -> bool:
        return not self._is_debugged and super()._has_had_time()

    # ---- its requests -------------------------------------------------------------------------

    def _on_digest(self, calls: int, value: int) -> None:
        self.marks.append(Mark(calls, self._world.now_ns, f"{value % (1 << 64):016x}"))

    def _on_output(self, data: bytes) -> None:
        *lines, self._unfinished = (self._unfinished + data).split(b"\n")
        for line in lines:
            self._on_log(text := line.decode(errors="replace"))
            self.on_line(text)

    def _on_messages(self, data: bytes) -> None:
        if self._traced is not None:
            self._traced.look()
        for target in self.take_messages(data):
            if target != self.name and (self._machine.unflushed.writes or self._observer):
                self._has_sent(target)

    def _on_killed_process(self) -> None:
        self._world.kills_by_programs += 1

    def _on_missing(self, number: int) -> None:
        self.log(f"{UNKNOWN_CALL} {host.call_in_words(number)}")

    def _on_outside(self, path: bytes, reads: int, writes: int) -> None:
        """Note that it has opened a file outside the run's folder, which all nodes share."""
        name, machine = os.fsdecode(path), self._machine
        if not machine.is_node or machine.view().is_shared(name):
            return
        writers = self._world.writers_of_files.setdefault(name, set())
        if reads and (others := writers - {self.name}):
            self.log(f"{SHARED_FILE} {name}, which {min(others)} writes")
        if writes:
            writers.add(self.name)

    def _on_inexact(self, what: str) -> None:
        self.log(f"{INEXACT}: {what}")

    def _on_exit(self, code: int) -> None:
        self._has_said_last = True
        # The kernel gives a signal as a negative number.
        super()._on_exit(code if code >= 0 else BY_SIGNAL - code)

    def _on_unsupported(self, what: str) -> NoReturn:
        self._has_said_last = True
        self.kill()
        raise ClusterError(f"{self.name}: the program {what}; test it with --env {self.real_env}")

    # ---- ends that it does not announce -------------------------------------------------------

    def _has_died(self) -> NoReturn:
        self.kill()
        said = self._errors.read_text(errors="replace").strip()[-300:]
        why = said or f"exit status {self._real.returncode}"
        raise ClusterError(
            f"{self.name}: the system-call simulator exited ({why}), which does not indicate a bug "
            f"in the program; run labrys doctor, or test it with --env {self.real_env}"
        )

    def _report_busy(self) -> NoReturn:
        self._is_waiting = False
        if not self._is_asked:
            self._is_asked = True
            os.killpg(self._pid, signal.SIGUSR1)  # it answers with its place
            self._listen()
        self._on_unsupported("does not answer")


def _door() -> tuple[socket.socket, socket.socket]:
    """Return the two ends of a channel to a kernel, first that of labrys."""
    ours, theirs = socket.socketpair()
    ours.setsockopt(socket.SOL_SOCKET, socket.SO_RCVTIMEO, struct.pack("ll", BUSY_S, 0))
    return ours, theirs
