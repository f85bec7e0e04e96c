"""The base class of faults in a user's file."""

import re
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

from labrys.control.systems.process_system import Access, ProcessSystem
from labrys.workloads.promises.client import CONNECT, DISCONNECT


class Fault:
    """The base class for your own faults, which you select with `--faults NAME`.

    The name comes from the class: `ClearCache` becomes `clear-cache`. labrys chooses the nodes and
    times as it does for built-in faults, records each step, and undoes everything at the end.
    """

    def __init__(self, system: ProcessSystem) -> None:
        self.system = system
        """The system of the run, with `run`, `upload`, `options`, ..."""

    def apply(self, node: str) -> None:
        """Inject the fault on one of the target nodes."""
        raise NotImplementedError

    def undo(self, node: str) -> None:
        """Undo the fault. This is called repeatedly, and also on nodes without the fault.

        A fault that leaves nothing to repair may omit it.
        """

    def evidence(self, node: str) -> Any:
        """Return a JSON value that shows that the fault took effect on a target node.

        Return None if there is no evidence. This is called just before `undo`. If you omit this
        method, it is evidence enough that `apply` returned.
        """
        raise NotImplementedError

    @contextmanager
    def client(self, node: str, timeout_s: float = 10.0) -> Iterator[Any]:
        """Connect a new client of the system to `node`, for use in a `with` statement.

        If the role of that node does not serve clients, a node of the serving role is used.
        """
        from labrys.control.systems.clients.marked import as_called  # It imports this module.

        serving, access = self.system.nodes, Access(timeout_s)
        client = as_called(
            self.system.client(node if node in serving else serving[0], access), access
        )
        access.begin()
        try:
            getattr(client, CONNECT, getattr(client, "open", bool))()
            yield client
        finally:
            getattr(client, DISCONNECT, getattr(client, "close", bool))()


def name_of(fault: type[Fault]) -> str:
    """Return the name in `--faults` of a class."""
    return re.sub(r"(?<=[a-z0-9])(?=[A-Z])", "-", fault.__name__).replace("_", "-").lower()
