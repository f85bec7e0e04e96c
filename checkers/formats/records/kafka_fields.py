"""What Jepsen's kafka workload notes beside the value of an event, moved into that value.

An op has no place for other fields, and these two say where a consumer may jump.
"""

from typing import Any, Final

REBALANCE: Final = "rebalance"
FROM_BEGINNING: Final = "from-beginning"


def with_notes(fields: dict[str, Any]) -> dict[str, Any]:
    """Return an event with its `rebalance-log` or `seek-to-beginning?` in its value."""
    value, log = fields.get("value"), fields.get("rebalance-log")
    if fields.get("f") == "assign" and fields.get("seek-to-beginning?") is True:
        return fields | {"value": {FROM_BEGINNING: value}}
    if log and isinstance(value, list) and fields.get("f") in ("send", "poll", "txn"):
        events = log if isinstance(log, list) else [log]
        keys = [event.get("keys") if isinstance(event, dict) else None for event in events]
        return fields | {"value": [*value, *([REBALANCE, some] for some in keys)]}
    return fields
