"""The life of one simulated process: a program, run as the interpreter would."""

import atexit
import os
import runpy
import sys
import traceback
from types import TracebackType
from typing import Any, Final, NoReturn

from labrys.control.sim.programs.guest import debugger, disk, escapes, kernel, output, threads
from labrys.control.sim.programs.guest.addresses import Host
from labrys.control.sim.programs.guest.clock import facts, library

_FLAGS: Final = frozenset({"-u", "-B", "-E", "-I", "-O", "-s"})
"""Options of the interpreter that make no difference here."""


def live(wish: dict[str, Any]) -> NoReturn:
    """Be the process that labrys asks for; see `Zygote.fork`."""
    Host.name, Host.address, Host.by_name = wish["node"], wish["host"], wish["hosts"]
    kernel.requests.clear()  # what modules did when they were imported
    facts.random, facts.mono_ns, facts.wall_ns = wish["random"], wish["mono_ns"], wish["wall_ns"]
    threads.PID = wish["first_pid"]
    disk.begin(wish)
    if error := library.labrys_enter_mounts(wish["mounts_of"].encode()):
        kernel.end(
            "escape", f"cannot be isolated from this machine's files: {os.strerror(error)}", []
        )
    os.environ.clear()
    os.environ.update(wish["environ"])
    os.chdir(wish["home"])
    sys.path[:0] = filter(None, wish["environ"].get("PYTHONPATH", "").split(":"))
    import uuid

    if "platform" in sys.modules:
        sys.modules["platform"]._uname_cache = None  # type: ignore[attr-defined]  # has another name
    uuid._node = int.from_bytes(map(int, wish["host"].split(".")))  # type: ignore[attr-defined]
    output.install()
    escapes.bar(wish["where"])
    if "random" in sys.modules:
        sys.modules["random"].seed()
    if wish["data"]:  # A fault may be waiting for the program's first file operations.
        threads.handle(kernel.exchange(-1))
    if "debug" in wish:
        debugger.stop_at_first_line()
    threads.run(lambda: _run(wish["argv"]))


def _run(argv: list[str]) -> None:
    code = 0
    try:
        _run_program(argv)
    except SystemExit as error:
        code = error.code if isinstance(error.code, int) else int(error.code is not None)
        if isinstance(error.code, str):
            print(error.code)
    except BaseException as error:
        traceback.print_exception(error.with_traceback(_own_part(error.__traceback__)))
        code = 1
    if "threading" in sys.modules:
        sys.modules["threading"]._shutdown()
    atexit._run_exitfuncs()
    sys.stdout.flush()
    kernel.end("exit", code)


def _own_part(lines: TracebackType | None) -> TracebackType | None:
    """Return a traceback from the first line of the program on."""
    while lines and lines.tb_frame.f_code.co_filename in (__file__, "<frozen runpy>"):
        lines = lines.tb_next
    return lines


def _run_program(argv: list[str]) -> None:
    while argv and argv[0] in _FLAGS:
        del argv[0]
    match argv:
        case ["-m", module, *_]:
            sys.argv = argv[1:]
            sys.path.insert(0, os.getcwd())
            runpy.run_module(module, run_name="__main__", alter_sys=True)
        case ["-c", code, *rest]:
            sys.argv = ["-c", *rest]
            sys.path.insert(0, "")
            exec(code, {"__name__": "__main__"})
        case [file, *_]:
            sys.argv = argv
            sys.path.insert(0, os.path.dirname(os.path.abspath(file)))
            runpy.run_path(file, run_name="__main__")
        case _:
            sys.exit("the start command names no program")
