"""The options with which a fault waits for an event, and where it can do so."""

import re
from collections.abc import Sequence
from typing import Any, Final

from labrys.control.base.choices import check_choice
from labrys.control.environments.backends import Backend
from labrys.control.errors import UsageError
from labrys.control.nemesis.aimed import AimedOptions
from labrys.control.nemesis.disks import layer
from labrys.control.nemesis.events.events import (
    EVENTS,
    FILE,
    LOG,
    MAINTENANCE,
    OF_MAINTENANCE,
    REQUEST,
    TIME,
    WITHIN_MAX_S,
    WITHIN_S,
    asked,
)
from labrys.control.nemesis.package import Options, deal

_OPTIONAL_WITHIN_S: Final = 0.5


class EventOptions(AimedOptions, frozen=True, forbid_unknown_fields=True, kw_only=True):
    """Options of faults that can fall at an event."""

    at: tuple[str, ...] | None = None
    """The events that can trigger the fault: `request`, `ack`, `log`, `file`, `call`, `reply`,
    `send`, `unflushed`, `stall`, `maintenance`, or `time` to wait for no event. The default is
    `time`. Applications, and crashes of simulated programs other than raftkv, default to a mix of
    events."""
    within_s: float | None = None
    """How long a fault waits for its event before it is injected anyway. The default is 2 s, or 0.5
    s in the default mix of events, or 20 s for `maintenance`."""
    matching: str | None = None
    """A regular expression. The fault is injected at the first event whose description (its place)
    matches, such as a log line."""
    after_s: float | None = None
    """With `at: [request]`: the delay between the start of the request and the fault (default: a
    random fraction of the time that such requests take)."""
    within_writes: int | None = None
    """With `at: [maintenance]`: the maximum number of acknowledged writes that a fault waits for.
    The run ends when this many writes have produced no new crash point. By default, it ends at the
    time limit."""
    prefer: str | None = None
    """With `at: [maintenance]`: a regular expression for the crash points to try first. The others
    follow once a maintenance cycle has passed without a match. By default, crash points are tried
    in order."""

    def check(self, nodes: Sequence[str] | None) -> None:
        """Raise UsageError for invalid values."""
        super().check(nodes)
        if self.at == ():
            raise UsageError(f"at: give at least one of {', '.join(EVENTS)}")
        for event in self.at or ():
            check_choice("event", event, EVENTS, where="at")
        for name in ("within_s", "matching"):
            if getattr(self, name) and not asked({"at": self.at}):
                raise UsageError(
                    f"{name}: has no effect without an event that triggers the fault; add one, "
                    f"such as `at: [{LOG}]`, or remove {name}"
                )
        if self.within_s is not None and not 0 < self.within_s <= WITHIN_MAX_S:
            raise UsageError(
                f"within_s: must be above 0 and at most {WITHIN_MAX_S}, not {self.within_s:g}"
            )
        if self.after_s is not None and REQUEST not in (self.at or ()):
            raise UsageError(
                f"after_s: only applies to faults that a request triggers; add `at: [{REQUEST}]`, "
                "or remove after_s"
            )
        if self.after_s is not None and not 0 <= self.after_s <= WITHIN_MAX_S:
            raise UsageError(f"after_s: must be from 0 to {WITHIN_MAX_S}, not {self.after_s:g}")
        for name in OF_MAINTENANCE:
            if getattr(self, name) is not None and MAINTENANCE not in (self.at or ()):
                raise UsageError(f"{name}: has no effect without at: [{MAINTENANCE}]")
        if self.within_writes is not None and self.within_writes < 1:
            raise UsageError(f"within_writes: must be at least 1, not {self.within_writes}")
        for name in ("matching", "prefer"):
            try:
                re.compile(getattr(self, name) or "")
            except re.error as error:
                raise UsageError(f"{name}: not a regular expression: {error}") from error


def options_among(options: Options) -> EventOptions:
    """Return those options of a fault that describe its event."""
    names = {*EventOptions.__struct_fields__} - {*AimedOptions.__struct_fields__}
    names = {*names, "optional"} & {*options.__struct_fields__}
    return EventOptions(**{name: getattr(options, name) for name in names})


def obstacle(event: str, backend: Backend) -> str | None:
    """Return why an event cannot be seen on a backend on this machine, or None."""
    needs_mount = event == FILE and not backend.is_simulated
    return backend.refused_events.get(event) or (
        layer.obstacle(backend.env) if needs_mount else None
    )


def draw(options: EventOptions, mix: Sequence[str], turn: int, seed: str) -> dict[str, Any]:
    """Return the fields of a plan for its event; one of `mix` if the options name none."""
    event = deal([(each,) for each in options.at or mix], turn, f"{seed}/at")
    if event == TIME:
        return {}
    plan = {"at": event, "within_s": options.within_s or WITHIN_S, "draw": f"{seed}/{turn}"}
    if options.at is None:
        return plan | {"within_s": _OPTIONAL_WITHIN_S, "optional": True}
    if event == REQUEST and options.after_s is not None:
        plan["after_s"] = options.after_s
    more = {"matching": options.matching, "optional": options.optional}
    if event == MAINTENANCE:
        plan["within_s"] = options.within_s or WITHIN_MAX_S
        more |= {name: getattr(options, name) for name in OF_MAINTENANCE}
    return plan | {name: value for name, value in more.items() if value}
