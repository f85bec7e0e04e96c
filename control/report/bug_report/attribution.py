"""Finds the operation for which each request was sent.

A client in labrys's own process says so. A simulated program cannot be asked without changing the
run, so there it is inferred: the operation was open from the request to the response, and a
connection usually belongs to one process. Among concurrent operations, one that ends with the
response is preferred, since computing takes no simulated time. Otherwise the content decides.
"""

import math
import re
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Final

from labrys.checkers.history import Operation
from labrys.control.base.transcript.traffic import Exchange
from labrys.control.report.labels import value_text
from labrys.control.store.files.transcript import Node

_AT_ONCE_NS: Final = 1_000


def by_operation(
    exchanges: Sequence[Exchange], operations: Iterable[Operation], nodes: Mapping[str, Node]
) -> dict[int, list[Exchange]]:
    """Return the exchanges by the index of the invocation. Health checks belong to none."""
    candidates = [*_with_candidates(exchanges, operations)]
    users: dict[int, set[int | str]] = {}
    for exchange, possible in candidates:
        processes = {each.invoke.process for each in possible}
        users[exchange.connection] = users.get(exchange.connection, processes) & processes
    found: dict[int, list[Exchange]] = defaultdict(list)
    for exchange, possible in candidates:
        scores = {}
        for each in possible:
            earlier = found[each.call]
            is_free = not earlier or (earlier[-1].answered_ns or math.inf) <= exchange.sent_ns
            is_user = each.invoke.process in users[exchange.connection]
            is_at_node = nodes.get(each.invoke.node or "", Node()).address == exchange.host
            fits = is_user and is_free and is_at_node
            if exchange.process is not None or (fits and len(possible) == 1):
                scores[each.call] = (True, True, 0, True, 0.0)
            elif (shared := _shared_words(each, exchange)) or fits:
                ends_with_it = 0 <= _end_ns(each) - (exchange.answered_ns or 0) <= _AT_ONCE_NS
                scores[each.call] = (fits, ends_with_it, shared, not earlier, -_end_ns(each))
        if scores:
            found[max(scores, key=scores.__getitem__)].append(exchange)
    return found


def _with_candidates(
    exchanges: Sequence[Exchange], operations: Iterable[Operation]
) -> Iterator[tuple[Exchange, list[Operation]]]:
    recent = (each for each in operations if _end_ns(each) >= exchanges[0].sent_ns)
    waiting = sorted(recent, key=lambda each: -each.call) if exchanges else []
    are_named = any(each.process is not None for each in exchanges)
    running: list[Operation] = []
    for exchange in exchanges:
        while waiting and waiting[-1].invoke.time <= exchange.sent_ns:
            running.append(waiting.pop())
        running = [each for each in running if _end_ns(each) > exchange.sent_ns]
        if are_named:
            yield exchange, [each for each in running if each.invoke.process == exchange.process]
        else:
            until_ns = exchange.answered_ns or math.inf
            yield (
                exchange,
                [each for each in running if not each.is_ok or until_ns <= _end_ns(each)],
            )


def _end_ns(operation: Operation) -> float:
    return math.inf if operation.completion is None else operation.completion.time


def _shared_words(operation: Operation, exchange: Exchange) -> int:
    """Count the operation's key and arguments in a request, outside its HTTP headers."""
    text = re.sub(r"(?s) HTTP/1\.\d\r\n.*?\r\n\r\n", " ", exchange.request.decode("latin-1"))
    own = f"{operation.key or ''} {value_text(operation.invoke.value)}"
    return len({*re.findall(r"\w+", own)}.intersection(re.findall(r"\w+", text)))
