"""The limit on open files, which is often 1,024 and so too low for many clients."""

import resource
from typing import Final

from labrys.control.errors import MachineError

_FOR_EACH_CLIENT: Final = 3
"""A client may keep connections to several nodes."""
_FOR_THE_REST: Final = 512
_LEAST_FOR_THE_REST: Final = 32


def make_room_for(clients: int) -> None:
    """Raise the limit of this process as far as these clients may need.

    Raises MachineError if it cannot be enough.
    """
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    wanted = clients * _FOR_EACH_CLIENT + _FOR_THE_REST
    if soft == resource.RLIM_INFINITY or soft >= wanted:
        return
    allowed = wanted if hard == resource.RLIM_INFINITY else min(wanted, hard)
    if allowed < clients + _LEAST_FOR_THE_REST:
        raise MachineError(
            f"--concurrency {clients}: this process may open only {hard} files; use fewer "
            f"clients, or raise the hard limit (ulimit -Hn) to {wanted}"
        )
    resource.setrlimit(resource.RLIMIT_NOFILE, (allowed, hard))
