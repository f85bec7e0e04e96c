"""Figures of a history that need each operation once: so they need no memory for long ones."""

from typing import ClassVar, Protocol

from labrys.checkers.checker import Evidence
from labrys.checkers.history import History, Operation, Phases
from labrys.checkers.verdict import CheckResult


class Measure(Protocol):
    """Takes the clients' operations in order of invocation, and keeps none of them."""

    def see(self, operation: Operation, phase: str) -> None:
        """Take one more operation, of this phase of the run."""

    def result(self) -> CheckResult:
        """Return what the operations so far amount to."""


class Measuring:
    """A checker that consists of a measure."""

    name: ClassVar[str]

    def measure(self, evidence: Evidence, phases: Phases) -> Measure:
        """Return a new measure of a run with these phases."""
        raise NotImplementedError

    def check(self, history: History, evidence: Evidence) -> CheckResult:
        """Measure all of `history`."""
        measure = self.measure(evidence, history.phases)
        for operation, phase in zip(history.operations, history._operation_phases, strict=True):
            measure.see(operation, phase)
        return measure.result()
