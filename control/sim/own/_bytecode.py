"""Compiles the modules of programs on the Python guest, once for all their starts and runs."""

import marshal
import sys
import warnings
from functools import lru_cache
from typing import Final

_MODULES_MAX: Final = 8192
_VERSION: Final = 2 if sys.version_info < (3, 14) else marshal.version
"""Equal code must give equal bytes. In older Pythons, only this version of `marshal` ignores which
strings happen to be interned. Newer ones need their own version for constant slices."""


@lru_cache(_MODULES_MAX)
def marshalled_code(source: bytes, path: str) -> bytes:
    """Return the code of a module; or None, if the program has to see an error or a warning."""
    try:
        with warnings.catch_warnings(action="error"):
            return marshalled(source, path)
    except (SyntaxError, ValueError, RecursionError, MemoryError, Warning):
        return marshal.dumps(None)


def marshalled(source: bytes, path: str) -> bytes:
    """Return the code of a module. Raises the same errors as `compile`."""
    return marshal.dumps(compile(source, path, "exec", dont_inherit=True, optimize=0), _VERSION)
