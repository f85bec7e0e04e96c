"""The kernel in `kernel/` as a program, and the first frame that it is told."""

import marshal
from collections.abc import Mapping, Sequence
from functools import cache
from pathlib import Path
from typing import Any, Final, NamedTuple

from labrys.control.base.temporary import temporary_folder
from labrys.control.errors import MachineError
from labrys.control.nemesis import shim
from labrys.control.nemesis.compiled import cached
from labrys.control.sim.kernel.programs.pids import FIRST_PID
from labrys.control.sim.native import bytecode
from labrys.control.systems.install import packages

MARSHAL_VERSION: Final = 2
"""It has no references."""
_SOURCES: Final = Path(__file__).with_name("kernel")
_FLAGS: Final = (
    *("-O1", "-g1", "-static", "-nostdlib", "-ffreestanding", "-fpie", "-no-pie"),
    *("-mgeneral-regs-only", "-fno-stack-protector", "-fno-strict-aliasing"),
    *("-fcf-protection=none", "-U_FORTIFY_SOURCE", "-Wl,-Ttext-segment=0x700000000000"),
)
"""Without libc and vector registers, at `KERNEL_BASE` of `base.h`."""
_AHEAD_NS: Final = 300_000
"""How far the clock of a node may run ahead of labrys, to skip a short sleep without a turn."""
_SLACK_NS: Final = 50_000
"""How late a sleeper wakes."""


class Schedule(NamedTuple):
    """How the threads of one life get their turns."""

    cores: int = 1
    """How many the program believes it has."""
    preempt: int = 50
    """Before one in so many calls another thread may run; 0: only at the end of a slice."""
    stall: int = 0
    """Before one in so many calls the thread loses its core for a while; 0: never."""
    stall_ns: int = 200_000_000
    """The longest such while."""
    traces: bool = False
    """Whether each system call is written to the standard error of the real process."""
    races: bool = False
    """Whether threads are also delayed where they synchronize; see `kernel/races.c`."""


class Container(NamedTuple):
    """What the kernel has to know of a node that runs from an image."""

    is_one: bool = False
    built_s: int = 0
    """When its image was built. Younger files are the node's work, and get simulated times."""
    ids: str = ""
    """Its user, its group and its other groups, with spaces between them."""
    capabilities: int = 0
    volumes: Sequence[str] = ()
    """The folders whose disk can be faulty."""
    check: Sequence[str] = ()
    """The command of its health check."""
    keeps_input_open: bool = False
    shares_volumes: bool = False
    """Whether another container can change the owners of its files, and lock them."""
    shares_network: bool = False
    """Whether another container has the same addresses."""


@cache
def kernel() -> Path:
    """Return the program that loads and runs those of a node. Raises MachineError."""
    sources = b"".join(path.read_bytes() for path in sorted(_SOURCES.glob("*.[chS]")))
    try:
        return cached("kernel", sources + " ".join(_FLAGS).encode(), _compiled)
    except OSError as error:
        raise MachineError(
            f"cannot store the compiled simulator in {packages.cache()}: {error.strerror}; set "
            "XDG_CACHE_HOME to a folder that you can write to"
        ) from error


def _compiled() -> bytes:
    # As one unit: most of the time for single files goes to reading the same headers again.
    with temporary_folder("kernel") as folder:
        unit = folder / "kernel.c"
        unit.write_text(
            "".join(f'#include "{path.name}"\n' for path in sorted(_SOURCES.glob("*.c")))
        )
        return shim.compile_c(unit, *_FLAGS, f"-iquote{_SOURCES}", str(_SOURCES / "entry.S"))


def first_frame(
    wish: Mapping[str, Any], argv: Sequence[str], place: str, schedule: Schedule
) -> bytes:
    """Return what the kernel needs to start a program; `place` has the folders of all nodes."""
    hosts = "".join(f"{host} {name}\n" for name, host in wish["hosts"].items())
    facts = (
        *(wish["mono_ns"], wish["wall_ns"], wish["random"], wish["node"], wish["host"], hosts),
        *(place, wish["data"], wish["home"], list(argv)),
        [f"{name}={value}" for name, value in wish["environ"].items()],
        *(int(wish["asks"]), int(wish.get("watches_files", False))),
        *(*schedule[:4], int(schedule.races)),
        *(_AHEAD_NS, _SLACK_NS, int(schedule.traces)),
        int(wish.get("announces_programs", False)),
        wish.get("first_pid", FIRST_PID),
        bytecode.SUFFIX,
        wish.get("began_ns", 0),
        *(int(x) if isinstance(x, bool) else x for x in wish.get("container", Container())),
    )
    return marshal.dumps(facts, MARSHAL_VERSION)
