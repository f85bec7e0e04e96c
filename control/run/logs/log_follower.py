"""Copies what a program adds to its log files, however it rotates, truncates or compresses them.

Its text is run on a node, so it uses only the standard library and what `node_logs` provides.

A file that does not continue its `Stream` has been replaced. The rest of the stream is then looked
for in the file that is still open, and in the files that `Rotations` finds. What a new file has in
common with a known stream is not copied again.

The copy says which process wrote its lines. Changes between two processes are the work of a fault,
such as a power failure, so they are not taken for new lines.
"""

import os
import tempfile
from collections.abc import Callable, Iterable, Iterator
from contextlib import ExitStack, suppress
from typing import IO, NamedTuple

from labrys.control.base.secrets import compressed
from labrys.control.run.logs.log_names import matching
from labrys.control.run.logs.log_rotations import Rotations
from labrys.control.run.logs.log_streams import (
    HEAD_BYTES,
    PIECE_BYTES,
    Stream,
    is_part_of,
    is_same_file,
    may_be_copy,
    open_regular,
    read_at,
    signature_of,
    stamp_of,
)

_RETIRED_MAX = 200
_REST_LOOKS = 20
"""How long a compressed file must stay the same before it is unpacked."""
_UNLINKED_LOOKS = 500
"""How long a removed file stays open after its last change."""


class Marks(NamedTuple):
    """How the lines that labrys adds to a copy begin; see `labrys.checkers.logs.marks`."""

    started: str
    gap: str
    left_out: str


class Follower:
    """Appends the new lines of the files that match some patterns to copies in a folder."""

    def __init__(
        self,
        patterns: Callable[[], Iterable[str]],
        folder: str,
        life: Callable[[], tuple[int, bool]],
        marks: Marks,
        *,
        keeps_open: bool = True,
        busy_looks: int = 3,
        line_start: Callable[[], str] = str,
    ) -> None:
        """`life` returns the number of the node's last process, and whether that has ended.

        Only the name in a pattern has wildcards. If a file vanishes after it has grown in each of
        the last `busy_looks` looks, its end counts as missing. `line_start` returns the text to put
        before each line that is copied now.
        """
        self._patterns = patterns
        self._folder = folder
        self._life = life
        self._marks = marks
        self._keeps_open = keeps_open
        self._busy_looks = busy_looks
        self._line_start = line_start
        self._streams: list[Stream] = []
        self._retired: list[Stream] = []
        self._rotations = Rotations(folder)
        self._named: set[str] = set()
        """The files that matched a pattern in the last look."""
        self._stamps: dict[str, tuple[int, int, int]] = {}
        self._archives: set[tuple[int, bytes, bytes]] = set()
        self._unrelated: set[tuple[int, bytes, bytes]] = set()
        """The compressed files that were unpacked only to see whether they continue a stream."""
        self._resting: dict[str, int] = {}
        """By compressed file that may still grow: for how many looks it has stayed the same."""
        self._copies: dict[str, str] = {}
        self._lives: dict[str, int] = {}
        """By copy: the process that wrote its last lines."""
        self._problems: set[str] = set()
        self._settled: int | None = None
        """The process that had ended before the last thorough look."""
        self.matched: set[str] = set()
        """The names of the files that have matched a pattern."""

    def skip(self, patterns: Iterable[str]) -> None:
        """Regard the present contents of these files as older than the run."""
        patterns = [*patterns]
        self._rotations.skip({*patterns, *matching(patterns)})
        for path in matching(patterns):
            with suppress(OSError), open(path, "rb", buffering=0) as file:  # `look` reports it.
                status = os.fstat(file.fileno())
                if compressed.format_of(path, read_at(file, 0, compressed.HEAD_BYTES)):
                    self._archives.add(signature_of(file))
                else:
                    self._streams.append(stream := Stream(path))
                    stream.move_to(file, status.st_size)
                    stream.modified_ns = status.st_mtime_ns
                    self._stamps[path] = stamp_of(status)

    def look(self, *, is_thorough: bool = False, is_last: bool = False) -> None:
        """Copy what is new. Raises OSError if a copy cannot be written."""
        number, is_dead = self._life()
        is_ending = is_last or (is_dead and number != self._settled)
        is_thorough = is_thorough or is_ending
        paths = self._named = matching(self._patterns())
        self.matched.update(map(os.path.basename, paths))
        missed = [one for one in self._streams if one.path is None and one.file is None]
        replaced = [one for one in [*self._streams] if not self._follow(one, is_ending=is_ending)]
        for stream in replaced:
            self._stamps.pop(stream.path or "", None)
            stream.path = None
            self._drain(stream)
            # Programs often begin their log anew when they start.
            if self._lives.get(self._copies.get(stream.origin, "")) != self._life()[0]:
                stream.busy_looks = 0
        followed = {stream.path for stream in self._streams}
        lost = (*replaced, *missed)
        rotated = {path for stream in lost for path in self._rotations.candidates(stream)}
        parts = self._rotations.parts() - paths
        for path in sorted({*paths, *rotated} - followed - parts, reverse=True):  # Oldest first.
            self._examine(path, is_named=path in paths, is_thorough=is_thorough or path in rotated)
        if is_ending:
            self._rotations.look_in_subfolders(paths)
        for path in sorted(self._rotations.parts() - paths - {one.path for one in self._streams}):
            self._examine(path, is_named=True, is_thorough=is_thorough or bool(lost))
        for stream in [one for one in self._streams if one.path is None]:
            # A listing that was made during a rotation can lack a file, so it gets a second look.
            is_gone = stream.file is None and (stream.is_continued or stream in missed)
            if is_gone or is_ending or stream.quiet_looks > _UNLINKED_LOOKS:
                self._retire(stream)
        if is_ending:
            for stream in self._streams:
                self._finish_line(stream)
                stream.busy_looks = 0
            self._settled = number if is_dead else None

    def close(self) -> None:
        """Close all files."""
        for stream in self._streams:
            stream.close()

    def _add_gap(self, path: str, why: str) -> None:
        """Note once in the copy of a file that some of its lines could not be read."""
        self._note(path, f"{self._marks.gap}{why}")

    def _is_between_lives(self) -> bool:
        return self._life() == (self._settled, True)

    def _follow(self, stream: Stream, *, is_ending: bool) -> bool:
        """Copy the new lines of a stream, and return False if its path now has other contents."""
        if stream.path is None:
            self._drain(stream)
            return True
        with ExitStack() as opened:
            try:
                status = os.lstat(stream.path)
                is_same = self._stamps.get(stream.path) == stamp_of(status)
                is_as_long = bool(stream.modified_ns) and status.st_size == stream.offset
                if (is_same or is_as_long) and not is_ending:
                    stream.busy_looks = 0
                    return True
                # `touch` sets both times, but a program that writes the same lines again does not.
                if is_as_long and status.st_mtime_ns not in (
                    stream.modified_ns,
                    status.st_atime_ns,
                ):
                    stream.close()
                    return False
                file = opened.enter_context(open_regular(stream.path))
                is_other = stream.file is not None and not is_same_file(stream.file, file)
                if is_other or not stream.is_start_of(file):
                    return False
            except OSError:
                return False
            self._stamps[stream.path] = stamp_of(status)
            if stream.is_old and not stream.modified_ns:  # It may be a copy that is still growing.
                stream.move_to(file, max(stream.offset, self._known(stream.path, file)[0]))
            self._copy(stream, file)
            if self._keeps_open and stream.file is None:
                stream.file = file
                opened.pop_all()
        return True

    def _drain(self, stream: Stream) -> None:
        """Copy what a file has gained since it was renamed or removed."""
        if stream.file is None:
            return
        try:
            is_intact = stream.is_start_of(stream.file)
        except OSError:
            is_intact = False
        if is_intact:
            stream.is_continued = True
            self._copy(stream, stream.file)
        else:
            stream.close()

    def _examine(self, path: str, *, is_named: bool, is_thorough: bool) -> None:
        """Begin to follow a file. If no pattern names it, it has to continue a stream."""
        with ExitStack() as opened:
            try:
                stamp = stamp_of(os.lstat(path))
                is_same = self._stamps.get(path) == stamp
                if is_same and path not in self._resting and is_named:
                    return
                file = opened.enter_context(open_regular(path))
                format_ = compressed.format_of(path, read_at(file, 0, compressed.HEAD_BYTES))
            except FileNotFoundError:
                return
            except OSError as error:
                if is_named and not self._is_between_lives():
                    self._add_gap(path, f"{os.path.basename(path)}: {error.strerror}")
                return
            if is_named:
                self._stamps[path] = stamp
                if self._is_old_part(path, file):
                    return
            if format_ is not None:
                self._resting[path] = self._resting.get(path, 0) + 1 if is_same else 0
                if is_thorough or self._resting[path] > _REST_LOOKS:
                    del self._resting[path]
                    self._unpack(path, file, format_, is_named=is_named)
            elif (stream := self._begin(path, file, is_named=is_named)) and self._keeps_open:
                stream.file = file
                opened.pop_all()

    def _is_old_part(self, path: str, file: IO[bytes]) -> bool:
        return path not in self._named and self._rotations.is_older(file)

    def _unpack(self, path: str, file: IO[bytes], format_: str, *, is_named: bool) -> None:
        signature = signature_of(file)
        if signature in self._archives or (signature in self._unrelated and not is_named):
            return
        (self._archives if is_named else self._unrelated).add(signature)
        with tempfile.TemporaryFile(buffering=0) as plain:
            try:
                plain.writelines(compressed.unpacked(file, format_))
            except EOFError:
                pass  # The program is still compressing it, or was killed meanwhile.
            except compressed.UnreadableError as error:
                # After a rotation, it most likely has lines that were read under another name.
                is_repeated = any(one.is_continued for one in (*self._streams, *self._retired))
                is_harmless = is_repeated or self._is_between_lives()
                mark = self._marks.left_out if is_harmless else self._marks.gap
                if is_named:
                    self._note(path, f"{mark}{os.path.basename(path)} {error}")
            if is_named and self._is_old_part(path, plain):
                return
            if stream := self._begin(path, plain, is_named=is_named):
                self._archives.add(signature)
                stream.path, stream.busy_looks = None, 0

    def _begin(self, path: str, file: IO[bytes], *, is_named: bool) -> Stream | None:
        """Copy the unknown part of a file, and return its new stream."""
        offset, earlier = self._known(path, file)
        if not is_named and (earlier is None or earlier.path is not None or not offset):
            return None
        stream = Stream(path)
        if earlier is not None and earlier.path is None:
            stream.origin, stream.unfinished_line = earlier.origin, earlier.unfinished_line
            earlier.unfinished_line, earlier.is_continued = b"", True
            earlier.close()
            if not is_named:
                self._rotations.learn(path, earlier.origin)
        if self._is_between_lives() and self._is_damaged(path, file):
            offset = os.fstat(file.fileno()).st_size
        stream.move_to(file, offset)
        self._streams.append(stream)
        self._copy(stream, file)
        return stream

    def _known(self, path: str, file: IO[bytes]) -> tuple[int, Stream | None]:
        """Return how much of a file was read under another name, and from which stream."""
        inode, size, _ = stamp_of(os.fstat(file.fileno()))
        found: tuple[int, Stream | None] = 0, None
        for stream in (*self._retired, *self._streams):
            is_moved = stream.file is not None and is_same_file(stream.file, file)
            # Inodes are reused, for example by a new log that begins with the same lines.
            may_be_moved = is_moved or (inode == stream.inode and path not in self._named)
            if stream.path == path or not (may_be_moved or may_be_copy(path, stream)):
                continue
            if (
                stream.offset >= found[0]
                and (stream.offset or is_moved)
                and stream.is_start_of(file)
            ):
                found = stream.offset, stream
            elif found[0] < size < stream.offset and is_part_of(file, size, stream):
                found = size, None
        return found

    def _is_damaged(self, path: str, file: IO[bytes]) -> bool:
        """Whether a file has the name or the beginning of one that was read to its end."""
        head = read_at(file, 0, HEAD_BYTES)
        return any(
            one.origin == path or (one.head and one.head.startswith(head[: len(one.head)]))
            for one in (*self._streams, *self._retired)
        )

    def _copy(self, stream: Stream, file: IO[bytes]) -> None:
        """Copy the complete lines that a file has beyond the offset of its stream."""
        before = stream.offset
        for piece in self._pieces(stream, file):
            text = stream.unfinished_line + piece
            cut = len(text) if len(text) > 4 * PIECE_BYTES else text.rfind(b"\n") + 1
            self._write(stream.origin, text[:cut])
            stream.unfinished_line = text[cut:]
        has_grown = stream.offset > before
        stream.busy_looks = stream.busy_looks + 1 if has_grown else 0
        stream.quiet_looks = 0 if has_grown else stream.quiet_looks + 1
        if has_grown:
            stream.is_old, stream.modified_ns = False, 0

    def _pieces(self, stream: Stream, file: IO[bytes]) -> Iterator[bytes]:
        try:
            yield from stream.new_text(file)
        except OSError as error:
            if not self._is_between_lives():
                self._add_gap(stream.origin, f"{os.path.basename(stream.origin)}: {error.strerror}")

    def _retire(self, stream: Stream) -> None:
        self._finish_line(stream)
        is_copied = stream.is_continued or any(
            one.origin != stream.origin and one.head and stream.head.startswith(one.head)
            for one in self._streams
        )
        if stream.busy_looks >= self._busy_looks and not is_copied:
            why = "the file was truncated or removed while it was being written"
            self._add_gap(stream.origin, why)
        stream.close()
        self._streams.remove(stream)
        self._retired = [*self._retired[-_RETIRED_MAX:], stream]

    def _finish_line(self, stream: Stream) -> None:
        if stream.unfinished_line:
            self._write(stream.origin, stream.unfinished_line + b"\n")
            stream.unfinished_line = b""

    def _note(self, path: str, line: str) -> None:
        if line not in self._problems:
            self._problems.add(line)
            self._write(path, os.fsencode(f"{line}\n"))

    def _write(self, path: str, text: bytes) -> None:
        if not text:
            return
        name, number = self._copy_of(path), max(1, self._life()[0])
        if self._lives.get(name) != number:
            self._lives[name] = number
            text = f"{self._marks.started}: life={number}\n".encode() + text
        if start := self._line_start().encode():
            text = b"".join(start + line for line in text.splitlines(keepends=True))
        os.makedirs(self._folder, exist_ok=True)
        with open(os.path.join(self._folder, name), "ab") as copy:
            copy.write(text)

    def _copy_of(self, path: str) -> str:
        """Return the name for the copy of a file, with its folders if that is needed."""
        if path not in self._copies:
            parts = compressed.plain_name(path).strip("/").split("/")
            names = ("-".join(parts[-count:]) for count in range(1, len(parts) + 1))
            taken = {*self._copies.values()}
            self._copies[path] = next((one for one in names if one not in taken), parts[-1])
        return self._copies[path]
