"""Guards a `Model` that a user wrote, so that its mistakes are not blamed on the service.

The search relies on `step` being a pure function over hashable values, and on the model knowing
that a timed-out operation has no result. `GuardedModel` stands between the two. It makes up for
what it safely can, and raises `ModelError` with the user's line for the rest.

`step` returns no state when it rejects a result, so the effect of a timed-out operation has to be
found by trial: `_Probe` notes the values with which `step` compares the result, and `step` is then
called with each of them. Only real values are tried, so no state is reached that the model forbids.
If `step` does more with a result than to compare it, a violation on that object is in doubt.
"""

import traceback
from collections.abc import Callable, Hashable, Iterable, Mapping, Sequence
from contextlib import suppress
from functools import cached_property
from typing import Any, Final

import msgspec

from labrys.checkers.history import HistoryError, Operation
from labrys.checkers.models.model import Action, Illegal, Model
from labrys.checkers.models.model_source import is_own, place_of, short_path
from labrys.checkers.op import OpType
from labrys.checkers.text import json_text

_VERIFIED_STEPS: Final = 1_000
"""The number of first calls of `step` that are repeated, to see whether it is a pure function."""
_THOROUGH_STEPS: Final = 50
_THOROUGH_REPEATS: Final = 10
_SETTINGS: Final = (
    "pure", "blind", "observers", "accumulates", "by_process", "asserts_failures", "is_register",
    "is_fifo", "initial", "functions",
)  # fmt: skip
_HOOKS: Final = (
    "unseen", "blurred", "states", "parts", "distinct", "observes", "needs", "leaves",
)  # fmt: skip
_NO_RESULT: Final = (
    "an operation with an unknown outcome has no result: in `action`, use `operation.value` if "
    "`operation.is_ok` and None otherwise; in `step`, apply the operation but skip the result "
    "check when the result is None"
)
_RETURN: Final = "`step` must return the next state, or Illegal(reason)"
_IMMUTABLE: Final = (
    "keep the state in numbers, strings, tuples and frozensets, and return a new state instead "
    "of changing the old one"
)
_AS_TEXT: Final = (
    "the default `action` passes arguments and results as JSON text: decode them with json.loads, "
    "or write your own `action`"
)


class ModelError(Exception):
    """A mistake in a user's model, which says nothing about the service."""

    def __init__(self, message: str, advice: str) -> None:
        super().__init__(message, advice)
        self.message = message
        self.advice = advice


def guarded(model: Model) -> Model:
    """Return the model for the search: a built-in one as it is, and any other with a guard."""
    is_built_in = not any(is_own(model, name) for name in ("action", "step"))
    return model if is_built_in else GuardedModel(model)


class _Call(Action):
    """An action that is not hashable as it is, or whose outcome is unknown."""

    original: Action
    is_unanswered: bool
    is_made_up: bool
    """Whether `action` took the result from an operation that has none."""
    _key: Hashable

    @classmethod
    def of(
        cls, original: Action, *, is_unanswered: bool = False, is_made_up: bool = False
    ) -> "_Call":
        result = None if is_unanswered else original.result
        call = cls(original.f, _printable(original.arg), _printable(result))
        call.original, call.is_unanswered, call.is_made_up = original, is_unanswered, is_made_up
        call._key = (_contents(original), is_unanswered, is_made_up)
        return call

    def __hash__(self) -> int:
        return hash(self._key)

    def __eq__(self, other: object) -> bool:
        return isinstance(other, _Call) and self._key == other._key

    def __ne__(self, other: object) -> bool:
        return not self == other


class _Probe:
    """Stands for a result. It equals nothing, and any use but a comparison raises TypeError."""

    def __init__(self) -> None:
        self.candidates: list[Any] = []

    def __eq__(self, other: object) -> bool:
        self.candidates.append(other)
        return False

    def __bool__(self) -> bool:
        self.candidates += [True, False]
        return False

    def __repr__(self) -> str:
        if not self.candidates:  # After a comparison, it is only printed in a reason.
            raise TypeError("the result is unknown")
        return "?"


class _WithoutValue(Operation, frozen=True):
    """An operation of unknown outcome, whose `value` is a probe instead of its argument."""

    @property
    def value(self) -> Any:
        assert self.completion is not None, "it holds the probe"
        return self.completion.value


class GuardedModel(Model):
    """Behaves like a user's model, but raises `ModelError` where that breaks the rules."""

    def __init__(self, model: Model) -> None:
        self._model = model
        self._name = type(model).__name__
        self._has_own_action = is_own(model, "action")
        self._steps = 0
        self._undecided: set[Action] = set()
        """The timed-out actions whose effect depends on the result that they never got."""
        self._handles_no_result: set[str] = set()
        """The functions that `step` was seen to apply without a result."""
        self._returned_none: str | None = None
        self.mistake: ModelError | None = None
        """The first mistake, in case somebody has caught its exception."""
        vars(self).update({name: getattr(model, name) for name in _SETTINGS})
        vars(self).update({name: self._hook(name) for name in _HOOKS})
        if not isinstance(model.functions, Mapping):
            vars(self)["functions"] = {name: name for name in model.functions}

    def action(self, operation: Operation) -> Action | None:
        try:
            action = self._model.action(operation)
        except (HistoryError, RecursionError, MemoryError):
            raise
        except Exception as error:
            is_read = self.functions.get(operation.f, operation.f) in self.pure
            is_failed = operation.is_fail and not self.asserts_failures
            if is_failed or (operation.is_info and is_read):
                return None  # The search ignores these anyway.
            advice = _NO_RESULT if operation.is_info else "`action` must accept every operation"
            raise self._raised("action", error, _told(operation), advice) from error
        if action is None:
            return None
        if not isinstance(action, Action):
            said = f"returned {action!r:.100} for {_told(operation)}"
            raise self._wrong("action", said, "return Action(f, argument, result)")
        if operation.is_info and action.f not in self.pure:
            is_made_up = self._uses_missing_value(operation, action, "result")
            return _Call.of(action, is_unanswered=True, is_made_up=is_made_up)
        return action if _is_hashable(action) else _Call.of(action)

    def step(self, state: Hashable, action: Action) -> Hashable | Illegal:
        if isinstance(action, _Call) and action.is_unanswered:
            return self._step_unanswered(state, action)
        original = _original(action)
        after = self._step(state, original)
        if isinstance(after, Illegal):
            if original is not action or self._steps <= _VERIFIED_STEPS:
                self._assert_comparable(state, original)
        elif action.f in self.pure and after != state:
            raise self._wrong(
                "step",
                f"returned {after!r:.100} {_at(state, original)}, but {action.f!r} is in `pure`",
                "return the state unchanged or Illegal(reason); if the operation does change the "
                "state, remove it from `pure`",
            )
        return after

    def shown(self, state: Hashable) -> str:
        """See `Model`. A state that it cannot print must not hide a finding."""
        try:
            return self._model.shown(state)
        except Exception:
            return repr(state)

    def doubt(self, operations: Sequence[Operation], event: int) -> ModelError | None:
        """Return why the model may be the cause of a violation at `event` on one object."""
        for operation in operations:
            if operation.is_info and operation.call < event:
                alike = [other for other in operations if other.is_ok and other.f == operation.f]
                if method := self._mishandled_by(operation, alike):
                    said = f"cannot tell the effect of {_told(operation)}"
                    return ModelError(f"{self._heading(method)} {said}", _NO_RESULT)
        reads = (one for one in operations if one.is_ok and one.f in self.pure)
        if self._returned_none and not any(one.value is None for one in reads):
            return ModelError(f"{self._heading('step')} {self._returned_none}", _RETURN)
        return None

    def _mishandled_by(self, unanswered: Operation, answered: Sequence[Operation]) -> str | None:
        """Return the method that may have lost the effect of a timed-out operation."""
        action = self.action(unanswered)
        if action is None:
            actions = filter(None, map(self.action, answered))
            is_update = any(each.f not in self.pure for each in actions)
            is_listed = unanswered.f in self.functions and unanswered.f not in self.pure
            is_dropped = is_update or (is_listed and not answered)
            return "action" if is_dropped and self._has_own_action else None
        if not isinstance(action, _Call) or not action.is_unanswered:
            return None
        if action in self._undecided:
            return "step" if action.is_made_up or action.f not in self._handles_no_result else None
        has_results = any(one.value not in (None, one.invoke.value) for one in answered)
        is_in_argument = self._uses_missing_value(unanswered, action.original, "arg")
        return "action" if has_results and is_in_argument else None

    def _uses_missing_value(self, operation: Operation, action: Action, field: str) -> bool:
        """Whether a field of `action` comes from the value that a timed-out operation lacks."""
        end = operation.completion or operation.invoke
        end = msgspec.structs.replace(end, type=OpType.INFO, value=_Probe())
        try:
            other = self._model.action(_WithoutValue(operation.invoke, end, operation.client))
            return bool(getattr(other, field) != getattr(action, field))
        except Exception:  # It has looked into the probe.
            return getattr(action, field) is not None

    def _step_unanswered(self, state: Hashable, call: _Call) -> Hashable | Illegal:
        action = call.original
        if not call.is_made_up:
            after = self._tried(state, action)
            if not isinstance(after, Illegal) and after != state:
                self._handles_no_result.add(action.f)
                return self._step(state, action)
        probe = _Probe()
        blindly = self._tried(state, action._replace(result=probe))
        if blindly is not _FAILED and not probe.candidates and not call.is_made_up:
            return self._step(state, action, _NO_RESULT)
        tried = [self._tried(state, action._replace(result=each)) for each in probe.candidates]
        legal = [each for each in (*tried, blindly) if not isinstance(each, Illegal)]
        effects = list(dict.fromkeys(each for each in legal if each != state))
        if blindly is _FAILED or len(effects) > 1:
            self._undecided.add(call)
            if not call.is_made_up and not isinstance(self._tried(self.initial, action), Illegal):
                self._handles_no_result.add(action.f)
        return effects[0] if effects else self._step(state, action, _NO_RESULT)

    def _tried(self, state: Hashable, action: Action) -> Hashable | Illegal:
        """Call `step` with a result that it may not be prepared for."""
        try:
            after = self._model.step(state, action)
            hash(after)
        except Exception:
            return _FAILED
        return after

    def _step(self, state: Hashable, action: Action, advice: str = "") -> Hashable | Illegal:
        """Call `step`, and verify that it behaves like a pure function."""
        self._steps += 1
        if self._steps > _VERIFIED_STEPS:
            return self._step_once(state, action, advice)
        before, told = _contents(state), _at(state, action)
        after = self._step_once(state, action, advice)
        if _contents(state) != before:
            raise self._wrong("step", f"changed its state in place {told}", _IMMUTABLE)
        for _ in range(_THOROUGH_REPEATS if self._steps <= _THOROUGH_STEPS else 1):
            again = self._step_once(state, action, advice)
            are_illegal = isinstance(after, Illegal) and isinstance(again, Illegal)
            if not are_illegal and after != again and _contents(after) != _contents(again):
                raise self._wrong(
                    "step",
                    f"returned first {after!r:.100} and then {again!r:.100} {told}",
                    "`step` is called many times and in any order, so it must depend only on its "
                    "arguments: not on `self`, a global variable, a clock or random numbers",
                )
        return after

    def _step_once(self, state: Hashable, action: Action, advice: str) -> Hashable | Illegal:
        try:
            after = self._model.step(state, action)
        except (RecursionError, MemoryError):
            raise
        except Exception as error:
            advice = advice or self._advice_about(error, state)
            raise self._raised("step", error, _at(state, action), advice) from error
        if after is None and self.initial is not None:  # It is a state of only a few models.
            self._returned_none = self._returned_none or f"returned None {_at(state, action)}"
        elif after is Illegal or isinstance(after, Exception):
            raise self._wrong("step", f"returned {after!r:.100} {_at(state, action)}", _RETURN)
        elif not isinstance(after, Illegal) and not _is_hashable(after):
            said = f"returned the unhashable state {after!r:.100} {_at(state, action)}"
            raise self._wrong("step", said, _IMMUTABLE)
        return after

    def _advice_about(self, error: Exception, state: Hashable) -> str:
        if state is None and self._returned_none:
            return f"`step` {self._returned_none}; {_RETURN}"
        if state is Model.initial:
            return f"set `initial` in {self._name} to the state before the first operation"
        if isinstance(error, TypeError) and "unhashable" in str(error):
            return "turn the list, dict or set into a tuple or frozenset in `action`"
        if isinstance(error, TypeError) and not self._has_own_action:
            return _AS_TEXT
        return f"{_RETURN}, in every state: the search also tries orders that did not happen"

    def _assert_comparable(self, state: Hashable, action: Action) -> None:
        """Raise ModelError if `step` rejected a result only because of the form that it has."""
        probe = _Probe()
        self._tried(state, action._replace(result=probe))
        for expected in probe.candidates:
            if isinstance(self._tried(state, action._replace(result=expected)), Illegal):
                continue
            if self._has_own_action:
                types = {type(expected), type(action.result)}
                is_same = _text(expected) == _text(action.result) and not types.isdisjoint(
                    {list, dict}
                )
                advice = "convert the result in `action`: a list never equals a tuple or a set"
            elif action.f not in self.observers:
                is_same, advice = (
                    True,
                    f"add {action.f!r} to `observers`; only observers receive their result",
                )
            else:
                is_same = not isinstance(expected, str) and _text(expected) == action.result
                advice = _AS_TEXT
            if is_same:
                said = f"compares the result {action.result!r:.100} with {expected!r:.100}"
                raise self._wrong("step", f"{said} {_at(state, action)}", advice)

    def _hook(self, name: str) -> Callable[..., Any]:
        """Return one of the optional methods, which gets the actions as the model made them."""
        method = getattr(self._model, name)

        def unwrapped(argument: Any) -> Any:
            if isinstance(argument, Action):
                return _original(argument)
            return [_original(each) for each in argument]

        def hook(*arguments: Any) -> Any:
            try:
                return method(*map(unwrapped, arguments))
            except (HistoryError, RecursionError, MemoryError):
                raise
            except Exception as error:
                advice = f"fix `{name}`, or rename it if labrys is not meant to call it"
                raise self._raised(name, error, "", advice) from error

        return hook

    def _raised(self, method: str, error: Exception, when: str, advice: str) -> ModelError:
        frames = traceback.extract_tb(error.__traceback__)
        file = getattr(getattr(getattr(self._model, method), "__code__", None), "co_filename", None)
        lines = [frame.lineno for frame in frames if frame.filename == file]
        is_located = file is not None and lines and is_own(self._model, method)
        where = f"{short_path(str(file))}:{lines[-1]}" if is_located else None
        when = f"for {when}" if method == "action" else when
        said = f"raised {type(error).__name__}{f': {error}' if str(error) else ''}"
        return self._wrong(method, f"{said} ({when})" if when else said, advice, where)

    def _wrong(self, method: str, said: str, advice: str, where: str | None = None) -> ModelError:
        mistake = ModelError(f"{self._heading(method, where)} {said}", advice)
        self.mistake = self.mistake or mistake
        return mistake

    def _heading(self, method: str, where: str | None = None) -> str:
        return f"{where or place_of(type(self._model), method)}: {self._name}.{method}"


_FAILED: Final = Illegal("it raised an exception")


def _original(action: Any) -> Any:
    return action.original if isinstance(action, _Call) else action


def _is_hashable(value: Any) -> bool:
    try:
        hash(value)
    except TypeError:
        return False
    return True


def _contents(value: Any, within: tuple[int, ...] = ()) -> Hashable:
    """Return a hashable snapshot of a value, which is equal for equal contents."""
    if id(value) in within:
        return within.index(id(value))
    within = (*within, id(value))
    parts: Iterable[Any]
    if isinstance(value, dict):
        parts = value.items()
    elif isinstance(value, set | frozenset):
        return frozenset(_contents(each, within) for each in value)
    elif isinstance(value, list | tuple):
        parts = value
    elif hasattr(value, "__dict__") and not callable(value):
        parts = [
            (name, each)
            for name, each in vars(value).items()
            if not isinstance(getattr(type(value), name, None), cached_property)
        ]
    else:
        return type(value), value if _is_hashable(value) else repr(value)
    return type(value), tuple(_contents(each, within) for each in parts)


def _text(value: Any) -> str:
    with suppress(TypeError):
        return json_text(value)
    return repr(value)


def _printable(value: Any) -> Hashable:
    return value if _is_hashable(value) else _text(value)


def _at(state: Hashable, action: Action) -> str:
    return f"for {action!r:.200} in the state {state!r:.100}"


def _told(operation: Operation) -> str:
    value = operation.invoke.value
    call = operation.f if value is None else f"{operation.f} {_text(value):.100}"
    return f"op {operation.call} ({call}){', whose outcome is unknown' * operation.is_info}"
