"""One run of a Python program on the guest in `guest/`; see `kernel/programs/process.py`."""

import marshal
import os
import re
import signal
import stat
import time
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any, Final, NoReturn, Protocol

from labrys.checkers.logs.marks import BY_SIGNAL
from labrys.control.environments.view.view import View
from labrys.control.errors import ClusterError
from labrys.control.sim.inspection.debugging import Session
from labrys.control.sim.kernel.programs.process import (
    GuestProcess,
    Machine,
)
from labrys.control.sim.programs.bytecode import marshalled_code
from labrys.control.sim.programs.zygote import BUSY_S, PLACE, Zygote
from labrys.control.store.files.inspection import Frame, Thread, Wait

_FLUSH, _FLUSH_DATA, _REWRITE, _SYNC = "FDCS"
"""Letters of `guest.c`; the others are those of `disk_condition.OPERATIONS`."""
_DEBUGGER, _COMPILE = b"DC"
"""The letters of frames that end no turn."""
_GUEST: Final = str(Path(__file__).with_name("guest"))
_ASKED_WITHIN_S: Final = 0.5
_LINE: Final = re.compile(r'File "([^<"][^"]*)", line (\d+)')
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


class _Machine(Machine, Protocol):
    zygote: Zygote
    is_node: bool
    view: Callable[[], View]

    def kill(self) -> None: ...


class OwnProcess(GuestProcess):
    """A running Python program."""

    _machine: _Machine
    _session: Session
    """Once a debugger is open."""
    _reports_changes = False  # C code can write in too many ways
    _has_begun = False
    """Whether labrys has listened to it."""
    _withheld = b""
    """Its wish, as long as a debugger may still be asked for; meanwhile it waits."""

    @property
    def _busy_s(self) -> int:
        return BUSY_S

    def kill(self) -> None:
        if self.is_alive and not self._has_begun:
            # It computes since the fork: only once it waits are its files the same in each run.
            with suppress(BlockingIOError, ConnectionError):
                if self._withheld and self._machine.data_dir:
                    self._tell(self._withheld)  # It never gets the turn for its first line.
                    self._receive()
                elif self._withheld:
                    self._begin()
                    self._receive()  # which serves a debugger
                else:
                    os.read(self._file, 1)
        super().kill()

    def _signal(self, number: int) -> None:
        """This guest runs no signal handlers, so the signal ends the program."""
        self._machine.kill()
        self._machine.has_exited(BY_SIGNAL + number)

    def _spawn(self, wish: dict[str, Any]) -> tuple[int, int]:
        self._where = self._machine.home.with_suffix(".where")
        more = {"where": f"{PLACE}/{self._where.name}", "tells": self._machine.files.has_failed()}
        more["is_node"] = self._machine.is_node
        # The pid has a fixed width, so that it does not move the objects of the process.
        whole = wish | more | {"mounts_of": f"{self._machine.view().pid:010}"}
        if self._world.on_first_line is None:
            return self._machine.zygote.fork(whole)
        self._withheld = marshal.dumps(whole)
        pid, ours = self._machine.zygote.fork_waiting()
        return pid, ours.detach()

    def _listen(self) -> None:
        if not self._has_begun:
            self._begin()
        super()._listen()

    def _begin(self) -> None:
        self._has_begun = True
        if self._machine.data_dir:  # The guest waits for one turn before it runs the program.
            self.add_event("tick")
        if self._world.on_first_line is not None:
            self._world.on_first_line(self.name)
            self._tell(self._withheld)

    def _ask(self, question: str) -> Any:
        """Return the answer of the guest; see `questions` in `guest/kernel.py`."""
        self._tell(marshal.dumps((None, None, question)))
        frame = self._receive()
        return marshal.loads(frame[1:]) if frame else ()

    def _ask_for_deadlines(self) -> list[int]:
        return [*self._ask("timers")]

    def _ask_for_threads(self) -> Iterator[Thread]:
        for name, doing, link, until_ns, calls in self._ask("inspect"):
            frames = tuple(Frame(*each) for each in calls)
            yield Thread(
                name,
                doing + self._wait_in_words(link, until_ns),
                frames,
                _wait(doing, until_ns, frames),
            )

    def _debug(self, session: Session) -> None:
        self._be_terminal(session)
        self._ask("debug")

    def _debug_start(self, session: Session) -> None:
        self._be_terminal(session)
        self._withheld = marshal.dumps(marshal.loads(self._withheld) | {"debug": True})

    def _be_terminal(self, session: Session) -> None:
        with suppress(ImportError):
            import readline  # noqa: F401  lets `input` edit lines
        self._session = session

    def _receive(self) -> memoryview:
        """See `GuestProcess`; before that it compiles modules, and is the debugger's terminal."""
        while (frame := super()._receive()) and frame[0] in (_COMPILE, _DEBUGGER):
            if frame[0] == _COMPILE:
                with suppress(ConnectionError):  # the next frame tells that it has ended
                    self._tell(marshalled_code(*marshal.loads(frame[1:])))
                continue
            if (text := marshal.loads(frame[1:])) is None:
                self._session.stop()
            self._tell(marshal.dumps("" if text is None else _typed_after(text)))
        return frame

    def _on_disk(self, thread: int, letter: str, file: int, more: int, low: int, high: int) -> None:
        """Carry out an operation for `guest.c`, which has stood still since it asked."""
        if letter in (_FLUSH, _FLUSH_DATA):
            self._on_operate(thread, letter, self._compared(file)[0], more, 0, low, high)
        elif letter == _REWRITE:
            # Even the same bytes again undo a failed flush, and no comparison shows them.
            inode, content = self._compared(file)
            if again := content[low:high]:
                self._on_change(inode, len(content), low, len(again), again)
            self.add_event("operated", thread, 0)
        elif letter == _SYNC:
            self._on_sync()
            self.add_event("operated", thread, 0)
        else:
            inode = os.stat(f"/proc/{self._pid}/fd/{file}").st_ino if low < high else 0
            self._on_operate(thread, letter, inode, True, more, low, high)

    def _compared(self, file: int) -> tuple[int, bytes]:
        """Note the changes of an open file; return its inode and content."""
        path = f"/proc/{self._pid}/fd/{file}"
        facts = os.stat(path)
        if facts.st_dev != self._machine.zygote.root.stat().st_dev:
            return 0, b""  # It is outside the run, and a file inside may have the same number.
        if not stat.S_ISREG(facts.st_mode):
            return facts.st_ino, b""
        with open(path, "rb", buffering=0) as real:
            content = real.readall()
        self._machine.files.compare(facts.st_ino, content)
        return facts.st_ino, content

    # ---- what cannot be simulated -------------------------------------------------------------

    def _has_died(self) -> None:
        """Handle an end without a request: a crash in C code, or a system call that is barred."""
        self.kill()
        lines, code = self._lines(), None
        if fatal := _FATAL.match(self._where.read_text(errors="replace")):
            code = BY_SIGNAL + _SIGNALS[fatal[1]]
            self.log(f"{fatal[0]}, at {_place(lines)}")
        elif lines:
            self._on_escape("bypasses the simulation by making a system call from C code", lines)
        self._machine.has_exited(code)

    def _on_escape(self, what: str, lines: Iterable[tuple[str, int]]) -> None:
        """End the run, and name the line of the program."""
        self.kill()
        raise ClusterError(
            f"{self.name}: {_place(lines)}: the program {what}, which cannot be simulated; "
            "test it with --env netns"
        )

    def _report_busy(self) -> NoReturn:
        os.kill(self._pid, signal.SIGUSR1)
        time.sleep(_ASKED_WITHIN_S)
        lines = self._lines()
        self.kill()
        raise ClusterError(
            f"{self.name}: {_place(lines)}: the program has computed for {BUSY_S} s without "
            "waiting for anything, so simulated time cannot advance; add a sleep to its loop, or "
            "test it with --env netns"
        )

    def _lines(self) -> list[tuple[str, int]]:
        """Return what the process wrote about its own calls, the innermost first."""
        text = self._where.read_text(errors="replace")
        return [(file, int(line)) for file, line in _LINE.findall(text)]


def _typed_after(text: str) -> str:
    """Print a text that ends with a prompt; return the user's line, or nothing at the end."""
    lines, newline, prompt = text.rpartition("\n")
    print(lines + newline, end="")
    try:
        return input(prompt) + "\n"
    except EOFError:
        return ""


def _place(lines: Iterable[tuple[str, int]]) -> str:
    """Return FILE:LINE of the innermost call in the user's files."""
    found = [(file, line) for file, line in lines if not file.startswith(("<", _GUEST))]
    own = [each for each in found if each[0].startswith(PLACE) or not each[0].startswith("/")]
    file, line = (own or found or [("?", 0)])[0]
    return f"{Path(file).name}:{line}"


def _wait(doing: str, until_ns: int, frames: Sequence[Frame]) -> Wait:
    """Classify what `guest/stacks.py` says of a thread or a task."""
    file, function = (frames[0].file, frames[0].function) if frames else ("", "")
    is_task = doing == "awaits"
    if until_ns or doing == "is ready to run" or (is_task and function == "sleep"):
        return Wait.ENDS_BY_ITSELF
    is_for_task = is_task and file.endswith(("asyncio/locks.py", "asyncio/queues.py"))
    return Wait.FOR_THREAD if is_for_task or doing.startswith("waits for a lock") else Wait.OTHER
