"""Compiles Python modules for the programs of both guests."""

import marshal
import sys
from typing import Final

_VERSION: Final = 2 if sys.version_info < (3, 14) else marshal.version
"""Equal code must give equal bytes. In older Pythons, only this version of `marshal` ignores which
strings happen to be interned. Newer ones need their own version for constant slices."""


def marshalled(source: bytes, path: str) -> bytes:
    """Return the code of a module. Raises the same errors as `compile`."""
    return marshal.dumps(compile(source, path, "exec", dont_inherit=True, optimize=0), _VERSION)
