"""Asks labrys for the code of each module, since compiling would take half of every start.

A run must not depend on the bytecode files that earlier runs have left, because compiling a module
and loading it leave objects at different addresses. So a process never reads such files.
"""

import runpy
import sys
from typing import Any

from labrys.control.sim.programs.guest import kernel


def install() -> None:
    """Let imports, and the program's main file, get their code from labrys."""
    for module in (runpy, sys.modules["_frozen_importlib_external"]):
        vars(module)["compile"] = _compile


def _compile(source: Any, path: Any, *args: Any, **more: Any) -> Any:
    if isinstance(source, bytes) and isinstance(path, str):
        kernel.tell(b"C", (source, path))
        if code := kernel.receive():
            return code
    return compile(source, path, *args, **more)
