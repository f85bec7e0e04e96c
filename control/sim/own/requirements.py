"""What the simulation of a program needs from this machine."""

import os
import platform
import shutil
import subprocess
import sys
from pathlib import Path
from typing import Final

from labrys.control.environments.scripts import search_path
from labrys.control.errors import MachineError
from labrys.control.nemesis import shim
from labrys.control.temporary import MEMORY

NEWEST: Final = (3, 15)
"""The newest Python whose `_thread` the simulation knows."""
_TOOLS: Final = ("unshare", "setarch", "nsenter", "mount")
_TIMEOUT_S: Final = 10.0


def isolated(is_root: bool) -> tuple[str, ...]:
    """Return the command that gives a program its own mounts."""
    return ("unshare", "--mount", *(() if is_root else ("--user", "--map-root-user")))


FIXED_ADDRESSES: Final = ("setarch", "-R")
"""The command that runs a program without randomized addresses."""


def obstacle() -> str | None:
    """Return why programs cannot be simulated on this machine, with the fix, or None."""
    if sys.version_info[:2] > NEWEST:
        version = ".".join(map(str, NEWEST))
        return f"it needs Python {version} or older, not {platform.python_version()}"
    missing = [tool for tool in _TOOLS if shutil.which(tool, path=search_path()) is None]
    if missing:
        return f"not installed: {', '.join(missing)} (apt install util-linux)"
    if not os.access(MEMORY, os.W_OK):
        return f"cannot write to {MEMORY}"
    try:
        library()
    except MachineError as error:
        return str(error)
    for what, command in (
        ("private mounts are not allowed", isolated(os.geteuid() == 0)),
        ("fixed addresses are not allowed (in a container: run it with --privileged)",
         FIXED_ADDRESSES),
    ):  # fmt: skip
        argv = [*command, "true"]
        done = subprocess.run(argv, capture_output=True, timeout=_TIMEOUT_S, check=False)
        if done.returncode:
            return f"{what}: {' '.join(argv)}: {done.stderr.decode(errors='replace').strip()}"
    return None


def library() -> bytes:
    """Return the library that is preloaded into simulated processes. Raises MachineError."""
    # Each start of labrys compiles it, and optimizing takes longer than it would ever save.
    return shim.compile_c(Path(__file__).with_name("guest.c"), "-O0", "-shared", "-fPIC")
