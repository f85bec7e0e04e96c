"""Records the places that programs pass while faults wait, so that a hunt can count the rest."""

from typing import Any, Final

from labrys.control.base.node_names import NO_ROLE, role_of
from labrys.control.nemesis.disks.places import CAN_TEAR
from labrys.control.nemesis.events.events import FILE

_PLACES_MAX: Final = 200
"""The limit for one kind of fault and event in one run."""


def name_of(event: str, node: str, place: str) -> str:
    """Return the name under which a place is counted.

    A file operation is counted once for each role, whatever came before it.
    """
    if event != FILE:
        return place
    operation = place.partition(", after ")[0].removeprefix("before ").removesuffix(f" {CAN_TEAR}")
    return operation if role_of(node) == NO_ROLE else f"{role_of(node)}: {operation}"


class Passed:
    """The places of one kind of event."""

    def __init__(self) -> None:
        self._known: set[str] = set()
        self._new: list[str] | None = None
        """None: no place at all was passed since the last entry."""

    def add(self, event: str, node: str, place: str) -> None:
        """Note that a node has passed a place."""
        name, self._new = name_of(event, node, place), self._new or []
        if name not in self._known and len(self._known) < _PLACES_MAX:
            self._known.add(name)
            self._new.append(name)

    def facts(self) -> dict[str, Any]:
        """Return the field of a ledger entry with the places that no earlier entry has listed.

        There is no such field if no place was passed at all.
        """
        new, self._new = self._new, None
        return {} if new is None else {"passed": new}
