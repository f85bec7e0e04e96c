"""Registers that are judged without keeping their operations: reading makes columns of numbers.

That is enough to prove that a register is linearizable, as most are, in a fraction of the time and
memory. An explanation needs the operations, so those of the other keys are read again. Only
histories in normal form are judged so: `Unfit` says where one is not, or has a mistake in it.

The loop over the events is most of what a check takes. So values are decoded as something that a
dict can look up, and what can be decided once for each kind of operation is left to `_class_of`.
"""

from array import array
from collections import defaultdict
from collections.abc import Iterable, MutableSequence
from itertools import compress
from typing import Any, Final, Literal, TypeAlias

import msgspec

from labrys.checkers.budget import Budget, BudgetSpent
from labrys.checkers.formats.event_lines import EventFile, decoded
from labrys.checkers.formats.streaming.validation import as_happened
from labrys.checkers.history import FOREVER, HistoryError, Operation
from labrys.checkers.linearizability.blind import excuses
from labrys.checkers.linearizability.object_history import Reading, Subject
from labrys.checkers.linearizability.search import Survived
from labrys.checkers.linearizability.steps import Steps
from labrys.checkers.linearizability.subject_verdict import decide_subject
from labrys.checkers.long.register import Unfit
from labrys.checkers.models.model import Action, Model
from labrys.checkers.op import NEMESIS, Op, OpType

_CLASSES_MIN: Final = 2_000
_STEPS_PER_CLASS: Final = 4
"""With fewer, most values are distinct: those are judged without a search, and sooner."""
_CLASSES_MAX: Final = 100_000
_KEYS_MAX: Final = 200_000
"""With more of either, other ways need less memory."""
_PACKED_EVERY: Final = 250_000
"""After so many events their numbers go into arrays, which are slower and much smaller."""
_SAYS_NOTHING: Final = -1
"""The class of an operation that is no step."""

_Numbers: TypeAlias = MutableSequence[int]
"""Of the operations on one register, in order of call: the class, call and return of each."""


class _Event(msgspec.Struct, kw_only=True, forbid_unknown_fields=True, gc=False):
    """An op with a plain value. To a dict 1, 1.0 and true are equal, and lists are no keys."""

    index: int = -1
    time: int = -1
    type: OpType
    process: int
    f: Literal["read", "write", "cas", "get", "put", "delete"]
    key: str | None = None
    value: int | str | tuple[int | str | None, ...] | None = None
    error: Any = None
    node: str | None = None


_Open: TypeAlias = tuple[_Event, _Numbers, int]
_decode: Final = msgspec.json.Decoder(_Event).decode_lines
_NOBODY: Final[Any] = NEMESIS
"""The process of a remark, which only counts for the order of indices and times."""
_IDLE: Final[_Open] = _Event(type=OpType.INFO, process=_NOBODY, f=_NOBODY), [], 0
"""What a process is doing that has nothing to complete."""


class Columns:
    """The registers of a history, from its events."""

    def __init__(self, model: Model) -> None:
        """Begin without events. Raises Unfit if the model is no register."""
        if not model.is_register or model.by_process:
            raise Unfit("the columnar checker supports only register models")
        self._reading = Reading(model)
        self._latest: defaultdict[str | None, list[int]] = defaultdict(list)
        self._packed: dict[str | None, array[int]] = {}
        """The `_Numbers` of each register are these, and then its latest."""
        self._known: dict[tuple[OpType, str, Any, Any], int] = {}
        """The class of what was done, by outcome, function, argument and answer."""
        self._answers: defaultdict[str, dict[Any, int]] = defaultdict(dict)
        self._echoes: defaultdict[str, dict[Any, int]] = defaultdict(dict)
        """The same by function and answer alone, of oks without an argument or that repeat it."""
        self._open: dict[int, _Open] = {}
        """What each process is doing, and where its numbers are."""
        self._looked_at = self._events = self._packed_at = 0
        self._index = self._time = -1
        self._takes_any_values = False

    @property
    def keys(self) -> list[str | None]:
        """The key of each register, in the order in which they were first used."""
        return list(self._latest)

    @property
    def operations(self) -> int:
        """How many there are, those without effect included."""
        return sum(map(len, (*self._latest.values(), *self._packed.values()))) // 3

    def add(self, ops: Iterable[Op]) -> None:
        """Take the next events. Raises Unfit if the history has to be looked at as a whole."""
        self._add(list(map(_as_event, ops)))

    def read(self, file: EventFile, *, any_values: bool = False) -> None:
        """Take a whole file, and unless told so only one whose values repeat. Raises Unfit."""
        self._takes_any_values = any_values
        for lines in file.event_pieces():
            try:
                events = _decode(lines)
            except (msgspec.DecodeError, UnicodeDecodeError, RecursionError):
                events = list(map(_as_event, decoded(lines)))
            self._add(events)
        self.end()

    def end(self) -> None:
        """Take the end of the history. Raises Unfit."""
        for begun, numbers, place in self._running().values():
            numbers[place] = self._class_of(begun, None)
        self._assert_plain()

    def _add(self, events: list[_Event]) -> None:
        if events and (events[0].index < 0 or events[-1].index < 0):
            for position, event in enumerate(events, self._events):
                if event.index < 0:
                    event.index = position
        open_, latest, answers, echoes = self._open, self._latest, self._answers, self._echoes
        invoke, ok, index, time = OpType.INVOKE, OpType.OK, self._index, self._time
        for event in events:
            if index >= (index := event.index):
                raise Unfit("its events are not in order")
            if event.time >= time:
                time = event.time
            elif event.time >= 0:
                raise Unfit("its events are not in order")
            if event.type is invoke:
                if event.process in open_:
                    raise Unfit(f"process {event.process} has two operations in flight at once")
                numbers: _Numbers = latest[event.key]
                open_[event.process] = event, numbers, len(numbers)
                numbers += (_SAYS_NOTHING, index, FOREVER)
                continue
            begun, numbers, place = open_.pop(event.process, _IDLE)
            if (
                event.type is ok
                and event.f == begun.f
                and event.key == begun.key
                and event.error is None
            ):
                try:
                    if begun.value is None:
                        numbers[place] = answers[event.f][event.value]
                        numbers[place + 2] = index
                        continue
                    if begun.value == event.value:
                        numbers[place] = echoes[event.f][event.value]
                        numbers[place + 2] = index
                        continue
                except KeyError:
                    pass  # it is the first of its kind
            self._complete(begun, event, numbers, place)
        if index >= FOREVER:
            raise Unfit("its indices are too large")
        self._index, self._time = index, time
        self._events += len(events)
        self._assert_plain()
        if self._events - self._packed_at > _PACKED_EVERY:
            self._pack()

    def _complete(self, begun: _Event, end: _Event, numbers: _Numbers, place: int) -> None:
        """Take any completion; that of a usual kind is remembered for `_add`."""
        if end.process == _NOBODY:
            return
        if begun is _IDLE[0] or end.f != begun.f or end.key not in (None, begun.key):
            raise Unfit(f"process {end.process} completes an operation that it did not invoke")
        if end.type is OpType.OK and end.error is not None:
            raise Unfit("an operation has the type ok but also an error")
        what = end.type, end.f, begun.value, end.value
        if (number := self._known.get(what)) is None:
            number = self._known[what] = self._class_of(begun, end)
            if end.type is OpType.OK and begun.value in (None, end.value):
                (self._answers if begun.value is None else self._echoes)[end.f][end.value] = number
        numbers[place] = number
        if end.type is OpType.INFO:
            self._open[end.process] = _IDLE  # for ever: it must not begin anything else
        else:
            numbers[place + 2] = end.index

    def _class_of(self, begun: _Event, end: _Event | None) -> int:
        invoke, completion = _as_op(begun), None if end is None else _as_op(end)
        if completion is not None and as_happened(invoke, completion) is not invoke:
            raise Unfit("an operation completed with a value that differs from its invocation")
        if self._reading.model.functions.get(begun.f) == "read" and begun.value is not None:
            raise Unfit("the invocation of a read already has a value")
        try:
            return self._reading.compiler.number(Operation(invoke, completion))
        except (HistoryError, RecursionError) as error:
            raise Unfit(str(error)) from None

    def _assert_plain(self) -> None:
        """Raise Unfit if the values so far are of another kind than this is made for."""
        actions = self._reading.compiler.classes.actions
        if any(map(_has_list, actions[self._looked_at :])):
            raise Unfit("the history's values are lists, which may contain keys or versions")
        self._looked_at = len(actions)
        repeat = len(actions) <= max(_CLASSES_MIN, self._events // 2 // _STEPS_PER_CLASS)
        if not (repeat or self._takes_any_values) or len(actions) > _CLASSES_MAX:
            raise Unfit("most of its values are distinct")
        if len(self._latest) > _KEYS_MAX:
            raise Unfit("it has too many keys")
        if len(self._known) > 2 * _CLASSES_MAX:  # each write is answered with a revision, say
            self._known.clear()

    def _pack(self) -> None:
        self._packed_at = self._events
        for process, (begun, numbers, place) in self._running().items():
            packed = self._packed.setdefault(begun.key, array("q"))
            if numbers is not packed:
                self._open[process] = begun, packed, len(packed) + place
        for key, numbers in self._latest.items():
            if numbers:
                self._packed.setdefault(key, array("q")).extend(numbers)
                numbers.clear()

    def is_observed(self) -> bool:
        """Whether anything was seen that a wrong register could have answered otherwise."""
        observes, actions = self._reading.model.observes, self._reading.compiler.classes.actions
        seen = {number for number, action in enumerate(actions) if observes(action)}
        return any(
            numbers[place] in seen and numbers[place + 2] != FOREVER
            for numbers in (*self._latest.values(), *self._packed.values())
            for place in range(0, len(numbers), 3)
        )

    def subject(self, key: str | None) -> Subject:
        """Return a register. Without its operations it can be judged, but not explained."""
        numbers: _Numbers = self._latest[key]
        if key in self._packed:
            numbers = self._packed[key] + array("q", numbers)
        columns = [numbers[0::3], numbers[1::3], numbers[2::3]]
        if _SAYS_NOTHING in columns[0]:
            are_steps = bytes(map(_SAYS_NOTHING.__ne__, columns[0]))
            for place, column in enumerate(columns):
                columns[place] = column[:0]
                columns[place].extend(compress(column, are_steps))
        subject = Subject(self._reading, (), key)
        subject.steps = Steps(self._reading.compiler.classes, *columns)
        return subject

    def is_proven(self, key: str | None, budget: Budget) -> bool:
        """Whether a register is linearizable, and shows by it that it is right."""
        subject = self.subject(key)
        decided = decide_subject(subject, budget)
        try:
            return isinstance(decided, Survived) and not excuses(subject, budget)
        except BudgetSpent:
            return False

    def count(self, key: str | None) -> int:
        """Return how many operations a register has."""
        return (len(self._latest[key]) + len(self._packed.get(key, ()))) // 3

    def _running(self) -> dict[int, _Open]:
        return {process: one for process, one in self._open.items() if one is not _IDLE}

    def unended(self) -> set[int]:
        """Return the invocations that have no completion."""
        return {begun.index for begun, _, _ in self._running().values()}


def _as_event(op: Op) -> _Event:
    f: Any = op.f
    if not isinstance(op.process, int):
        if op.process != NEMESIS and op.type is not OpType.INFO:
            raise Unfit("its clients have names")
        return _Event(index=op.index, time=op.time, type=OpType.INFO, process=_NOBODY, f=f)
    value: Any = op.value
    if not (value is None or type(value) is int or type(value) is str):
        value = msgspec.json.encode(value)  # as bytes it is equal to no plain one
    return _Event(
        index=op.index,
        time=op.time,
        type=op.type,
        process=op.process,
        f=f,
        key=op.key,
        value=value,
        error=op.error,
    )


def _as_op(event: _Event) -> Op:
    value: Any = event.value
    if isinstance(value, bytes):
        value = msgspec.json.decode(value)
    elif isinstance(value, tuple):
        value = list(value)
    return Op(event.type, event.process, event.f, event.index, key=event.key, value=value)


def _has_list(action: Action) -> bool:
    """Whether an action has a list in its values, as JSON texts."""
    arguments = action.arg if isinstance(action.arg, tuple) else (action.arg,)
    return any(str(text).startswith("[") for text in (*arguments, action.result))
