"""What the simulation of a program needs from this machine."""

import os
import platform
import shutil
import subprocess
import sys
from collections.abc import Iterator, Sequence
from functools import partial
from pathlib import Path
from typing import Final

from labrys.control.base.host.relaunched import NEEDS_LINUX
from labrys.control.base.temporary import MEMORY
from labrys.control.environments.namespaces import mend
from labrys.control.environments.scripts import search_path
from labrys.control.errors import MachineError
from labrys.control.nemesis import shim
from labrys.control.nemesis.compiled import cached

NEWEST: Final = (3, 15)
"""The newest Python whose `_thread` the simulation knows."""
_TOOLS: Final = ("unshare", "setarch", "nsenter", "mount", "setpriv")
_TIMEOUT_S: Final = 10.0
_SOURCE: Final = Path(__file__).with_name("guest.c")
_FLAGS: Final = ("-O0", "-shared", "-fPIC")


def isolated(is_root: bool) -> tuple[str, ...]:
    """Return the command that gives a program its own mounts."""
    return ("unshare", "--mount", *(() if is_root else ("--user", "--map-root-user")))


FIXED_ADDRESSES: Final = ("setarch", "-R")
"""The command that runs a program without randomized addresses."""


def obstacle() -> str | None:
    """Return all reasons why programs cannot be simulated here, each with its fix, or None."""
    if sys.platform != "linux":
        return NEEDS_LINUX
    if sys.version_info[:2] > NEWEST:
        version = ".".join(map(str, NEWEST))
        return f"it needs Python {version} or older, not {platform.python_version()}"
    return ". Also, ".join(_obstacles()) or None


def _obstacles() -> Iterator[str]:
    if not os.access(MEMORY, os.W_OK):
        yield f"cannot write to {MEMORY}; mount a writable tmpfs there"
    try:
        library()
    except MachineError as error:
        yield str(error)
    if missing := [tool for tool in _TOOLS if shutil.which(tool, path=search_path()) is None]:
        yield f"not installed: {', '.join(missing)} (apt install util-linux)"
        return
    if refusal := _refusal_of(isolated(os.geteuid() == 0)):
        yield f"user namespaces with private mounts are not allowed ({refusal}){mend()}"
    if refusal := _refusal_of(FIXED_ADDRESSES):
        yield f"address randomization cannot be disabled ({refusal}); containers need --privileged"


def _refusal_of(command: Sequence[str]) -> str | None:
    """Return the error of a command that runs another program, if it cannot do that here."""
    done = subprocess.run([*command, "true"], capture_output=True, timeout=_TIMEOUT_S, check=False)
    said = done.stderr.decode(errors="replace").strip()
    return (said or f"{command[0]}: exit code {done.returncode}") if done.returncode else None


def library() -> bytes:
    """Return the library that is preloaded into simulated processes. Raises MachineError."""
    build = partial(shim.compile_c, _SOURCE, *_FLAGS)
    # A cache can be shared with a container or a machine that has another C library.
    toolchain = (shim.compiler(), platform.machine(), platform.libc_ver(), _FLAGS)
    try:
        return cached("guest", _SOURCE.read_bytes() + repr(toolchain).encode(), build).read_bytes()
    except OSError:  # Without a writable cache, each command compiles the library.
        return build()
