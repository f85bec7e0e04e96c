"""The model: what one object is supposed to do, one operation at a time.

A model is a pure step function over immutable states. JSON values are kept as canonical JSON text:
that makes any of them hashable, keeps 1, true and "1" apart, and is what people are shown.
"""

from collections.abc import Callable, Hashable, Iterable, Mapping, Sequence
from typing import Any, ClassVar, Final, NamedTuple

from labrys.checkers.history import HistoryError, Operation
from labrys.checkers.linearizability.distinct.outcome import NotApplicable, Outcome
from labrys.checkers.text import json_text

ABSENT: Final = "null"
"""The state of a register that nobody has written."""
UNSEEN: Final = "(a value that no operation observes)"
"""Stands for all states that no operation of the history can tell apart. No JSON text equals it."""


class Action(NamedTuple):
    """What an operation does to an object. Operations with equal actions are interchangeable."""

    f: str
    arg: Hashable = None
    result: Hashable = None


class Illegal(NamedTuple):
    """The action cannot happen in this state, and why: `the register holds 4, not 5`."""

    reason: str


class Model:
    """A sequential specification of one object; see docs/checkers.md.

    A subclass defines `functions`, `initial` and `step`. By default, `action` passes the argument
    and result of each operation to `step` as JSON text. Override it to validate or convert them.
    """

    functions: ClassVar[Mapping[str, str]] = {}
    """Maps each `f` that may appear in a history to the name that `step` sees."""
    pure: frozenset[str] = frozenset()
    """The functions that never change the state."""
    blind: frozenset[str] = frozenset()
    """The functions that are always legal and whose new state is independent of the old state."""
    observers: frozenset[str] = frozenset()
    """The functions whose results are checked. The results of other functions are ignored."""
    accumulates: ClassVar[bool] = False
    """Whether changes accumulate, so that only a later read shows that they took effect."""
    by_process: bool = False
    """Whether it matters which process performs an operation."""
    asserts_failures: bool = False
    """Whether a failed operation says something about the state."""
    is_register: ClassVar[bool] = False
    """Whether `read`, `write` and `cas` do here what they do to a register."""
    is_fifo: ClassVar[bool] = False
    """Whether `put` and `take` do here what they do to a FIFO queue."""
    initial: Hashable = ABSENT
    """The state before any operation."""

    def action(self, operation: Operation) -> Action | None:
        """Return what `operation` does, or None if it says nothing about the object.

        Raises `HistoryError` if the operation does not belong to this model.
        """
        f = known_function(operation, self.functions)
        if f not in self.observers:
            return Action(f, json_text(operation.invoke.value))
        argument = json_text(operation.invoke.value)
        return Action(f, argument, json_text(operation.value) if operation.is_ok else None)

    def step(self, state: Hashable, action: Action) -> Hashable | Illegal:
        """Return the state after `action`, or `Illegal` with the reason why it cannot happen."""
        raise NotImplementedError

    def unseen(self, certain: Iterable[Action], crashed: Iterable[Action]) -> Callable[[Any], bool]:
        """Return a predicate that is true for states that none of these actions can observe.

        The search replaces all such states with `UNSEEN`, which merges orders that look the same.
        """
        return lambda state: False

    def blurred(
        self, certain: Iterable[Action], crashed: Iterable[Action]
    ) -> Callable[[Hashable], Hashable]:
        """Return a function that removes from a state whatever these actions cannot observe.

        By default, it maps all `unseen` states to a single state.
        """
        unseen = self.unseen(certain, crashed)
        return lambda state: UNSEEN if unseen(state) else state

    def states(self, actions: Iterable[Action]) -> set[Hashable] | None:
        """Return all states that `actions` can tell apart, or None if they cannot be listed."""
        return None

    def parts(self, operations: Sequence[Operation]) -> list[tuple[str, list[Operation]]] | None:
        """Split the operations into named, independent parts, or return None if that is impossible.

        The history is valid exactly if every part is (Horn and Kroening 2015, P-compositionality).
        """
        return None

    def distinct(self, operations: Sequence[Operation]) -> Outcome:
        """Check operations with unique values without a search, if the model has a way to do so.

        The operations come straight from the history and have not passed through `action`. For an
        operation that does not belong to this model, return `NotApplicable` or raise as `action`
        does.
        """
        return NotApplicable("this model is always searched")

    def assert_fit(self, operations: Iterable[Operation]) -> None:
        """Raise `HistoryError` for the first operation that does not belong to this model."""
        for operation in operations:
            self.action(operation)

    def observes(self, action: Action) -> bool:
        """Return whether the outcome of `action` could reveal an incorrect object.

        A history without any such operation cannot be checked.
        """
        return action.f in self.observers

    def needs(self, action: Action) -> str | None:
        """Return the only state in which `action` is legal, as text, or None if there are
        several.
        """
        return None

    def leaves(self, action: Action) -> str | None:
        """Return the state after `action` as text, or None if it depends on the previous state."""
        return None

    def shown(self, state: Hashable) -> str:
        """Return `state` as JSON text or words."""
        return state if isinstance(state, str) else json_text(state)


def described(action: Action) -> str:
    """Return `action` for people: `read -> 5`, `write 4`, `cas 4 -> 7`."""
    if isinstance(action.result, tuple):  # the elements of a list or a set
        action = action._replace(result=listed(map(str, action.result)))
    match action:
        case ("txn" | "look", tuple(micros), _) if all(_is_micro(micro) for micro in micros):
            return f"txn {listed(_micro_told(*micro) for micro in micros)}"
        case ("cas", (old, new), _):
            return f"cas {old} -> {new}"
        case (f, tuple(arguments), result):
            return described(Action(f, listed(map(str, arguments)) if arguments else None, result))
        case (f, None | "null", None):
            return f
        case (f, None | "null", result):
            return f"{f} -> {result}"
        case (f, argument, None):
            return f"{f} {argument}"
        case (f, argument, result):
            return f"{f} {argument} -> {result}"
    raise AssertionError(f"no such action: {action}")


def _is_micro(value: object) -> bool:
    return isinstance(value, tuple) and len(value) == 3


def _micro_told(f: str, key: str, value: str | None) -> str:
    return f'["{f}",{key},{value or ABSENT}]'


def known_function(operation: Operation, functions: Mapping[str, str]) -> str:
    """Return what the operation's function means. Raises `HistoryError` if it is not known."""
    f = operation.invoke.f
    if f not in functions:
        raise HistoryError(
            f"op {operation.call}: {f!r} is not one of {', '.join(functions)}",
            op_index=operation.call,
            functions=functions,
        )
    return functions[f]


def listed(texts: Iterable[str]) -> str:
    """Return JSON texts as the text of a list."""
    return f"[{','.join(texts)}]"


def wanted(operation: Operation, what: str, value: Any) -> HistoryError:
    """Return the error for an operation whose value is of the wrong type."""
    return HistoryError(
        f"op {operation.call}: {operation.f} needs {what}, not {json_text(value)[:80]}",
        op_index=operation.call,
    )
