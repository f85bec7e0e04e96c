"""Gives up a method of the user's that waits for a node without a timeout."""

import threading
from collections.abc import Callable
from concurrent.futures import Future, wait
from contextvars import copy_context
from typing import Final, TypeVar

from labrys.control.errors import HangingMethodError

_T = TypeVar("_T")

_LIMITS_S: Final = {"leaders": 15.0, "members": 15.0, "is_whole": 15.0, "health": 60.0}
"""Enough to ask each node in turn, and less than a fault gets to be applied."""
METHODS: Final = tuple(_LIMITS_S)


def limit_s(method: str, healthy_within_s: float) -> float:
    """Return how long one of the `METHODS` may take."""
    return max(_LIMITS_S[method], healthy_within_s if method == "health" else 0)


def hanging(method: str, within_s: float) -> HangingMethodError:
    """Return the error for a method that has not returned in time."""
    return HangingMethodError(
        f"{method}() did not return within {within_s:g} s; give its requests a timeout"
    )


def call_within(within_s: float, method: str, call: Callable[[], _T]) -> _T:
    """Return the result of a call, or leave it behind in its thread and raise that error."""
    result = Future[_T]()

    def run() -> None:
        try:
            result.set_result(call())
        except BaseException as error:
            result.set_exception(error)

    threading.Thread(target=copy_context().run, args=(run,), name=method, daemon=True).start()
    if not wait([result], within_s).done:
        raise hanging(method, within_s)
    return result.result()
