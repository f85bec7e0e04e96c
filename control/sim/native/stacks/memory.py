"""The memory of a real process that stands still, read from outside."""

import os
import struct
from bisect import bisect_right
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Final, NamedTuple

_ELF: Final = b"\x7fELF"
_PROGRAM_HEADER: Final = struct.Struct("<IIQQQQQQ")
_LOAD: Final = 1
_EH_FRAME_HEADER: Final = 0x6474E550
_PAGE_BYTES: Final = 4096
_READ_BYTES_MAX: Final = 1 << 28


class Unreadable(Exception):
    """Memory is not there, or does not hold what was expected."""


class Mapping(NamedTuple):
    """A line of /proc/PID/maps."""

    start: int
    end: int
    permissions: str
    offset: int
    path: str


class Module(NamedTuple):
    """A program or library."""

    path: str
    """As the process names it."""
    bias: int
    """What was added to the addresses of the file."""
    unwind_table: int
    """The address of its `.eh_frame_hdr`; 0 if it has none."""


class Memory:
    """All methods raise Unreadable."""

    def __init__(self, pid: int) -> None:
        """Raises OSError if this machine forbids it."""
        self.pid = pid
        self.mappings = [*_mappings(Path(f"/proc/{pid}/maps").read_text(errors="replace"))]
        self._file = os.open(f"/proc/{pid}/mem", os.O_RDONLY | os.O_CLOEXEC)

    def close(self) -> None:
        """Let go of the process."""
        os.close(self._file)

    def read(self, at: int, size: int) -> bytes:
        """Return so many bytes, or fewer where the memory ends."""
        try:
            return os.pread(self._file, min(size, _READ_BYTES_MAX), at)
        except (OSError, OverflowError) as error:
            raise Unreadable from error

    def unpack(self, form: str, at: int) -> tuple[int, ...]:
        """Return numbers, by a format of `struct`."""
        size = struct.calcsize(f"<{form}")
        if len(data := self.read(at, size)) < size:
            raise Unreadable
        return struct.unpack(f"<{form}", data)

    def word(self, at: int) -> int:
        """Return the 64 bits at an address."""
        return self.unpack("Q", at)[0]

    def words(self, start: int, end: int) -> Sequence[int]:
        """Return all words of a range."""
        data = self.read(start, end - start)
        return memoryview(data)[: len(data) // 8 * 8].cast("Q")

    def text(self, at: int) -> str:
        """Return a string that ends with a zero."""
        return self.read(at, 512).partition(b"\0")[0].decode(errors="replace")

    def module_at(self, at: int) -> Module | None:
        """Return the file whose code is at an address."""
        before = self.mappings[: bisect_right(self.mappings, at, key=lambda each: each.start)]
        if not before or at >= before[-1].end or "x" not in before[-1].permissions:
            return None
        path = before[-1].path
        head = next((m for m in reversed(before) if m.path == path and not m.offset), None)
        if not path.startswith("/") or head is None or self.read(head.start, 4) != _ELF:
            return None
        offset, count = self.word(head.start + 32), self.unpack("H", head.start + 56)[0]
        table = self.read(head.start + offset, count * _PROGRAM_HEADER.size)
        addresses: dict[int, int] = {}
        for kind, _, _, address, *_ in _PROGRAM_HEADER.iter_unpack(table):
            addresses.setdefault(kind, address)
        bias = head.start - addresses.get(_LOAD, 0) // _PAGE_BYTES * _PAGE_BYTES
        has_table = _EH_FRAME_HEADER in addresses
        return Module(path, bias, bias + addresses[_EH_FRAME_HEADER] if has_table else 0)

    def modules(self) -> list[Module]:
        """Return the program and its libraries."""
        found = (self.module_at(each.start) for each in self.mappings)
        return [*dict.fromkeys(filter(None, found))]

    def outside(self, module: Module) -> str:
        """Return the path at which other processes find a file."""
        return f"/proc/{self.pid}/root{module.path}"


class Reader:
    """Reads the numbers of a table one after the other."""

    def __init__(self, data: bytes) -> None:
        self._data = data
        self.at = 0

    def __bool__(self) -> bool:
        return self.at < len(self._data)

    def take(self, size: int) -> bytes:
        """Return the next bytes."""
        if self.at + size > len(self._data):
            raise Unreadable
        self.at += size
        return self._data[self.at - size : self.at]

    def number(self, size: int, *, is_signed: bool = False) -> int:
        """Return a number of so many bytes."""
        return int.from_bytes(self.take(size), "little", signed=is_signed)

    def varint(self, *, is_signed: bool = False) -> int:
        """Return a number in LEB128."""
        value = shift = 0
        while True:
            byte = self.number(1)
            value |= (byte & 0x7F) << shift
            shift += 7
            if byte < 0x80:
                return value - (1 << shift) if is_signed and byte & 0x40 else value


def _mappings(text: str) -> Iterator[Mapping]:
    for line in text.splitlines():
        span, permissions, offset, _, _, *path = line.split(maxsplit=5)
        start, end = (int(each, 16) for each in span.split("-"))
        yield Mapping(start, end, permissions, int(offset, 16), "".join(path))
