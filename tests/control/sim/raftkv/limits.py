"""The rare states that small limits lead to."""

from labrys.node.probes import Probe

REACHED_BY = {
    "append-entries": (5, Probe.APPENDS_IN_PARTS),
    "append-bytes": (200, Probe.APPENDS_IN_PARTS),
    "inflight-appends": (1, Probe.WINDOW_FULL),
    "inflight-bytes": (200, Probe.WINDOW_FULL),
    "apply-entries": (7, Probe.APPLIES_IN_PARTS),
    "apply-bytes": (100, Probe.APPLIES_IN_PARTS),
    "segment-kib": (2, Probe.SEVERAL_SEGMENTS),
    "snapshot-entries": (20, Probe.SNAPSHOT_AND_LOG),
    "trailing-entries": (0, Probe.SNAPSHOT_TO_LIVE),
    "snapshot-keys": (3, Probe.SNAPSHOT_OF_SEVERAL_RECORDS),
    "snapshot-write-bytes": (500, Probe.SNAPSHOT_WRITTEN_IN_PARTS),
    "snapshot-retry-ms": (100, Probe.SNAPSHOT_TRIED_AGAIN),
    "chunk-kib": (1, Probe.SNAPSHOT_IN_CHUNKS),
    "waiting-requests": (3, Probe.TOO_MANY_REQUESTS),
    "request-timeout-ms": (200, Probe.REQUEST_TIMED_OUT),
    "uncommitted-bytes": (100, Probe.TOO_MUCH_UNCOMMITTED),
    "forward-bytes": (300, Probe.ANSWER_TOO_LONG),
    "session-answers": (1, Probe.ANSWER_FORGOTTEN),
    "session-count": (2, Probe.SESSION_MADE_ROOM),
    "audit-entries": (7, Probe.STATES_COMPARED),
}
"""For each setting a small value, and the state that nodes reach more often with it."""
