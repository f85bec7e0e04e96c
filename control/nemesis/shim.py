"""Compiles the programs in C that labrys uses, on the machine that runs labrys.

It works on nodes with the same processor architecture and a C library that is not older. What
real nodes need is kept in the cache, because compiling takes seconds on a busy machine.
"""

import functools
import platform
import shutil
import subprocess
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from typing import Final

from labrys.control.base.temporary import temporary_folder
from labrys.control.environments.scripts import search_path
from labrys.control.errors import MachineError
from labrys.control.nemesis.compiled import cached

_CLOCKS: Final = Path(__file__).with_name("clocks")
_FIX: Final = "(apt install gcc libc6-dev)"
_TIMEOUT_S: Final = 60.0


def compiler() -> str | None:
    """Return the path of the C compiler, or None."""
    return shutil.which("cc", path=search_path())


def build() -> bytes:
    """Return the shared library. Raises MachineError without a working compiler."""
    source = _CLOCKS / "clock_shim.c"
    return _kept(source, "-O2", "-shared", "-fPIC", "-pthread", libraries=("-ldl",))


def build_vdso() -> bytes:
    """Return the machine code for programs without a C library; empty on other processors."""
    if platform.machine() != "x86_64":
        return b""
    return _kept(
        _CLOCKS / "clock_vdso.c",
        *("-Os", "-fpie", "-ffreestanding", "-fno-stack-protector", "-fcf-protection=none"),
        *("-fno-asynchronous-unwind-tables", "-fno-jump-tables", "-nostdlib", "-static", "-no-pie"),
        "-Wl,-N,--build-id=none,--oformat=binary,-Ttext=0,-e0",
    )


def build_gate() -> bytes:
    """Return the program that starts a database on a faulty disk."""
    return _kept(Path(__file__).with_name("gate.c"), "-Os", "-static")


def _kept(source: Path, *flags: str, libraries: Sequence[str] = ()) -> bytes:
    """Return the same as `compile_c`, from the cache if that can be used."""
    build = functools.partial(compile_c, source, *flags, libraries=libraries)
    if (cc := compiler()) is not None:
        with suppress(OSError):
            toolchain = cc, Path(cc).stat().st_mtime_ns, platform.machine(), platform.libc_ver()
            inputs = source.read_bytes() + repr((toolchain, flags, libraries)).encode()
            return cached(source.stem, inputs, build).read_bytes()
    return build()


@functools.cache
def compile_c(source: Path, *flags: str, libraries: Sequence[str] = ()) -> bytes:
    """Return what the C compiler makes of a file. Raises MachineError."""
    cc = compiler()
    if cc is None:
        raise MachineError(f"there is no C compiler `cc` to build {source.name} {_FIX}")
    with temporary_folder("shim") as folder:
        target = folder / "built"
        argv = [cc, *flags, "-o", str(target), str(source), *libraries]
        try:
            done = subprocess.run(argv, capture_output=True, timeout=_TIMEOUT_S)
        except (OSError, subprocess.TimeoutExpired) as error:
            raise MachineError(f"{cc} cannot compile {source.name}: {error}") from error
        if done.returncode != 0:
            said = done.stderr.decode(errors="replace").strip()[:500]
            raise MachineError(f"{cc} cannot compile {source.name} {_FIX}: {said}")
        return target.read_bytes()
