"""Selects the events that `labrys history` prints, without holding a long history in memory."""

import math
from collections.abc import Iterator
from itertools import chain
from typing import Final

from labrys.checkers.long import search
from labrys.checkers.long.events import Events
from labrys.checkers.op import Op
from labrys.control.errors import UsageError

_AROUND_NS: Final = 500_000_000


def with_partner(history: Events, index: int) -> dict[int, Op]:
    """Return an event and its invocation or completion, by index. Raises UsageError."""
    if not (found := search.with_partners(history.batches, [index])):
        last = len(history) - 1
        raise UsageError(f"--around {index}: no such operation; the last one is {last}")
    return {op.index: op for op in found}


def filtered(
    history: Events,
    *,
    key: str | None,
    process: str | None,
    f: str | None,
    op_type: str | None,
    node: str | None,
    from_s: float | None,
    to_s: float | None,
    around: Op | None,
) -> Iterator[Op]:
    """Yield the events that pass all filters. Raises HistoryError."""
    from_ns = -math.inf if from_s is None else from_s * 1e9
    to_ns = math.inf if to_s is None else to_s * 1e9
    if around is not None:
        from_ns = max(from_ns, around.time - _AROUND_NS)
        to_ns = min(to_ns, around.time + _AROUND_NS)
    words = key, f, op_type, node, process if process and process.isalpha() else None

    def is_wanted(lines: bytes) -> bool:
        if (ends := search.ends_of(lines)) and (ends[1].time < from_ns or ends[0].time > to_ns):
            return False
        return all(search.may_have(lines, word) for word in words)

    for op in chain.from_iterable(history.batches(is_wanted)):
        if (
            (key is None or op.key == key)
            and (process is None or str(op.process) == process)
            and (f is None or op.f == f)
            and (op_type is None or op.type == op_type)
            and (node is None or op.node == node)
            and from_ns <= op.time <= to_ns
        ):
            yield op
