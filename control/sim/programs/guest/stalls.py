"""Reports the places at which a thread could be stalled, and stalls it where labrys says.

The places are the calls in the program's own files: before a function in Python, and after one in
C. There a real interpreter may let another thread run, too.
"""

import os
import sys
from collections.abc import Callable
from types import FrameType
from typing import Any

from labrys.control.sim.programs.guest import kernel, threads

_chosen: set[int] = set()
_numbers: dict[tuple[str, int], int] = {}


def watch(home: str, wait: Callable[[int], object]) -> None:
    """Look at the calls of the files below `home`; `wait` lets a thread wait at a place."""
    _numbers.clear()
    _chosen.clear()

    def look(frame: FrameType, event: str, _: Any) -> None:
        caller = frame if event == "c_return" else frame.f_back if event == "call" else None
        if caller is None or not is_own(file := caller.f_code.co_filename, home):
            return
        line = file, caller.f_lineno
        if line not in _numbers:
            words = f"{os.path.basename(file)}:{caller.f_lineno}"
            _numbers[line] = int.from_bytes(words.encode()) % (2**61 - 1)
            kernel.requests.append(("passed", _numbers[line], words))
        elif _numbers[line] in _chosen:
            _chosen.remove(_numbers[line])
            wait(_numbers[line])

    if threads.idents > 1:
        sys.setprofile(look)


def unwatch() -> None:
    """Look no more."""
    sys.setprofile(None)


def is_own(file: str, home: str) -> bool:
    return file.startswith(home) or not file.startswith(("/", "<"))


kernel.handlers["stall"] = _chosen.add
