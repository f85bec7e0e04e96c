"""The ways in which a broken store can get one call wrong.

A lie takes a `Moment` of an honest run. It returns the false response and the state that the store
is left in, or None if it does not fit that call.
"""

from collections.abc import Callable, Sequence
from random import Random
from typing import Any, NamedTuple

from tests.mutation.model import FAILED, NOT_FOUND, Call, Model, Outcome, Response, State, is_same
from tests.mutation.oracle import Exchange

_INVENTED = 987_654_321
_IN_PARTS = ("txn", "fetch", "marks")
"""The responses to these calls are lists of parts, each of which ends with a value."""


class Moment(NamedTuple):
    model: Model
    call: Call
    response: Response
    before: State
    after: State
    past: Sequence[State]
    """The earlier states, the oldest first."""
    exchanges: Sequence[Exchange]
    """The earlier calls."""
    rng: Random

    @property
    def is_marked(self) -> bool:
        """Whether a marked client made the call."""
        return bool(self.model.refusals)

    def earlier_success(self) -> Response | None:
        """Return another response to this kind of call, if possible on the same object."""
        f, key, *_ = self.call
        others = [one for one in self.exchanges if one.call[0] == f and one.response[0] == "ok"]
        others = [one for one in others if one.response != self.response]
        others = [one for one in others if one.call[1] == key] or others
        return self.rng.choice(others).response if others else None


Lie = Callable[[Moment], Outcome | None]
LIES: dict[str, Lie] = {}


def _lie(lie: Lie) -> Lie:
    LIES[lie.__name__.replace("_", "-")] = lie
    return lie


def _edited(moment: Moment, edit: Callable[[Any], Any]) -> Outcome | None:
    """Apply `edit` to the value in a successful response, or to the value in one of its parts."""
    f, (code, value) = moment.call[0], moment.response
    if code != "ok" or (f == "sql" and not moment.model.only_reads(moment.call)):
        return None
    if f not in _IN_PARTS:
        new = edit(value)
        return None if is_same(new, value) else (("ok", new), moment.after)
    for place in moment.rng.sample(range(len(value)), len(value)):
        *name, old = value[place]
        if (f != "txn" or name[0] == "r") and not is_same(new := edit(old), old):
            return ("ok", _replaced(value, place, (*name, new))), moment.after
    return None


def _edited_inside(moment: Moment, edit: Callable[[Any], Any]) -> Outcome | None:
    """Apply `edit` to one number or text anywhere in a value."""

    def inside(value: Any) -> Any:
        if not isinstance(value, tuple):
            return edit(value)
        for place in moment.rng.sample(range(len(value)), len(value)):
            if not is_same(new := inside(value[place]), value[place]):
                return _replaced(value, place, new)
        return value

    return _edited(moment, inside)


def _edited_list(
    moment: Moment, length_min: int, edit: Callable[[Any, int], Any]
) -> Outcome | None:
    """Apply `edit` to a list and a random place in it, where `length_min` elements begin."""

    def at_random(value: Any) -> Any:
        if not isinstance(value, tuple) or len(value) < length_min:
            return value
        return edit(value, moment.rng.randrange(len(value) - length_min + 1))

    return _edited(moment, at_random)


def _replaced(values: tuple[Any, ...], place: int, *new: Any) -> tuple[Any, ...]:
    return (*values[:place], *new, *values[place + 1 :])


# --- False values ---------------------------------------------------------------------------------


@_lie
def stale(moment: Moment) -> Outcome | None:
    """A read misses the last change that it should see."""
    for state in reversed(moment.past) if moment.model.only_reads(moment.call) else ():
        if (response := moment.model.step(state, moment.call)[0]) != moment.response:
            return response, moment.after
    return None


@_lie
def empty(moment: Moment) -> Outcome | None:
    if moment.call[0] in ("get", "txn", "dequeue", "left", "take", "mail", "create", "sell"):
        return _edited(moment, lambda value: value if value in ((), 0) else None)
    return _edited(moment, lambda value: () if isinstance(value, tuple) else value)


@_lie
def hole(moment: Moment) -> Outcome | None:
    """An element of a list is missing, but not the last one."""
    return _edited_list(moment, 2, _replaced)


@_lie
def invented(moment: Moment) -> Outcome | None:
    def with_last(part: Any) -> Any:
        return (*part[:-1], with_last(part[-1])) if isinstance(part, tuple) and part else _INVENTED

    return _edited(moment, lambda value: value if value in (None, ()) else with_last(value))


@_lie
def other_key(moment: Moment) -> Outcome | None:
    """A read returns the value of another key."""
    if moment.is_marked and moment.model.only_reads(moment.call) and moment.exchanges:
        other = moment.rng.choice(moment.exchanges).call[1]
        code, found = moment.model.step(moment.before, (moment.call[0], other))[0]
        return _edited(moment, lambda value: found) if code == "ok" else None
    if moment.call[0] not in ("get", "txn") or not moment.before:
        return None
    return _edited(moment, lambda value: moment.rng.choice([*moment.before.values()]))


@_lie
def repeated(moment: Moment) -> Outcome | None:
    """A write gets an earlier response, such as an id or a job that was already given out."""
    if not moment.is_marked or moment.model.only_reads(moment.call) or moment.response[0] != "ok":
        return None
    return (response, moment.after) if (response := moment.earlier_success()) else None


@_lie
def duplicated(moment: Moment) -> Outcome | None:
    return _edited_list(moment, 1, lambda values, place: values[: place + 1] + values[place:])


@_lie
def reordered(moment: Moment) -> Outcome | None:
    """Two elements of a response change places, or a new element jumps the queue."""
    f, key, *_ = moment.call
    if f in ("append", "enqueue") and moment.response[0] == "ok":
        *others, new = moment.after[key]
        return (moment.response, {**moment.after, key: (new, *others)}) if others else None

    def swapped(values: Any, place: int) -> Any:
        one, other = values[place : place + 2]
        if f == "watch" and one[0] == other[0]:
            return values  # the changes of one revision have no order
        return (*values[:place], other, one, *values[place + 2 :])

    return _edited_list(moment, 2, swapped)


def _miscounted(moment: Moment, error: int) -> Outcome | None:
    if moment.is_marked:
        return _edited_inside(moment, lambda value: value + error if type(value) is int else value)
    is_counted = moment.call[0] in ("add", "send", "marks")
    return _edited(moment, lambda number: max(number + error, 0)) if is_counted else None


@_lie
def too_high(moment: Moment) -> Outcome | None:
    """A sum or an offset is one too high."""
    return _miscounted(moment, 1)


@_lie
def too_low(moment: Moment) -> Outcome | None:
    return _miscounted(moment, -1)


@_lie
def garbled(moment: Moment) -> Outcome | None:
    """A number comes back as a text."""
    return _edited_inside(moment, lambda value: str(value) if type(value) is int else value)


@_lie
def boolean(moment: Moment) -> Outcome | None:
    """1 comes back as true, or 0 as false."""
    return _edited_inside(moment, lambda value: bool(value) if value in (0, 1) else value)


@_lie
def cut_text(moment: Moment) -> Outcome | None:
    return _edited_inside(moment, lambda value: value[:-1] if isinstance(value, str) else value)


# --- False effects --------------------------------------------------------------------------------


@_lie
def write_lost(moment: Moment) -> Outcome | None:
    """A write or a delete succeeds without effect."""
    return (moment.response, moment.before) if moment.after != moment.before else None


@_lie
def write_twice(moment: Moment) -> Outcome | None:
    again = moment.model.step(moment.after, moment.call)[1]
    return (moment.response, again) if again != moment.after else None


@_lie
def half_done(moment: Moment) -> Outcome | None:
    """Only the first write of a transaction takes effect, or one field of an object stays."""
    if moment.is_marked:
        changed = [name for name, new in moment.after.items() if moment.before.get(name) != new]
        if len(changed) < 2:
            return None
        skipped = moment.rng.choice(changed)
        done = {name: moment.after[name] for name in changed if name != skipped}
        return moment.response, {**moment.before, **done}
    if moment.call[0] != "txn" or moment.response[0] != "ok":
        return None
    writes = [micro for micro in moment.call[1] if micro[0] != "r"]
    if len(writes) < 2:
        return None
    return moment.response, moment.model.step(moment.before, ("txn", (writes[0],)))[1]


@_lie
def failed_but_done(moment: Moment) -> Outcome | None:
    return (FAILED, moment.after) if moment.after != moment.before else None


# --- False refusals -------------------------------------------------------------------------------


@_lie
def untrue_refusal(moment: Moment) -> Outcome | None:
    """A cas that matches, or the booking of a free room, is refused."""
    f, subject, *_ = moment.call
    if f in moment.model.refusals and moment.response[0] == "ok":
        return (moment.model.refusals[f], None), moment.before
    if f == "cas" and moment.response[0] == "ok":
        return ("mismatch", moment.before[subject]), moment.before
    if f == "sql" and "RETURNING" in subject and moment.response[1]:
        return ("ok", ()), moment.before
    return None


@_lie
def untrue_not_found(moment: Moment) -> Outcome | None:
    f, key, *_ = moment.call
    is_there = f in ("get", "cas", "delete") and key in moment.before
    is_there |= moment.is_marked and key is not None and f != "issue"
    return (NOT_FOUND, moment.before) if is_there else None


@_lie
def untrue_wrong_type(moment: Moment) -> Outcome | None:
    f, subject, *_ = moment.call
    keys = [subject] if f in ("append", "insert", "add", "increase") else []
    if f == "txn":
        keys = [key for word, key, _ in subject if word == "append"]
    if not keys or moment.response[0] != "ok":
        return None
    return ("wrong-type", moment.before.get(keys[0])), moment.before


@_lie
def wrong_found(moment: Moment) -> Outcome | None:
    """A refusal is right, but the value that it reports is not."""
    code = moment.response[0]
    return ((code, _INVENTED), moment.after) if code in ("mismatch", "wrong-type") else None


@_lie
def untrue_success(moment: Moment) -> Outcome | None:
    """A cas that does not match, or the booking of a room that is taken, succeeds."""
    f, subject, *rest = moment.call
    if moment.is_marked and moment.response[0] != "ok":
        return (response, moment.after) if (response := moment.earlier_success()) else None
    if f == "cas" and moment.response[0] != "ok":
        return moment.model.step(moment.before, ("put", subject, rest[1]))
    if f == "sql" and "RETURNING" in subject and not moment.response[1]:
        return moment.model.step(moment.before, (f, subject.replace("NOT EXISTS", "EXISTS")))
    return None
