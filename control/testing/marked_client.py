"""The `cluster` fixture's client for a system whose own client has marked methods."""

import inspect
import itertools
from collections.abc import Callable
from functools import partial
from typing import Any

from labrys.checkers.history import RETURNED
from labrys.checkers.op import Op, OpType
from labrys.checkers.promises.promise import KEY, Kind
from labrys.checkers.promises.results import as_json
from labrys.checkers.text import json_text
from labrys.control.errors import UsageError
from labrys.control.testing.recorded import RecordedClient, TestHistory
from labrys.workloads.client import Client
from labrys.workloads.promises.marks import Mark
from labrys.workloads.promises.workload import PromiseWorkload


class ObjectNames:
    """The history's names for the objects whose ids the service chose, shared by all clients."""

    def __init__(self) -> None:
        self.by_id: dict[str, str] = {}
        """By the id as JSON."""
        self._numbers = itertools.count()

    def new(self) -> str:
        """Return a name that no object has yet."""
        return f"k{next(self._numbers)}"


class MarkedClient(RecordedClient):
    """Has the marked methods, with their own parameters and results. They raise OpError."""

    def __init__(
        self,
        make: Callable[[], Client],
        node: str,
        history: TestHistory,
        workload: PromiseWorkload,
        names: ObjectNames,
        sleep: Callable[[float], None],
    ) -> None:
        super().__init__(make, node, history, has_no_effect=workload.has_no_effect, sleep=sleep)
        self._workload = workload
        self._names = names
        for name in workload.marks.keys() - {"call", "invoke", "close", "node"}:
            setattr(self, name, partial(self._method, name))

    def invoke(self, f: str, value: Any = None, *, key: Any = None) -> Op:
        """See `RecordedClient`. `value` has the arguments by name, and `key` may be an id that the
        service chose."""
        mark = self._mark(f)
        if not isinstance(value, dict | None):
            raise UsageError(f"{f}: use keyword arguments, such as client.{f}(name=value)")
        given = {**({} if key is None else {KEY: key}), **(value or {})}
        arguments = _arguments(mark, (), given)
        name = self._name_of_object(mark, arguments)
        done = super().invoke(f, arguments, key=name)
        if done.type is OpType.OK and mark.method.returns_id and name is not None:
            self._names.by_id.setdefault(json_text(done.value[RETURNED]), name)
        return done

    def call(self, f: str, value: Any = None, *, key: Any = None) -> Any:
        """Call a marked method and return its result. Raises OpError unless it succeeds."""
        return super().call(f, value, key=key)[RETURNED]

    def _method(self, f: str, /, *positional: Any, **named: Any) -> Any:
        return self.call(f, _arguments(self._mark(f), positional, named))

    def _mark(self, f: str) -> Mark:
        marks = self._workload.marks
        if f not in marks:
            client = self._workload.marked.__name__
            raise UsageError(f"{client} has no marked method {f!r}; it has {', '.join(marks)}")
        return marks[f]

    def _name_of_object(self, mark: Mark, arguments: dict[str, Any]) -> str | None:
        """Return the key for the history. Only an id that the service chose stays an argument."""
        method = mark.method
        if not method.has_key:
            return self._names.new() if method.returns_id else None
        text, creating = json_text(arguments[KEY]), self._workload.promise.of_kind(Kind.CREATES)
        if text in self._names.by_id:
            return self._names.by_id[text]
        if creating and all(each.returns_id for each in creating):  # no call has returned this id
            return self._names.by_id.setdefault(text, self._names.new())
        key = arguments.pop(KEY)
        if not isinstance(key, str):
            raise UsageError(f"{method.name}: the key has to be a string, not {key!r}")
        return key


def _arguments(mark: Mark, positional: tuple[Any, ...], named: dict[str, Any]) -> dict[str, Any]:
    """Return the arguments of a call by name, as JSON values. Raises UsageError."""
    signature = inspect.signature(mark.function)
    _, *parameters = signature.parameters.values()
    try:
        bound = signature.bind(None, *positional, **named).arguments
        arguments = {each.name: each.default for each in parameters if each.name in mark.values}
        for each in parameters:
            if each.name in bound:
                is_rest = each.kind is each.VAR_KEYWORD
                arguments |= bound[each.name] if is_rest else {each.name: bound[each.name]}
        return dict(as_json(arguments))
    except TypeError as error:
        listed = ", ".join(each.name for each in parameters)
        raise UsageError(f"{mark.method.name}({listed}): {error}") from error
