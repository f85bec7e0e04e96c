"""What the real machine gives to native programs, and what their runs depend on."""

import platform
import re
import subprocess
from collections.abc import Iterator, Sequence
from contextlib import suppress
from functools import cache
from pathlib import Path
from typing import Final

from labrys.control.environments.scripts import search_path
from labrys.control.systems.install.checksums import file_hash as file_hash

_OFFLINE: Final = ("unshare", "--net")
_TIMEOUT_S: Final = 10.0
_CALL_TABLES: Final = ("x86_64-linux-gnu/asm/unistd_64.h", "asm/unistd_64.h")
"""Below /usr/include."""
_CODE: Final = re.compile(r"^\S+ ..x. \S+ \S+ \d+ +(/.*)$", re.MULTILINE)
"""A line of /proc/PID/maps for a file with code."""


@cache
def offline(within: Sequence[str]) -> tuple[str, ...]:
    """Return the command that gives a program an empty network namespace after the command
    `within`; nothing where that is not allowed."""
    done = subprocess.run(
        [*within, *_OFFLINE, "true"],
        env={"PATH": search_path()},
        capture_output=True,
        timeout=_TIMEOUT_S,
        check=False,
    )
    return () if done.returncode else _OFFLINE


def call_in_words(number: int) -> str:
    """Return the number of a system call, with its name if the headers of this machine have it."""
    for table in _CALL_TABLES:
        with suppress(OSError):
            text = Path("/usr/include", table).read_text()
            if found := re.search(rf"__NR_(\w+) {number}$", text, re.MULTILINE):
                return f"{number} ({found[1]})"
    return str(number)


@cache
def machine_versions() -> dict[str, str]:
    """Return what programs can see of the real machine although they are simulated."""
    lines = Path("/proc/cpuinfo").read_text().partition("\n\n")[0].splitlines()
    cpu = {name.strip(): value.strip() for name, _, value in (s.partition(":") for s in lines)}
    return {
        "CPU": cpu.get("model name", "unknown"),
        "CPU features": " ".join(sorted(cpu.get("flags", "").split())),
        "Linux": platform.release(),
    }


def mapped_files(pid: int) -> dict[str, str]:
    """Return the hashes of the programs and libraries of a process and its descendants, by the
    paths that they have there."""
    found = {}
    for each in _with_descendants(pid):
        with suppress(OSError):  # it has ended
            for name in _CODE.findall(Path(f"/proc/{each}/maps").read_text()):
                with suppress(OSError):  # it was deleted, or is shared memory
                    found[name] = file_hash(Path(f"/proc/{each}/root{name}"))
    return found


def _with_descendants(pid: int) -> Iterator[int]:
    left = [pid]
    while left:
        yield (parent := left.pop())
        with suppress(OSError):  # it has ended
            left += map(int, Path(f"/proc/{parent}/task/{parent}/children").read_text().split())
