"""An entry of `operations` in a spec. `generator.operation_plan` checks and plays such lists."""

from typing import Any

import msgspec


class PlannedOperation(msgspec.Struct, frozen=True, forbid_unknown_fields=True, kw_only=True):
    """One operation of the list. Times are in seconds since the main phase began."""

    at_s: float
    worker: int
    """The worker, counted from 0: worker i talks to node i modulo the number of nodes, and does one
    operation after the other."""
    f: str
    key: str | None = None
    value: Any = None
