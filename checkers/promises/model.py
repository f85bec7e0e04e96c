"""A user's plain class as a `Model` for the linearizability search.

The search needs one state after each action, but a model with `choose` has several. So a state of
the search is the set of all states that the object may be in, and a response removes those that
could not have given it.

An id from `new_id` is a placeholder at first. If the expected result has placeholders and differs
from the response, the call is repeated with the values of the response in their places. An id whose
creation timed out thus gets its value from the first response that shows it.
"""

from collections import Counter, defaultdict
from collections.abc import Hashable, Iterator, Sequence
from functools import cached_property
from itertools import islice, product
from typing import Any, ClassVar, Final, cast

import msgspec

from labrys.checkers.budget import Budget
from labrys.checkers.checker import DataChecker
from labrys.checkers.history import RETURNED, Operation
from labrys.checkers.models.model import Action, Illegal
from labrys.checkers.models.narrating import Narrating
from labrys.checkers.promises.choices import NewId
from labrys.checkers.promises.kept import EVENTUALLY_WITHIN_S, Promises
from labrys.checkers.promises.objects import (
    NOT_CREATED,
    Call,
    CallOutcome,
    Objects,
    State,
    place_in_model,
)
from labrys.checkers.promises.promise import (
    CHECKS,
    Kind,
    Promise,
    PromiseError,
    call_text,
    outcome_text,
    shown,
    with_object,
)
from labrys.checkers.promises.results import ANY, is_field_name, scalars

_CHANGE: Final = "change"
_OBSERVE: Final = "observe"
"""A query, or a refusal."""
_PERHAPS: Final = "perhaps"
"""A change that need not have happened."""
_MOVES_PER_CALL: Final = 25
"""A call of the model counts as this number of moves of the search."""
_NAMINGS_MAX: Final = 50_000
_STATES_SHOWN: Final = 3
_OK: Final = "ok"
_ILLEGAL: Final = Illegal("the model disagrees")
"""The search needs no reason; `objection` finds it afterwards."""


class Response:
    """What the service answered to a call."""

    def __init__(self, result: Any, refusal: str | None) -> None:
        self.result = result
        self.refusal = refusal

    @cached_property
    def scalars(self) -> Counter[tuple[Any, Any]]:
        """The scalars of the result, each after the name of its field."""
        return Counter(scalars(self.result))


class PlainModel(Narrating):
    """Each workload has a subclass with its `promise`."""

    promise: ClassVar[Promise]
    observers = frozenset({_CHANGE, _OBSERVE})
    asserts_failures = True

    def __init__(self) -> None:
        self.objects = Objects(self.promise)
        self._responses: dict[tuple[bytes, str | None], Response] = {}
        self.pure = frozenset({_OBSERVE})
        """It is emptied once an observation may change a state."""
        self.has_learned = False
        """Whether an observation has ruled out a choice or shown an id, and so changed a state."""
        self.mistake: PromiseError | None = None
        """The first mistake of the model since this was reset. Such a step is illegal."""
        self.may_be_absent = False
        """Whether the creation of the current object got no response, so that it need not exist."""
        self.budget: Budget | None = None
        """That of the current search. One step may be a lot of work, so it spends moves too."""
        self.initial = (NOT_CREATED,)
        if not self.promise.of_kind(Kind.CREATES):
            self.initial = self._as_one([self._sound(each) for each in self.objects.initial()])

    @classmethod
    def checker(cls, *, all_keys: bool = True) -> DataChecker:
        from labrys.checkers.promises.checker import ModelChecker

        if cls.promise.model is None:
            return Promises(cls.promise, EVENTUALLY_WITHIN_S)
        return ModelChecker(cls(), all_keys=all_keys)

    def action(self, operation: Operation) -> Action | None:
        """See `Model`. The argument is a `Call`, and the result a `Response` if there was one."""
        method, end = self.promise.method_of(operation), operation.completion
        if method.kind in CHECKS:
            return None
        refusal = self.promise.refusal_in(end)
        if operation.is_fail and (refusal is None or method.kind is Kind.CREATES):
            return None
        text = self.objects.arguments_text(method.name, operation.invoke.value)
        call = self.objects.call(method, text)
        f = _OBSERVE if refusal or call.is_query else _CHANGE
        if operation.is_info or method.kind is Kind.CREATES:
            return Action(f, call)
        result = None if refusal else operation.value[RETURNED]
        known = (msgspec.json.encode(result), refusal)
        response = self._responses.get(known)
        if response is None:
            response = self._responses[known] = Response(result, refusal)
        return Action(f, call, response)

    def step(self, state: Hashable, action: Action) -> Hashable | Illegal:
        states: tuple[State, ...] = state  # type: ignore[assignment]
        parts: tuple[str, Any, Any] = action  # a cast would take longer than a cached step
        f, call, response = parts
        if (states[0] is NOT_CREATED) is not (call.method.kind is Kind.CREATES):
            return self._out_of_turn(states, call, response)
        found = [*states] if f is _PERHAPS else []
        for before in states:
            outcomes = self.objects.outcomes(before, call)
            if self.budget is not None:
                self.budget.spend(_MOVES_PER_CALL * len(outcomes))
            for outcome in outcomes:
                if outcome.mistake is not None:
                    self.mistake = self.mistake or outcome.mistake
                elif response is None or _agrees(outcome, response):
                    found.append(outcome.state)
                elif outcome.state.unnamed and outcome.refusal is None is response.refusal:
                    found += self._with_ids(before, call, outcome, response)
        if not found:
            return _ILLEGAL
        after = (found[0],) if len(found) == 1 else self._as_one(found)
        if f is _OBSERVE and after != states:
            self.has_learned = True
        return after

    def shown(self, state: Hashable) -> str:
        states = cast(tuple[State, ...], state)
        text = " or ".join(map(self.objects.shown, states[:_STATES_SHOWN]))
        return text if len(states) <= _STATES_SHOWN else f"{text} or others"

    def told(self, operation: Operation) -> str:
        return f"{call_text(operation.f, operation.invoke.value)} {outcome_text(operation)}"

    def sentence(self, operation: Operation, action: Action, state: Hashable) -> str:
        model, objection = cast(type, self.promise.model), self.objection(action, state)
        names_line = any(outcome.refusal is ANY for outcome in self.expected(action, state))
        if not names_line and (where := place_in_model(model, operation.f)):
            objection += f" ({where})"
        return (
            f"{with_object(operation)} {outcome_text(operation)}, but {objection}. The state is "
            f"{self.shown(state)}."
        )

    def mismatch(self, operation: Operation, action: Action, state: Hashable) -> str:
        response = cast(Response | None, action.result)
        actual = _outcome_kind(None if response is None else response.refusal)
        possible = {_outcome_kind(each.refusal) for each in self.expected(action, state)}
        if actual in possible:
            return f"{operation.f}:wrong-result"
        expected = _OK if _OK in possible else min(possible, default=_outcome_kind(ANY))
        return f"{operation.f}:expected-{expected}-got-{actual}"

    def objection(self, action: Action, state: Hashable) -> str:
        states, response = cast(tuple[State, ...], state), cast(Response | None, action.result)
        if states[0] is NOT_CREATED:
            return "the object does not exist yet"
        outcomes = self.expected(action, state)
        options = [*dict.fromkeys(map(_expectation, outcomes))]
        text = f"the model {' or '.join(options[:_STATES_SHOWN])}"
        text += " or others" * (len(options) > _STATES_SHOWN)
        for outcome in outcomes:
            candidates = _candidates(outcome.result, response or Response(None, None)).values()
            if old := [each for some in candidates for each in some if each in outcome.state.ids]:
                return f"{text}, and the id {shown(old[0])} had already been issued"
        return text

    def expected(self, action: Action, state: Hashable) -> list[CallOutcome]:
        """Return the ways in which the model can end a call."""
        call, states = cast(Call, action.arg), cast(tuple[State, ...], state)
        if (states[0] is NOT_CREATED) is not (call.method.kind is Kind.CREATES):
            return []
        return [outcome for each in states for outcome in self.objects.outcomes(each, call)]

    def _out_of_turn(
        self, states: tuple[State, ...], call: Call, response: Response | None
    ) -> Hashable | Illegal:
        """Judge a call before its object is created, or a second creation."""
        if response is not None and response.refusal is not None:
            return states
        if self.may_be_absent and states[0] is NOT_CREATED:
            return _ILLEGAL
        problem = (
            f"{call.method.name} was called for an object that "
            + ("was not created yet" if states[0] is NOT_CREATED else "was already created")
            + ", and the model does not define that case"
        )
        self.mistake = self.mistake or PromiseError(problem, call.method.where)
        return _ILLEGAL

    def _with_ids(
        self, before: State, call: Call, outcome: CallOutcome, response: Response
    ) -> Iterator[State]:
        """Yield the states after a call, for each way to take its new ids from the response."""
        candidates = _candidates(outcome.result, response)
        fresh = [[each for each in some if each not in before.ids] for some in candidates.values()]
        for ids in islice(product(*fresh), _NAMINGS_MAX) if candidates else ():
            if len({*ids}) == len(ids):
                names = dict(zip(candidates, ids, strict=True))
                for named in self.objects.outcomes(before, call, names):
                    if named.mistake is None and _agrees(named, response):
                        yield named.state

    def _sound(self, outcome: CallOutcome) -> State:
        if outcome.mistake is not None:
            raise outcome.mistake
        if outcome.refusal is not None:
            raise PromiseError(f"the model's __init__ {outcome.words}")
        return outcome.state

    def _as_one(self, states: Sequence[State]) -> tuple[State, ...]:
        return tuple(sorted(dict.fromkeys(states), key=lambda state: state.pickled))


def is_observation(action: Action) -> bool:
    """Whether an action is a query or a refusal."""
    return action.f is _OBSERVE


def perhaps(action: Action) -> Action:
    """Return the action of a call that timed out, such that it may also do nothing."""
    return action._replace(f=_PERHAPS)


def _agrees(outcome: CallOutcome, response: Response) -> bool:
    if response.refusal is None:
        return outcome.refusal is None and bool(outcome.result == response.result)
    return outcome.refusal is not None and bool(outcome.refusal == response.refusal)


def _outcome_kind(refusal: Any) -> str:
    return _OK if refusal is None else "refusal" if refusal is ANY else str(refusal)


def _expectation(outcome: CallOutcome) -> str:
    if outcome.mistake is not None:
        return "fails"
    return outcome.words if outcome.refusal is not None else f"returns {shown(outcome.result)}"


def _candidates(expected: Any, response: Response) -> dict[NewId, list[Any]]:
    """Return, for each placeholder in a result, the values of the response that it may stand for.

    They are in a field of the same name, and nothing else that is expected there accounts for them.
    """
    known = [*scalars(expected)]
    # A field that is named after a new id has another name in the response.
    places = {each: at for at, each in known if type(each) is NewId and type(at) is not NewId}
    spare = defaultdict(list)
    for (field, value), count in response.scalars.items() if places else ():
        if type(value) in (int, float, str) and count > known.count((field, value)):
            spare[field].append(value)
            if is_field_name(field) and value.isdecimal():
                spare[field].append(int(value))
    return {placeholder: spare[field] for placeholder, field in places.items()}
