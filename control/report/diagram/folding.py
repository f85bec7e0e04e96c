"""Finds the messages that say nothing new, such as heartbeats, without knowing the protocol.

A message is idle if it repeats an earlier one between the same nodes, with the same fate. Its
numbers may differ, as long as neither node has written, logged or heard from a client since. It is
not idle if its sender has just done that, or got a message that is not idle: it may be the answer.
"""

import re
from typing import Final, NamedTuple

from labrys.control.store.files.trace import CLIENTS, Event, Kind, Message

_REACTION_NS: Final = 2_000_000
_NUMBER: Final = re.compile(r"\d+")


class _Earlier(NamedTuple):
    at_ns: int
    content: object


class Folding:
    """Is shown all events in order."""

    def __init__(self) -> None:
        self._earlier: dict[tuple[str, str, str, str], _Earlier] = {}
        self.idle: set[Message] = set()
        self._worked_ns: dict[str, int] = {}
        self._prompted_ns: dict[str, int] = {}
        """By node: when it last had a reason to send something new."""

    def see(self, event: Event) -> None:
        """Note an event that is no send."""
        if event.message in self.idle:
            return
        self._prompted_ns[event.node] = event.at_ns
        if event.message is None or event.message.sender == CLIENTS:
            self._worked_ns[event.node] = event.at_ns

    def is_idle(self, event: Event, line: str, fate: str) -> bool:
        """Note a send; `line` has the words for its message."""
        message = event.message
        assert event.kind is Kind.SEND, f"{event.kind} is no send"
        assert message is not None, "a send has a message"
        ends = message.sender, message.target
        shape = (*ends, _NUMBER.sub("", line), fate)
        before = self._earlier.get(shape)
        self._earlier[shape] = now = _Earlier(event.at_ns, (line, message.data))
        if before is None or (CLIENTS in ends and not message.words):
            return False
        is_answer = event.at_ns - self._prompted_ns.get(event.node, -_REACTION_NS) < _REACTION_NS
        was_quiet = all(self._worked_ns.get(end, -1) < before.at_ns for end in ends)
        if is_answer or not (was_quiet or before.content == now.content):
            return False
        self.idle.add(message)
        return True
