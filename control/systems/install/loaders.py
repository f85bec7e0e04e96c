"""Gives a node's container the C library of this machine, if its own does not run a program."""

import os
import re
import shlex
import struct
from collections.abc import Mapping
from pathlib import Path
from typing import Final

from labrys.control.environments.base import Environment, check

OF_GLIBC: Final = re.compile(r"(ld-linux.*|lib(c|m|mvec|dl|rt|pthread|resolv|util|anl))\.so\b")
"""These libraries work only together with the loader of the same release."""
_HEADER: Final = struct.Struct("<32xQ14xHH")
"""Of a 64-bit ELF file: the offset, size and number of the segments' headers."""
_SEGMENT: Final = struct.Struct("<I4xQ16xQ")
"""A segment's type, offset and size."""
_INTERPRETER: Final = 3
_STAGED: Final = ".glibc"
_TIMEOUT_S: Final = 60.0
_REPLACE: Final = """
import os, shutil, sys
own = {line.split()[-1] for line in open("/proc/self/maps") if "/libc.so" in line}.pop()
targets = {name: os.path.join(os.path.dirname(own), name) for name in os.listdir(sys.argv[1])}
for name, target in targets.items():
    shutil.copy(os.path.join(sys.argv[1], name), target + ".new")
shutil.rmtree(sys.argv[1])
for target in targets.values():
    os.replace(target + ".new", target)
"""
"""One process replaces all files, because no other one can start while they are of two releases."""


def loader_of(program: bytes) -> str | None:
    """Return the path of the dynamic loader that a program names; None if it names none."""
    try:
        start, size, count = _HEADER.unpack_from(program)
        for number in range(count):
            kind, offset, length = _SEGMENT.unpack_from(program, start + number * size)
            if kind == _INTERPRETER:
                return os.fsdecode(program[offset : offset + length].rstrip(b"\0"))
    except (struct.error, OverflowError):
        pass
    return None


def replace_glibc(env: Environment, node: str, here: Mapping[str, str]) -> None:
    """Replace the node's glibc with the newer one among these libraries. Raises ClusterError.

    The node's own programs keep working, because glibc is backward compatible.
    """
    folder = Path(here["libc.so.6"]).resolve().parent
    files = {
        file.name: file
        for file in (*folder.glob("lib*.so.[0-9]"), *map(Path, here.values()))
        if OF_GLIBC.match(file.name)
    }
    env.upload(node, {f"{_STAGED}/{name}": file.read_bytes() for name, file in files.items()})
    argv = [env.python(node), "-c", _REPLACE, f"{env.home(node)}/{_STAGED}"]
    check(node, "replacing its C library", env.run(node, shlex.join(argv), timeout_s=_TIMEOUT_S))
