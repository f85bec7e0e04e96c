"""The base class of faults in a user's file."""

import re
from typing import Any

from labrys.control.systems.process_system import ProcessSystem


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
        """Undo the fault. This is called repeatedly, and also on nodes without the fault."""
        raise NotImplementedError

    def evidence(self, node: str) -> Any:
        """Return a JSON value that shows that the fault took effect on a target node.

        Return None if there is no evidence. This is called just before `undo`.
        """
        raise NotImplementedError


def name_of(fault: type[Fault]) -> str:
    """Return the name in `--faults` of a class."""
    return re.sub(r"(?<=[a-z0-9])(?=[A-Z])", "-", fault.__name__).replace("_", "-").lower()
