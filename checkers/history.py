"""The history: every event of a run in order, paired into operations, and its JSONL form.

Order is the order of events, never the clock: an operation's interval is [index of its invoke,
index of its completion]. Recording may widen that interval but never narrow it, so an order
between two operations in the history is one that the clients could have observed.

A history is checked once, here, for what every checker relies on: a process does one thing at a
time, every completion has its invoke, a process whose op ended in info is never used again, and
time does not run backwards. Checkers then trust it.
"""

import bisect
from collections import Counter
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from functools import cached_property
from operator import attrgetter
from pathlib import Path
from typing import Any, Final, NamedTuple

import msgspec
from msgspec import UNSET, UnsetType
from msgspec.structs import force_setattr

from labrys.checkers.formats.json_events import decode_event, read_lines
from labrys.checkers.formats.text_file import LineError, not_utf8, read_utf8
from labrys.checkers.op import NEMESIS, Op, OpType

PHASE: Final = "phase"
"""The `f` of the nemesis ops that mark where a phase of the run begins; the value names it."""
CHECKPOINT: Final = "checkpoint"
"""The `f` of a mark. No operation is under way there, and the one before it read all keys that are
used from then on, unless they are new. Its value is these keys."""
SETUP: Final = "setup"
"""Everything before the first mark."""
DEAD: Final = "dead"
"""Ends a main phase early, because the cluster takes no writes although no fault is in force."""
MAIN: Final = "main"
HEAL: Final = "heal"
FINAL: Final = "final"

ORDER: Final = "order"
"""The reading that names what the order of the events was taken from, if not from that of lines."""
UNTIMED: Final = "processes"
"""The order when only that within each process is known."""

RETURNED: Final = "returned"
"""The only field in the value of a successful call of a marked method. It holds the result."""

FOREVER: Final = 1 << 60
"""The return of an operation that never returned: it may take effect at any time after its call, or
never."""


ARGUED: Final = frozenset(
    {"write", "put", "set", "cas", "append", "add", "remove", "enqueue", "push", "transfer"}
    | {"broadcast"}
)
"""Functions whose value is what was asked for, in the completion as in the invocation."""
_MAY_CHANGE_NOTHING: Final = frozenset({"add", "remove", "broadcast"})
"""Those of a set, which return false for what was there, or not there, already."""
_REFUSABLE: Final = (ARGUED | {"acquire", "release"}) - _MAY_CHANGE_NOTHING
"""Functions that return false when they did nothing."""
COMPARED: Final = ARGUED | _REFUSABLE
"""Functions whose ok can say that something else happened than was asked for, or nothing."""
_ACCUMULATING: Final = frozenset({"add", "append"})
"""Those whose answer is often the new total, or length."""
INVOKE, OK, FAIL, INFO = OpType.INVOKE, OpType.OK, OpType.FAIL, OpType.INFO
"""Looking up a member of an enum is slow, and every checker asks these of every operation."""


class HistoryError(ValueError):
    """A history that cannot be judged: says where it is broken and why.

    `position` is the place of the offending event among the events given, counted from 0.
    `op_index` is the index of the operation that a checker cannot take. If its function is
    unknown, `functions` are the known ones.
    """

    def __init__(
        self,
        message: str,
        position: int = 0,
        *,
        op_index: int | None = None,
        functions: Collection[str] = (),
    ) -> None:
        super().__init__(message)
        self.position = position
        self.op_index = op_index
        self.functions = tuple(functions)


class Operation(msgspec.Struct, frozen=True, gc=False):
    """An invocation and its outcome. Without a completion its outcome is unknown: info."""

    invoke: Op
    completion: Op | None
    client: int | None = None
    """Who did it, if that process had another number before: one that continues after an operation
    of unknown outcome is a new process, but the same client."""

    @property
    def call(self) -> int:
        """Index of the invocation."""
        return self.invoke.index

    @property
    def ret(self) -> int | None:
        """Index of the completion, or None while the outcome is open: it may still take effect."""
        if self.completion is None or self.completion.type is INFO:
            return None
        return self.completion.index

    @property
    def process(self) -> int | str:
        """Who did it."""
        return self.invoke.process if self.client is None else self.client

    @property
    def f(self) -> str:
        """What was done: read, write, cas."""
        return self.invoke.f

    @property
    def key(self) -> str | None:
        """The object it was done to."""
        return self.invoke.key

    @property
    def value(self) -> Any:
        """The value of the completion if it is ok, else the one invoked with."""
        if self.completion is not None and self.completion.type is OK:
            return self.completion.value
        return self.invoke.value

    @property
    def is_ok(self) -> bool:
        """Whether it certainly happened."""
        return self.completion is not None and self.completion.type is OK

    @property
    def is_fail(self) -> bool:
        """Whether it certainly did not happen."""
        return self.completion is not None and self.completion.type is FAIL

    @property
    def is_info(self) -> bool:
        """Whether the outcome is unknown."""
        return self.completion is None or self.completion.type is INFO


class Doubt(NamedTuple):
    """Another way to read the events of a file, which is as likely as the one that was chosen.

    A verdict stands if both ways lead to it.
    """

    reason: str
    """Why nobody can tell, naming the place."""
    hint: str
    """What settles it."""
    other: "Callable[[], History]"
    only_invalid: bool = False
    """Whether only `invalid` needs to be confirmed."""


class History:
    """A sequence of events that a run can have produced. Raises `HistoryError` for any other.

    Events without an index get their position. Indices must rise; they name ops in findings.
    """

    operations: tuple[Operation, ...]
    """The clients' operations, in order of invocation."""
    torn: bool
    """Whether the file ended in half a line, which was left out."""
    readings: Mapping[str, Any]
    """How the file was read, where there was a choice: `{"order": "time"}`."""
    doubts: tuple[Doubt, ...]
    phases: "Phases"

    def __init__(
        self,
        ops: Iterable[Op],
        *,
        torn: bool = False,
        monotonic: bool = True,
        readings: Mapping[str, Any] | None = None,
        doubts: Iterable[Doubt] = (),
        clients: Mapping[int, int] | None = None,
    ) -> None:
        """Make the history of `ops`. Other tools' clocks may not be `monotonic`: ours must be.

        `clients` says which processes are new numbers of earlier ones.
        """
        numbered, pairing = list(ops), Pairing(monotonic=monotonic, clients=clients)
        self.operations = tuple(pairing.add(numbered))
        self.ops = tuple(numbered)
        self.torn = torn
        self.readings = readings or {}
        self.doubts = tuple(doubts)
        if answer := _first_answer(pairing.overruled, self.operations):
            self.doubts += (_about_values(self, answer, clients),)
        self._remarks: Sequence[Op] = pairing.remarks
        self.phases = Phases(self._remarks)

    @cached_property
    def ops(self) -> tuple[Op, ...]:
        """All events, in order."""
        clients = (op for one in self.operations for op in (one.invoke, one.completion) if op)
        return tuple(sorted([*self._remarks, *clients], key=attrgetter("index")))

    def __len__(self) -> int:
        return len(self.operations)

    def __iter__(self) -> Iterator[Operation]:
        return iter(self.operations)

    def __repr__(self) -> str:
        counts = Counter(operation.f for operation in self.operations)
        told = ", ".join(f"{count} {f}" for f, count in counts.most_common())
        return f"<History of {len(self)} operations{': ' if told else ''}{told}>"

    @property
    def client_ops(self) -> tuple[Op, ...]:
        """Only the clients' events, and not the nemesis's."""
        return tuple(op for op in self.ops if op.is_client)

    def operations_by_key(self) -> dict[str | None, list[Operation]]:
        """Return the clients' operations of each key, in order of first use.

        Linearizability is local: a history is linearizable iff each of these is.
        """
        keys: dict[str | None, list[Operation]] = {}
        for operation in self.operations:
            known = keys.get(operation.invoke.key)
            if known is None:
                keys[operation.invoke.key] = [operation]
            else:
                known.append(operation)
        return keys

    @cached_property
    def _operation_phases(self) -> list[str]:
        """The phase of each operation. Many checkers need it, so it is looked up once."""
        return [self.phases.of(operation.invoke.index) for operation in self.operations]

    def phase_of(self, index: int) -> str:
        """Return the phase that the event `index` falls into: setup, main, heal or final.

        A history without any mark, such as a bare file, is all `main`.
        """
        return self.phases.of(index)


def already_paired(operations: Iterable[Operation], remarks: Sequence[Op]) -> History:
    """Return the history of what a `Pairing` has made, or of some of its operations."""
    history = History(remarks, monotonic=False)
    history.operations = tuple(operations)
    del history.ops  # Few checkers need them, and then they are put together again.
    return history


class Phases:
    """The phases of a run, from their marks."""

    def __init__(self, ops: Iterable[Op]) -> None:
        """Look for the marks among `ops`."""
        self.marks = [op for op in ops if op.f == PHASE and op.process == NEMESIS]
        self._starts = [op.index for op in self.marks]
        self._names = [str(op.value) for op in self.marks]
        self.began_ns = {str(op.value): op.time for op in reversed(self.marks) if op.time >= 0}
        """When each phase first began."""

    def of(self, index: int) -> str:
        """Return the phase that the event `index` falls into."""
        if not self._starts:
            return MAIN
        place = bisect.bisect_right(self._starts, index)
        return self._names[place - 1] if place else SETUP


def read_history(path: str | Path) -> History:
    """Read a JSONL history file. A torn last line is left out, for the writer may have been killed.

    Raises `HistoryError` naming path, line and fault; `OSError` when the file cannot be read.
    """
    try:
        events = read_lines(read_utf8(path))
    except (LineError, UnicodeDecodeError) as error:
        raise unreadable(path, error) from None
    return located(path, events.ops, events.lines, torn=events.torn)


def unreadable(path: str | Path, error: LineError | UnicodeDecodeError) -> HistoryError:
    """Return the error for a file that holds no history, with its line."""
    if isinstance(error, UnicodeDecodeError):
        error = not_utf8(error)
    return HistoryError(f"{path}:{error.line}: {error}")


def located(
    path: str | Path,
    ops: Sequence[Op],
    lines: Sequence[int],
    *,
    torn: bool = False,
    monotonic: bool = True,
) -> History:
    """Make the history of `ops`, which stood on `lines` of `path`; errors name path and line."""
    try:
        return History(ops, torn=torn, monotonic=monotonic)
    except HistoryError as error:
        raise HistoryError(f"{path}:{lines[error.position]}: {error}", error.position) from None


class _Line(msgspec.Struct):
    """An op in the order in which people read it; what is unset is left out."""

    index: int
    time: int
    type: OpType
    process: int | str
    f: str
    key: str | UnsetType
    value: Any
    error: Any
    node: str | UnsetType


_encoder = msgspec.json.Encoder()


def decode_op(line: bytes | str) -> Op:
    """Read one line of a history file. Raises `HistoryError` saying what is wrong with it."""
    try:
        return decode_event(line)
    except ValueError as error:
        raise HistoryError(str(error)) from None


def encode_op(op: Op) -> bytes:
    """Return `op` as one line of a history file, without the newline.

    The value always stands there, even when it is null; key, error and node only when set.
    """
    return _encoder.encode(
        _Line(
            op.index,
            op.time,
            op.type,
            op.process,
            op.f,
            UNSET if op.key is None else op.key,
            op.value,
            UNSET if op.error is None else op.error,
            UNSET if op.node is None else op.node,
        )
    )


class Pairing:
    """Pairs events into operations as they come, and holds them to the rules of a history."""

    def __init__(self, *, monotonic: bool = True, clients: Mapping[int, int] | None = None) -> None:
        """See `History` for the arguments."""
        self.running: dict[int, Operation] = {}
        """The open operation of each process."""
        self.remarks: list[Op] = []
        """The events that are not a client's."""
        self.happened: dict[int, Any] = {}
        """By the index of an invocation: the other value that its completion gave it."""
        self.overruled: list[Op] = []
        """The completions that gave it to an invocation with a value of its own."""
        self.has_ok_with_error = False
        self.has_overlap = False
        """Whether two operations were under way at a time."""
        self.events = 0
        self.index = self.time = -1
        """The latest ones."""
        self._monotonic = monotonic
        self._clients = clients
        self._crashed: dict[int, int] = {}
        """By process: the index of the info that ended it."""

    def add(self, ops: list[Op]) -> list[Operation]:
        """Take the next events, and number those in `ops` that have no index.

        Return the operations that they begin. One that is still `running` gets its completion
        later. What happened is what an ok says, so its value stands in the invocation too.
        Raises `HistoryError`.
        """
        begun: list[Operation] = []
        running, crashed, clients = self.running, self._crashed, self._clients
        index, time, has_overlap, is_invoke = self.index, self.time, False, OpType.INVOKE
        for position, op in enumerate(ops, self.events):
            if op.index < 0:
                op = ops[position - self.events] = msgspec.structs.replace(op, index=position)
            if op.index <= index:
                raise HistoryError(f"index {op.index} follows index {index}", position)
            index = op.index
            if op.time > time:
                time = op.time
            elif self._monotonic and 0 <= op.time < time:
                raise HistoryError(
                    f"op {index}: time runs backwards, from {time} to {op.time} ns", position
                )
            process = op.process
            if type(process) is not int:
                self.remarks.append(op)
            elif op.type is is_invoke:
                if process in running or process in crashed:
                    raise self._misused(op, process, position)
                if running:
                    has_overlap = True
                running[process] = one = Operation(
                    op, None, clients.get(process) if clients else None
                )
                begun.append(one)
            elif (ended := running.pop(process, None)) is None:
                raise HistoryError(
                    f"op {index}: process {process} completes {op.f} without having invoked it",
                    position,
                )
            else:
                invoke = ended.invoke
                if op.f != invoke.f or (op.key != invoke.key and op.key is not None):
                    raise _mismatched(invoke, op, position)
                force_setattr(ended, "completion", op)
                if op.type is not OK:
                    if op.type is INFO:
                        crashed[process] = index
                elif op.error is not None:
                    self.has_ok_with_error = True
                if op.f in COMPARED and (op.value != invoke.value or op.value is False):
                    self._compare(ended, op, position)
        self.index, self.time, self.events = index, time, self.events + len(ops)
        self.has_overlap |= has_overlap
        if index >= FOREVER:
            raise HistoryError(f"index {index} is too large", self.events - 1)
        return begun

    def _compare(self, operation: Operation, end: Op, position: int) -> None:
        invoke = operation.invoke
        if (happened := as_completed(invoke, end, position)) is not invoke:
            force_setattr(operation, "invoke", happened)
            self.happened[invoke.index] = happened.value
            if end.type is not FAIL and not _fills(invoke.value, happened.value):
                self.overruled.append(end)

    def _misused(self, op: Op, process: int, position: int) -> HistoryError:
        """Return the error for an invocation by a process that is busy or gone."""
        what = f"op {op.index}: process {process} invokes {op.f}"
        if (other := self.running.get(process)) is not None:
            return HistoryError(
                f"{what} while its {other.f} (op {other.call}) is still open", position
            )
        return HistoryError(
            f"{what} after its op {self._crashed[process]} ended in info: a process id must not be "
            "reused after an unknown outcome",
            position,
        )


def _mismatched(invoke: Op, end: Op, position: int) -> HistoryError:
    return HistoryError(
        f"op {end.index}: process {end.process} completes {_named(end)} but had invoked "
        f"{_named(invoke)} (op {invoke.index})",
        position,
    )


def as_completed(invoke: Op, end: Op, position: int = 0) -> Op:
    """Return the invocation as the completion tells it. Raises `HistoryError`.

    Another value can be what happened, or what the database answered: `true`, "OK", a revision.
    """
    asked, told = invoke.value, end.value
    # 0 is equal to False, which is another answer.
    if end.f not in COMPARED or told is None or (told == asked and told is not False):
        return invoke
    if isinstance(told, dict) and told.keys() == {RETURNED}:
        return invoke
    if end.type is OpType.OK and told is False and type(asked) is not bool:
        if end.f in _REFUSABLE:
            raise without_effect(end, position)
        return invoke
    if end.f not in ARGUED or (end.type is not OpType.OK and asked is not None):
        return invoke
    is_answer = str(told).lower() == "ok" or (asked is not None and type(told) is not type(asked))
    return invoke if is_answer else msgspec.structs.replace(invoke, value=told)


def without_effect(end: Op, position: int = 0) -> HistoryError:
    """Return the error for an ok with `false`, which is how many databases say: not done."""
    return HistoryError(
        f"op {end.index}: {end.f} ended ok with false: if it had no effect, record it with the "
        "type fail",
        position,
        op_index=end.index,
    )


def _fills(asked: Any, told: Any) -> bool:
    """Whether `told` is what was asked, with values in the place of nulls."""
    if asked is None or asked == told:
        return True
    if isinstance(asked, list) and isinstance(told, list) and len(asked) == len(told):
        return all(map(_fills, asked, told))
    return False


def _first_answer(overruled: Sequence[Op], paired: Sequence[Operation]) -> Op | None:
    """Return the first ok with another value than was asked for, if that is the usual case.

    Then it may be what the database answered each time: a revision, a total, the value before.
    """
    if not overruled:
        return None
    first = overruled[0]
    others = sum(ok.f == first.f for ok in overruled)
    alike = sum(one.f == first.f and one.is_ok for one in paired) - others
    is_usual = others > 1 and others > alike
    return first if is_usual or first.f in _ACCUMULATING else None


def _about_values(history: History, answer: Op, clients: Mapping[int, int] | None) -> Doubt:
    """Return the doubt whether the oks say what was written, or only what was answered."""

    def as_invoked() -> History:
        return History(
            [
                msgspec.structs.replace(op, value=None)
                if op.type is OpType.OK and op.f in ARGUED
                else op
                for op in history.ops
            ],
            monotonic=False,
            clients=clients,
        )

    return Doubt(
        f"op {answer.index}: {answer.f} ended ok with {str(answer.value)[:40]}, which is not the "
        "value that it was invoked with",
        "omit the value from ok events if it is only the database's reply and not the value that "
        "was written",
        as_invoked,
        only_invalid=True,
    )


def _named(op: Op) -> str:
    return op.f if op.key is None else f"{op.f} of {op.key}"
