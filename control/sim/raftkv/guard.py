"""Keeps the code of simulated nodes away from the real clock and real randomness.

A run depends on its seed alone only if the node uses no clock and no randomness but the
simulation's. Anything else is a bug in the node's code, and raises an error.
"""

import os
import random
import secrets
import sys
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from typing import Any, Final

from labrys.control.errors import InternalError

FORBIDDEN: Final[tuple[tuple[Any, tuple[str, ...]], ...]] = (
    (time, ("time", "time_ns", "monotonic", "monotonic_ns", "perf_counter", "perf_counter_ns",
            "sleep")),
    (random, ("random", "randrange", "randint", "choice", "choices", "shuffle", "sample",
              "uniform", "getrandbits", "seed")),
    (secrets, ("randbits", "randbelow", "token_bytes", "token_hex", "choice")),
    (os, ("urandom", "getpid")),
    (threading.Thread, ("start",)),
)  # fmt: skip
"""By module or class: functions that the node must not call."""
_GUARDED: Final = "labrys.node."


@contextmanager
def guarded() -> Iterator[None]:
    """Raise InternalError when the node's code asks for a real clock, randomness or a thread."""
    with ExitStack() as patches:
        for owner, names in FORBIDDEN:
            for name in names:
                patches.callback(setattr, owner, name, getattr(owner, name))
                setattr(owner, name, _refusing(owner, name))
        yield


def _refusing(owner: Any, name: str) -> Callable[..., Any]:
    real = getattr(owner, name)
    where = getattr(owner, "__name__", str(owner))

    def call(*args: Any, **more: Any) -> Any:
        caller = sys._getframe(1).f_globals.get("__name__", "")
        if caller.startswith(_GUARDED):
            raise InternalError(
                f"{caller} calls {where}.{name} in a simulation; use the clock, randomness and "
                "threads of labrys.node.runtime instead"
            )
        return real(*args, **more)

    return call
