"""Tries a model out before the run, with calls like those of a run and without a service.

That finds most crashes and all that is unpredictable within milliseconds. It also shows which
refusals and fields the model knows, which later helps to decide whether the model is to blame.
"""

import itertools
import random
from collections import defaultdict
from collections.abc import Iterator, Mapping
from typing import Any, Final

import msgspec

from labrys.checkers.promises.choices import NewId
from labrys.checkers.promises.objects import (
    NOT_CREATED,
    CallOutcome,
    Objects,
    State,
    place_in_model,
    taken_by,
)
from labrys.checkers.promises.promise import Kind, Promise, PromiseError, shown
from labrys.checkers.promises.results import ANY, is_field_name, known_part, scalars, type_of
from labrys.workloads.promises.known import Known
from labrys.workloads.promises.marks import Mark, of_kind
from labrys.workloads.promises.mistakes import returns_a_value

_OBJECTS: Final = 10
_CALLS: Final = 30
_IDS_PER_CALL: Final = 4


def rehearsed(promise: Promise, marks: Mapping[str, Mark], client: type) -> Promise:
    """Return the promise with what its model knows. Raises PromiseError for a mistake."""
    codes: set[str] = set()
    fields: set[str] = set()
    results: dict[str, Any] = {}
    types: dict[str, set[type]] = defaultdict(set)
    for mark, outcome in _Rehearsal(promise, marks).outcomes():
        if outcome.refusal is None:
            types[mark.method.name].add(type_of(outcome.result))
        if outcome.refusal is not None:
            codes.update([] if outcome.refusal is ANY else [outcome.refusal])
        elif outcome.result is not None:
            fields.update(name for field, name in scalars(outcome.result) if is_field_name(field))
            if outcome.result is not ANY:
                results[mark.method.name] = outcome.result
    for name, result in results.items():
        if not returns_a_value(getattr(client, name)):
            raise PromiseError(
                f"{name} returns nothing, but the model's {name} returns {shown(result)}; return "
                "the response of the service",
                marks[name].method.where,
            )
    if both := sorted(codes & promise.transient):
        raise PromiseError(
            f"transient: the model itself refuses with {both[0]!r}, so that error is a real "
            "result; remove it from transient"
        )
    return msgspec.structs.replace(
        promise,
        model_codes=frozenset(codes),
        model_fields=frozenset(fields),
        model_types={name: frozenset(each) for name, each in types.items()},
    )


class _Rehearsal:
    def __init__(self, promise: Promise, marks: Mapping[str, Mark]) -> None:
        self._model: Any = promise.model
        self._marks = marks
        self._objects = Objects(promise)
        self._objects.is_suspicious = True
        self._rng, self._numbers = random.Random(0), itertools.count(1)

    def outcomes(self) -> Iterator[tuple[Mark, CallOutcome]]:
        """Yield how the calls of the operations and queries ended."""
        rng, creating = self._rng, of_kind(self._marks, Kind.CREATES)
        others = of_kind(self._marks, Kind.OPERATION, Kind.QUERY)
        for _ in range(_OBJECTS):
            known = Known(None)
            if creating:
                mark = rng.choice(creating)
                state = self._call(NOT_CREATED, mark, known).state
                known.learn(mark, None if mark.method.has_key else "id", self._marks)
            else:
                state = self._sound(rng.choice(self._objects.initial())).state
            for _ in range(_CALLS if state is not NOT_CREATED else 0):
                if possible := [mark for mark in others if known.allows(mark)]:
                    outcome = self._call(state, mark := rng.choice(possible), known)
                    if outcome.refusal is None:
                        self._check_result(mark, outcome.result)
                        known.learn(mark, known_part(outcome.result), self._marks)
                    state = outcome.state
                    yield mark, outcome

    def _call(self, state: State, mark: Mark, known: Known) -> CallOutcome:
        method, objects = mark.method, self._objects
        arguments = known.arguments(mark, self._rng, self._numbers)
        call = objects.call(method, objects.arguments_text(method.name, arguments))
        for outcome in objects.outcomes(state, call):  # with placeholders for the new ids
            self._sound(outcome)
        count = 0 if method.kind is Kind.QUERY else _IDS_PER_CALL
        names = {NewId(number): f"id{next(self._numbers)}" for number in range(count)}
        return self._rng.choice([*map(self._sound, objects.outcomes(state, call, names))])

    def _sound(self, outcome: CallOutcome) -> CallOutcome:
        if outcome.mistake is not None:
            raise outcome.mistake
        return outcome

    def _check_result(self, source: Mark, result: Any) -> None:
        """The model has to know a result that it will be given as an argument."""
        name = source.method.name
        for mark in self._marks.values():
            for parameter, taken in mark.results().items():
                is_modelled = mark.method.kind in (Kind.OPERATION, Kind.QUERY)
                if taken._method != name or not is_modelled or result is None:
                    continue
                is_unknown = taken._value(known_part(result)) is None
                if is_unknown and parameter in taken_by(self._model, mark.method):
                    raise PromiseError(
                        f"{self._model.__name__}.{name} returns {shown(result)}, but "
                        f"{mark.method.name} takes `{parameter}` from that result; return new_id() "
                        "in its place",
                        place_in_model(self._model, name),
                    )
