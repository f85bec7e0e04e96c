"""The columns of the table."""

from typing import NamedTuple


class Row(NamedTuple):
    """An operation, a fault, the term of a leader or a log line. What does not apply is None."""

    kind: str
    """`op`, `fault`, `leader`, `status`, `log`, `phase`, or `nemesis` for its other events."""
    op: int | None = None
    """The index of the invocation in the history, by which findings name an operation."""
    end_op: int | None = None
    """The index of the completion."""
    start_s: float | None = None
    """Seconds since the run began."""
    end_s: float | None = None
    duration_s: float | None = None
    node: str | None = None
    """The targets of a fault are separated by commas."""
    process: int | None = None
    thread: int | None = None
    """The client that the process belongs to. It gets a new process after each unknown outcome."""
    f: str | None = None
    """The function of an operation, or the kind of a fault."""
    key: str | None = None
    outcome: str | None = None
    """`ok`, `fail` or `info`. An operation that never completed has `info`, and no `end_s`."""
    value: str | None = None
    """The argument of an operation, as JSON text."""
    result: str | None = None
    """What a successful operation returned, as JSON text, unless that repeats its argument."""
    error: str | None = None
    request: str | None = None
    """Only the operations behind a finding have their request and their response."""
    response: str | None = None
    text: str | None = None
    """A log line, a fault's plan, a leader's term, a status, a phase, or a client's name."""
    raft_group: str | None = None
    """The Raft group of a status or a leader, if the nodes have several."""
    role: str | None = None
    term: int | None = None
    """The term of a status or a leader. Of a ballot, it is the first number."""
    commit_index: int | None = None
    applied_index: int | None = None
    state_hash: str | None = None
    members: str | None = None
    """The members that a status lists and whether they vote, as JSON text."""
