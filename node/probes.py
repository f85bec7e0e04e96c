"""Rare states of a node, by name, so that tests can check whether they were ever reached.

Most mistakes in Raft hide where several things happen at once, and a test that never gets there
says nothing about them. So the code calls `reach` at these places. In production the hook does
nothing; a simulation counts, and `labrys hunt` lists at its end which states were never reached.

The names are stored with the runs, so they stay as they are.
"""

from collections.abc import Callable
from enum import Enum


class Probe(Enum):
    """A state, described from the view of the node that is in it."""

    # Elections (sections 5.2 and 5.4.1).
    VOTE_REFUSED_OLD_LOG = "refuses a vote to a candidate whose log is older than its own"
    VOTE_REFUSED_SECOND = (
        "refuses a vote because it already voted for another candidate in this term"
    )
    VOTE_REFUSED_LIVE_LEADER = "ignores a vote request because it recently heard from a leader"
    LATE_VOTE = "receives a late vote from an election in an earlier term"
    QUORUM_LOST = "steps down as leader because it cannot reach a majority"
    DEPOSED_WITH_UNCOMMITTED = "loses leadership while it has uncommitted entries"
    TWO_LEADERS = "becomes leader while the leader of an older term has not stepped down"
    TRANSFER_TIMED_OUT = "starts a leadership transfer that times out"

    # Replication and commitment (sections 5.3 and 5.4.2).
    CONFLICTING_TAIL_CUT = "truncates log entries that conflict with the leader's log"
    LATE_APPEND_KEPT_TAIL = (
        "receives entries that it already has, and keeps the later entries in its log"
    )
    CONFLICT_OF_TERMS = (
        "rejects new entries because the preceding entry's term differs from the leader's"
    )
    COMMIT_HELD_BACK = (
        "commits only up to the last entry in the leader's request, although its own log is longer"
    )
    APPEND_OF_OLDER_TERM = "receives entries or a heartbeat from the leader of an older term"
    REPLY_TO_OLDER_OFFICE = "is leader and receives a reply to a request from an older term"
    DISK_LATE_FOR_TERM = "completes a disk write that it started in an older term"
    OLD_TERM_ON_MAJORITY = (
        "does not commit an entry from an older term, although a majority has it (figure 8 of the "
        "Raft paper)"
    )
    OLD_TERM_COMMITTED = (
        "commits entries from an older term by committing an entry from its own term"
    )
    WINDOW_FULL = "delays entries for a follower because the in-flight limit is reached"

    APPENDS_IN_PARTS = "needs several requests to send a follower its missing entries"
    APPLIES_IN_PARTS = "applies committed entries in several batches"

    # Reads (dissertation 6.4).
    READ_BEFORE_FIRST_COMMIT = (
        "receives a read as a new leader, before committing an entry in its own term"
    )
    READ_OUTLIVED_OFFICE = (
        "loses leadership while reads are waiting for confirmation from a majority"
    )
    READ_BEFORE_APPLIED = "delays a read until the log is applied up to the read index"
    LEASE_READ = "serves a read using its leader lease"
    LEASE_REFUSED = "receives a lease read while it is leader but has no valid lease"

    # Snapshots (section 7).
    SNAPSHOT_TO_SILENT = "sends a snapshot to a follower that has not responded for a long time"
    SNAPSHOT_TO_LIVE = "sends a snapshot to a responsive follower"
    SNAPSHOT_BEGUN_ANEW = "starts receiving a new snapshot before the previous transfer is complete"
    SNAPSHOT_IN_CHUNKS = "receives a snapshot in several chunks"
    SNAPSHOT_OUTRUN = "finishes receiving a snapshot that is already behind its commit index"
    SNAPSHOT_REPLACED_LOG = "discards its log because it does not match the leader's snapshot"
    SNAPSHOT_WHILE_RECEIVING = "writes its own snapshot while receiving a snapshot from the leader"
    APPEND_BEFORE_SNAPSHOT = "receives entries that its snapshot already covers"

    SNAPSHOT_OF_SEVERAL_RECORDS = "writes a snapshot whose keys span several records"
    SNAPSHOT_WRITTEN_IN_PARTS = "needs several disk writes to save a snapshot"
    SNAPSHOT_TRIED_AGAIN = "retries a snapshot that failed because the disk was full"

    # Members (dissertation 4).
    CHANGE_WITH_SILENT_MEMBER = (
        "changes the membership while a member has not responded for a long time"
    )
    CONFIGURATION_TAKEN_BACK = (
        "truncates a membership change from its log and reverts to the previous membership"
    )
    OFFICE_DURING_CHANGE = "becomes leader in the middle of a membership change"
    LEADER_REMOVED = "steps down because it is no longer a member"
    VOTED_OUT_CAMPAIGNS = "starts an election although the latest membership does not include it"

    # A node without data (see `raft.recovery`).
    OBSERVER_CAUGHT_UP = "catches up after losing its data, and is allowed to vote again"
    ACKNOWLEDGEMENTS_FORGOTTEN = (
        "is leader and discards the acknowledgements of a follower that lost its data"
    )

    # Recovery.
    TORN_TAIL = "starts from a log whose last write was torn"
    SNAPSHOT_AND_LOG = "starts from a snapshot and the log entries that follow it"
    SEVERAL_SEGMENTS = "starts from a log with several segment files"

    # Clients (dissertation 6.3).
    WRITE_OVERWRITTEN = "reports to a client that another leader overwrote its command"
    DUPLICATE_ANSWERED = "answers a retried command with the cached result"
    SESSION_EXPIRED = "rejects a command from an expired session"
    SESSION_MADE_ROOM = "evicts the least recently used session to make room for a new one"
    ANSWER_FORGOTTEN = "discards the oldest cached result of a session"
    REQUEST_TIMED_OUT = "times out a request that has waited too long"
    TOO_MANY_REQUESTS = "refuses a request because too many requests are pending"
    TOO_MUCH_UNCOMMITTED = "refuses a write because too much data is still uncommitted"
    ANSWER_TOO_LONG = (
        "cannot forward a response through a follower because the response is too large"
    )

    # The corruption check.
    STATES_COMPARED = "is leader and compares the state hashes of two nodes at the same log index"

    @property
    def label(self) -> str:
        """The name as people read it: `torn-tail`."""
        return self.name.lower().replace("_", "-")


ProbeHook = Callable[[Probe], object]
"""Is called with each rare state that a node reaches."""


def ignore_probe(probe: Probe) -> None:
    """Do nothing: the hook of a node in production."""
