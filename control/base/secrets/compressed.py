"""Unpacks compressed files, in which neither a credential nor a crash could be found otherwise.

Its text is also run on nodes, so it uses only the standard library.
"""

import importlib
import re
from collections.abc import Iterator
from typing import IO

HEAD_BYTES = 16
"""How much of a file `format_of` needs."""
_PIECE_BYTES = 1 << 16
_MAGIC = {
    "gzip": rb"\x1f\x8b\x08",
    "bzip2": rb"BZh[1-9](1AY&SY|\x17rE8P)",
    "xz": rb"\xfd7zXZ\0",
    "lzma": rb"\]\0\0",
    "zip": rb"PK\x03\x04",
    "zstd": rb"\x28\xb5\x2f\xfd",
    "lz4": rb"\x04\x22\x4d\x18|\x02\x21\x4c\x18",
    "compress": rb"\x1f\x9d",
    "7z": rb"7z\xbc\xaf\x27\x1c",
    "lzip": rb"LZIP\x01",
    "lzo": rb"\x89LZO",
    "snappy": rb"\xff\x06\0\0sNaPpY|\x82SNAPPY",
    "rar": rb"Rar!\x1a\x07",
}
_WITHOUT_MAGIC = {".br": "brotli", ".zz": "zlib", ".zlib": "zlib", ".deflate": "deflate"}
_MODULES = {
    "gzip": "gzip",
    "bzip2": "bz2",
    "xz": "lzma",
    "lzma": "lzma",
    "zstd": "compression.zstd",  # since Python 3.14
}
_SUFFIX = re.compile(r"(?<=.)\.(gz|bz2|xz|lzma|zip|zstd?|lz[4o]?|Z|7z|sz|rar|br|zz|zlib|deflate)$")


class UnreadableError(Exception):
    """A compressed file cannot be unpacked. The message completes "the file ..."."""


def format_of(name: str, head: bytes) -> str | None:
    """Return how a file with this name and these first bytes is compressed, if it is."""
    by_content = (format_ for format_, magic in _MAGIC.items() if re.match(magic, head))
    by_name = (format_ for suffix, format_ in _WITHOUT_MAGIC.items() if name.endswith(suffix))
    return next(by_content, None) or next(by_name, None)


def plain_name(name: str) -> str:
    """Return the name for the unpacked contents of a file."""
    return _SUFFIX.sub("", name)


def unpacked(file: IO[bytes], format_: str) -> Iterator[bytes]:
    """Yield the contents of a compressed file in pieces.

    Raises EOFError after the last piece of a file that is cut off, and UnreadableError.
    """
    try:
        for member in _members(file, format_):
            with member:
                while piece := member.read1(_PIECE_BYTES):  # type: ignore[attr-defined]
                    yield piece
    except ImportError:
        raise UnreadableError(f"is compressed with {format_}, which labrys cannot unpack") from None
    except EOFError:
        raise
    except Exception as error:  # Each library has its own errors for damaged data.
        raise UnreadableError(f"is a damaged {format_} file") from error


def _members(file: IO[bytes], format_: str) -> Iterator[IO[bytes]]:
    if format_ == "zip":
        with importlib.import_module("zipfile").ZipFile(file) as archive:
            yield from map(archive.open, archive.infolist())
    elif format_ in _MODULES:
        yield importlib.import_module(_MODULES[format_]).open(file)
    else:
        raise ImportError(format_)
