"""Matches the clients' messages with the operations that they belong to.

A trace does not record this. But computation takes no simulated time, so an operation sends its
request at the instant of its invocation, unless it has to connect first, and it completes at the
instant when its last response arrives. A message that could belong to several operations is left
unmatched.
"""

import re
from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from typing import NamedTuple

from labrys.checkers.op import Op
from labrys.control.store.files.trace import CLIENTS, Message


class Call(NamedTuple):
    """An operation, with the time of its completion if it has one."""

    invoke: Op
    completed_ns: int | None


def matched(calls: Sequence[Call], messages: Iterable[Message]) -> Iterator[tuple[Message, Op]]:
    """Yield first requests and last responses with their invocations. Both are in time order."""
    completed = defaultdict(list)
    for call in calls:
        completed[call.invoke.node, call.completed_ns].append(call.invoke)
    upcoming = [*reversed(calls)]
    waiting: list[Call] = []
    for message in messages:
        if message.target == CLIENTS and message.arrived_ns is not None:
            if len(found := completed.get((message.sender, message.arrived_ns), [])) == 1:
                yield message, found[0]
        elif message.sender == CLIENTS and message.data:
            now_ns = message.sent_ns
            while upcoming and upcoming[-1].invoke.time <= now_ns:
                waiting.append(upcoming.pop())
            waiting = [c for c in waiting if c.completed_ns is None or c.completed_ns > now_ns]
            if (sender := _sender(message, waiting)) is not None:
                waiting.remove(sender)
                yield message, sender.invoke


def _sender(request: Message, waiting: Sequence[Call]) -> Call | None:
    """Choose among the operations that have not sent a request yet."""
    at_node = [call for call in waiting if call.invoke.node == request.target]
    just_invoked = [call for call in at_node if call.invoke.time == request.sent_ns]
    candidates = just_invoked or at_node
    if len(candidates) > 1:
        candidates = [call for call in candidates if _mentions(request, call.invoke.key)]
    return candidates[0] if len(candidates) == 1 else None


def _mentions(request: Message, key: str | None) -> bool:
    if key is None:
        return False
    return re.search(rb"\b%s\b" % re.escape(key.encode(errors="replace")), request.data) is not None
