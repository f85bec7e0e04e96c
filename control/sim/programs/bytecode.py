"""Compiles the modules of programs on the Python guest, once for all their starts and runs."""

import marshal
import warnings
from functools import lru_cache
from typing import Final

from labrys.control.sim.kernel.programs.python_code import marshalled

_MODULES_MAX: Final = 8192


@lru_cache(_MODULES_MAX)
def marshalled_code(source: bytes, path: str) -> bytes:
    """Return the code of a module; or None, if the program has to see an error or a warning."""
    try:
        with warnings.catch_warnings(action="error"):
            return marshalled(source, path)
    except (SyntaxError, ValueError, RecursionError, MemoryError, Warning):
        return marshal.dumps(None)
