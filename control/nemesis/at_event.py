"""Faults with target nodes that can wait for an event, such as a request in flight."""

from collections.abc import Mapping
from typing import Any, ClassVar

from labrys.control.environments.base import Environment
from labrys.control.nemesis.aimed import AimedFault, AimedOptions
from labrys.control.nemesis.events.event_options import EventOptions
from labrys.control.nemesis.events.events import CALL
from labrys.control.nemesis.events.waiting import WaitingFault
from labrys.control.systems.base import System


class EventFault(WaitingFault, AimedFault):
    """A fault that is injected at a time or at an event."""

    options_type: ClassVar[type[EventOptions]] = EventOptions
    options: EventOptions

    def __init__(self, env: Environment, system: System, options: AimedOptions) -> None:
        super().__init__(env, system, options)
        self.options = options if isinstance(options, EventOptions) else EventOptions()

    def plan(self, turn: int, seed: str) -> dict[str, Any]:
        """Return the target, and the event if there is one."""
        return super().plan(turn, seed) | self._draw_event(turn, seed)

    def last_calls_s(self) -> Mapping[str, float]:
        """Return when each node last sent a request to another node, if labrys can see that."""
        return self.watches[CALL].last_seen_s() if CALL in self.watches else {}
