"""gdb on a process of the native kernel.

It sees one real thread, which is in the kernel, and no program. So it is told where the program's
files lie, and gets a command that lends it the registers of a simulated thread. When it lets the
process continue, the simulation does too.

At a start the libraries are loaded only once gdb has run the program to its entry point. gdb then
runs this module, as `python -m MODULE PID FOLDER`, to learn where they lie.
"""

import filecmp
import os
import shlex
import shutil
import signal
import subprocess
import sys
import time
from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from contextlib import closing, suppress
from pathlib import Path
from typing import Final

from labrys.control.base.temporary import temporary_folder
from labrys.control.errors import MachineError
from labrys.control.sim.inspection.debugging import Session
from labrys.control.sim.native.build import kernel
from labrys.control.sim.native.stacks.memory import Memory, Module
from labrys.control.sim.native.stacks.threads import Told
from labrys.control.sim.native.stacks.unwind import FP, PC, SP

_LENT: Final = {"rsp": SP, "rip": PC, "rbp": FP, "rbx": 3, **{f"r{n}": n for n in range(12, 16)}}
"""The registers that the frames of callers depend on."""
_RESUMING: Final = ("continue", "next", "step", "finish", "until", "advance", "nexti", "stepi")
_POLL_S: Final = 0.05
_RESUMED: Final = "resumed"
_SYMBOLS: Final = "symbols"
"""Files in the folder of one gdb."""


def attach(threads: Sequence[Told], session: Session) -> "subprocess.Popen[bytes] | None":
    """Start gdb on the process with the most threads, and wait until it lets that continue.

    Return None if the user quits instead. Raises MachineError.
    """
    counts = Counter(each.pid for each in threads)
    pid = max(reversed(counts), key=counts.__getitem__)
    folder = session.left.enter_context(temporary_folder("gdb"))
    own = [each for each in threads if each.pid == pid]
    commands = [*_set_up(pid), *_symbols(pid, folder), *_commands(own, folder / _RESUMED)]
    return _run(commands, folder, session)


def attach_at_entry(
    pid: int, entry: int, path: str, session: Session
) -> "subprocess.Popen[bytes] | None":
    """The same for a program that has not begun: gdb lets it run to its entry point at once."""
    folder = session.left.enter_context(temporary_folder("gdb"))
    commands = [
        *_set_up(pid),
        f"tbreak *{entry:#x}",
        f"shell touch {shlex.quote(str(folder / _RESUMED))}",
        "continue",
        f"shell {shlex.join([sys.executable, '-P', '-m', __name__, str(pid), str(folder)])}",
        f"source {folder / _SYMBOLS}",
        f"echo {path!r} is at its entry point; try `break main` and `continue`\\n",
    ]
    return _run(commands, folder, session)


def _run(
    commands: Iterable[str], folder: Path, session: Session
) -> "subprocess.Popen[bytes] | None":
    program = shutil.which("gdb")
    if program is None:
        raise MachineError("--debug: gdb is needed for this program (apt install gdb)")
    script = folder / "commands"
    script.write_text("\n".join([*commands, ""]))
    debugger = subprocess.Popen([program, "--quiet", "--command", script])
    # Ctrl-C is for gdb now.
    session.left.callback(
        signal.signal, signal.SIGINT, signal.signal(signal.SIGINT, signal.SIG_IGN)
    )
    session.left.callback(debugger.wait)
    while not (folder / _RESUMED).exists():
        if debugger.poll() is not None:
            return None
        time.sleep(_POLL_S)
    return debugger


def _set_up(pid: int) -> Iterator[str]:
    yield "set confirm off"
    yield "set auto-load off"
    yield "set print inferior-events off"
    yield "handle SIGSYS SIGSEGV SIGILL SIGBUS SIGVTALRM SIGUSR1 nostop noprint pass"
    yield f"attach {pid}"
    yield "symbol-file"  # not the kernel's, whose names would hide those of the program


def _symbols(pid: int, folder: Path) -> Iterator[str]:
    try:
        memory = Memory(pid)
    except OSError as error:
        raise MachineError(f"--debug: /proc/{pid}/mem: {error.strerror}") from error
    with closing(memory):
        for module in memory.modules():
            if module.path != str(kernel().resolve()):
                yield f'add-symbol-file "{_path(memory, module, folder)}" -o {module.bias:#x}'


def _path(memory: Memory, module: Module, folder: Path) -> str:
    """Return where gdb finds a file, which may exist only in the mounts of the run."""
    with suppress(OSError):
        if filecmp.cmp(module.path, memory.outside(module)):
            return module.path
    with suppress(OSError):  # it was deleted
        return shutil.copy(memory.outside(module), str(folder))
    return os.devnull


def _commands(threads: Sequence[Told], resumed: Path) -> Iterator[str]:
    kept = (*_LENT, "orig_rax")
    yield "set $has_resumed = 0"
    yield from (f"set $real_{name} = ${name}" for name in kept)
    yield "define stack\nif $has_resumed\necho only before the process has continued\\n\nelse"
    for each in threads:
        yield f"if $arg0 == {each.tid}\nselect-frame 0"
        yield from (f"set ${name} = {each.registers[n]:#x}" for name, n in _LENT.items())
        yield "backtrace\nend"
    yield "end\nend"
    yield "define resume-simulation\nif !$has_resumed\nselect-frame 0"
    yield from (f"set ${name} = $real_{name}" for name in kept)
    yield f"set $has_resumed = 1\nshell touch '{resumed}'\nend\nend"
    yield from (f"define hook-{command}\nresume-simulation\nend" for command in _RESUMING)
    tids = " ".join(str(each.tid) for each in threads)
    yield f"echo `stack N` selects the frames of a thread: {tids}\\n"


def _write_symbols(pid: int, folder: Path) -> None:
    (folder / _SYMBOLS).write_text("\n".join([*_symbols(pid, folder), ""]))


if __name__ == "__main__":
    try:
        _write_symbols(int(sys.argv[1]), Path(sys.argv[2]))
    except MachineError as error:
        sys.exit(str(error))
