"""pdb inside a simulated process. labrys is its terminal."""

import os
import sys
from collections.abc import Iterator
from types import FrameType
from typing import Any

from labrys.control.sim.programs.guest import kernel
from labrys.control.sim.programs.guest import stacks as _stacks
from labrys.control.sim.programs.guest.disk import State
from labrys.control.sim.programs.guest.stalls import is_own


class _Terminal:
    def __init__(self) -> None:
        self._unsent = ""

    def write(self, text: str) -> None:
        self._unsent += text

    def flush(self) -> None:
        """Do nothing: what was written goes with the next prompt."""

    def readline(self) -> str:
        text, self._unsent = self._unsent, ""
        kernel.tell(b"D", text)
        line: str = kernel.receive()
        return line


def _places() -> Iterator[tuple[str, FrameType]]:
    """Yield each thread and task, with its innermost frame in the program's own files."""
    threads = [(_stacks.name_of(each.ident), frames) for each, frames in _stacks.stacks()]
    for name, frames in (*threads, *((name, frames) for name, _, frames in _stacks.tasks())):
        frames = [*filter(_stacks.is_of_program, frames)]
        own = [each for each in frames if is_own(each.f_code.co_filename, State.home)]
        if frames:
            yield name, (own or frames)[0]


def _new_debugger() -> Any:
    sys.modules.setdefault("readline", None)  # type: ignore[arg-type]  # wants a real terminal
    import pdb

    class Debugger(pdb.Pdb):
        def do_threads(self, _: str) -> None:
            """threads
            List the threads, and the tasks of asyncio."""
            for number, (name, frame) in enumerate(_places(), start=1):
                place = f"{os.path.basename(frame.f_code.co_filename)}:{frame.f_lineno}"
                self.message(f"{number:3}  {name}  {frame.f_code.co_qualname}  {place}")

        def do_thread(self, number: str) -> None:
            """thread NUMBER
            Look at one of the list that `threads` prints."""
            frames = {str(n): frame for n, (_, frame) in enumerate(_places(), start=1)}
            if number not in frames:
                self.error(f"give a number from 1 to {len(frames)}; see `threads`")
                return
            self.setup(frames[number], None)
            self.print_stack_entry(self.stack[self.curindex])

        def set_quit(self) -> None:
            kernel.tell(b"D", None)
            kernel.receive()  # labrys reads one frame at a time
            self.clear_all_breaks()
            self.set_continue()

    terminal: Any = _Terminal()
    skipped = [f"{__package__}.*"]
    debugger = Debugger(stdin=terminal, stdout=terminal, skip=skipped, nosigint=True, readrc=False)
    debugger.reset()
    return debugger


def stop_at_first_line() -> None:
    """Open pdb when the program begins: its main module, or the package of that."""
    debugger = _new_debugger()

    def look(frame: FrameType, *_: object) -> Any:
        is_main = frame.f_globals.get("__name__") == "__main__"
        if not is_main and not is_own(frame.f_code.co_filename, State.home):
            return None
        debugger.botframe = frame
        sys.settrace(debugger.trace_dispatch)
        return debugger.trace_dispatch

    sys.settrace(look)


def _debug() -> None:
    debugger = _new_debugger()
    debugger.botframe = sys._getframe()  # without one, `continue` stops at each line
    debugger.interaction(next(_places())[1], None)
    if not debugger.breaks and debugger.stoplineno == -1:
        return  # nothing could stop it again
    for frames in (*(each[1] for each in _stacks.stacks()), *(each[2] for each in _stacks.tasks())):
        for frame in filter(_stacks.is_of_program, frames):
            frame.f_trace = debugger.trace_dispatch
    sys.settrace(debugger.trace_dispatch)


kernel.questions["debug"] = _debug
