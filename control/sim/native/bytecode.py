"""Compiles the modules that Python imports on the native kernel, once for each machine.

A node cannot store bytecode, so each of its starts would compile every module that was installed
without it. The kernel therefore asks labrys for the content of each `.pyc` file; see
`kernel/bytecode.c`. The answer depends only on the source, so a run is the same whether the cache
is empty or full, and whichever `.pyc` files the installation has.
"""

import hashlib
import os
import sys
import warnings
from contextlib import suppress
from functools import lru_cache
from importlib.util import MAGIC_NUMBER
from pathlib import Path
from tempfile import NamedTemporaryFile
from typing import Final

from labrys.control.sim.kernel.programs.python_code import marshalled
from labrys.control.systems.install.packages import cache

SUFFIX: Final = f".{sys.implementation.cache_tag}.pyc"
"""The ending of the files that this Python can provide."""
_HEAD: Final = MAGIC_NUMBER + (1).to_bytes(4, "little") + bytes(8)
"""The header of an unchecked hash-based file (PEP 552), which Python accepts for any source."""
_PATH: Final = "?.py"
"""Python replaces it with the module's path."""
_MODULES_MAX: Final = 4096


@lru_cache(_MODULES_MAX)
def pyc_of(source: bytes) -> bytes:
    """Return the `.pyc` file of a module, or nothing if the program has to see an error."""
    key = hashlib.sha256(sys.version.encode() + source).hexdigest()
    path = cache() / "bytecode" / key
    with suppress(OSError):  # it is not cached yet
        if content := path.read_bytes():
            return content
    if content := _compiled(source):
        with suppress(OSError):  # then the next command compiles it again
            _store(path, content)
    return content


def _compiled(source: bytes) -> bytes:
    try:
        with warnings.catch_warnings(action="ignore"):  # as pip does
            return _HEAD + marshalled(source, _PATH)
    except (SyntaxError, ValueError, RecursionError, MemoryError):
        return b""


def _store(path: Path, content: bytes) -> None:
    """Write a file that only this user can read. Other processes never see a part of it."""
    path.parent.mkdir(parents=True, exist_ok=True)
    with NamedTemporaryFile(dir=path.parent, delete=False) as file:
        file.write(content)
    os.replace(file.name, path)
