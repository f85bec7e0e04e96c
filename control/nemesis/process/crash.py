"""The common part of kills and power failures: on real nodes they can wait for file events."""

from typing import cast

from labrys.control.nemesis.at_event import EventFault
from labrys.control.nemesis.disks.layer import Layer
from labrys.control.nemesis.events.events import FILE
from labrys.control.nemesis.events.waiting import SeesEvents
from labrys.control.nemesis.events.watches import DiskWatch, Watch
from labrys.control.nemesis.process.processes import ProcessFault
from labrys.control.systems.base import DataSystem


class CrashFault(EventFault, ProcessFault):
    """Ends the database of some nodes, at a time or at an event."""

    def _real_watches(self) -> dict[str, Watch]:
        watches = super()._real_watches()
        if self._has_disks():
            watches[FILE] = DiskWatch(self._disks(), self.system)
        return watches

    def _has_disks(self) -> bool:
        """Whether this fault puts faulty disks under the data."""
        return FILE in self._asked and not isinstance(self.env, SeesEvents)

    def _disks(self) -> Layer:
        return Layer(self.env, cast(DataSystem, self.system))
