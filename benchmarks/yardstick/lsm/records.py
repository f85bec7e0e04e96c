"""Files of records. A record is one line: a checksum, and a value in JSON."""

import json
import os
import zlib
from collections.abc import Iterator
from pathlib import Path
from typing import Any

BUFFER_BYTES = 4096


class Writer:
    """A new file."""

    def __init__(self, path: Path, flaw: str | None = None) -> None:
        self._file = path.open("wb")
        self._flaw = flaw
        self.size = 0

    def add(self, value: Any) -> None:
        body = json.dumps(value).encode()
        checksum = zlib.crc32(body)
        if self._flaw == "large-record" and len(body) > BUFFER_BYTES:
            body = bytes(BUFFER_BYTES) + body[BUFFER_BYTES:]
        self.size += self._file.write(b"%08x %s\n" % (checksum, body))
        self._file.flush()

    def sync(self) -> None:
        os.fsync(self._file.fileno())

    def close(self) -> None:
        self._file.close()


def scan(path: Path, *, may_be_torn: bool) -> Iterator[tuple[int, Any]]:
    """Yield the offset and the value of each record. A crash may have torn the last one."""
    offset = 0
    with path.open("rb") as file:
        for line in file:
            if not is_sound(line):
                if may_be_torn and not file.read(1):
                    return
                raise ValueError(f"{path.name} is damaged at byte {offset}")
            yield offset, json.loads(line[9:])
            offset += len(line)


def read(path: Path, offset: int) -> Any:
    with path.open("rb") as file:
        file.seek(offset)
        line = file.readline()
    if not is_sound(line):
        raise ValueError(f"{path.name} is damaged at byte {offset}")
    return json.loads(line[9:])


def is_sound(line: bytes) -> bool:
    return line.endswith(b"\n") and line[:9] == b"%08x " % zlib.crc32(line[9:-1])


def sync_folder(folder: Path) -> None:
    descriptor = os.open(folder, os.O_RDONLY)
    os.fsync(descriptor)
    os.close(descriptor)
