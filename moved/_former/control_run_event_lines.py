"""What `labrys.control.run.event_lines` had."""

from collections.abc import Callable, Iterable, Iterator
from typing import IO

from labrys.checkers.formats.event_lines import _decoded, _opened, _whole_lines
from labrys.checkers.history import HistoryError
from labrys.checkers.live._large.pairing import numbered, pairs
from labrys.checkers.op import Op
from labrys.control.errors import UsageError

decoded = _decoded
opened = _opened


def whole_lines(file: IO[bytes], more: Callable[[], bool] = lambda: False) -> Iterator[bytes]:
    """Yield whole lines, many at a time. Raises UsageError for a packed file that is damaged."""
    try:
        yield from _whole_lines(file, more)
    except HistoryError as error:
        raise UsageError(str(error)) from None


def with_invocations(ops: Iterable[Op]) -> Iterator[tuple[Op, Op]]:
    """Yield the clients' events, each with the invocation that it belongs to."""
    return ((op, pair.invoke) for op, pair in pairs(numbered(ops), lambda: None))
