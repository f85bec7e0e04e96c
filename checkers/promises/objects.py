"""Calls the methods of a user's mutable model as if they were pure functions.

A state is the pickle of an object. Each call gets a copy of its own, so a refused call is undone by
dropping the copy. Equal pickles are one state, which remembers the outcomes of its calls. Two equal
objects may have different pickles; that costs time, but never changes a verdict.
"""

import inspect
import io
import pickle
import traceback
from collections.abc import Mapping, Sequence
from contextlib import suppress
from types import FunctionType
from typing import Any, Final, NamedTuple

import msgspec

from labrys.checkers.promises import choices
from labrys.checkers.promises.choices import CHOICES_MAX, Branch, NewId
from labrys.checkers.promises.promise import (
    Kind,
    Method,
    Promise,
    PromiseError,
    call_text,
    file_and_line,
    place_of,
    shown,
)
from labrys.checkers.promises.results import ANY, as_json

_STATES_MAX: Final = 100_000
"""Beyond this number of states, the states of earlier objects are forgotten."""
_LIKE_REFUSALS: Final = (ValueError, LookupError, RuntimeError)
_NO_NAMES: Final[Mapping[NewId, Any]] = {}


class Call:
    """A method of the model with its arguments."""

    __slots__ = ("_arguments", "_text", "is_query", "method")

    def __init__(self, method: Method, text: str) -> None:
        """`text` has the arguments as a JSON object."""
        self.method = method
        self.is_query = method.kind is Kind.QUERY
        self._text = text
        given: dict[str, Any] = msgspec.json.decode(text)
        is_mutable = any(isinstance(value, list | dict) for value in given.values())
        self._arguments = None if is_mutable else given

    def arguments(self) -> dict[str, Any]:
        """Return arguments that the model may keep and change."""
        given = self._arguments
        return msgspec.json.decode(self._text, type=dict[str, Any]) if given is None else given


class State:
    """One state of an object."""

    __slots__ = ("ids", "outcomes", "pickled", "unnamed")

    def __init__(self, pickled: bytes, ids: frozenset[Any], unnamed: tuple[NewId, ...]) -> None:
        self.pickled = pickled
        self.ids = ids
        """The ids that the server has given out."""
        self.unnamed = unnamed
        """The placeholders for ids that no response has shown."""
        self.outcomes: dict[Call, Sequence[CallOutcome]] = {}


class CallOutcome(NamedTuple):
    """One way in which a call can end."""

    state: State
    result: Any = None
    refusal: Any = None
    """The code of a refusal; ANY after a failed assertion."""
    words: str = ""
    """What the model said when it refused."""
    mistake: PromiseError | None = None


NOT_CREATED: Final = State(b"", frozenset(), ())


class Objects:
    """The states of one model class."""

    def __init__(self, promise: Promise) -> None:
        assert promise.model is not None, "the promise has a model"
        self._model = promise.model
        self._refusal = promise.refusal
        self._takes = {
            method.name: taken_by(self._model, method)
            for method in promise.of_kind(Kind.CREATES, Kind.OPERATION, Kind.QUERY)
        }
        self._calls: dict[tuple[str, str], Call] = {}
        self._states: dict[tuple[Any, ...], State] = {}
        self._code: list[Any] | None = None
        """The classes and functions of the states, once pickle has failed to find one by name."""
        self.is_suspicious = False
        """Whether each call is made twice, and queries are checked for changes."""

    def arguments_text(self, name: str, arguments: Mapping[str, Any]) -> str:
        """Return the arguments that the model takes, as JSON."""
        return msgspec.json.encode({each: arguments[each] for each in self._takes[name]}).decode()

    def call(self, method: Method, text: str) -> Call:
        """Return the call with these arguments."""
        known = self._calls.get((method.name, text))
        if known is None:
            known = self._calls[method.name, text] = Call(method, text)
        return known

    def initial(self) -> Sequence[CallOutcome]:
        """Return the states of an object that no method creates."""
        return self.outcomes(NOT_CREATED, Call(Method("", Kind.CREATES, "", False, ()), "{}"))

    def outcomes(
        self, state: State, call: Call, names: Mapping[NewId, Any] = _NO_NAMES
    ) -> Sequence[CallOutcome]:
        """Return the ways in which a call can end, with `names` in place of some new ids."""
        if self.is_suspicious:
            return self._checked(state, call, names)
        if names or state is NOT_CREATED:
            return self._branches(state, call, names)
        known = state.outcomes.get(call)
        if known is None:
            known = state.outcomes[call] = self._branches(state, call, names)
        return known

    def make_room(self) -> None:
        """Forget the states so far, if they are many. Call it between two objects."""
        if len(self._states) > _STATES_MAX:
            for state in self._states.values():
                state.outcomes.clear()
            self._states.clear()

    def shown(self, state: State) -> str:
        """Return a state in the user's words: `Card(left=40)`."""
        if state is NOT_CREATED:
            return "no object"
        instance = self._loaded(state.pickled)
        try:
            if any("__repr__" in vars(base) for base in type(instance).__mro__[:-1]):
                return shown(instance)
        except Exception:  # a broken __repr__ must not hide the finding
            pass
        names = [name for name in dir(instance) if not name.startswith("__")]
        members = {name: inspect.getattr_static(instance, name) for name in names}
        fields = {
            name: getattr(instance, name, None)
            for name, member in members.items()
            if inspect.ismemberdescriptor(member)
            or not (hasattr(member, "__get__") or name.isupper())
        }
        own = getattr(instance, "__dict__", {})
        listed = ", ".join(f"{name}={shown(value)}" for name, value in (own | fields).items())
        return f"{type(instance).__name__}({listed})"

    def _branches(self, state: State, call: Call, names: Mapping[NewId, Any]) -> list[CallOutcome]:
        found: list[CallOutcome] = []
        decisions: Sequence[int] | None = ()
        while decisions is not None:
            branch = Branch(decisions, state.unnamed, names)
            token = choices.current.set(branch)
            try:
                found.append(self._outcome(state, call, branch))
            finally:
                choices.current.reset(token)
            decisions = branch.following() if branch.widths else None
            if len(found) > CHOICES_MAX:
                problem = f"has more than {CHOICES_MAX:,} choices; return ANY or new_id() instead"
                return [self._mistake(state, call, problem)]
        return found

    def _outcome(self, state: State, call: Call, branch: Branch) -> CallOutcome:
        try:
            if state is NOT_CREATED:
                instance, result = self._model(**call.arguments()), ANY
            else:
                instance = self._loaded(state.pickled)
                result = getattr(instance, call.method.name)
                if callable(result) or not call.is_query or call.arguments():
                    result = result(**call.arguments())  # otherwise a query reads an attribute
        except self._refusal as error:
            return CallOutcome(state, None, vars(error)["code"], f"refuses it with {error}")
        except AssertionError as error:
            return CallOutcome(state, None, ANY, f"refuses it: {_assertion(error)}")
        except (Exception, SystemExit) as error:
            problem = f"raised {type(error).__name__}: {error}"
            if state is not NOT_CREATED and isinstance(error, _LIKE_REFUSALS):
                problem += " (to refuse a call, use `assert` or raise DefiniteError(CODE))"
            return self._mistake(state, call, problem, self._place_of(error))
        try:
            result = as_json(result, of_model=True)
        except (TypeError, RecursionError) as error:
            return self._mistake(state, call, f"returned {shown(result)}, but {error}")
        if call.is_query and not branch.names and not self.is_suspicious:
            return CallOutcome(state, result)
        try:
            return CallOutcome(self._state_of(instance, state, branch), result)
        except (pickle.PicklingError, TypeError, RecursionError) as error:
            return self._mistake(state, call, f"produced a state that cannot be copied ({error})")

    def _checked(self, state: State, call: Call, names: Mapping[NewId, Any]) -> list[CallOutcome]:
        """Return the outcomes, or a mistake if the model does not behave like a function."""
        first, second = self._branches(state, call, names), self._branches(state, call, names)
        if self._summary(first) != self._summary(second):
            problem = (
                "behaved differently in two identical calls from the same state. A model must not "
                "use a clock, random numbers or global variables; use ANY, choose() or new_id() "
                "for what it cannot know"
            )
            return [self._mistake(state, call, problem)]
        if not call.is_query or names:
            return first
        unchanged = sorted(self._pickled(self._loaded(state.pickled)))
        changed = (each.state for each in first if each.state is not state)
        has_changed = any(sorted(each.pickled) != unchanged for each in changed)
        if has_changed and b"defaultdict" not in state.pickled:  # that grows when it is read
            problem = "changed the object, although it is a @query; mark it as an @operation"
            return [self._mistake(state, call, problem)]
        return [each._replace(state=state) for each in first]

    def _summary(self, outcomes: Sequence[CallOutcome]) -> list[tuple[Any, ...]]:
        """The members of a set may be pickled in any order."""
        return [
            (sorted(each.state.pickled), repr(each.result), repr(each.refusal)) for each in outcomes
        ]

    def _state_of(self, instance: object, before: State, branch: Branch) -> State:
        ids, unnamed = before.ids, branch.unnamed
        if names := branch.names:
            ids = ids.union(names[each] for each in unnamed if each in names)
            unnamed = tuple(each for each in unnamed if each not in names)
        key = (self._pickled(instance), ids, unnamed)
        state = self._states.get(key)
        if state is None:
            state = self._states[key] = State(*key)
        return state

    def _pickled(self, instance: object) -> bytes:
        if self._code is None:
            try:
                return pickle.dumps(instance)
            except (pickle.PicklingError, AttributeError):  # a lambda, or a local class
                self._code = []
        file = io.BytesIO()
        _Pickler(file, self._code).dump(instance)
        return file.getvalue()

    def _loaded(self, pickled: bytes) -> Any:
        if self._code is None:
            return pickle.loads(pickled)
        return _Unpickler(io.BytesIO(pickled), self._code).load()

    def _mistake(
        self, state: State, call: Call, problem: str, where: str | None = None
    ) -> CallOutcome:
        name = name_in_model(call.method)
        where = where or place_in_model(self._model, name)
        text = f"{self._model.__name__}.{call_text(name, call.arguments())} {problem}"
        if state is not NOT_CREATED:
            text += f". The state was {self.shown(state)}"
        return CallOutcome(state, mistake=PromiseError(text, where))

    def _place_of(self, error: BaseException) -> str | None:
        """Return the innermost line of the model's file that an error came through."""
        frames = traceback.extract_tb(error.__traceback__)[1:]
        own = [frame for frame in frames if frame.filename == frames[0].filename]
        return file_and_line(own[-1].filename, own[-1].lineno) if own else None


def name_in_model(method: Method) -> str:
    """Return the name of the model's method that corresponds to a method of the client."""
    return "__init__" if method.kind is Kind.CREATES else method.name


def taken_by(model: type, method: Method) -> tuple[str, ...]:
    """Return the arguments of a client's method that the model has parameters for."""
    function = getattr(model, name_in_model(method), None)
    if not inspect.isfunction(function):
        return ()
    parameters = inspect.signature(function).parameters
    takes_all = any(each.kind is each.VAR_KEYWORD for each in parameters.values())
    return tuple(name for name in method.parameters if takes_all or name in parameters)


def place_in_model(model: type, name: str = "") -> str | None:
    """Return the line of a method, or else of the class; None if that is not known."""
    function = getattr(model, name, None)
    if inspect.isfunction(function) and function.__code__.co_filename[0] != "<":
        return place_of(inspect.unwrap(function))
    with suppress(OSError, TypeError):
        return file_and_line(inspect.getfile(model), inspect.getsourcelines(model)[1])
    return None


def _assertion(error: AssertionError) -> str:
    frame = traceback.extract_tb(error.__traceback__)[-1]
    return f"{str(error) or frame.line} ({file_and_line(frame.filename, frame.lineno)})"


class _Pickler(pickle.Pickler):
    """Stores classes and local functions by their place in a list."""

    def __init__(self, file: io.BytesIO, code: list[Any]) -> None:
        super().__init__(file)
        self._code = code
        self._places = {_identity(each): place for place, each in enumerate(code)}

    def persistent_id(self, value: Any) -> int | None:
        is_local = isinstance(value, FunctionType) and "<" in value.__qualname__
        if not is_local and not isinstance(value, type):
            return None
        place = self._places.setdefault(_identity(value), len(self._code))
        if place == len(self._code):
            self._code.append(value)
        return place


class _Unpickler(pickle.Unpickler):
    def __init__(self, file: io.BytesIO, code: list[Any]) -> None:
        super().__init__(file)
        self._code = code

    def persistent_load(self, place: int) -> Any:
        return self._code[place]


def _identity(value: Any) -> Any:
    """Each call of `__init__` makes new lambdas. They are equal if they capture equal values."""
    if isinstance(value, type):
        return value
    return value.__code__, repr([cell.cell_contents for cell in value.__closure__ or ()])
