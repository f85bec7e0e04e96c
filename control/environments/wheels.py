"""Fetches the Python packages that a node needs, as wheels, on the machine that runs labrys.

Proxies and certificates are set up there, and nodes need no network. pip is fetched as a wheel too
and runs from it, because Debian's Python has no pip.
"""

import re
import subprocess
import sys
from collections.abc import Sequence
from importlib import metadata
from pathlib import Path
from typing import Final, NamedTuple

from labrys.control.errors import InternalError, MachineError

NODE_NEEDS: Final = ("httptools", "msgspec")
WHICH_PYTHON: Final = "import platform as p; print(*p.python_version_tuple()[:2], p.machine())"
"""Prints the line for `parse_python`."""
_SAID_AT_MOST: Final = 1500  # characters of a failed program's output in a message


class Python(NamedTuple):
    """The interpreter that the wheels are for."""

    version: str
    machine: str


def parse_python(told: str) -> Python:
    """Return the interpreter from the output of `WHICH_PYTHON`."""
    major, minor, machine = told.split()
    return Python(f"{major}.{minor}", machine)


def requirements() -> list[str]:
    """Return the requirements of the node, as in labrys' pyproject.toml."""
    stated = metadata.requires("labrys") or []
    needed = sorted(line for line in stated if re.split(r"[^\w-]", line)[0] in NODE_NEEDS)
    if len(needed) != len(NODE_NEEDS):
        raise InternalError(
            f"the node needs the packages {NODE_NEEDS}, but labrys declares only {needed} as "
            "dependencies"
        )
    return needed


def fetch(python: Python, into: Path, whose: str) -> None:
    """Download wheels of pip and of the node's requirements into a folder.

    Raises MachineError, which begins with `whose`.
    """
    download(python, into, whose, ["pip", *requirements()])


def download(python: Python, into: Path, whose: str, wanted: Sequence[str]) -> None:
    platforms = [f"manylinux_2_{glibc}_{python.machine}" for glibc in (17, 28, 34)]
    command = [
        *(sys.executable, "-m", "pip", "download", "--quiet", "--dest", str(into)),
        *("--only-binary=:all:", "--implementation", "cp", "--python-version", python.version),
        *(word for platform in platforms for word in ("--platform", platform)),
        *wanted,
    ]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    if done.returncode != 0:
        said = done.stderr.strip()[-_SAID_AT_MOST:] or "no output"
        raise MachineError(
            f"{whose}: pip could not fetch wheels for Python {python.version} on {python.machine} "
            f"(is the package index reachable?): {said}"
        )
