"""What the clients learned after the heal: which keys were read, and which nodes answered.

A node may refuse by design, as a follower does that serves nobody. Its error is then no silence,
and is known from the time before the first fault: some node gave it without any success.
"""

from collections import Counter
from collections.abc import Callable, Sequence

from labrys.checkers.fault import FaultEvent
from labrys.checkers.history import FINAL, FOREVER, MAIN, Operation
from labrys.checkers.op import Op
from labrys.checkers.run.answers import WRONG_ANSWER
from labrys.checkers.run.errors import _is_mistake, error_code, was_answered
from labrys.checkers.text import json_text


class AfterHeal:
    """Takes the operations of a run in order of invocation."""

    def __init__(
        self,
        faults: Sequence[FaultEvent],
        is_read: Callable[[Op], bool],
        *,
        is_scripted: bool = False,
    ) -> None:
        """A scripted test need not have asked every node before its first fault. There, any error
        but a timeout may be the refusal of a healthy follower."""
        self._is_scripted = is_scripted
        self._is_read = is_read
        self._first_fault_ns = min((event.time for event in faults), default=FOREVER)
        self.written: dict[str | None, None] = {}
        """The keys that may have been changed, in order; None is an object without a key."""
        self._read: set[str | None] = set()
        self._keyless: dict[str, bool] = {}
        """Whether each final read without a key was answered, by what it asks for."""
        self._worked: set[str] = set()
        """The functions that succeeded in the main phase."""
        self._served_at_first: set[str] = set()
        self._refused_at_first: dict[str, set[str]] = {}
        """By node: its errors before the first fault."""
        self.answering: set[str] = set()
        """The nodes that served an operation after the heal."""
        self._failed: dict[str, Operation] = {}
        """By node: its last failure after the heal."""
        self._errors: dict[str, Counter[str]] = {}
        """By node: the codes of all of them."""

    def see(self, operation: Operation, phase: str) -> None:
        """Take one more operation."""
        if phase == FINAL:
            self._see_final(operation)
        elif phase == MAIN:
            self._see_main(operation)

    def _see_main(self, operation: Operation) -> None:
        invoke, completion = operation.invoke, operation.completion
        if invoke.key not in self.written and not (operation.is_fail or self._is_read(invoke)):
            self.written[invoke.key] = None
        if operation.is_ok:
            self._worked.add(invoke.f)
        if invoke.node is None or completion is None or completion.time >= self._first_fault_ns:
            return
        if was_answered(operation):
            self._served_at_first.add(invoke.node)
        else:
            self._refused_at_first.setdefault(invoke.node, set()).add(error_code(completion))

    def _see_final(self, operation: Operation) -> None:
        invoke, is_answered = operation.invoke, was_answered(operation)
        if is_answered:
            self._read.add(invoke.key)
        if invoke.key is None and self._is_read(invoke):
            asked = json_text([invoke.f, invoke.value])
            self._keyless[asked] = is_answered or self._keyless.get(asked, False)
        if invoke.node is None or operation.completion is None:
            return
        if is_answered:
            self.answering.add(invoke.node)
        else:
            self._failed[invoke.node] = operation
            self._errors.setdefault(invoke.node, Counter())[error_code(operation.completion)] += 1

    def unread(self) -> list[str | None]:
        """Return the keys that were written, and not read after the heal."""
        read = self._read if all(self._keyless.values()) else self._read - {None}
        return [key for key in self.written if key not in read]

    def refusing(self) -> list[str]:
        """Return the nodes that served nothing after the heal, but refused as healthy ones do."""
        usual = {
            code
            for node, codes in self._refused_at_first.items()
            if node not in self._served_at_first
            for code in codes
        }
        if self._is_scripted:
            seen = (code for codes in self._errors.values() for code in codes)
            usual |= {code for code in seen if not ("timeout" in code.lower() or _is_mistake(code))}
        return sorted(
            node
            for node, codes in self._errors.items()
            if self.answering and node not in self.answering and not usual.isdisjoint(codes)
        )

    def silent(self) -> dict[str, Operation]:
        """Return the last failure of each node that was asked in vain after the heal."""
        well = {*self.answering, *self.refusing()}
        return {node: last for node, last in sorted(self._failed.items()) if node not in well}

    def has_stopped_serving(self) -> bool:
        """Whether every node fails after the heal, in operations that succeeded before."""
        failed = {operation.f for operation in self._failed.values()}
        return not self.answering and not failed.isdisjoint(self._worked)

    def mistake(self) -> str | None:
        """Say so if the client failed by itself after the heal, or could not take the answers."""
        codes = [code for errors in self._errors.values() for code in errors]
        if WRONG_ANSWER in codes:
            return "the answers have a wrong form"
        return next((f"the client raised {code}" for code in codes if _is_mistake(code)), None)

    def silent_in_words(self) -> dict[str, str]:
        """Say how each silent node failed."""
        return {node: self.in_words(node) for node in self.silent()}

    def in_words(self, node: str) -> str:
        """Say how a silent node failed."""
        errors = self._errors[node]
        ((code, _),) = errors.most_common(1)
        return f"0 of {errors.total():,} operations succeeded, mostly with the error {code}"
