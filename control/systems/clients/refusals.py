"""Refusals of stores in which an update that changes nothing may have looked at old data.

Such an update is not replicated, so its refusal is no claim about the data until a read confirms
it.
"""

from collections.abc import Callable
from typing import Any

from labrys.checkers.text import json_text
from labrys.workloads.client import DefiniteError, IndefiniteError, RefusedError


def confirmed_refusal(get: Callable[[str], Any], key: str, *expect: Any) -> DefiniteError:
    """Return the error for a `delete`, or for a `cas` that would `expect` a value."""
    try:
        found = get(key)
    except (DefiniteError, IndefiniteError) as error:
        conflict = DefiniteError("conflict", f"the read after it failed: {error}")
        conflict.__cause__ = error  # so that a broken connection is replaced
        return conflict
    if found is None:
        return RefusedError("not-found")
    if expect and json_text(found) != json_text(*expect):
        return RefusedError("mismatch", f"the value is {found!r:.200}", found=found)
    return DefiniteError("conflict", "a read does not confirm the refusal")
