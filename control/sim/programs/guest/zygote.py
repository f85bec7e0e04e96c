"""An interpreter with all modules imported, which forks a process for each start of a node.

    setarch -R env LD_PRELOAD=... python -I -S zygote.py DOOR GREENLET MODULES first

DOOR is the socket on which labrys asks for processes, GREENLET the folder of that package, MODULES
what to import, separated by commas.

Why a run is the same again. Python walks a set in the order of hashes. The secret of the hashes of
strings comes from the preloaded library. The hash of most other objects is their address, so
addresses must not differ: they are not randomized (`setarch -R`), paths and the limit of the stack
are the same in each run (`labrys.control.sim.programs.zygote`), and a zygote that had to compile a
module begins again, since its memory looks different from that of one that found it compiled.
"""

import gc
import os
import signal
import sys
from contextlib import suppress
from types import ModuleType
from typing import Any, Final, NoReturn

_PACKAGE: Final = "labrys.control.sim.programs.guest"
_DOOR: Final = 3
"""The file at which labrys asks for processes. The next ones are then the same in each run."""
_COLLECT_EVERY: Final = 10_000
"""How many new objects trigger a garbage collection: more than usual, as memory matters less."""
_SIGNALS: Final = (signal.SIGINT, signal.SIGQUIT, signal.SIGHUP, signal.SIGTERM)


def _main() -> NoReturn:
    _begin_again_without_ignored_signals()
    gc.set_threshold(_COLLECT_EVERY, *gc.get_threshold()[1:])
    _, door, greenlets, modules, time = sys.argv
    if int(door) != _DOOR:
        os.dup2(int(door), _DOOR)
        os.close(int(door))
    compiled = _note_compiled()
    # Without its parents, which would import much more. The first one has to exist meanwhile.
    package = ModuleType(_PACKAGE)
    package.__path__ = [os.path.dirname(__file__)]
    sys.modules[_PACKAGE] = package
    sys.modules["labrys"] = ModuleType("labrys")
    sys.path.insert(0, greenlets)
    import greenlet  # noqa: F401

    del sys.path[0]
    from labrys.control.sim.programs.guest import compiled as _compiled
    from labrys.control.sim.programs.guest import (
        debugger,  # noqa: F401  it answers questions of labrys
        disk,
        kernel,
        polls,
        sockets,
        system_calls,
        threads,
    )
    from labrys.control.sim.programs.guest.clock import facts, library
    from labrys.control.sim.programs.guest.escapes import refuse
    from labrys.control.sim.programs.guest.life import live

    del sys.modules["labrys"]
    real_execute = os.execv
    threads.install()
    sockets.install()
    polls.install()
    disk.install()
    system_calls.install()
    import site

    site.main()
    for name in ("pkgutil", *modules.split(",")):  # `runpy` needs the first
        parent, _, inside = name.rpartition(".")
        with suppress(Exception):  # the program itself will meet it, or do without the module
            # A module may import more when one of its names is first used.
            getattr(__import__(parent or name, fromlist=[inside]), inside, None)
    if compiled and time == "first":
        again = (sys.argv[0], f"{_DOOR:04}", greenlets, modules, "again")
        real_execute(sys.executable, [sys.executable, "-I", "-S", *again])
    if "ssl" in sys.modules:  # its C code wants a real socket; asyncio's TLS does without
        sys.modules["ssl"].SSLContext.wrap_socket = refuse("opens TLS on a blocking socket")
    place = os.path.dirname(os.environ["LD_PRELOAD"])
    _compiled.install()
    with open(f"{place}/imported", "w") as file:
        files = (getattr(module, "__file__", None) for module in sys.modules.values())
        file.writelines(f"{name}\n" for name in files if name)
    sys.dont_write_bytecode = True
    sys.pycache_prefix = "/nowhere"
    gc.collect()
    gc.freeze()
    signal.signal(signal.SIGCHLD, signal.SIG_IGN)  # labrys itself notices their ends
    facts.kernel = library.labrys_fork(_DOOR)
    live(kernel.receive())


def _begin_again_without_ignored_signals() -> None:
    """A shell lets programs in the background ignore SIGINT, and Python then sets no handler."""
    ignored = [number for number in _SIGNALS if signal.getsignal(number) is signal.SIG_IGN]
    for number in ignored:
        signal.signal(number, signal.SIG_DFL)
    if ignored:
        os.execv(sys.executable, [sys.executable, "-I", "-S", *sys.argv])


def _note_compiled() -> list[str]:
    """Return a list that gets the path of each module that has to be compiled from now on."""
    compiled = []
    loader: Any = sys.modules["_frozen_importlib_external"].SourceFileLoader
    store = loader.set_data

    def note(self: Any, path: str, *args: Any, **more: Any) -> None:
        compiled.append(path)
        store(self, path, *args, **more)

    loader.set_data = note
    return compiled


if __name__ == "__main__":
    _main()
