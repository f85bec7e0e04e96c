"""What a debugger on a simulated node gets from the replay that opens it."""

from collections.abc import Callable
from contextlib import ExitStack
from typing import NamedTuple


class Session(NamedTuple):
    """One debugger. While it waits for its user, no simulated time passes."""

    stop: Callable[[], None]
    """Ends the replay, because the user has quit."""
    left: ExitStack
    """Closed when the replay has ended."""
