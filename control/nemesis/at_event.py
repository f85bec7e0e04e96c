"""Faults that can wait for an event, such as a request in flight, and are injected at it."""

from collections.abc import Collection, Iterator, Mapping, Sequence
from contextlib import contextmanager
from typing import Any, ClassVar, Final

from labrys.checkers.op import Op
from labrys.control.environments.base import Environment
from labrys.control.errors import UsageError
from labrys.control.nemesis._timing import events
from labrys.control.nemesis._timing.events import ACK, LOG, REQUEST, TIME, EventOptions
from labrys.control.nemesis._timing.watches import AckWatch, LogWatch, RequestWatch, Watch, Wish
from labrys.control.nemesis.aimed import AimedFault, AimedOptions
from labrys.control.nemesis.package import Planned
from labrys.control.systems.base import System

_PLACE_CHARS_MAX: Final = 200


class EventFault(AimedFault):
    """A fault that is injected at a time or at an event."""

    options_type: ClassVar[type[EventOptions]] = EventOptions
    _events: ClassVar[Sequence[str]] = (TIME, REQUEST, ACK, LOG)
    """The events that its options may name."""
    _mix: ClassVar[Sequence[str]] = (TIME,)
    """The events to draw from by default, if all of them can be seen."""
    _options: EventOptions

    def __init__(self, env: Environment, system: System, options: AimedOptions) -> None:
        super().__init__(env, system, options)
        self._options = options if isinstance(options, EventOptions) else EventOptions()
        self._asked = events.asked({"at": self._options.at})
        self._watches = self._make_watches()
        self._waiting: Watch | None = None
        for event in self._asked:
            if event not in self._watches:
                raise UsageError(
                    f"{self.kind}: at: {event}: labrys cannot detect this event on these nodes; "
                    "choose another event, or remove `at`"
                )

    @classmethod
    def refusal(cls, system: type, given: Mapping[str, Any]) -> str | None:
        """See `FaultPackage`; also for an event that is only for other kinds of faults."""
        for event in events.asked(given):
            if event not in cls._events:
                return f"at: {event}: {cls.kind} can only wait for {', '.join(cls._events)}"
        return super().refusal(system, given)

    def plan(self, turn: int, seed: str) -> dict[str, Any]:
        """Return the target, and the event if there is one."""
        has_mix = {*self._mix} <= {TIME, *self._watches}
        event = events.draw(self._options, self._mix if has_mix else (TIME,), turn, seed)
        return super().plan(turn, seed) | event

    def _free_events(self) -> Collection[str]:
        """Return the events that can be seen, unless the options name some."""
        return () if self._options.at else (TIME, *self._watches)

    @contextmanager
    def _at_event(self, planned: Planned) -> Iterator[dict[str, Any]]:
        """Wait for the event of a plan; the fault falls in the block. See `FaultEvent.at`."""
        plan = planned.plan
        event = plan.get("at", TIME)
        watch = self._watches.get(event)
        if watch is None:
            yield {} if event == TIME else {"event": event, "waited_s": 0}
            return
        wish = Wish(
            planned.targets,
            events.within_s(plan),
            plan.get("matching"),
            str(plan.get("draw")),
            plan.get("after_s"),
            plan.get("within_writes"),
            plan.get("prefer"),
        )
        began_s, self._waiting = self.system.monotonic_s(), watch
        try:
            seen = watch.wait(wish)
            at = {"event": event, "waited_s": round(self.system.monotonic_s() - began_s, 6)}
            if seen is not None:
                at |= {"node": seen.node, "place": seen.place[:_PLACE_CHARS_MAX]}
                at |= {} if seen.after_s is None else {"after_s": seen.after_s}
            yield at | watch.facts()
        finally:
            self._waiting = None
            watch.end()

    def _acknowledged(self, op: Op) -> None:
        if (watch := self._waiting) is not None:
            watch.acknowledged(op)

    def _see(self, op: Op, *, is_write: bool) -> None:
        self._watches[REQUEST].see(op, is_write=is_write)

    def _make_watches(self) -> dict[str, Watch]:
        """Return a watch for each event that can be seen on these nodes."""
        return {
            REQUEST: RequestWatch(self.system),
            ACK: AckWatch(self.system),
            LOG: LogWatch(self.env, self.system),
        }
