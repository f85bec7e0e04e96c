"""Collects exceptions in labrys's own code that would otherwise not reach the end of a run.

A run treats the failure of an operation or a probe as normal, since it injects faults. An
exception in a worker, a background thread or a simulated event would therefore look like a timeout,
and the run could pass although nothing was checked. Code that has to continue after such an
exception reports it here. Exceptions that end a thread are reported automatically.
"""

import threading
import traceback
from collections.abc import Callable
from typing import Final

from labrys.control.base.own_errors.origin import described, is_own_error, is_raised_by_mistake
from labrys.control.errors import InternalError, LabrysError

_ERRORS_MAX: Final = 5

_watches: list["ErrorWatch"] = []
_previous_hook: Callable[[threading.ExceptHookArgs], object] = threading.excepthook


class ErrorWatch:
    """Collects the errors that are reported in this process between `start` and `stop`."""

    def __init__(self) -> None:
        self._errors: dict[str, BaseException] = {}

    def start(self) -> None:
        """Begin to collect errors."""
        global _previous_hook
        if threading.excepthook is not _on_thread_error:
            _previous_hook, threading.excepthook = threading.excepthook, _on_thread_error
        _watches.append(self)

    def stop(self) -> None:
        """Stop collecting. Raises InternalError if an error was reported."""
        if self in _watches:
            _watches.remove(self)
        if not _watches and threading.excepthook is _on_thread_error:
            threading.excepthook = _previous_hook
        errors, self._errors = self._errors, {}
        if errors:
            is_bug = any(map(is_raised_by_mistake, errors.values()))
            blame = "; this is a bug in labrys, so the run proves nothing" if is_bug else ""
            raise InternalError(f"{'; '.join(errors)}{blame}") from next(iter(errors.values()))


def report(error: BaseException) -> str:
    """Make every current run end as an error, and return the description of this one."""
    text = str(error) if isinstance(error, LabrysError) else described(error)
    for watch in tuple(_watches):
        if len(watch._errors) < _ERRORS_MAX:
            watch._errors.setdefault(text, error)
    return text


def report_if_own(error: BaseException) -> bool:
    """Report the error if it shows a mistake in labrys, and return whether it does."""
    if is_own := is_own_error(error):
        report(error)
    return is_own


def mark_as_shown(error: BaseException) -> None:
    """Forget a reported error that has reached the results of the run by another way."""
    for watch in tuple(_watches):
        watch._errors = {text: kept for text, kept in watch._errors.items() if kept is not error}
    for inner in (error.__cause__, *getattr(error, "exceptions", ())):
        if isinstance(inner, BaseException):
            mark_as_shown(inner)


def _on_thread_error(thread_error: threading.ExceptHookArgs) -> None:
    """Report an error that ended one of labrys's threads; other threads belong to the user."""
    error = thread_error.exc_value
    frames = traceback.walk_tb(thread_error.exc_traceback)
    modules = (str(frame.f_globals.get("__name__")) for frame, _ in frames)
    owner = next((module for module in modules if module != "threading"), "")
    if error is not None and owner.startswith("labrys."):
        report(error)
    else:
        _previous_hook(thread_error)
