"""Reads the report folders that etcd's robustness tests write.

A folder holds `client-N/operations.json` and `client-N/watch.json`, each with one JSON object after
another: one a line until May 2025, and since then indented and without most fields that are empty.
Since June 2025, compacting a future revision can be refused, and there is a `traffic.json`. Since
May 2026, a range can ask for keys only.

A report with a field in its requests that is not known here is not judged, since the field might
change what they mean.
"""

from collections.abc import Iterator
from heapq import merge
from operator import attrgetter
from pathlib import Path
from typing import Any, Final, Literal, TypeAlias, TypeVar

import msgspec
from msgspec import Struct, field
from msgspec.structs import replace

from labrys.checkers.budget import Budget
from labrys.checkers.checker import Limits
from labrys.checkers.etcd.files import TOO_OLD, client_folders, objects, recorded_files
from labrys.checkers.history import HistoryError

_HASHED_BYTES_MIN: Final = 20
"""Values from this length on are recorded as their hash."""

T = TypeVar("T")
Content: TypeAlias = str | int
"""A value, or the hash of a long one."""


class Undecided(Exception):
    """This report cannot be judged. Has the reason and a hint."""

    def __init__(self, reason: str, hint: str) -> None:
        super().__init__(reason)
        self.hint = hint


class _Request(
    Struct, frozen=True, gc=False, rename="pascal", forbid_unknown_fields=True, omit_defaults=True
):
    """A part of what a client asked for."""


class _Answer(Struct, frozen=True, gc=False, rename="pascal", omit_defaults=True):
    """A part of what a client was told."""


class Value(_Request, frozen=True, gc=False):
    """A value as it is recorded."""

    value: str = ""
    hash: int = 0

    @property
    def content(self) -> Content:
        """What two equal values have in common, however they are recorded."""
        if self.hash:
            return self.hash
        text = self.value.encode()
        return self.value if len(text) < _HASHED_BYTES_MIN else _fnv_32a(text)


class Range(_Request, frozen=True, gc=False):
    """Ask for a key, or for those from `start` to before `end`."""

    start: str = ""
    end: str = ""
    limit: int = 0
    keys_only: bool = False
    revision: int = 0
    """0 or less: the present one."""


class Put(_Request, frozen=True, gc=False):
    """Write a key."""

    key: str = ""
    value: Value = Value()
    lease: int = field(name="LeaseID", default=0)


class Delete(_Request, frozen=True, gc=False):
    """Remove a key."""

    key: str = ""


class Step(_Request, frozen=True, gc=False):
    """One operation of a transaction."""

    type: Literal["range-operation", "put-operation", "delete-operation"]
    range: Range = Range()
    put: Put = Put()
    delete: Delete = Delete()


class Condition(_Request, frozen=True, gc=False):
    """What has to hold for a key: its version, or the revision of its last change."""

    key: str = ""
    expected_revision: int = 0
    expected_version: int = 0


class Txn(_Request, frozen=True, gc=False):
    """A transaction. Puts and deletes are recorded as such, too."""

    conditions: tuple[Condition, ...] | None = None
    on_success: tuple[Step, ...] | None = field(name="OperationsOnSuccess", default=None)
    on_failure: tuple[Step, ...] | None = field(name="OperationsOnFailure", default=None)


class LeaseGrant(_Request, frozen=True, gc=False):
    """Grant a lease. Its number is known only if there was an answer."""

    lease: int = field(name="LeaseID", default=0)


class LeaseRevoke(_Request, frozen=True, gc=False):
    """End a lease, and remove the keys that were put with it."""

    lease: int = field(name="LeaseID", default=0)


class Defragment(_Request, frozen=True, gc=False):
    """Tidy up the database of a member."""


class Compact(_Request, frozen=True, gc=False):
    """Forget what was there before a revision."""

    revision: int = 0


class Request(_Request, frozen=True, gc=False):
    """What a client asked for: one of the fields has the details."""

    type: str
    range: Range | None = None
    txn: Txn | None = None
    lease_grant: LeaseGrant | None = None
    lease_revoke: LeaseRevoke | None = None
    defragment: Defragment | None = None
    compact: Compact | None = None

    @property
    def details(
        self,
    ) -> Range | Txn | LeaseGrant | LeaseRevoke | Defragment | Compact | None:
        """The field that has them."""
        return (
            self.txn
            or self.range
            or self.lease_grant
            or self.lease_revoke
            or self.compact
            or self.defragment
        )


class KeyValue(_Answer, frozen=True, gc=False):
    """A key that was found."""

    key: str = ""
    value: Value = Value()
    mod_revision: int = 0
    version: int = 0
    """0: not recorded."""


class Found(_Answer, frozen=True, gc=False):
    """The result of a range, or of a step of a transaction."""

    kvs: tuple[KeyValue, ...] | None = field(name="KVs", default=None)
    count: int = 0
    deleted: int = 0


class TxnAnswer(_Answer, frozen=True, gc=False):
    """The result of a transaction."""

    failure: bool = False
    """Whether a condition did not hold."""
    results: tuple[Found, ...] | None = None


class Answer(_Answer, frozen=True, gc=False):
    """What a client was told."""

    txn: TxnAnswer | None = None
    range: Found | None = None
    revision: int = 0
    """That of the store after the operation."""
    client_error: str = ""
    """A refusal without any effect."""
    error: str = ""
    """Any other error: the operation may have taken effect, or may still do so."""


class Operation(_Answer, frozen=True, gc=False):
    """A request, its answer, and when they were sent and received, in ns."""

    input: Request
    call: int
    output: Answer
    ret: int = field(name="Return")


class WatchRequest(_Request, frozen=True, gc=False):
    """What a watcher asked for."""

    key: str = ""
    revision: int = 0
    """The first one to be told of; 0: the next."""
    with_prefix: bool = False
    with_progress_notify: bool = False
    with_prev_kv: bool = field(name="WithPrevKV", default=False)


class Event(_Answer, frozen=True, gc=False):
    """A change of a key that a watcher was told of."""

    type: Literal["put-operation", "delete-operation"]
    key: str = ""
    value: Value = Value()
    revision: int = 0
    is_create: bool | None = None
    """None: false, or the report does not record it."""
    prev_value: KeyValue | None = None


class WatchResponse(_Answer, frozen=True, gc=False):
    """One message to a watcher."""

    events: tuple[Event, ...] | None = None
    is_progress_notify: bool = False
    """Whether it says that there is nothing else up to `revision`."""
    revision: int = 0
    time: int = 0
    """When it was received, in ns. 0: not recorded."""


class _Watch(_Answer, frozen=True, gc=False):
    request: WatchRequest
    responses: list[msgspec.Raw] | None = None


class _Outcome(_Answer, frozen=True, gc=False):
    """The fields that ever said that an answer is missing or partial."""

    error: str = ""
    err: Any = None
    """Until July 2023: a Go error, which is often written as `{}`."""
    partial_response: bool = False
    persisted: bool = False
    persisted_revision: int = 0


class _Outline(_Answer, frozen=True, gc=False):
    call: int
    output: _Outcome


_OPERATION: Final = msgspec.json.Decoder(Operation)
_OUTLINE: Final = msgspec.json.Decoder(_Outline)
_WATCH: Final = msgspec.json.Decoder(_Watch)
_WATCH_RESPONSE: Final = msgspec.json.Decoder(WatchResponse)
_BY_CALL: Final = attrgetter("call")


def is_report(folder: Path) -> bool:
    """Whether this is the report of a run."""
    return any(recorded_files(folder))


def clients(folder: Path) -> dict[int, Path]:
    """Return the folders of the clients in a report, by number. Raises HistoryError."""
    return client_folders(folder)


def read_operations(client: Path, budget: Budget | None = None) -> Iterator[Operation]:
    """Yield what a client did, by call. Raises HistoryError, Undecided, BudgetSpent, OSError."""
    path = client / "operations.json"
    budget = budget or Budget(Limits())
    displaced = _displaced(path, budget)
    in_place = (
        _complete(_decoded(_OPERATION, text, path, line), path, line)
        for line, text in objects(path, budget)
        if line not in displaced
    )
    yield from merge(in_place, sorted(displaced.values(), key=_BY_CALL), key=_BY_CALL)


def _displaced(path: Path, budget: Budget) -> dict[int, Operation]:
    """Return, by line, the failed requests that are not recorded as they are today.

    Until April 2024 they stood at the end of the file, behind all that were answered.
    """
    found = {}
    latest = -1
    for line, text in objects(path, budget):
        outline = _decoded(_OUTLINE, text, path, line)
        outcome = outline.output
        if outcome.partial_response or outcome.persisted or outcome.persisted_revision:
            raise Undecided(
                f"{path}:{line}: a response has `Persisted`, `PersistedRevision` or "
                "`PartialResponse`, which are added by etcd's validator and never recorded by a "
                "client",
                "check the original report, as the clients recorded it",
            )
        if outcome.err is not None or (outcome.error and outline.call <= latest):
            operation = _decoded(_OPERATION, text, path, line)
            failed = replace(operation, output=Answer(error=outcome.error or "failed"))
            found[line] = _complete(failed, path, line)
        elif outline.call <= latest:
            raise HistoryError(
                f"{path}:{line}: the call at {outline.call} is not after the one before it, at "
                f"{latest}; a client's file must list each request once, in the order of the calls"
            )
        else:
            latest = outline.call
    return found


def _complete(operation: Operation, path: Path, line: int) -> Operation:
    """Return an operation if it has all that is needed to judge it."""
    asked, answer = operation.input, operation.output
    details = asked.details
    if details is None or asked.type.lower() != type(details).__name__.lower():
        raise _not_known(f"a request of the type `{asked.type}` with these fields", path, line)
    if answer.error:
        return operation
    result = answer.txn if asked.txn else answer.range if asked.range else answer.revision
    if not (result or answer.client_error or asked.compact or asked.defragment):
        raise _damaged(f"the {asked.type} has neither a response nor an error", path, line)
    if operation.ret < operation.call:
        raise _damaged(f"the {asked.type} returns before its call", path, line)
    return operation


def read_watches(
    client: Path, budget: Budget | None = None
) -> Iterator[tuple[WatchRequest, WatchResponse]]:
    """Yield the messages to the watchers of a client, each with the request that it belongs to.

    Raises HistoryError, Undecided, BudgetSpent, OSError.
    """
    path = client / "watch.json"
    for line, text in objects(path, budget or Budget(Limits())):
        if b'"Request"' not in text:
            if b'"Events"' in text:
                raise HistoryError(f"{path}:{line}: {TOO_OLD}")
            raise _damaged("this is not a list of watches", path, line)
        watch = _decoded(_WATCH, text, path, line)
        for response in watch.responses or ():
            yield watch.request, _decoded(_WATCH_RESPONSE, response, path, line)


def _decoded(
    decoder: msgspec.json.Decoder[T], text: bytes | msgspec.Raw, path: Path, line: int
) -> T:
    try:
        return decoder.decode(text)
    except (msgspec.DecodeError, UnicodeDecodeError, RecursionError) as error:
        if str(error).startswith(("Object contains unknown field", "Invalid enum value")):
            raise _not_known(str(error), path, line) from None
        raise _damaged(str(error), path, line) from None


def _not_known(what: str, path: Path, line: int) -> Undecided:
    return Undecided(
        f"{path}:{line} contains something that labrys does not recognize: {what}",
        "report this to the labrys project with the version of etcd's tests, or check a report "
        "from an earlier version",
    )


def _damaged(what: str, path: Path, line: int) -> HistoryError:
    return HistoryError(
        f"{path}:{line}: {what}; etcd's robustness tests never write this, so the report is "
        "damaged; copy it again, complete and unchanged"
    )


def _fnv_32a(text: bytes) -> int:
    """Return the hash (Fowler, Noll and Vo's) under which long values are recorded."""
    found = 2166136261
    for byte in text:
        found = (found ^ byte) * 16777619 & 0xFFFFFFFF
    return found
