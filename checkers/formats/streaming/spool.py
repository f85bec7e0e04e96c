"""Temporary files for the events of a history that does not fit into memory."""

import heapq
import os
import zlib
from collections.abc import Iterable, Iterator
from contextlib import contextmanager, suppress
from itertools import chain, islice
from operator import itemgetter
from pathlib import Path
from typing import IO, Any, Final, Generic, TypeAlias, TypeVar

import msgspec

from labrys.checkers.formats.streaming.store import Entry, Ranked
from labrys.checkers.long.register import Unfit

T = TypeVar("T")
Place: TypeAlias = tuple[int, int]
"""Where something begins in a file, and how long it is."""

_OWN_FILES: Final = Path("/proc/self/fd")
_BATCH: Final = 256
_SORTED_AT_ONCE: Final = 20_000


@contextmanager
def scratch_file(folder: Path | None = None) -> Iterator[IO[bytes]]:
    """Open a temporary file, in `folder` if that can be written to. Raises Unfit.

    It has no name, so that nothing is left after a kill, unless `path_of` would need one.
    """
    import tempfile  # Imported here, because it would slow the check of a small file.

    make: Any = tempfile.TemporaryFile if _OWN_FILES.is_dir() else tempfile.NamedTemporaryFile
    file = None
    for place in dict.fromkeys((folder, None)):
        with suppress(OSError):
            file = file or make(dir=place, buffering=0)
    if file is None:
        raise Unfit("cannot create a temporary file: set TMPDIR to a writable directory")
    with file:
        yield file


def path_of(file: IO[bytes]) -> str:
    """Return a path by which a scratch file can be opened again."""
    return file.name if isinstance(file.name, str) else str(_OWN_FILES / str(file.fileno()))


def append(file: IO[bytes], data: bytes) -> Place:
    """Write to the end of a scratch file. Raises Unfit if there is no room."""
    start = file.tell()
    rest = memoryview(data)
    try:
        while rest:
            rest = rest[os.write(file.fileno(), rest) :]
    except OSError as error:
        raise Unfit(
            f"a temporary file cannot be written ({error.strerror}): set TMPDIR to another "
            "directory"
        ) from None
    return start, len(data)


class Spool(Generic[T]):
    """Lists of values in a scratch file."""

    def __init__(self, file: IO[bytes], kind: Any, *, compresses: bool = False) -> None:
        """`kind` is the type of such a list."""
        self._file = file
        self._compresses = compresses
        self._decode = msgspec.json.Decoder(kind).decode

    def put(self, values: list[T]) -> Place:
        """Write a list. Raises Unfit if there is no room."""
        data = msgspec.json.encode(values)
        return append(self._file, zlib.compress(data, 1) if self._compresses else data)

    def get(self, place: Place) -> list[T]:
        """Read a list again."""
        start, size = place
        data = os.pread(self._file.fileno(), size, start)
        values: list[T] = self._decode(zlib.decompress(data) if self._compresses else data)
        return values

    def keep(self, values: Iterable[T]) -> "Kept[T]":
        """Write any number of values. Raises Unfit if there is no room."""
        return Kept(self, [self.put(batch) for batch in in_batches(values, _BATCH)])


class Kept(Generic[T]):
    """Values in a spool, which can be gone through again and again."""

    def __init__(self, spool: Spool[T], places: list[Place]) -> None:
        self._spool = spool
        self._places = places

    def __iter__(self) -> Iterator[T]:
        return chain.from_iterable(map(self._spool.get, self._places))


class OnDisk:
    """A `Store` in a scratch file. It sorts by merging runs that fit into memory."""

    def __init__(self, file: IO[bytes]) -> None:
        self._entries: Spool[Entry] = Spool(file, list[Entry])
        self._ranked: Spool[Ranked] = Spool(file, list[Ranked])

    def keep(self, entries: Iterable[Entry]) -> Iterable[Entry]:
        """Return the entries in their order."""
        return self._entries.keep(entries)

    def sort(self, ranked: Iterable[Ranked]) -> Iterable[Entry]:
        """Return the entries by their ranks; those of one rank stay in their order."""
        rank = itemgetter(0)
        runs = [
            self._ranked.keep(sorted(run, key=rank)) for run in in_batches(ranked, _SORTED_AT_ONCE)
        ]
        return self.keep(map(itemgetter(1), heapq.merge(*runs, key=rank)))


def in_batches(values: Iterable[T], count: int) -> Iterator[list[T]]:
    """Yield values, `count` at a time."""
    rest = iter(values)
    while batch := list(islice(rest, count)):
        yield batch
