"""A register that tells its version with every answer, as jepsen-io/etcd records it."""

from collections.abc import Hashable
from itertools import islice
from typing import Any, ClassVar, Final

from labrys.checkers.history import History, HistoryError, Operation
from labrys.checkers.models.model import Action, Illegal, Model, known_function, wanted
from labrys.checkers.text import json_text

_LOOKED_AT: Final = 100
"""Operations that show how values are recorded: all of them do."""


class VersionedRegister(Model):
    """A register whose values are [version, value]; the version rises with every change.

    `read` returns such a pair; `write [null, v]` and `cas [null, [expected, new]]` end ok with the
    version that they made. A version of null says nothing, nor does a read of [null, null].
    """

    functions: ClassVar[dict[str, str]] = {"read": "read", "write": "write", "cas": "cas"}
    observers = frozenset({"read", "cas"})

    def __init__(self, initial: Any = None) -> None:
        self.initial: Hashable = (0, False, json_text(initial))

    def action(self, operation: Operation) -> Action | None:
        f = known_function(operation, self.functions)
        if operation.is_fail:
            return None
        value = operation.value if operation.is_ok and operation.value else operation.invoke.value
        if f == "read" and (not operation.is_ok or value in (None, [None, None])):
            return None
        if (
            not isinstance(value, list)
            or len(value) != 2
            or type(value[0]) not in (int, type(None))
        ):
            raise wanted(operation, "[version, value]", value)
        version = value[0] if operation.is_ok else None
        if f != "cas":
            return Action(f, json_text(value[1]), version)
        if not isinstance(value[1], list) or len(value[1]) != 2:
            raise wanted(operation, "[version, [expected, new]]", value)
        return Action(f, (json_text(value[1][0]), json_text(value[1][1])), version)

    def step(self, state: Hashable, action: Action) -> Hashable | Illegal:
        assert isinstance(state, tuple), f"no state of a versioned register: {state}"
        lowest, is_exact, held = state
        version = action.result
        assert isinstance(version, int | None), f"no version: {version}"
        expected = action.arg[0] if isinstance(action.arg, tuple) else action.arg
        if action.f != "write" and held != expected:
            return Illegal(f"the register holds {held}")
        if action.f == "read":
            if version is None or (is_exact and version == lowest):
                return state
            if is_exact or version < lowest:
                return Illegal(f"the version is {lowest}{'' if is_exact else ' or later'}")
            return (version, True, held)
        new = action.arg[1] if isinstance(action.arg, tuple) else action.arg
        if version is None:
            return (lowest + 1, False, new)
        if version <= lowest:
            return Illegal(f"version {lowest} was there before")
        return (version, True, new)

    def shown(self, state: Hashable) -> str:
        assert isinstance(state, tuple), f"no state of a versioned register: {state}"
        lowest, is_exact, held = state
        return f"{held} (version {lowest}{'' if is_exact else ' or later'})"


def assert_unversioned(history: History) -> None:
    """Raise `HistoryError` if the values of a register are [version, value].

    Nobody who writes knows the version beforehand: it is invoked with null, or with the value
    alone, which then comes back with its version.
    """
    written: set[str] = set()
    for operation in islice(history.operations, _LOOKED_AT):
        asked, told = operation.invoke.value, operation.value
        if asked is not None:
            written.add(json_text(asked))
        for value in (asked, told):
            if not _is_pair(value):
                continue
            is_asked = value[0] is None and (operation.f != "cas" or _is_pair(value[1]))
            is_told = type(value[0]) is int and json_text(value[1]) in written
            if is_asked or (is_told and json_text(value) not in written):
                raise HistoryError(
                    f"op {operation.call}: {operation.f} of {json_text(value)[:80]}: for values "
                    "of the form [version, value], use the model versioned-register",
                    op_index=operation.call,
                )


def _is_pair(value: object) -> bool:
    return isinstance(value, list) and len(value) == 2
