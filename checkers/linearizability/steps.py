"""The operations of one object as columns: what every search works on.

A history of a million operations is too many objects. Here an operation is a number, its action one
of few numbered classes, and its interval two integers.
"""

from collections.abc import Iterable, Iterator, MutableSequence, Sequence
from copy import copy
from typing import Any, Final, NamedTuple, TypeAlias, overload

from labrys.checkers.history import FOREVER, Operation
from labrys.checkers.models.model import Action, Model
from labrys.checkers.op import OpType

_Column: TypeAlias = MutableSequence[int]
"""A list; of very many steps an array, which takes a fifth of the memory."""


class Step(NamedTuple):
    """One operation as a search sees it. `call` and `ret` are indices into the history."""

    action: Action
    call: int
    ret: int | None
    """None: crashed."""


class Classes:
    """The distinct actions of a history, numbered. Operations of one class are interchangeable."""

    def __init__(self) -> None:
        self.actions: list[Action] = []
        self._numbers: dict[Action, int] = {}

    def number(self, action: Action) -> int:
        """Return the number of `action`'s class."""
        known = self._numbers.setdefault(action, len(self.actions))
        if known == len(self.actions):
            self.actions.append(action)
        return known


class Steps(Sequence[Step]):
    """Operations of one object in order of call, as columns over numbered classes."""

    __slots__ = ("call", "classes", "of_class", "ret")

    def __init__(self, classes: Classes, of_class: _Column, call: _Column, ret: _Column) -> None:
        self.classes = classes
        self.of_class = of_class
        self.call = call
        self.ret = ret
        """`FOREVER` for a crashed one."""

    @classmethod
    def of(cls, steps: Iterable[Step], classes: Classes | None = None) -> "Steps":
        """Return `steps` as columns, in order of call."""
        classes = classes or Classes()
        ordered = sorted(steps, key=lambda step: step.call)
        return cls(
            classes,
            [classes.number(step.action) for step in ordered],
            [step.call for step in ordered],
            [FOREVER if step.ret is None else step.ret for step in ordered],
        )

    def __len__(self) -> int:
        return len(self.call)

    @overload
    def __getitem__(self, number: int) -> Step: ...
    @overload
    def __getitem__(self, number: slice) -> Sequence[Step]: ...
    def __getitem__(self, number: int | slice) -> Step | Sequence[Step]:
        if isinstance(number, slice):
            return [self[n] for n in range(*number.indices(len(self)))]
        ret = self.ret[number]
        action = self.classes.actions[self.of_class[number]]
        return Step(action, self.call[number], None if ret == FOREVER else ret)

    def __iter__(self) -> Iterator[Step]:
        return (self[number] for number in range(len(self)))

    def action(self, number: int) -> Action:
        """Return what step `number` does."""
        return self.classes.actions[self.of_class[number]]

    def chosen(self, numbers: Iterable[int]) -> "Steps":
        """Return only the steps `numbers`, which rise."""
        chosen = list(numbers)
        return Steps(
            self.classes,
            [self.of_class[n] for n in chosen],
            [self.call[n] for n in chosen],
            [self.ret[n] for n in chosen],
        )

    def without(self, numbers: Iterable[int]) -> "Steps":
        rest = Steps(self.classes, copy(self.of_class), copy(self.call), copy(self.ret))
        for number in sorted(numbers, reverse=True):
            del rest.of_class[number], rest.call[number], rest.ret[number]
        return rest

    def actions(self, *, crashed: bool | None = None) -> list[Action]:
        """Return the distinct actions of these steps; only the (not) crashed ones if asked."""
        if crashed is None:
            found = set(self.of_class)
        else:
            found = {
                c
                for c, ret in zip(self.of_class, self.ret, strict=True)
                if (ret == FOREVER) is crashed
            }
        return [self.classes.actions[c] for c in sorted(found)]

    def events(self) -> list[int]:
        """Return calls and returns in order of time: `n` is the call of step n, `~n` its return."""
        count = len(self.call) + 1
        codes = [call * count + n for n, call in enumerate(self.call)]
        codes += [-(ret * count + n) for n, ret in enumerate(self.ret) if ret != FOREVER]
        codes.sort(key=abs)
        return [code % count if code > 0 or code == 0 else ~(-code % count) for code in codes]


class Compiler:
    """Turns operations into steps of a model; equal ones are looked at only once."""

    def __init__(self, model: Model) -> None:
        self.classes = Classes()
        self._model = model
        self._known: dict[Any, int] = {}

    def steps(self, operations: Sequence[Operation]) -> Steps:
        """Return what may have happened to the one object of these operations.

        Failed operations did not happen unless the model says otherwise, and a crashed one without
        an effect has nothing to say. Raises `HistoryError` for an operation the model cannot have.
        """
        key = operations[0].invoke.key if operations else None
        return self.steps_by_key(operations, [key])[key]

    def steps_by_key(
        self, operations: Iterable[Operation], keys: Iterable[str | None]
    ) -> dict[str | None, Steps]:
        """Return the same for the object under each of `keys`; others are passed over.

        They are made in one pass in the order of the history, as the operations lie in memory:
        to go from key to key would take twice as long.
        """
        known, number_of = self._known, self.number
        ok, fail, failed = OpType.OK, OpType.FAIL, _FAILED  # this loop is most of a quick check
        columns: dict[str | None, _Columns] = {key: ([], [], []) for key in keys}
        for operation in operations:
            invoke = operation.invoke
            column = columns.get(invoke.key)
            if column is None:
                continue
            completion = operation.completion
            answered: Any = None
            ret = FOREVER
            if completion is not None:
                outcome = completion.type
                if outcome is ok:
                    answered, ret = completion.value, completion.index
                elif outcome is fail:
                    answered, ret = failed, completion.index
            asked = invoke.value
            # Only plain integers and texts are looked up as they are: 1, 1.0 and true are equal to
            # a dict, and lists cannot be hashed.
            key: Any = None
            kind = type(asked)
            if kind is list and len(asked) == 2 and type(asked[0]) is int is type(asked[1]):
                if answered is None or answered is failed or answered == asked:
                    key = (invoke.f, asked[0], asked[1], answered is failed, ret == FOREVER)
            elif (kind is int or asked is None or kind is str) and (
                type(answered) is int or answered is None or type(answered) is str
            ):
                key = (invoke.f, asked, answered, ret == FOREVER)
            number = None if key is None else known.get(key)
            if number is None:
                number = number_of(operation)
                # What a failure claims depends on its error, which is not in the key.
                is_claim = answered is failed and self._model.asserts_failures
                if key is not None and not self._model.by_process and not is_claim:
                    known[key] = number
            if number < 0:
                continue
            of_class, calls, returns = column
            of_class.append(number)
            calls.append(invoke.index)
            returns.append(ret)
        return {key: Steps(self.classes, *column) for key, column in columns.items()}

    def number(self, operation: Operation) -> int:
        """Return the class of what an operation does; -1 if it says nothing.

        Raises `HistoryError` if it is none of the model.
        """
        action = self._model.action(operation)
        if action is None or (operation.is_fail and not self._model.asserts_failures):
            return -1
        number = self.classes.number(action)
        return -1 if operation.is_info and action.f in self._model.pure else number


_Columns: TypeAlias = tuple[list[int], list[int], list[int]]
"""Of one object: the classes of its steps, their calls and their returns."""
_FAILED: Final = "\0failed"
