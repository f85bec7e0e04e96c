"""A store whose keys hold values of any type, under all operations and with their refusals."""

from collections.abc import Callable, Hashable, Iterable
from functools import cache, lru_cache
from typing import Any, ClassVar, Final

import msgspec

from labrys.checkers.history import Operation
from labrys.checkers.models.model import Action, Illegal, Model, known_function, wanted
from labrys.checkers.text import json_text

_Held = dict[str, str]
"""The values by key, all as JSON text."""
_Outcome = tuple[str, str]
"""A code, and the result or the value that stood in the way, as JSON text."""

_REFUSED: Final = "refused "
_DONE: Final = ("ok", "null")
_NOT_FOUND: Final = ("not-found", "null")
_UNSEEN_LIST: Final = "(a list that no operation observes)"
_UNSEEN_NUMBER: Final = "(a number that no operation observes)"
"""Stand for all values of a type that no operation can tell apart. No JSON text equals them."""


class Mixed(Model):
    """Several keys with JSON values. The errors of refused operations are checked like results.

    The value of an operation begins with its key: `read [k]`, `write [k, v]`, `delete [k]`,
    `cas [k, expected, new]`, `append [k, element]` to a list, `add [k, n]` to a number; for `txn`
    it is a list of `["r", k, null]`, `["w", k, v]` and `["append", k, element]`. The result is
    `{"ok": value}`, or the reason of the refusal with the value that was found: `{"mismatch": 4}`,
    `{"wrong-type": [1]}`, `{"not-found": null}`.
    """

    functions: ClassVar[dict[str, str]] = {
        f: f for f in ("read", "write", "delete", "cas", "append", "add", "txn")
    }
    pure = frozenset({"read", *(f"{_REFUSED}{f}" for f in functions)})
    observers = pure | {*functions}
    accumulates = True
    initial: Hashable = frozenset()

    def __init__(self, initial: Any = None) -> None:
        if not isinstance(initial, dict | None):
            raise ValueError(
                f'the initial value must be a map like {{"x": 0}}, not {json_text(initial)}'
            )
        self.initial = frozenset((key, json_text(value)) for key, value in (initial or {}).items())

    def action(self, operation: Operation) -> Action | None:
        f = known_function(operation, self.functions)
        argument = operation.invoke.value
        if not _is_call(f, argument):
            raise wanted(operation, _CALLS[f], argument)
        call = json_text(argument)
        if not operation.is_ok:
            return Action(f, call)
        result = operation.value
        if not isinstance(result, dict) or len(result) != 1:
            raise wanted(operation, '{"ok": value} or a refusal as its result', result)
        return Action(f if "ok" in result else self._refused(f), call, json_text(result))

    def observes(self, action: Action) -> bool:
        if action.f == "txn":
            assert isinstance(action.arg, str), f"no call: {action.arg}"
            return any(word == "r" for word, _, _ in msgspec.json.decode(action.arg))
        return action.f not in ("write", "append")

    def step(self, state: Hashable, action: Action) -> Hashable | Illegal:
        assert isinstance(state, frozenset), f"no state of a store: {state}"
        held = dict(state)
        code, value = self._outcome(held, action)
        if not self.agrees(action.result, code, value):
            return Illegal(f'the result would be {{"{code}":{value}}}')
        return frozenset(held.items())

    def _outcome(self, held: _Held, action: Action) -> _Outcome:
        """Apply an action to the values, and return how it ends."""
        assert isinstance(action.arg, str), f"no call: {action.arg}"
        return DO[action.f.removeprefix(_REFUSED)](held, *_parts(action.arg))

    def agrees(self, response: Hashable, code: str, value: str) -> bool:
        """Return whether the recorded response is the one that a correct store gives."""
        return response is None or response == f'{{"{code}":{value}}}'

    def _refused(self, f: str) -> str:
        """Return the name of a function for the calls of it that changed nothing."""
        return f"{_REFUSED}{f}"

    def blurred(
        self, certain: Iterable[Action], crashed: Iterable[Action]
    ) -> Callable[[Hashable], Hashable]:
        # A list matters while it can become one that somebody saw or expects; so does a number
        # that additions can move towards one. Each action here may stand for many operations.
        observed: set[str] = set()
        deltas = {0}
        for action in (*certain, *crashed):
            assert isinstance(action.arg, str), f"no call: {action.arg}"
            if action.f in ("cas", self._refused("cas")):
                observed.add(_parts(action.arg)[1])
            elif action.f == "add":
                deltas.add(int(_parts(action.arg)[1]))
            if isinstance(action.result, str):
                observed |= _values_in(action.result)
        numbers = [int(text) for text in observed if _is_number(text)]

        @cache
        def blur(held: str) -> str:
            if held in observed:
                return held
            if _is_number(held):
                can_rise = max(deltas) > 0 and any(int(held) < number for number in numbers)
                can_fall = min(deltas) < 0 and any(int(held) > number for number in numbers)
                return held if can_rise or can_fall else _UNSEEN_NUMBER
            if held.startswith("["):
                begun = held[:-1] if held == "[]" else f"{held[:-1]},"
                return held if any(text.startswith(begun) for text in observed) else _UNSEEN_LIST
            return held

        def blur_all(state: Hashable) -> Hashable:
            assert isinstance(state, frozenset), f"no state of a store: {state}"
            return frozenset((key, blur(held)) for key, held in state)

        return blur_all

    def shown(self, state: Hashable) -> str:
        assert isinstance(state, frozenset), f"no state of a store: {state}"
        return "{" + ",".join(f"{json_text(key)}:{held}" for key, held in sorted(state)) + "}"


# ---- what each operation does -------------------------------------------------------------------


def _read(held: _Held, key: str) -> _Outcome:
    return "ok", held.get(key, "null")


def _write(held: _Held, key: str, value: str) -> _Outcome:
    held[key] = value
    return _DONE


def _delete(held: _Held, key: str) -> _Outcome:
    return _NOT_FOUND if held.pop(key, None) is None else _DONE


def _cas(held: _Held, key: str, expected: str, new: str) -> _Outcome:
    now = held.get(key)
    if now is None:
        return _NOT_FOUND
    if now != expected:
        return "mismatch", now
    return _write(held, key, new)


def _append(held: _Held, key: str, element: str) -> _Outcome:
    now = held.get(key, "[]")
    if now == _UNSEEN_LIST:
        return _DONE  # what nobody observes does not grow into what somebody did
    if not now.startswith("["):
        return "wrong-type", now
    return _write(held, key, f"[{element}]" if now == "[]" else f"{now[:-1]},{element}]")


def _add(held: _Held, key: str, delta: str) -> _Outcome:
    now = held.get(key, "0")
    if now == _UNSEEN_NUMBER:
        return "ok", now
    if not _is_number(now):
        return "wrong-type", now
    held[key] = total = str(int(now) + int(delta))
    return "ok", total


def _txn(held: _Held, *micros: tuple[str, str, str, str]) -> _Outcome:
    now, results = dict(held), []
    for word, key, value, text in micros:
        if word == "r":
            results.append(f"{text}{now.get(key, 'null')}]")
            continue
        code, found = (_write if word == "w" else _append)(now, key, value)
        if code != "ok":
            return code, found
        results.append(text)
    held.update(now)
    return "ok", f"[{','.join(results)}]"


DO: Final[dict[str, Callable[..., _Outcome]]] = {
    "read": _read, "write": _write, "delete": _delete, "cas": _cas, "append": _append, "add": _add,
    "txn": _txn,
}  # fmt: skip
_CALLS: Final = {
    "read": "[key]", "write": "[key, value]", "delete": "[key]", "cas": "[key, expected, new]",
    "append": "[key, element]", "add": "[key, number]",
    "txn": 'a list of ["r"|"w"|"append", key, value]',
}  # fmt: skip
"""What the value of each operation has to be."""


# ---- text ---------------------------------------------------------------------------------------


def _is_call(f: str, argument: Any) -> bool:
    if not isinstance(argument, list) or not argument:
        return False
    if f == "txn":
        return all(
            isinstance(micro, list)
            and len(micro) == 3
            and micro[0] in ("r", "w", "append")
            and isinstance(micro[1], str)
            for micro in argument
        )
    fits = len(argument) == 1 + _CALLS[f].count(",") and isinstance(argument[0], str)
    return fits and (f != "add" or type(argument[1]) is int)


@lru_cache(maxsize=1 << 16)
def _parts(call: str) -> tuple[Any, ...]:
    return parts_of(msgspec.json.decode(call))


def parts_of(arguments: list[Any]) -> tuple[Any, ...]:
    """Return the arguments of an operation as `DO` takes them."""
    if isinstance(key := arguments[0], str):
        return key, *map(json_text, arguments[1:])
    return tuple(
        _read_of(key)
        if word == "r"
        else (word, key, json_text(value), json_text([word, key, value]))
        for word, key, value in arguments
    )


@lru_cache(maxsize=1 << 10)
def _read_of(key: str) -> tuple[str, str, str, str]:
    return "r", key, "", f'["r",{json_text(key)},'


def _values_in(result: str) -> set[str]:
    """Return the values that a result shows, those that a transaction read among them."""
    (value,) = msgspec.json.decode(result).values()
    shown = {json_text(value)}
    if isinstance(value, list):
        shown |= {json_text(each[2]) for each in value if isinstance(each, list) and len(each) == 3}
    return shown


def _is_number(text: str) -> bool:
    return text.removeprefix("-").isdigit()
