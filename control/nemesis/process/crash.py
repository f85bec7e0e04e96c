"""The common part of kills and power failures: they can also wait for events of files."""

from collections.abc import Mapping, Sequence
from typing import Any, ClassVar, cast

from labrys.control.disks.layer import Layer
from labrys.control.nemesis._timing import events
from labrys.control.nemesis._timing.events import FILE, OF_FILES
from labrys.control.nemesis._timing.watches import DiskWatch, Watch
from labrys.control.nemesis.at_event import EventFault
from labrys.control.nemesis.process.processes import ProcessFault
from labrys.control.systems.base import DataSystem, KeepsData


class CrashFault(EventFault, ProcessFault):
    """Ends the database of some nodes, at a time or at an event."""

    _events: ClassVar[Sequence[str]] = events.EVENTS

    @classmethod
    def refusal(cls, system: type, given: Mapping[str, Any]) -> str | None:
        """See `FaultPackage`; some events need the data folder."""
        for event in events.asked(given):
            if event in OF_FILES and not issubclass(system, KeepsData):
                return f"at: {event}: {system.__name__} has no data_dir"
        return super().refusal(system, given)

    def _make_watches(self) -> dict[str, Watch]:
        watches = super()._make_watches()
        if self._has_disks():
            watches[FILE] = DiskWatch(self._disks(), self.system)
        return watches

    def _has_disks(self) -> bool:
        """Whether this fault puts faulty disks under the data."""
        return FILE in self._asked

    def _disks(self) -> Layer:
        return Layer(self.env, cast(DataSystem, self.system))
