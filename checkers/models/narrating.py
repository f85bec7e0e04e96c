"""Models that describe their operations and objections themselves, in the words of their user."""

from abc import ABC, abstractmethod
from collections.abc import Hashable

from labrys.checkers.checker import DataChecker
from labrys.checkers.history import Operation
from labrys.checkers.models.model import Action, Model, described


class Narrating(Model, ABC):
    """The explanation of a violation asks such a model, and does not print its actions."""

    @classmethod
    @abstractmethod
    def checker(cls, *, all_keys: bool = True) -> DataChecker:
        """Return the checker that knows how to use this model."""

    @abstractmethod
    def told(self, operation: Operation) -> str:
        """Return an operation with its outcome, its node and its time."""

    @abstractmethod
    def objection(self, action: Action, state: Hashable) -> str:
        """Return why an action is illegal in a state."""

    @abstractmethod
    def sentence(self, operation: Operation, action: Action, state: Hashable) -> str:
        """Return the headline for an operation that is illegal in a state."""

    @abstractmethod
    def mismatch(self, operation: Operation, action: Action, state: Hashable) -> str:
        """Return its method and the expected and actual kind of outcome, without any values."""


def as_call(action: Action) -> str:
    """Return an action as a function call: `spend(60) returned -20`, `write(4)`."""
    f, call = action.f, described(action._replace(result=None))
    if f in ("txn", "look"):
        return described(action)
    text = f"{f}({call.removeprefix(f).strip()})"
    if action.result is None:
        return text
    return f"{text} returned {described(Action(f, None, action.result)).removeprefix(f'{f} -> ')}"
