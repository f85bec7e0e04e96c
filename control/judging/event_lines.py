"""Reads the events of a file of JSON lines in pieces, so that it need not fit into memory."""

import gzip
import zlib
from collections.abc import Callable, Iterable, Iterator
from pathlib import Path
from typing import IO, Final, cast

import msgspec

from labrys.checkers.formats.json_events import is_cut_off
from labrys.checkers.formats.text_file import GZIP
from labrys.checkers.live.register import Unfit
from labrys.checkers.op import Op
from labrys.control.errors import UsageError

_PIECE_BYTES: Final = 1 << 18
_LINE_BYTES_MAX: Final = 1 << 24


def opened(path: Path) -> IO[bytes]:
    """Open a file that may be packed with gzip. Raises OSError."""
    with path.open("rb") as file:
        is_packed = file.read(len(GZIP)) == GZIP
    return cast(IO[bytes], gzip.open(path)) if is_packed else path.open("rb")


def whole_lines(file: IO[bytes], more: Callable[[], bool] = lambda: False) -> Iterator[bytes]:
    """Yield whole lines, many at a time. Half a line at the end is left out.

    At the end of the file, `more` says whether to look for further ones. Raises UsageError for a
    packed file that is damaged.
    """
    rest = b""
    while (piece := _piece(file)) or more():
        end = piece.rfind(b"\n") + 1
        if end:
            yield rest + piece[:end]
            rest = b""
        rest += piece[end:]
        if len(rest) > _LINE_BYTES_MAX:
            raise Unfit(f"a line is longer than {_LINE_BYTES_MAX >> 20} MiB")
    if rest and not is_cut_off(rest):
        yield rest


def _piece(file: IO[bytes]) -> bytes:
    try:
        return file.read(_PIECE_BYTES)
    except (EOFError, zlib.error, gzip.BadGzipFile) as error:
        raise UsageError(f"{file.name}:1: the gzip file is damaged or cut off: {error}") from None


def decoded(lines: bytes, decode: Callable[[bytes], list[Op]]) -> list[Op]:
    """Return the events that stand on these lines. Raises Unfit if one is none."""
    try:
        return decode(lines)
    except (msgspec.DecodeError, UnicodeDecodeError, RecursionError) as error:
        raise Unfit(f"its lines are not all events: {error}") from None


def with_invocations(ops: Iterable[Op]) -> Iterator[tuple[Op, Op]]:
    """Yield the clients' events, each with the invocation that it belongs to."""
    open_: dict[int | str, Op] = {}
    for position, op in enumerate(ops):
        if not op.is_client:
            continue
        if op.index < 0:
            op = msgspec.structs.replace(op, index=position)
        invoke = open_.pop(op.process, None)
        if invoke is None:
            invoke = open_[op.process] = op
        yield op, invoke
