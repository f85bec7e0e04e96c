"""Reads the events of a file: JSON lines in pieces, so that they need not fit into memory."""

import gzip
import sys
import zlib
from collections.abc import Callable, Iterator, Sequence
from copy import copy
from itertools import chain
from pathlib import Path
from typing import IO, Any, Final, cast

import msgspec

from labrys.checkers.formats.json_events import is_cut_off, may_have_halves
from labrys.checkers.formats.packed import open_lines
from labrys.checkers.formats.read import read_any
from labrys.checkers.formats.records.layout import USUAL, Layout
from labrys.checkers.formats.text_file import GZIP
from labrys.checkers.history import History, HistoryError
from labrys.checkers.long.register import Unfit
from labrys.checkers.op import Op, OpDecoder

_PIECE_BYTES: Final = 1 << 15
_LINE_BYTES_MAX: Final = 1 << 24
decode_lines: Final = msgspec.json.Decoder(Op).decode_lines


class EventFile:
    """A history file, which may be packed with gzip, and can be read again and again.

    Whatever does not read it `whole` gets its events from `batches`. Methods raise OSError, and
    HistoryError for a damaged file.
    """

    def __init__(
        self,
        path: Path | str,
        form: str = "jsonl",
        *,
        keyed: bool | None = None,
        more: Callable[[], bool] | None = None,
        recorded_bytes: int | None = None,
        layout: Layout = USUAL,
        joined: Sequence[str] = (),
        history: History | None = None,
    ) -> None:
        """See `read_any` for `form`, `keyed`, `layout` and `joined`.

        At the end of a file that grows, `more` says whether to look for further lines. Of the
        history of a run, only the `recorded_bytes` count that it had at the first look.
        `history` is the file's content, if the caller has read it already.
        """
        self.path = Path(path)
        self.name = str(path)
        """The path as it was given, for messages."""
        self.form = form
        self.keyed = keyed
        self.layout = layout
        self.joined = joined
        self.more = more
        self.recorded_bytes = recorded_bytes
        self.history = history
        self.readings: dict[str, Any] = {}
        """What was noticed when it was last read, such as a `torn` last line."""
        self.kept: History | None = None

    def whole(self, *, keep: bool = False) -> History:
        """Return all of it in memory; with `keep`, the next call need not read it again."""
        history = self.kept if self.history is None else self.history
        if history is None:
            history = read_any(
                self.name, self.form, keyed=self.keyed, layout=self.layout, joined=self.joined
            )
        self.kept = history if keep else None
        self.readings = {"torn": history.torn, **history.readings}
        return history

    def __iter__(self) -> Iterator[Op]:
        """Yield the events. Raises Unfit as `batches` does."""
        return chain.from_iterable(self.batches())

    def batches(self, decode: Callable[[bytes], list[Op]] | None = None) -> Iterator[list[Op]]:
        """Yield the events, many at a time. Raises Unfit if it can only be read `whole`."""
        self._assert_ours()
        decode = decode or OpDecoder().decode_lines
        for lines in self.pieces():
            yield decoded(lines, decode)

    def plain(self) -> Iterator[Op]:
        return chain.from_iterable(self.plain_batches())

    def plain_batches(self) -> Iterator[list[Op]]:
        """Yield the `batches` sooner, for whoever does not keep them."""
        return map(decoded, self.event_pieces())

    def event_pieces(self) -> Iterator[bytes]:
        """Yield the `pieces` as long as the decoder reads them as `whole` does. Raises Unfit."""
        self._assert_ours()
        for lines in self.pieces():
            if self.recorded_bytes is None and may_have_halves(lines):
                raise Unfit("the file's strings may contain unpaired Unicode surrogates")
            yield lines

    def _assert_ours(self) -> None:
        if self.keyed:
            raise Unfit("its keys are in its values")
        if self.layout or self.joined:
            raise Unfit("its records are read with --field, --op, --outcome or --join")
        if self.form != "jsonl":
            raise Unfit(f"its format is {self.form}, not jsonl")

    def growing(self, more: Callable[[], bool]) -> "EventFile":
        """Return the same file, with another `more`."""
        file = copy(self)
        file.more = more
        return file

    def pieces(self, _start: int = 0) -> Iterator[bytes]:
        """Yield whole lines, many at a time. Half a line at the end is left out."""
        is_given = self.recorded_bytes is None
        taken = _start
        size_bytes = None if self.recorded_bytes is None else self.recorded_bytes - _start
        with _opened(self.path) if is_given else open_lines(self.path) as file:
            if _start:
                file.seek(_start)
            for lines in _whole_lines(file, self.more, size_bytes):
                taken += len(lines)
                yield lines
            self.readings = {"torn": taken < file.tell()}


def _opened(path: Path) -> IO[bytes]:
    """Open a file that may be packed with gzip. Raises OSError."""
    with open_lines(path) as file:
        is_packed = file.read(len(GZIP)) == GZIP
    return cast(IO[bytes], gzip.open(path)) if is_packed else open_lines(path)


def _whole_lines(
    file: IO[bytes], more: Callable[[], bool] | None, size_bytes: int | None = None
) -> Iterator[bytes]:
    rest, left = bytearray(), sys.maxsize if size_bytes is None else size_bytes
    while (piece := _read(file, min(_PIECE_BYTES, left))) or (more is not None and more()):
        left -= len(piece)
        end = piece.rfind(b"\n") + 1
        if end:
            yield b"".join((rest, piece[:end]))
            rest.clear()
        rest += piece[end:]
        if size_bytes is None and len(rest) > _LINE_BYTES_MAX:
            raise Unfit(f"a line is longer than {_LINE_BYTES_MAX >> 20} MiB")
    if rest and not is_cut_off(bytes(rest)):
        yield bytes(rest)


def _read(file: IO[bytes], size_bytes: int) -> bytes:
    try:
        return file.read(size_bytes)
    except (EOFError, zlib.error, gzip.BadGzipFile) as error:
        why = f"the gzip file is damaged or cut off: {error}"
        raise HistoryError(f"{file.name}:1: {why}") from None


def decoded(lines: bytes, decode: Callable[[bytes], list[Op]] = decode_lines) -> list[Op]:
    """Return the events that stand on these lines. Raises Unfit if one is none."""
    try:
        return decode(lines)
    except (msgspec.DecodeError, UnicodeDecodeError, RecursionError) as error:
        raise Unfit(f"its lines are not all events: {error}") from None
