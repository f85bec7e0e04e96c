"""What a command knows about having been started again; see `labrys.control.cli.relaunch`."""

import os
from typing import ClassVar, Final

from labrys.control.errors import MachineError

PLACE: Final = "LABRYS_RELAUNCHED_IN"
"""The variable that holds `ENGINE`, `CONTAINER` or `PRIVILEGED`."""
ENGINE: Final = "engine"
CONTAINER: Final = "container"
PRIVILEGED: Final = "privileged-container"
NAME: Final = "LABRYS_CONTAINER"
"""The variable that holds the name of the control container."""
NEEDS_LINUX: Final = (
    "it needs Linux; start Docker Desktop or Colima, and labrys runs in a container"
)


class UnreachedError(MachineError):
    """The engine answers, but this process cannot reach its containers. Nothing has started yet."""


class UnprivilegedError(MachineError):
    """The command needs a privileged control container. Nothing has started yet."""

    exit_code: ClassVar[int] = 99
    """Only the labrys outside of the container sees it."""


def place() -> str | None:
    """Return where the command was started again, or None if it runs where the user started it."""
    return os.environ.get(PLACE)


def is_in_control_container() -> bool:
    """Whether labrys has started itself in a container."""
    return place() in (CONTAINER, PRIVILEGED)


def require_privileges() -> None:
    """Raise UnprivilegedError in a control container that cannot create namespaces."""
    if place() == CONTAINER:
        raise UnprivilegedError("the control container cannot create namespaces")
