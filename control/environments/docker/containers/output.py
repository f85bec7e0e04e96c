"""Copies the output of a container to a file while it is written, with the marks of its lives.

The engine is asked again and again for its newest lines. Each response has to repeat the last line
that was copied. Otherwise the engine's log rotation has dropped that line, and perhaps later ones.
"""

import struct
import threading
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import AbstractContextManager, suppress
from itertools import chain, takewhile
from pathlib import Path
from typing import IO, Any, Final

import urllib3
from docker.models.containers import Container

from labrys.checkers.logs.marks import GAP, STARTED
from labrys.control.environments.docker.containers.lives import EndOfLife, Lives, time_ns
from labrys.control.errors import ClusterError

_EVERY_S: Final = 0.25
_TAIL_LINES: Final = 100
_TAIL_LINES_MAX: Final = 20_000
_TIMEOUT_S: Final = 60.0
_CHUNK_BYTES: Final = 1 << 16
_HEADER: Final = struct.Struct(">B3xI")
"""The engine sends each line, or each part of a long one, after its stream and its length."""
_ENGINE_ERROR: Final = 3
"""The stream of the engine's own errors, for example about a line that it has only half written."""
_ROTATED: Final = "Docker's log rotation dropped them before labrys could read them"


class MarkedLog:
    """Writes lines that begin with the engine's times, without them and with the marks."""

    def __init__(self) -> None:
        self._starts = self._ends = 0
        self._is_in_line = False

    def write(
        self, file: IO[bytes], stamped: Iterable[bytes], endings: Sequence[EndOfLife]
    ) -> None:
        """Write lines. `endings` are all ends of the container so far."""
        for line in stamped:
            stamp, _, text = line.partition(b" ")
            while self._ends < len(endings) and _time_ns(stamp) > endings[self._ends].at_ns:
                self._end(file, endings[self._ends])
            if self._starts <= self._ends:
                self._start(file)
            file.write(text)
            self._is_in_line = not text.endswith(b"\n")

    def catch_up(self, file: IO[bytes], endings: Sequence[EndOfLife], *, is_dead: bool) -> None:
        """Write the marks of ends whose lines have all been written, and of the next start."""
        for ending in endings[self._ends :]:
            self._end(file, ending)
        if not is_dead or not self._starts:
            self._start(file)

    def mark(self, file: IO[bytes], line: str) -> None:
        """Write a line of labrys."""
        file.write(b"\n" * self._is_in_line + f"{line}\n".encode())
        self._is_in_line = False

    def _start(self, file: IO[bytes]) -> None:
        if self._starts <= self._ends:
            self._starts += 1
            self.mark(file, STARTED)

    def _end(self, file: IO[bytes], ending: EndOfLife) -> None:
        self._start(file)
        self._ends += 1
        if ending.end is not None:
            self.mark(file, ending.end.line())


class Output:
    """The output of one container, and the file that it is copied to."""

    def __init__(
        self,
        container: Container,
        lives: Lives,
        since_s: float,
        file: Path,
        asked: Callable[[str], AbstractContextManager[None]],
    ) -> None:
        """Lines from before the Unix time `since_s` are left out. `asked` raises ClusterError."""
        self.file = file
        self._container = container
        self._lives = lives
        self._since_ns = round(since_s * 1e9)
        self._asked = asked
        self._log = MarkedLog()
        self._last: bytes | None = None
        """The last line that was copied or left out, with its time."""
        self._repeats = 1
        """How often it came in a row. The parts of a long line share a time, and may be equal."""
        self._tail = _TAIL_LINES
        self._lock = threading.Lock()
        self._ended = threading.Event()
        self._thread = threading.Thread(target=self._run, name="container-output", daemon=True)
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_bytes(b"")

    def follow(self) -> None:
        """Copy new lines in the background, until `end`."""
        self._thread.start()

    def end(self) -> None:
        """Stop copying."""
        self._ended.set()
        if self._thread.is_alive():
            self._thread.join(_TIMEOUT_S)

    def catch_up(self) -> None:
        """Copy all lines so far. Raises ClusterError and OSError."""
        with self._lock, self.file.open("ab") as file, self._asked("reading the log of"):
            number, age_ms = self._lives.current()
            endings = (self._lives.endings(0) or ())[: number - (age_ms is not None)]
            if self._last is None:
                self._copy_first(file)
            elif not self._copy_after_last(file, tail=self._tail):
                last_ns = _time_ns(self._last.partition(b" ")[0])
                if not self._copy_after_last(file, since=last_ns // 10**9 - 1):
                    self._log.mark(file, f"{GAP}{_ROTATED}")
                    self._copy(file, self._lines(), after_ns=last_ns)
            self._log.catch_up(file, endings, is_dead=age_ms is None)

    def mark(self, line: str) -> None:
        """Add a line of labrys. Raises OSError."""
        with self._lock, self.file.open("ab") as file:
            self._log.mark(file, line)

    def _run(self) -> None:
        while not self._ended.is_set():
            with suppress(ClusterError, OSError):  # The last `catch_up` reports what persists.
                self.catch_up()
            self._ended.wait(_EVERY_S)

    def _copy_first(self, file: IO[bytes]) -> None:
        older = [line for batch in self._lines(tail=1) for line in batch]
        self._copy(file, self._lines(since=self._since_ns // 10**9), after_ns=self._since_ns)
        if self._last is None and older:
            self._last = older[-1]

    def _copy_after_last(self, file: IO[bytes], **which: int) -> bool:
        """Copy the lines after the last one, and return False if that is not among them."""
        batches = self._lines(**which)
        for batch in batches:
            if self._last in batch:
                from_last = chain([batch[batch.index(self._last) :]], batches)
                count = self._copy(file, _without_leading(from_last, self._last, self._repeats))
                self._tail = min(_TAIL_LINES + 2 * count, _TAIL_LINES_MAX)
                return True
        return False

    def _copy(self, file: IO[bytes], batches: Iterable[list[bytes]], after_ns: int = 0) -> int:
        count = 0
        for batch in filter(None, batches):
            new = batch
            if after_ns:
                new = [one for one in batch if _time_ns(one.partition(b" ")[0]) > after_ns]
                after_ns = 0 if new else after_ns
            self._log.write(file, new, self._lives.endings(0) or ())
            repeats = len([*takewhile(batch[-1].__eq__, reversed(batch))])
            is_continued = repeats == len(batch) and batch[-1] == self._last
            self._repeats = repeats + self._repeats * is_continued
            self._last, count = batch[-1], count + len(new)
        return count

    def _lines(self, **which: int) -> Iterator[list[bytes]]:
        """Yield the lines that the engine has, in batches. The SDK would read them one by one."""
        api: Any = self._container.client.api  # type: ignore[union-attr]  # made by a client
        url = api._url("/containers/{0}/logs", self._container.id)
        wish = {"stdout": 1, "stderr": 1, "timestamps": 1, **which}
        split = _split_lines if self._container.attrs["Config"].get("Tty") else _split_frames
        with api._get(url, params=wish, stream=True, timeout=_TIMEOUT_S) as response:
            response.raise_for_status()
            rest = b""
            try:
                while chunk := response.raw.read(_CHUNK_BYTES):
                    lines, rest = split(rest + chunk)
                    yield lines
            except (urllib3.exceptions.HTTPError, EOFError) as error:
                raise ClusterError(f"{self._container.name}: its log broke off: {error}") from error
            yield [rest] if rest and split is _split_lines else []


def _without_leading(
    batches: Iterable[list[bytes]], line: bytes, count: int
) -> Iterator[list[bytes]]:
    """Yield the batches without up to `count` copies of a line at their beginning."""
    for batch in batches:
        skipped = len([*takewhile(line.__eq__, batch[:count])])
        count = count - skipped if skipped == len(batch) else 0
        yield batch[skipped:]


def _split_frames(data: bytes) -> tuple[list[bytes], bytes]:
    lines, at = [], 0
    while (begin := at + _HEADER.size) <= len(data):
        stream, size = _HEADER.unpack_from(data, at)
        if (end := begin + size) > len(data):
            break
        if stream == _ENGINE_ERROR:
            raise EOFError(data[begin:end].decode(errors="replace").strip())
        lines.append(data[begin:end])
        at = end
    return lines, data[at:]


def _split_lines(data: bytes) -> tuple[list[bytes], bytes]:
    *lines, rest = data.split(b"\n")
    return [line + b"\n" for line in lines], rest


def _time_ns(stamp: bytes) -> int:
    return time_ns(stamp.decode(errors="replace")) or 0
