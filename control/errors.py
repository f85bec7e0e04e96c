"""The errors of labrys, by who has to act.

LabrysError
├─ UsageError     exit 2: the command line, the spec or a file is wrong; the user fixes it
├─ MachineError   exit 4: this machine lacks something (no engine, no permission, disk full)
├─ ClusterError   exit 4: the nodes misbehaved (never healthy, an undo that failed)
└─ InternalError  exit 4: labrys itself has a bug
"""

from collections.abc import Mapping
from typing import ClassVar, Final

EXIT_INTERRUPTED: Final = 130
"""The exit code after Ctrl-C or SIGTERM."""


class LabrysError(Exception):
    """Base of all errors that labrys reports in one clear message; never raised itself."""

    exit_code: ClassVar[int] = 4


class UsageError(LabrysError):
    """The input is invalid. The message says what is wrong, where, and what to write instead."""

    exit_code = 2


class MachineError(LabrysError):
    """This machine lacks something that labrys needs. The message says how to fix that."""


class ClusterError(LabrysError):
    """The nodes misbehaved. The message names the node, the request and the response."""


class NotHealthyError(ClusterError):
    """Nodes were waited for in vain."""

    def __init__(self, message: str, nodes: Mapping[str, str] = {}, logs: str = "") -> None:
        """`nodes` has the problem of each; `logs` their last lines, which end the message."""
        super().__init__(message)
        self.nodes = nodes
        self.logs = logs


class HangingMethodError(ClusterError):
    """A method of the user's system has not returned in time."""


class RefusedUndoError(ClusterError):
    """An undo that the database itself has to carry out, and did not."""


class InternalError(LabrysError):
    """labrys has a bug."""
