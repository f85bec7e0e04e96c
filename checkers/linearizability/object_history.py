"""One object's operations: as they were, and ready for a search where there is need of one."""

from collections.abc import Sequence
from functools import cached_property

from labrys.checkers.budget import Budget
from labrys.checkers.history import Operation
from labrys.checkers.linearizability.distinct.outcome import NotApplicable
from labrys.checkers.linearizability.register_search import Registers, RegisterSearch
from labrys.checkers.linearizability.search import Search
from labrys.checkers.linearizability.steps import Compiler, Steps
from labrys.checkers.models.model import Model
from labrys.checkers.models.narrating import Narrating, as_call
from labrys.checkers.text import json_text
from labrys.checkers.wording import at


class Reading:
    """How the operations of one history are read: shared by its objects, equal ones read once."""

    def __init__(self, model: Model) -> None:
        self.model = model
        self.compiler = Compiler(model)
        self._table = Registers.empty()

    def table(self) -> Registers | None:
        """Return what the classes so far do to a register; None if some do more than that."""
        if not self.model.is_register:
            return None
        return self._table if self._table.extend(self.model, self.compiler.classes) else None


class Subject:
    """One object: its operations, and the same as a search sees them."""

    def __init__(
        self,
        reading: Reading,
        operations: Sequence[Operation],
        key: str | None = None,
        part: str | None = None,
    ) -> None:
        """Take what was done to the object under `key`, or to a `part` of it that stands by itself.

        Raises `HistoryError` for an operation that is none of the model.
        """
        self.key = key
        self.part = part
        self.model = reading.model
        self.operations = operations
        """All that were invoked, in order."""
        self.outcome = reading.model.distinct(operations)
        """What is known without a search."""
        self.reading = reading
        self.final_writes_at: int | None = None
        """The index of the event at which the final writes of its run begin."""

    @property
    def needs_search(self) -> bool:
        """Whether nothing is known yet."""
        return isinstance(self.outcome, NotApplicable)

    @cached_property
    def steps(self) -> Steps:
        """The operations that say something.

        Made when somebody asks first, if `subjects` has not made them: an object with distinct
        values seldom needs them.
        """
        return self.reading.compiler.steps(self.operations)

    @cached_property
    def kept(self) -> Sequence[Operation]:
        """The operation of each step."""
        calls = set(self.steps.call)
        return [operation for operation in self.operations if operation.invoke.index in calls]

    @property
    def table(self) -> Registers | None:
        """What the classes do, if the object is a register."""
        return self.reading.table()

    @property
    def is_queue(self) -> bool:
        """Whether it is a FIFO queue that is empty at first."""
        return self.model.is_fifo and not self.model.initial

    def search(self, budget: Budget, steps: Steps | None = None) -> Search:
        """Return a fresh search over all steps, or over others of the same classes."""
        steps = self.steps if steps is None else steps
        table = self.table
        if table is None:
            return Search(self.model, steps, budget)
        return RegisterSearch(self.model, steps, budget, table)

    def name(self) -> str:
        """Return how to call the object: `key "k7"`."""
        what = "the history" if self.key is None else f"key {json_text(self.key)}"
        return what if self.part is None else f"{self.part} in {what}"

    def told(self, number: int) -> str:
        """Return one operation in words: `op 1219, process 3: read() returned 5 at 12.410 s`."""
        operation, step = self.kept[number], self.steps[number]
        if isinstance(self.model, Narrating):
            return f"op {operation.call}: {self.model.told(operation)}"
        text = f"op {operation.call}, process {operation.process}: {as_call(step.action)}"
        completion = operation.completion
        if step.ret is None:
            return f"{text}{at(operation.invoke.time)}, outcome unknown"
        return f"{text}{at(completion.time if completion else -1)}"


def subjects(
    model: Model, keys: dict[str | None, list[Operation]], in_order: Sequence[Operation] = ()
) -> list[Subject]:
    """Return the objects of a history, one for each key and each part that stands by itself.

    Those that need a search are ready for it, which is done sooner where the operations of all keys
    are given `in_order`, too. Raises `HistoryError` for an operation that is none of the model.
    """
    reading = Reading(model)
    found: list[Subject] = []
    for key, operations in keys.items():
        whole = Subject(reading, operations, key)
        parts = model.parts(operations) if whole.needs_search else None
        if parts is None:
            found.append(whole)
        else:
            found += [Subject(reading, some, key, part) for part, some in parts]
    searched = [subject for subject in found if subject.needs_search]
    together = {subject.key: subject for subject in searched if subject.part is None}
    if together and in_order:
        for key, steps in reading.compiler.steps_by_key(in_order, together).items():
            together[key].steps = steps
    for subject in searched:
        _ = subject.steps  # what no operation of the model is, is told now
    return found
