"""The protocol between the kernel and a file system over /dev/fuse: the used part of linux/fuse.h.

This file runs on the nodes, so it uses only the standard library and the volume.
"""

import os
import struct
from enum import IntEnum
from typing import NamedTuple

from labrys.control.nemesis.disks.volume import File, Node

WRITE_BYTES = 1 << 20
"""The longest write in one request."""
CONTROL_NUMBER = (1 << 62) + 1
"""The inode number of the control file."""

HEADER = struct.Struct("<IIQQIIIHH")
OUT = struct.Struct("<IiQ")
ATTR = struct.Struct("<QQQQQQIIIIIIIIII")
ENTRY = struct.Struct("<QQQQII")
INIT_IN = struct.Struct("<IIII")
INIT_OUT = struct.Struct("<IIIIHHIIHHIIHHIIIII")
OPEN_OUT = struct.Struct("<QIi")
WRITE_IN = struct.Struct("<QQIIQII")
WRITE_OUT = struct.Struct("<II")
READ_IN = struct.Struct("<QQI")
SETATTR_IN = struct.Struct("<IIQQQQQQIIIIIIII")
STATFS_OUT = struct.Struct("<QQQQQIIII24x")
DIRENT = struct.Struct("<QQII")
U32 = struct.Struct("<I")
U32X2 = struct.Struct("<II")
U64 = struct.Struct("<Q")
U64X2 = struct.Struct("<QQ")
FALLOCATE_IN = struct.Struct("<QQQII")
RENAME2_IN = struct.Struct("<QII")

BIG_WRITES, PARALLEL_DIROPS, HANDLE_KILLPRIV = 1 << 5, 1 << 18, 1 << 19
MAX_PAGES, INIT_EXT = 1 << 22, 1 << 30
DIRECT_IO_ALLOW_MMAP = 1 << 4  # in the second word of flags
FOPEN_DIRECT_IO = 1
WRITE_CACHE = 1
"""Marks a write of a memory-mapped file: only those are cached."""
SET_MODE, SET_UID, SET_GID, SET_SIZE, SET_MTIME, SET_MTIME_NOW = 1, 2, 4, 8, 32, 256


class Op(IntEnum):
    """The kinds of requests."""

    LOOKUP, FORGET, GETATTR, SETATTR, READLINK, SYMLINK = 1, 2, 3, 4, 5, 6
    MKNOD, MKDIR, UNLINK, RMDIR, RENAME, LINK = 8, 9, 10, 11, 12, 13
    OPEN, READ, WRITE, STATFS, RELEASE, FSYNC = 14, 15, 16, 17, 18, 20
    INIT, OPENDIR, READDIR, RELEASEDIR, FSYNCDIR = 26, 27, 28, 29, 30
    CREATE, INTERRUPT, DESTROY, BATCH_FORGET, FALLOCATE, RENAME2 = 35, 36, 38, 42, 43, 45


class Request(NamedTuple):
    """One request of the kernel."""

    opcode: int
    unique: int
    """Its number, which the answer repeats."""
    number: int
    """The inode number that it is about."""
    uid: int
    gid: int
    body: memoryview
    """A part of the read buffer, which the next request overwrites."""


def attributes(node: Node) -> bytes:
    """Return the attributes of a file, as for stat(2)."""
    size = node.size
    seconds, nanoseconds = divmod(node.modified_ns, 1_000_000_000)
    changed, changed_ns = divmod(node.changed_ns, 1_000_000_000)
    return ATTR.pack(
        node.number, size, -(-size // 512), seconds, seconds, changed, nanoseconds, nanoseconds,
        changed_ns, node.kind | node.mode, node.links, node.uid, node.gid, 0, 4096, 0,
    )  # fmt: skip


def control_attributes() -> bytes:
    """Return the attributes of the control file."""
    mode = File.kind | 0o600
    uid, gid = os.geteuid(), os.getegid()
    return ATTR.pack(CONTROL_NUMBER, 0, 0, 0, 0, 0, 0, 0, 0, mode, 1, uid, gid, 0, 4096, 0)


def name_in(body: memoryview) -> bytes:
    """Return the name at the beginning of a body."""
    return bytes(body).partition(b"\0")[0]


def hello(body: memoryview) -> bytes:
    """Return the answer to the kernel's first request, which agrees on the features.

    Nothing is cached, so that every read and write reaches this program. Files can still be mapped
    into memory, if the kernel supports that without a cache.
    """
    _, minor, readahead, flags = INIT_IN.unpack_from(body)
    wanted = BIG_WRITES | HANDLE_KILLPRIV | MAX_PAGES | INIT_EXT | PARALLEL_DIROPS
    second = 0
    if flags & INIT_EXT and len(body) >= 20:
        second = U32.unpack_from(body, INIT_IN.size)[0] & DIRECT_IO_ALLOW_MMAP
    return INIT_OUT.pack(
        7, min(minor, 38), readahead, flags & wanted, 12, 9, WRITE_BYTES, 1, WRITE_BYTES // 4096,
        0, second, 0, 0, 0, 0, 0, 0, 0, 0,
    )  # fmt: skip
