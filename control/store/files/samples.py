"""Files of measurements, as JSON lines. No verdict depends on them, so nothing in here raises."""

import os
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import Annotated, TypeVar

import msgspec

from labrys.control.base.stored_file import assert_file

T = TypeVar("T")
Amount = Annotated[int, msgspec.Meta(ge=0, le=2**62)]


def append_sample(path: Path, *samples: msgspec.Struct) -> None:
    """Add lines to a file, unless the disk is full."""
    with suppress(OSError), path.open("ab") as file:
        file.write(msgspec.json.Encoder().encode_lines(samples))


def read_samples(path: Path, kind: type[T], last_bytes: int | None = None) -> Iterator[T]:
    """Yield the readable lines of a file, or of its end."""
    decode = msgspec.json.Decoder(kind).decode
    with suppress(OSError):
        assert_file(path)
        with path.open("rb") as file:
            if last_bytes is not None:
                file.seek(max(0, file.seek(0, os.SEEK_END) - last_bytes))
            for line in file:
                with suppress(msgspec.DecodeError, UnicodeDecodeError, RecursionError):
                    yield decode(line)
