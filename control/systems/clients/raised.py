"""What an exception of a client means, judged by its traceback and its context.

Both exist only in the process that raised it, which in a simulation is the program of the clients.
"""

import os
import traceback
from pathlib import Path
from types import FrameType
from typing import Final

from labrys.control.base.own_errors.origin import PROMISING
from labrys.control.systems.clients.assertions import words_of
from labrys.control.systems.clients.request_assertions import RequestFailure, request_failure
from labrys.control.systems.user_code.own_file import loaded, shown
from labrys.workloads.client import DefiniteError, IndefiniteError, UnavailableError
from labrys.workloads.network.http_answer import NotServedError

_WORDS_CHARS_MAX: Final = 1_000
_LIBRARY_FOLDERS: Final = frozenset({"site-packages", "dist-packages"})


class RelayedError(RuntimeError):
    """Stands for an exception that a client raised in another process."""

    assertion: str | None = None
    """What `failed_assertion` returned there."""
    request: RequestFailure | None = None
    """What `failed_request` returned there."""


def failed_assertion(error: BaseException) -> str | None:
    """Return `FILE:LINE: WORDS` if the error is a failed assertion in the user's own code."""
    if isinstance(error, RelayedError):
        return error.assertion
    if isinstance(error, BaseExceptionGroup):  # from a task group, for example
        return next(filter(None, map(failed_assertion, error.exceptions)), None)
    if not isinstance(error, AssertionError) and not _is_pytest_failure(error):
        return None
    frames = [*traceback.walk_tb(error.__traceback__)]
    callers = [each for each in frames if not _asserts_for_caller(each[0])]
    if not callers or not is_users_code(callers[-1][0]):
        return None
    frame, line = callers[-1]
    file = frame.f_code.co_filename
    words = words_of(error, frame, line)
    return f"{shown(Path(file))}:{line}: {words[:_WORDS_CHARS_MAX]}"


def failed_request(error: BaseException) -> RequestFailure | None:
    """Return how a request failed, if the error is an assertion that checks nothing else."""
    if isinstance(error, RelayedError):
        return error.request
    frames = [*traceback.walk_tb(error.__traceback__)]
    return request_failure(*frames[-1]) if frames and isinstance(error, AssertionError) else None


def is_unserved(error: DefiniteError) -> bool:
    """Whether a refusal comes from a connection error, or from a node that could not serve."""
    link: BaseException | None = error
    while link is not None:
        # The errors of HTTP libraries for a status are OSErrors too, but they have a response.
        has_response = getattr(link, "response", None) is not None or hasattr(link, "headers")
        is_broken = isinstance(link, OSError | EOFError) and not has_response
        if is_broken or isinstance(link, UnavailableError | NotServedError | IndefiniteError):
            return True
        link = link.__context__
    return False


def name_of(error: BaseException) -> str:
    """Return the name of an exception; with its module if it says nothing alone: `struct.error`."""
    kind = type(error)
    is_vague = kind.__name__.lower() == "error"
    return f"{kind.__module__}.{kind.__name__}" if is_vague else kind.__name__


def _is_pytest_failure(error: BaseException) -> bool:
    """Whether it comes from `pytest.fail` or `pytest.raises`, which raise no AssertionError."""
    return [kind.__name__ for kind in type(error).__mro__[:2]] == ["Failed", "OutcomeException"]


def _asserts_for_caller(frame: FrameType) -> bool:
    """Whether it is a helper such as `assertEqual`, by the conventions of unittest and pytest."""
    return "__unittest" in frame.f_globals or bool(frame.f_locals.get("__tracebackhide__"))


def is_users_code(frame: FrameType) -> bool:
    """Whether the code is not part of labrys, of Python or of an installed package."""
    file, module = frame.f_code.co_filename, str(frame.f_globals.get("__name__"))
    if file in loaded or module.startswith(PROMISING):
        return True
    if module.startswith("labrys.") or file.startswith("<"):
        return False
    path, standard_library = Path(file), os.path.dirname(traceback.__file__)
    return _LIBRARY_FOLDERS.isdisjoint(path.parts) and not path.is_relative_to(standard_library)
