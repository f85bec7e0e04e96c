"""How a fault waits for an event, such as a request in flight, and is injected at it."""

from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from typing import Any, ClassVar, Final, Protocol, runtime_checkable

from labrys.checkers.op import Op
from labrys.control.environments.base import Environment
from labrys.control.errors import UsageError
from labrys.control.migrations.specs import migrated_pattern
from labrys.control.nemesis.events import event_options, events
from labrys.control.nemesis.events.events import ACK, LOG, REQUEST, TIME
from labrys.control.nemesis.events.watches import (
    AckWatch,
    LogWatch,
    RequestWatch,
    Sighting,
    Watch,
    Wish,
)
from labrys.control.nemesis.package import FaultPackage, Options, Planned
from labrys.control.systems.base import KeepsData, System

_PLACE_CHARS_MAX: Final = 200


@runtime_checkable
class SeesEvents(Protocol):
    """An environment that reports the events of its nodes itself, as the simulator does."""

    def watches(self, system: System) -> dict[str, Watch]:
        """Return a watch for each event that can be seen on these nodes."""


class WaitingFault(FaultPackage):
    """A fault whose plan may name an event on its targets."""

    _hits_only_servers: ClassVar[bool] = False
    """Whether the fault has no effect on the side that makes a call."""
    _mix: ClassVar[Sequence[str]] = (TIME,)
    """The events to draw from by default, if all of them can be seen."""

    def __init__(self, env: Environment, system: System, options: Options) -> None:
        super().__init__(env, system, options)
        self.event_options = event_options.options_among(options)
        self._asked = events.asked({"at": self.event_options.at})
        self.watches = env.watches(system) if isinstance(env, SeesEvents) else self._real_watches()
        self._waiting: Watch | None = None
        self._sighting: Sighting | None = None
        """The event at which the fault is being applied, if it has come."""
        for event in self._asked:
            if event not in self.watches:
                raise UsageError(
                    f"{self.kind}: at: {event}: labrys cannot detect this event on these nodes; "
                    "choose another event, or remove `at`"
                )

    @classmethod
    def refusal(cls, system: type, given: Mapping[str, Any]) -> str | None:
        """See `FaultPackage`; some events need the data folder."""
        for event in events.asked(given):
            if event in events.OF_FILES and not issubclass(system, KeepsData):
                return f"at: {event}: {system.__name__} has no data_dir"
        return super().refusal(system, given)

    def _draw_event(self, turn: int, seed: str) -> dict[str, Any]:
        """Return the fields of a plan for its event, if it has one."""
        has_mix = {*self._mix} <= {TIME, *self.watches}
        return event_options.draw(self.event_options, self._mix if has_mix else (TIME,), turn, seed)

    @contextmanager
    def at_event(self, planned: Planned) -> Iterator[dict[str, Any]]:
        """Wait for the event of a plan; the fault falls in the block. See `FaultEvent.at`."""
        plan = planned.plan
        event = plan.get("at", TIME)
        watch = self.watches.get(event)
        if watch is None:
            yield {} if event == TIME else {"event": event, "waited_s": 0}
            return
        wish = Wish(
            planned.targets,
            events.within_s(plan),
            (matching := plan.get("matching")) and migrated_pattern(matching),
            str(plan.get("draw")),
            plan.get("after_s"),
            plan.get("within_writes"),
            plan.get("prefer"),
            self._hits_only_servers,
            plan.get(events.DURING),
        )
        began_s, self._waiting = self.system.monotonic_s(), watch
        try:
            seen = self._sighting = watch.wait(wish)
            at = {"event": event, "waited_s": round(self.system.monotonic_s() - began_s, 6)}
            if seen is not None:
                at |= {"node": seen.node, "place": seen.place[:_PLACE_CHARS_MAX]}
                at |= {} if seen.after_s is None else {"after_s": seen.after_s}
            yield at | watch.facts()
        finally:
            self._waiting = self._sighting = None
            watch.end()

    def acknowledged(self, op: Op) -> None:
        if (watch := self._waiting) is not None:
            watch.acknowledged(op)

    def see(self, op: Op, *, is_write: bool) -> None:
        self.watches[REQUEST].see(op, is_write=is_write)

    def _real_watches(self) -> dict[str, Watch]:
        """Return a watch for each event that can be seen on real nodes."""
        return {
            REQUEST: RequestWatch(self.system),
            ACK: AckWatch(self.system),
            LOG: LogWatch(self.env, self.system),
        }
