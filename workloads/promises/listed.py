"""Lists of calls, for replaying and shrinking, that do not depend on the ids of one run.

A history has the ids that the service gave out, and the next run gets others. So a list leaves out
the id of an object, and names the call whose result an argument takes:

    {f: place, key: k3, value: {quantity: 2, as: 17}}
    {f: cancel, key: k3, value: {order: {result_of: 17}}}

An argument from `other_key` is always labrys's name for that object.

`as` is a keyword of Python, so no parameter has that name. A call waits for the calls that it
depends on. If one of them is not in the list or has failed, the call is left out.
"""

from collections.abc import Iterable, Mapping, Sequence
from typing import Any, Final

import msgspec

from labrys.checkers.history import RETURNED, Operation
from labrys.checkers.op import Op, OpType
from labrys.checkers.promises.promise import KEY, Kind
from labrys.checkers.text import json_text
from labrys.workloads.generator import PENDING, Generator, Pending
from labrys.workloads.generator.context import Context
from labrys.workloads.planned_operation import PlannedOperation
from labrys.workloads.promises.marks import Mark

_AS: Final = "as"
_RESULT_OF: Final = "result_of"


def without_ids(
    planned: Sequence[PlannedOperation], operations: Iterable[Operation], marks: Mapping[str, Mark]
) -> list[PlannedOperation]:
    """Return a list that was taken from these `operations` of a history, free of their ids."""
    takes = [each for mark in marks.values() for each in mark.results().values()]
    values: list[dict[str, Any]] = []
    sources: dict[tuple[Any, ...], int] = {}
    """By object, method, field and value: the number of the first call that returned it."""
    keys: dict[str, str | None] = {}
    """By the id that the service gave to an object."""
    for number, operation in zip(range(len(planned)), operations, strict=False):
        value = {name: each for name, each in operation.invoke.value.items() if name != KEY}
        values.append(value)
        method = marks[operation.f].method if operation.f in marks else None
        for name in method.others if method else ():
            value[name] = keys.get(json_text(value[name]), value[name])
        if method and method.returns_id and operation.is_ok:
            keys[json_text(operation.value[RETURNED])] = operation.key
        for name, taken in marks[operation.f].results().items() if operation.f in marks else ():
            found = (operation.key, taken._method, taken._field, json_text(value.get(name)))
            if (source := sources.get(found)) is not None:
                values[source][_AS], value[name] = source, {_RESULT_OF: source}
        for taken in takes if operation.is_ok else ():
            if taken._method == operation.f:
                text = json_text(taken._value(operation.value[RETURNED]))
                sources.setdefault((operation.key, operation.f, taken._field, text), number)
    pairs = zip(planned, values, strict=True)
    return [msgspec.structs.replace(each, value=value) for each, value in pairs]


def check_listed(op: Op, marks: Mapping[str, Mark]) -> None:
    """Raise ValueError if a listed call does not fit its method."""
    method, value = marks[op.f].method, op.value or {}
    if not isinstance(value, dict) or value.keys() - {_AS} != {*method.parameters}:
        wanted = ", ".join(f"{name}: ..." for name in method.parameters)
        raise ValueError(f"its value must map parameter names to arguments: {{{wanted}}}")
    for name in method.others:
        if not isinstance(value[name], str):
            raise ValueError(f"its argument {name} must be the key of another object, such as k1")
    if (op.key is None) is (method.has_key or method.kind is Kind.CREATES):
        raise ValueError("it needs a key" if op.key is None else "it takes no key")


class Listed:
    """A `Planner` that plays such a list, and puts in the ids of this run."""

    def __init__(self, plain: Generator, marks: Mapping[str, Mark]) -> None:
        """`plain` plays the list as it is written. It needs no events."""
        self._plain = plain
        self._marks = marks
        self._needs_creating = any(mark.method.kind is Kind.CREATES for mark in marks.values())
        self._results: dict[tuple[str, Any], Any] = {}
        """What the calls returned that others depend on, by their key or their number."""
        self._open: dict[int | str, list[tuple[str, Any]]] = {}
        """By process: the names under which the result of its call will be known."""

    def next(self, ctx: Context) -> Op | Pending | None:
        while (step := self._plain.op(ctx)) is not None:
            op, rest = step
            if type(op) is not Op:
                self._plain = rest
                return op
            mark, arguments = self._marks[op.f], dict(op.value or {})
            missing = [each for each in self._needs(op, mark) if each not in self._results]
            if any(each in names for each in missing for names in self._open.values()):
                return PENDING
            self._plain = rest
            if not missing and (begun := self._begun(op, mark, arguments)) is not None:
                return begun
        return None

    def ended(self, completion: Op) -> None:
        for name in self._open.pop(completion.process, ()):
            if completion.type is OpType.OK:
                is_id = name[0] == _AS or self._marks[completion.f].method.returns_id
                self._results[name] = completion.value[RETURNED] if is_id else None

    def _needs(self, op: Op, mark: Mark) -> list[tuple[str, Any]]:
        is_of_object = self._needs_creating and op.key is not None
        needs = [(KEY, op.key)] if is_of_object and mark.method.kind is not Kind.CREATES else []
        needs += [(KEY, op.value[name]) for name in mark.method.others if self._needs_creating]
        return needs + [(_AS, number) for number in _references(op, mark).values()]

    def _begun(self, op: Op, mark: Mark, arguments: dict[str, Any]) -> Op | None:
        names = [(_AS, arguments.pop(_AS))] if _AS in arguments else []
        for name, number in _references(op, mark).items():
            arguments[name] = mark.results()[name]._value(self._results[_AS, number])
            if arguments[name] is None:
                return None
        for name in mark.method.others:
            if (other := self._results.get((KEY, arguments[name]))) is not None:
                arguments[name] = other
        if mark.method.kind is Kind.CREATES:
            names.append((KEY, op.key))
        elif mark.method.has_key and (known_as := self._results.get((KEY, op.key))) is not None:
            arguments = {KEY: known_as, **arguments}
        self._open[op.process] = names
        return msgspec.structs.replace(op, value=arguments)


def _references(op: Op, mark: Mark) -> dict[str, int]:
    """Return the arguments that name an earlier call, each with the number of that call."""
    given = {name: op.value[name] for name in mark.results()}
    return {
        name: value[_RESULT_OF]
        for name, value in given.items()
        if isinstance(value, dict) and value.keys() == {_RESULT_OF}
    }
