"""Why the evidence of a run is not enough for a verdict."""

from collections.abc import Mapping
from typing import Any, Final

from labrys.checkers.verdict import Cause

_REPEATED: Final = frozenset({"whole", "ends", "faults", "checkers"})
"""The items of the evidence that only repeat what another checker says."""


def evidence_cause(items: Mapping[str, Mapping[str, Any]]) -> Cause:
    """Return the cause of an `unknown` result of the evidence checker, given its data."""
    missing = {name for name, item in items.items() if item["holds"] is False}
    if "unusable" in items.get("checkers", ()):
        return Cause.UNCHECKED_RESPONSES
    # A cluster that is stuck often recovers when the next fault is undone.
    if missing & {"nodes", "writes"} or any(item.get("was_given_up") for item in items.values()):
        return Cause.NOT_SERVING
    if "cut_short" in items.get("whole", ()):
        return Cause.INCOMPLETE  # Another seed would not help.
    return Cause.FOLLOWS_OTHERS if missing <= _REPEATED else Cause.INCOMPLETE
