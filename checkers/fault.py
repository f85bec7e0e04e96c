"""The fault event: one line of the fault ledger, `faults.jsonl`."""

import re
from collections.abc import Mapping
from enum import StrEnum
from typing import Any, Final

import msgspec

_EVENT_WORDS: Final = {
    "request": "{after_ms:.1f} ms after {place} was sent to {node}",
    "ack": "right after {node} acknowledged one {place}",
    "log": 'right after {node} logged "{place}"',
    "file": "with {node} {place}",
    "maintenance": "with {node} {place}",
    "send": "right after {node} sent {place}",
    "call": "just before a {place}",
    "reply": "just before a {place}",
    "unflushed": "after {node} sent {place} unflushed",
    "step": "when {node} had {place}",
    "stall": "with a thread of {node} stalled: {place}",
}
_WAY_THERE: Final = {"file": re.compile(r", after .*"), "stall": re.compile(r"( at)?( 0x\w+)+")}
"""What tells the places of an event apart, and is too long for a sentence."""
REFUSED: Final = "refused"
"""In `observed`: why the store did not make the change that a fault asked for."""


class FaultStage(StrEnum):
    """How far a fault has come. Each stage is written before the next one is begun."""

    PLANNED = "planned"
    APPLIED = "applied"
    EVIDENCE = "evidence"
    UNDONE = "undone"
    FAILED = "failed"


class FaultEvent(msgspec.Struct, frozen=True, omit_defaults=True):
    """One step in the life of one fault; events with the same `id` tell its whole story.

    Fields that a later version adds are passed over: its runs can still be healed and judged.
    """

    id: int
    stage: FaultStage
    time: int
    """Nanoseconds since the run began, on the clock of the history."""
    kind: str
    """The fault package: partition, kill, pause."""
    targets: tuple[str, ...] = ()
    """The nodes that are hurt, in order."""
    plan: dict[str, Any] = {}
    """What was intended, e.g. `{"shape": "halves", "grudge": {"n1": ["n3"]}}`."""
    observed: dict[str, Any] = {}
    """Evidence read back, by node, e.g. `{"n1": {"packets": 12}}`."""
    took_effect: bool | None = msgspec.field(default=None, name="bit")
    """On evidence: whether the fault was seen to take effect. None: nobody looked."""
    error: str | None = None
    at: dict[str, Any] = {}
    """On applied, if the fault waited for an event: `event` and `waited_s`; and if it came, `node`
    and `place`, and for a request `after_s`. For maintenance also the kinds of file operations
    so far, in `routine` and `maintenance`. `passed` lists the places that were passed for the first
    time during the wait. A fault at the end of a move has no `waited_s`."""
    shadows_built_in: bool = False
    """Whether this is a user's own fault that has the name of a built-in kind."""
    log_lines: dict[str, dict[str, int]] = {}
    """On applied or failed, if the fault can excuse a crash of a real node: how many lines each log
    of its targets had before it began."""
    is_command: bool | None = None
    """On planned: whether a user's fault only sends requests and leaves nothing to undo. On undone:
    False if the process of a target has ended, so that the fault did more than that."""


def event_text(at: Mapping[str, Any], *, is_brief: bool = False) -> str:
    """Return `FaultEvent.at` in words that continue "killed"."""
    if "place" not in at:
        return f"after the wait for the event {at.get('event')} timed out"
    event, place = str(at.get("event")), str(at["place"])
    if is_brief and event in _WAY_THERE:
        place = _WAY_THERE[event].sub("", place)
    words = _EVENT_WORDS.get(event, "at an event of {node}: {place}")
    return words.format(node=at.get("node"), place=place, after_ms=1e3 * at.get("after_s", 0))
