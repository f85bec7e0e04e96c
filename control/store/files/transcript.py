"""`transcript.json`: the set-up, requests and file operations behind the findings of a run."""

from pathlib import Path
from typing import Final, Literal, NamedTuple, TypeVar

import msgspec

from labrys.control.base.stored_file import read_stored
from labrys.control.errors import UsageError

TRANSCRIPT: Final = "transcript.json"
_VERSION: Final = 1
_T = TypeVar("_T")


class Action(NamedTuple):
    """Something that was done on a node."""

    at_ns: int
    node: str
    kind: Literal["upload", "file", "script", "start", "image"]
    words: tuple[str, ...]
    """File names, the name and text of one file, a script, or the words of a command."""


class Request(msgspec.Struct, frozen=True, omit_defaults=True):
    """A request and its response, without credentials."""

    at_ns: int
    host: str
    port: int
    body: str
    """For HTTP, each character is one byte. For another protocol, it is the request as text."""
    response: str = ""
    method: str = ""
    """Empty for another protocol than HTTP."""
    target: str = ""
    headers: tuple[tuple[str, str], ...] = ()
    login: str = ""
    """`user:password` from HTTP's basic authentication."""
    is_cut: bool = False
    server: str = ""
    """The `Server` header of the response."""


class FileOperation(msgspec.Struct, frozen=True, omit_defaults=True):
    """Something that a simulated program did before a power failure."""

    at_ns: int
    verb: Literal["write", "rename", "flush", "failed flush", "respond", "gap"]
    path: str = ""
    final_path: str = ""
    """The path of the same file when the power failed; empty if it had been removed."""


class PowerFailure(msgspec.Struct, frozen=True):
    """The last file operations of a node that lost data."""

    at_ns: int
    node: str
    operations: tuple[FileOperation, ...]


class Node(msgspec.Struct, frozen=True):
    """Where a node was."""

    address: str = ""
    home: str = ""
    data_dir: str = ""


class Transcript(msgspec.Struct, frozen=True):
    """The content of the file."""

    version: int = _VERSION
    nodes: dict[str, Node] = {}
    actions: tuple[Action, ...] = ()
    later_starts: tuple[Action, ...] = ()
    """The starts after the set-up whose command differs from the one before."""
    set_up_requests: tuple[Request, ...] = ()
    requests: dict[int, list[Request]] = {}
    """By the index of the operation's invocation."""
    power_failures: tuple[PowerFailure, ...] = ()
    versions: dict[str, str] = {}
    """What `running_version` has returned, by node."""
    announced: tuple[str, ...] = ()
    """The headers and fields of responses that state a version."""
    preload_write: tuple[Request, ...] = ()
    preload_reads: dict[str, Request] = {}
    """By the key that was lost or changed."""


class _Versioned(msgspec.Struct):
    version: int


def read_optional(file: Path, kind: type[_T]) -> _T | None:
    """Return a file that has a transcript, or None if it does not exist. Raises UsageError."""
    try:
        content = read_stored(file)
        if (version := msgspec.json.decode(content, type=_Versioned).version) > _VERSION:
            raise UsageError(f"{file}: has format version {version}; upgrade labrys to read it")
        return msgspec.json.decode(content, type=kind)
    except FileNotFoundError:
        return None
    except (OSError, msgspec.DecodeError, UnicodeDecodeError, RecursionError) as error:
        raise UsageError(
            f"{file}: cannot be read: {error}; delete this file to get a less detailed report"
        ) from error
