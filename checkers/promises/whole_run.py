"""What the other objects of a run say about one that contradicts the model."""

from collections import Counter, defaultdict
from collections.abc import Callable, Iterable, Sequence
from functools import cached_property
from itertools import takewhile
from typing import Any

from labrys.checkers.history import FINAL, RETURNED, Operation, Phases
from labrys.checkers.promises.promise import Promise
from labrys.checkers.promises.results import is_field_name, scalars, type_of
from labrys.checkers.text import json_text
from labrys.checkers.verdict import Finding

_FORMS_MAX = 1_000


class Seen:
    """The responses of all objects, with memory for each object but not for each call."""

    def __init__(self, promise: Promise, operations: Iterable[Operation], phases: Phases) -> None:
        self.used: set[str | None] = set()
        self.refusals: set[str | None] = set()
        self.last_refusals: dict[str | None, str | None] = {}
        """By object: how its last call of the final phase ended."""
        self.ids: Counter[str] = Counter()
        self.results: defaultdict[str, dict[object, Any]] = defaultdict(dict)
        """By method: one result for each type and set of fields."""
        for one in operations:
            self.refusals.add(refusal := promise.refusal_in(one.completion))
            if phases.of(one.call) == FINAL:
                self.last_refusals[one.key] = refusal
            if one.is_ok:
                self.used.add(one.key)
                result, forms = one.value[RETURNED], self.results[one.f]
                names = field_names(result) if len(forms) < _FORMS_MAX else None
                forms.setdefault((type_of(result), names), result)
                if promise.methods[one.f].returns_id:
                    self.ids[json_text(one.value)] += 1


class WholeRun:
    """Reads the operations only when an object has failed."""

    def __init__(
        self, promise: Promise, operations: Callable[[], Iterable[Operation]], phases: Phases
    ) -> None:
        self._promise = promise
        self._operations = operations
        self._phases = phases

    @cached_property
    def seen(self) -> Seen:
        """What all operations have shown."""
        return Seen(self._promise, self._operations(), self._phases)

    def calls_before(
        self, findings: Sequence[Finding], time_ns: int
    ) -> dict[str | None, list[Operation]]:
        """Return the calls on the objects of these findings, up to the first one after a time."""
        calls: dict[str | None, list[Operation]] = {each.key: [] for each in findings}
        last = max((each.moment or 0 for each in findings), default=0)
        for one in takewhile(lambda one: one.call < last, self._operations()):
            its = calls.get(one.key)
            if its is not None and not (its and its[-1].invoke.time > time_ns):
                its.append(one)
        return calls


def field_names(result: Any) -> frozenset[Any]:
    """Return the names of the fields in a result."""
    return frozenset(value for where, value in scalars(result) if is_field_name(where))
