"""How much a node does at once and keeps, before it works in parts, forgets or refuses.

Each field is a flag of `labrys-node`, such as `--append-bytes 200`, and its description the help
text. The defaults suit every cluster. With small values a short test gets to what otherwise takes
much data or a long time, such as an answer that is too long or a session that makes room.
"""

from collections.abc import Iterator
from typing import Annotated, NamedTuple, get_args, get_type_hints

import msgspec


def _limit(description: str, least: int = 1) -> msgspec.Meta:
    return msgspec.Meta(ge=least, description=description)


class Limits(msgspec.Struct, frozen=True):
    """The limits of one node; other nodes of the cluster may have different ones."""

    append_bytes: Annotated[int, _limit("maximum bytes in one AppendEntries request")] = 1 << 20
    inflight_bytes: Annotated[int, _limit("maximum bytes in flight to one follower")] = 8 << 20
    apply_entries: Annotated[int, _limit("maximum log entries applied in one batch")] = 4096
    apply_bytes: Annotated[int, _limit("maximum bytes of commands applied in one batch")] = 1 << 20
    trailing_entries: Annotated[
        int,
        _limit(
            "log entries to keep after a snapshot covers them, at most --snapshot-entries", least=0
        ),
    ] = 1000
    snapshot_keys: Annotated[int, _limit("maximum keys in one snapshot record")] = 500
    snapshot_write_bytes: Annotated[int, _limit("bytes per disk write when saving a snapshot")] = (
        256 << 10
    )
    snapshot_retry_ms: Annotated[
        int, _limit("delay before retrying a snapshot after the disk was full")
    ] = 10_000
    waiting_requests: Annotated[int, _limit("maximum pending requests on this node")] = 4096
    uncommitted_bytes: Annotated[int, _limit("maximum bytes of uncommitted log entries")] = 64 << 20
    forward_bytes: Annotated[int, _limit("maximum size of a response forwarded by a follower")] = (
        16 << 20
    )
    session_answers: Annotated[int, _limit("responses cached for each client session")] = 128
    session_count: Annotated[int, _limit("maximum client sessions in the cluster")] = 10_000
    audit_entries: Annotated[int, _limit("compare the states of all nodes every N log entries")] = (
        1000
    )


class Flag(NamedTuple):
    """A limit as a flag of the command line."""

    name: str
    """Without the dashes in front."""
    field: str
    default: int
    least: int
    description: str


def flags() -> Iterator[Flag]:
    """Return all limits as flags."""
    hints = get_type_hints(Limits, include_extras=True)
    for field, default in msgspec.structs.asdict(Limits()).items():
        _, meta = get_args(hints[field])
        yield Flag(field.replace("_", "-"), field, default, meta.ge, meta.description)
