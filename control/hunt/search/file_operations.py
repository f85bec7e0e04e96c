"""The operations on files that the seeds under load have met, for the summary of a hunt."""

from collections import Counter
from collections.abc import Iterable
from typing import Any

import msgspec

from labrys.checkers.fault import FaultEvent


class FileOperations(msgspec.Struct, frozen=True):
    """Kinds of operations, such as `write log`."""

    seeds: int = 0
    """How many seeds have waited for maintenance."""
    routine: list[str] = []
    """Those that come with most writes."""
    maintenance: dict[str, int] = {}
    """The others, each with the number of crashes that fell right after it."""

    @classmethod
    def of_run(cls, ledger: Iterable[FaultEvent]) -> "FileOperations | None":
        """Return the file operations of one seed; None if no fault waited for maintenance."""
        last = {event.kind: event.at for event in ledger if "routine" in event.at}
        found = cls()
        for at in last.values():
            found = found.plus(cls(0, at["routine"], at["maintenance"]))
        return msgspec.structs.replace(found, seeds=1) if last else None

    def plus(self, other: "FileOperations") -> "FileOperations":
        """Return both together, in an order that does not depend on which came first."""
        crashes = Counter(self.maintenance)
        crashes.update(other.maintenance)
        routine = sorted({*self.routine, *other.routine})
        return FileOperations(self.seeds + other.seeds, routine, dict(sorted(crashes.items())))

    def facts(self) -> dict[str, Any]:
        """Return them as JSON values."""
        return msgspec.structs.asdict(self)
