"""Tells a bug in labrys from the errors of a user's code, a driver or the system under test."""

import sys
import traceback
from types import FrameType
from typing import Final

from labrys.control.errors import InternalError, LabrysError

_FROM_OUTSIDE: Final = (OSError, EOFError, MemoryError, ValueError)
"""Correct code raises these when a connection breaks or a response is garbled."""
_FROM_ARGUMENTS: Final = (TypeError, AttributeError, LookupError, OverflowError, RecursionError)
"""Correct code raises these when it is called with the wrong arguments."""
_STAND_INS: Final = (
    "labrys.control.sim.programs.guest",
    "labrys.control.base.transcript.socket_tap",
)
"""These modules replace parts of the standard library, and raise its errors on purpose."""
PROMISING: Final = "labrys.control.systems.builtin.etcd_revisions."
"""Assertions in these modules check the database, like assertions in a user's system file."""


def is_own_error(error: BaseException) -> bool:
    """Return whether the error shows a mistake in labrys, judging by its type and traceback."""
    if isinstance(error, InternalError):
        return True
    is_builtin = type(error).__module__ == "builtins" and isinstance(error, Exception)
    if not is_builtin or isinstance(error, _FROM_OUTSIDE):
        return False
    frames = [frame for frame, _ in _frames(error)]
    owned = [*map(_is_own, frames)]
    if not owned or not owned[-1]:
        return False
    if isinstance(error, AssertionError) and _module(frames[-1]).startswith(PROMISING):
        return False
    return all(owned) or not isinstance(error, _FROM_ARGUMENTS)


def is_raised_by_mistake(error: BaseException) -> bool:
    """Return whether an error that nobody expected comes from labrys rather than a user's code."""
    if isinstance(error, LabrysError):
        return isinstance(error, InternalError)
    return all(_is_own(frame) for frame, _ in _frames(error)[-1:])


def described(error: BaseException) -> str:
    """Return the error in one line, with the place where it was raised."""
    text = traceback.format_exception_only(error)[0].strip()
    places = [
        f"{_module(frame) if _is_own(frame) else frame.f_code.co_filename}, line {line}"
        for frame, line in _frames(error)
    ]
    return f"{text} (in {places[-1]})" if places else text


def _frames(error: BaseException) -> list[tuple[FrameType, int]]:
    """Return the frames of the traceback, without those of the standard library."""
    frames = traceback.walk_tb(error.__traceback__)
    return [(frame, line) for frame, line in frames if not _is_standard_library(_module(frame))]


def _is_standard_library(module: str) -> bool:
    return module.startswith(_STAND_INS) or module.partition(".")[0] in sys.stdlib_module_names


def _is_own(frame: FrameType) -> bool:
    is_client_program = frame.f_code.co_filename.endswith("/sim/own/client_program.py")
    return is_client_program or _module(frame).startswith("labrys.")


def _module(frame: FrameType) -> str:
    return str(frame.f_globals.get("__name__"))
