"""What the page is given: the schema of the report data.

Times are whole microseconds since the run began. Operations are columns, not records: 100 000 of
them then compress to about a megabyte. Everything that refers to an operation does so by its row,
its position in these columns.
"""

from typing import Final

import msgspec

from labrys.checkers.run.facts.notes import Note
from labrys.checkers.verdict import Verdict
from labrys.control.report.anomaly import Anomaly

VERSION: Final = 2
"""Of the schema; raised whenever a reader of an older one would be misled."""

OK, FAIL, INFO, OPEN = range(4)
"""Outcomes as the page codes them; an open operation has no completion at all."""


class OpColumns(msgspec.Struct, frozen=True):
    """Client operations in order of invocation; all columns are of one length."""

    index: list[int]
    """Index of the invocation in the history."""
    ret_index: list[int]
    """Index of the completion, -1 if there is none."""
    call_delta: list[int]
    """Time of the invocation as the difference to the row before."""
    took: list[int]
    """Time until the completion, -1 if there is none."""
    outcome: list[int]
    """0 ok, 1 fail, 2 info, 3 open."""
    process: list[int]
    thread: list[int]
    f: list[int]
    """Place in `f_names`."""
    key: list[int]
    """Place in `keys`, -1 for none."""
    node: list[int]
    """Place in `nodes`, -1 for none."""
    label: list[str]
    value: list[str]
    """The value of the invocation as JSON text."""
    result: list[str | None]
    """The value of an ok completion as JSON text, if it differs."""
    error: list[str | None]
    f_names: list[str]
    keys: list[str]
    nodes: list[str]


class FindingData(msgspec.Struct, frozen=True):
    """One finding of a checker."""

    message: str
    key: str | None
    ops: list[int]
    """Rows of the operations it names."""
    start: int | None
    end: int | None
    """The window that shows it, if it names any operation."""
    anomaly: int | None = None
    """Place in `anomalies`, if it is explained there."""
    log_line: tuple[int, int] | None = None
    """Place in `logs` and of the line in it, if it names one."""
    evidence: list[Note] = []


class CheckerData(msgspec.Struct, frozen=True):
    """What one checker concluded."""

    name: str
    verdict: Verdict
    summary: str
    lack: str
    """What the hint is about: a limit, evidence that was missing, or the rig."""
    hint: str | None
    findings: list[FindingData]
    findings_cut: int


class FaultData(msgspec.Struct, frozen=True):
    """The life of one fault."""

    id: int
    kind: str
    targets: list[str]
    plan: str
    planned: int | None
    applied: int | None
    undone: int | None
    took_effect: bool | None = msgspec.field(name="bit")
    """Whether it was seen to take effect; None: nobody looked."""
    evidence: str
    error: str | None
    recovered: int | None = None
    """When the first ok operation that was invoked after the undo was completed."""


class RoleData(msgspec.Struct, frozen=True):
    """A role that a node had for a while."""

    role: str
    term: int
    """-1 for unknown."""
    start: int
    end: int


class Mark(msgspec.Struct, frozen=True):
    """Something that befell a node: boot, stop, fatal, snapshot or installed."""

    at: int
    kind: str
    text: str
    """What its log says of it."""


class Track(msgspec.Struct, frozen=True):
    """What is known of one node's roles and indexes."""

    node: str
    roles: list[RoleData]
    """In order of time; between two of them nobody knows, or the node does not run."""
    at: list[int]
    """When the log told of indexes."""
    commit: list[int]
    """Highest committed index that the node knows of, -1 for unknown."""
    applied: list[int]
    marks: list[Mark]
    is_asked: bool = False
    """The system was asked now and then, and named only its leaders."""
    group: str | None = None
    """The Raft group, if the node has a track for each of several."""


class Reign(msgspec.Struct, frozen=True):
    """A node leads for one term."""

    node: str
    term: int
    start: int
    end: int
    group: str | None = None


class Clash(msgspec.Struct, frozen=True):
    """Two nodes that led at a time, or in one term."""

    start: int
    end: int
    nodes: list[str]
    terms: list[int]
    is_one_term: bool
    """This breaks Raft; in two terms the older leader was just not aware of the newer one."""
    group: str | None = None


class Phase(msgspec.Struct, frozen=True):
    """A phase of the run, from here to the next one."""

    name: str
    start: int


class Rate(msgspec.Struct, frozen=True):
    """Completed operations per bucket of time."""

    bucket: int
    """Length of a bucket in microseconds."""
    ok: list[int]
    fail: list[int]
    info: list[int]


class Latency(msgspec.Struct, frozen=True):
    """How long ok operations of one kind took, in microseconds."""

    f: str
    ok: int
    fail: int
    info: int
    """Including operations that never completed."""
    p50: int | None
    p95: int | None
    p99: int | None
    max: int | None


class Seconds(msgspec.Struct, frozen=True):
    """The operations by the second, or the few seconds, in which they were invoked."""

    bucket: int
    """Length of a bucket in microseconds."""
    invoked: list[int]
    ok: list[int]
    share: list[float | None]
    """Of ok among invoked; None: nothing was invoked."""
    p50: list[int | None]
    """Quantiles of the time that ok operations took; None: there is none."""
    p95: list[int | None]
    p99: list[int | None]


class LogData(msgspec.Struct, frozen=True):
    """An excerpt of one node log; all columns are of one length."""

    name: str
    at: list[int | None]
    """Time of each line, None if nobody knows."""
    level: list[int]
    """0 information, 1 warning, 2 error, 3 raw: a line that says no time."""
    text: list[str]


class Resources(msgspec.Struct, frozen=True):
    """The samples of one node, as columns of one length. None means unknown or down."""

    node: str
    at: list[int]
    pid: list[int | None]
    memory_bytes: list[int | None]
    cpu_percent: list[int | None]
    """The share of one core that it has used since the previous sample."""
    open_files: list[int | None]
    data_bytes: list[int | None]


class ReportData(msgspec.Struct, frozen=True):
    """Everything the page shows."""

    version: int
    title: str
    verdict: Verdict | None
    """None: the run has no results."""
    goes_on: bool
    """It is still being recorded."""
    cause: str
    """Why it ended so, in one sentence."""
    facts: list[tuple[str, str]]
    """Name and value of what was run, in reading order."""
    seed: int | None
    name: str
    workload: str
    environment: str
    duration_s: float | None
    zero_ms: int | None
    """Wall time at time 0, in milliseconds since 1970."""
    nodes: list[str]
    planned_faults: list[str]
    rerun: str | None
    recheck: str | None
    errors: list[str]
    """Errors of the rig itself."""
    counts: dict[str, int]
    """Operations by outcome: ok, fail, info (open ones included)."""
    stride: int
    """One operation in so many is in `ops` where no finding asks for more; 1: all are."""
    end: int
    """The last moment of the time axis."""
    concurrency: int
    checkers: list[CheckerData]
    anomalies: list[Anomaly]
    ops: OpColumns
    faults: list[FaultData]
    phases: list[Phase]
    tracks: list[Track]
    reigns: list[Reign]
    clashes: list[Clash]
    rate: Rate
    seconds: Seconds
    latencies: list[Latency]
    logs: list[LogData]
    notices: list[str]
    survived: list[str] = []
    """The errors that the program survived, a line each."""
    cause_details: list[str] = []
    """The lines that follow `cause` in its error or finding, unless the picture says the same."""
    hint: str | None = None
    """Of the checker that `cause` is from."""
    replays: list[tuple[str, str]] = []
    """Name and text of the commands that look into an invalid simulated run."""
    evidence: list[Note] = []
    """Of the finding that `cause` is from."""
    kept_data: list[str] = []
    """What the run kept of its data directories, in words."""
    exchanges: dict[int, tuple[str, str]] = {}
    """The request and the response, by the index of an operation's invocation."""
    start: int = 0
    """Where the time axis begins: most of the set-up lies before it."""
    set_up: int = 0
    """How long the set-up took, which all times include."""
    _resources: list[Resources] = msgspec.field(default_factory=list, name="resources")
