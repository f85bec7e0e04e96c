"""The settings of raftkv that the seeds of a hunt draw."""

from collections.abc import Mapping
from typing import Final

SYSTEM_OPTIONS: Final[Mapping[str, tuple[int | None, ...]]] = {
    "snapshot-entries": (None, 20, 100, 1000),
    "append-entries": (None, None, 1, 5),
    "inflight-appends": (None, None, 1, 2),
    "chunk-kib": (None, 1),
    "segment-kib": (None, 2, 16),
}
"""None: the system's default, which a short run never reaches."""
LIMITS: Final[Mapping[str, tuple[int | None, ...]]] = {
    "snapshot-entries": (None, 3, 10, 30, 200),
    "append-bytes": (None, None, None, 200),
    "inflight-bytes": (None, None, None, 200),
    "apply-entries": (None, None, 1, 7),
    "apply-bytes": (None, None, None, 100),
    "trailing-entries": (None, 0, 0, 1, 10),
    "snapshot-keys": (None, None, 1, 3),
    "snapshot-write-bytes": (None, None, 50, 500),
    "snapshot-retry-ms": (None, None, 100),
    "waiting-requests": (None, None, None, 3),
    "uncommitted-bytes": (None, None, None, 100),
    "forward-bytes": (None, None, None, 300),
    "session-answers": (None, None, 1, 3),
    "session-count": (None, None, 2, 8),
    "audit-entries": (None, None, 7, 100),
    "request-timeout-ms": (None, None, None, 200, 1000),
    "election-timeout-ms": (None, None, None, 150, 1000),
}
"""Very small limits. They replace the entries of `SYSTEM_OPTIONS` that have the same name."""
