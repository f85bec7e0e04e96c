"""Events at which a fault can be injected, and their part of a plan.

    {"targets": "one", "nodes": ["n2"], "at": "file", "within_s": 2.0, "draw": "5f0c/kill/3"}

A plan without `at` falls at once. Of one that is `optional` a run owes no evidence, and it falls
at once where its event cannot be seen.
"""

from collections.abc import Mapping
from typing import Any, Final

TIME, REQUEST, ACK, LOG, FILE = "time", "request", "ack", "log", "file"
SEND, UNFLUSHED, STALL, MAINTENANCE = "send", "unflushed", "stall", "maintenance"
CALL, REPLY = "call", "reply"
OF_EXCHANGES: Final = (CALL, REPLY)
"""The events at a message of a TCP connection."""
EVENTS: Final = (TIME, ACK, LOG, FILE, SEND, UNFLUSHED, STALL, REQUEST, MAINTENANCE, CALL, REPLY)
OF_ONE_THREAD: Final = (FILE, MAINTENANCE, STALL, CALL, REPLY)
"""The events at which a single thread or connection can be stalled."""
OF_FILES: Final = (FILE, SEND, UNFLUSHED, STALL, MAINTENANCE)
"""The events that need to know the data folder."""
DURING: Final = "during"
"""In a plan: the activity that the fault is to interrupt, which may also be `REQUEST`."""
JOB, RECOVERY, STOP, COMMAND, TIMER = "job", "recovery", "stop", "command", "timer"
CATCH_UP, TRANSFER, COMPACTION = "catch-up", "transfer", "compaction"
FIRST_START: Final = "first-start"
DELAY: Final = "delay_s"
"""In the plan of a fault in the background, or of a kill during the first start: how long it waits
before it begins."""
OF_MAINTENANCE: Final = ("within_writes", "prefer")
_OF_EVENT: Final = ("within_s", "matching", "after_s", *OF_MAINTENANCE)
EVENT_OPTIONS: Final = ("at", *_OF_EVENT)
PLAN_FIELDS: Final = (*EVENT_OPTIONS, "draw", "optional", "thread")

WITHIN_S: Final = 2.0
WITHIN_MAX_S: Final = 20
"""The nemesis is given up on after a minute, and does nothing else while it waits."""


def asked(options: Mapping[str, Any] | None) -> tuple[str, ...]:
    """Return the events that the options of a fault name, as given: perhaps not checked yet."""
    events = (options or {}).get("at")
    events = events if isinstance(events, list | tuple) else ()
    return tuple(event for event in events if event in EVENTS and event != TIME)


def options_in(plan: Mapping[str, Any]) -> dict[str, Any]:
    """Return the options that ask for the event of a plan."""
    options = {name: plan[name] for name in _OF_EVENT if name in plan}
    return options | ({"at": [plan["at"]]} if "at" in plan else {})


def is_in_first_start(plan: Mapping[str, Any] | None) -> bool:
    """Whether a fault belongs to the set-up, so that its times in a list have no meaning."""
    return (plan or {}).get(DURING) == FIRST_START


def without_event(plan: Mapping[str, Any]) -> dict[str, Any]:
    """Return the plan of a fault that falls at once."""
    return {name: value for name, value in plan.items() if name not in PLAN_FIELDS}


def within_s(plan: Mapping[str, Any]) -> float:
    """Return how long the fault of a plan waits at most."""
    return float(plan.get("within_s") or WITHIN_S)
