"""The model of a correct store at the client's interface, and how calls are put in words."""

from collections.abc import Hashable
from typing import Any, Final

from labrys.checkers.models.mixed import Mixed
from labrys.checkers.models.model import ABSENT, Action
from labrys.checkers.responses.calls import FAILED, MISMATCH, NOT_FOUND, OK, UNKNOWN, Call
from labrys.checkers.text import json_text
from labrys.checkers.wording import shortened, shown

_FUNCTIONS: Final = {"get": "read", "put": "write"}
_ANY: Final = "null"
"""A response in which this stands for a sum or a found value makes no claim about it."""


class Store(Mixed):
    """`Mixed`, for clients that may leave out the sum of an `add`, or the value that they found."""

    def __init__(self, initial: dict[str, Any], *, has_one_key: bool) -> None:
        super().__init__(initial)
        if has_one_key:
            self.blind = frozenset({"write"})

    def action_of(self, call: Call) -> Action | None:
        """Return what a call did, or None if it neither changed nor showed anything."""
        if (found := self.function_and_response(call)) is None:
            return None
        f, response = found
        arguments = json_text(call.arguments[0] if f == "txn" else call.arguments)
        is_pure = call.outcome not in (OK, UNKNOWN) or (f == "txn" and only_reads(call))
        return Action(self._refused(f) if is_pure else f, arguments, response)

    def function_and_response(self, call: Call) -> tuple[str, str | None] | None:
        """Return these parts of its action. The response is None if it claims nothing."""
        if call.outcome == FAILED or (call.outcome == UNKNOWN and only_reads(call)):
            return None
        f = _FUNCTIONS.get(call.method, call.method)
        if call.outcome == UNKNOWN:
            return f, None
        if call.outcome != OK or f in ("txn", "read") or (f == "add" and call.value is not None):
            return f, json_text({call.outcome: call.value})
        # Some clients return silently from the delete of a missing key.
        return f, json_text({OK: None}) if f in ("cas", "append") else None

    def agrees(self, response: Hashable, code: str, value: str) -> bool:
        if super().agrees(response, code, value):
            return True
        # Many stores do not tell a missing key from one with another value.
        claimed = MISMATCH if code == NOT_FOUND else code
        return code != OK and response == f'{{"{claimed}":{_ANY}}}'

    def expected(self, state: Hashable, action: Action) -> str:
        """Return in words how a correct store would have responded in this state."""
        code, value = self._outcome(dict(state), action)  # type: ignore[call-overload]
        if code == OK:
            is_plain = value == ABSENT and action.f != "read"
            return "accepted it" if is_plain else f"returned {shortened(value)}"
        return f"refused it with {code}" + ("" if value == ABSENT else f" ({shortened(value)})")


def only_reads(call: Call) -> bool:
    """Return whether a call never changes the data."""
    if call.method == "txn":
        return all(micro[0] == "r" for micro in call.arguments[0])
    return call.method == "get"


def keys_of(call: Call) -> list[str]:
    """Return the keys that a call reads or changes."""
    first = call.arguments[0]
    return [micro[1] for micro in first] if call.method == "txn" else [first]


def in_words(call: Call) -> str:
    """Return a call with its response: `cas("k0", 1, 2) was refused with mismatch`."""
    asked = f"{call.method}({', '.join(map(shown, call.arguments))})"
    if call.outcome == UNKNOWN:
        return f"{asked} had an unknown outcome"
    if call.outcome != OK:
        found = "" if call.value is None else f" ({shown(call.value)})"
        return f"{asked} was refused with {call.outcome}{found}"
    if call.value is None and call.method != "get":
        return f"{asked} was accepted"
    return f"{asked} returned {shown(call.value)}"
