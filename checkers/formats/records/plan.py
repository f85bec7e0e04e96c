"""Which field of a record is what.

That depends on the names of its fields, the types of their values, and the words for its function
and type. A file has few such combinations, so each is worked out once.
"""

from collections.abc import Mapping
from types import NoneType
from typing import Any, Final

from labrys.checkers.formats.records import names
from labrys.checkers.formats.records.layout import IGNORE, Layout, word_of
from labrys.checkers.formats.records.names import KIND, RARE, RESULT, SAID, SIGNALS, Meaning
from labrys.checkers.formats.records.outcome import is_invocation, is_outcome, is_return
from labrys.checkers.op import OpType

TIMES: Final = ("call", "return", "time", "duration")
_TYPES: Final = frozenset(OpType)
_PLANS_MAX: Final = 10_000
_INSIDE: Final = {
    "input": {
        **{role: role for role in ("f", "key", "expected", "new", "process", "id", "input")},
        **{"value": "input", KIND: "f"},
    },
    "output": {
        **{role: role for role in (*SIGNALS, "output", RESULT)},
        **{"value": "output", KIND: "outcome"},
    },
}
"""What the fields are in the objects that hold the request and the response."""
_SIDES: Final = {"input": "input", "f": "input", "output": "output", RESULT: "output"}


class Plan:
    """How to read the records of one shape. Fields are named by their paths, as `Input.Key`."""

    def __init__(self, fields: Mapping[str, Any], layout: Layout) -> None:
        self.paths: dict[str, str] = {}
        """The field of each role, unless it is null."""
        self.roles: set[str] = set()
        """The roles that have a field, even if it is null."""
        self.rivals: list[tuple[str, str, str]] = []
        """A role and two fields, of which either can have it."""
        self.signals: list[tuple[str, str]] = []
        """Role and path of the fields that tell the outcome."""
        self.others: list[str] = []
        """The fields without a role that are not null."""
        self.said = {path: role for role, path in layout.fields}
        self.fields = tuple(fields)
        self._choose(fields, layout)
        self.units = {role: names.unit_of(self.paths.get(role, "")) for role in TIMES}
        self.has_fraction = any(
            type(self.get(fields, role)) is float and self.units[role] is None for role in TIMES
        )
        self.has_output = "output" in self.roles or any(
            side_of(path.rpartition(".")[0], self.said) == "output" for path in fields
        )
        self.texts = [path for path in self.others if type(fields[path]) is str]
        self.suspects = [
            (role, path)
            for path in self.others
            if (role := self._suspected(path, type(fields[path]))) is not None
        ]
        """Role and path of the fields that look like ours."""

        word = word_of(fields[self.paths["type"]]) if "type" in self.paths else None
        self.word = word
        """Its type, as it is written."""
        self.is_invocation = word is not None and is_invocation(word, layout)
        self.is_return = word is not None and is_return(word, layout)
        self.is_typed = self.paths.get("type") == "type" and word in _TYPES and not self.is_return
        """Whether its type is written as ours are."""
        has_call = "call" in self.paths or ("time" in self.paths and "type" not in self.paths)
        has_end = not self.roles.isdisjoint(("return", "duration"))
        is_call = "call" in self.paths and ("input" in self.roles or "type" not in self.paths)
        self.is_whole = not self.is_invocation and ((has_call and has_end) or is_call)
        """Whether it is an operation with its call and return, and no event."""
        self.is_ours = self.is_typed and not self.is_whole and self.paths.get("f", "f") == "f"
        self.code: Any = self.get(fields, "f")
        self.f: str | None = dict(layout.ops).get(word_of(self.code))
        if self.f is None and type(self.code) is str:
            is_code = not self.is_ours and self.code.isdecimal()
            usual = self.code if self.is_ours else names.function_of(self.code)
            self.f = None if is_code else dict(layout.ops).get(usual, usual)
        if not self.is_ours:
            self._suspect_more(fields)

    def get(self, fields: Mapping[str, Any], role: str) -> Any:
        """Return the value of the field with a role; None if there is none."""
        return fields[self.paths[role]] if role in self.paths else None

    def _choose(self, fields: Mapping[str, Any], layout: Layout) -> None:
        """Give each role to the field whose name says it best."""
        found: dict[str, list[tuple[int, str]]] = {}
        for path, value in fields.items():
            role, rank = meaning_at(path, type(value), self.said) or ("", RARE)
            if role == KIND:
                role, rank = _kind(path, value, layout)
            self.roles.add(role)
            if value is None or role == IGNORE:
                continue
            if role in SIGNALS:
                self.signals.append((role, path))
            elif role:
                found.setdefault(role, []).append((rank, path))
            else:
                self.others.append(path)
        for role, rivals in found.items():
            (best, first), *rest = sorted(rivals, key=lambda one: (one[0], one[1] != role))
            self.paths[role] = first
            for rank, path in rest:
                if role == "f" and fields[path] == fields[first]:
                    continue
                if role == "type" or (role, path) == ("f", "type"):
                    self.signals.append(("outcome", path))
                elif rank == best and first != role and role != "id":
                    self.rivals.append((role, first, path))
                elif role == "return" and names.plain(path) in ("ret", "returned", "return"):
                    self.paths.setdefault("output", path)  # not when it returned, but what
                    self.roles.add("output")
                else:
                    self.others.append(path)
        if "type" in self.paths:
            self.signals.insert(0, ("type", self.paths["type"]))
        # Go leaves out what is false or empty. Who names such a field has seen that.
        self.signals += [
            (role, path)
            for role, path in layout.fields
            if role in ("ok", "swapped", "found", "outcome") and fields.get(path) is None
        ]

    def _suspect_more(self, fields: Mapping[str, Any]) -> None:
        """Add the fields that say nothing in Jepsen's events, and may in other records."""
        self.suspects += [("outcome", path) for path in self.texts if names.plain(path) == "state"]
        if "key" in self.paths or self.is_return or self.f is None:
            return
        known = {path for _, path in self.suspects}
        is_keyed = self.f in ("get", "put", "delete")
        keys = [
            path
            for path in self.others
            if path not in known and "." not in path and not names.is_harmless(path)
            if names.plain(path) in names.OBJECTS or (is_keyed and path in self.texts)
            if names.meaning_of(path, str) is None
        ]
        asked = self.paths.get("input")
        is_answered = self.f in ("get", "read") and (self.has_output or RESULT in self.roles)
        if is_answered and asked and fields[asked] and "val" not in names.plain(asked):
            keys.append(asked)
        self.suspects += [("key", path) for path in keys]

    def _suspected(self, path: str, kind: type) -> str | None:
        head, _, name = path.rpartition(".")
        meaning = names.meaning_of(name, kind)
        if meaning is None:
            role = names.resembled(name)
        else:
            role = meaning.role if meaning.role in SIGNALS else None
        side = side_of(head, self.said) if head else None
        if role == "unknown" and kind in (int, float):
            return None  # a limit, or a count
        if role in SIGNALS:
            return role
        if side == "output":
            return "ok" if kind is bool and role is None else role if role == "value" else None
        if side == "input" and role is None and meaning is None and not names.is_harmless(name):
            role = "key" if self.roles & {"input", "value"} else None
        if head and side is None:
            return None
        taken = {"value": ("value", "input", "output", RESULT), "time": TIMES}.get(role or "")
        return None if any(one in self.paths for one in taken or (role,)) else role


class Plans:
    """The plans for the records of a file."""

    def __init__(self, layout: Layout) -> None:
        self._layout = layout
        self._said = {path: role for role, path in layout.fields}
        self._shapes: dict[Any, tuple[list[str], dict[Any, Plan]]] = {}
        self._opened: dict[Any, bool] = {}

    def of(self, record: dict[str, Any]) -> tuple[dict[str, Any], Plan]:
        """Return the fields of a record by their paths, and the plan for them."""
        kinds = tuple(map(type, record.values()))
        if dict in kinds or type(record.get("Kind")) is bool:
            record = self._flat(_from_serde(_from_porcupine(record)))
            kinds = tuple(map(type, record.values()))
        shape = self._shapes.get((tuple(record), kinds))
        if shape is None:
            if len(self._shapes) > _PLANS_MAX:
                self._shapes.clear()
            shape = self._shapes[tuple(record), kinds] = (self._deciding(record), {})
        deciding, plans = shape
        words = tuple([record[path] for path in deciding])
        plan = plans.get(words)
        if plan is None:
            plan = plans[words] = Plan(record, self._layout)
        return record, plan

    def _deciding(self, fields: Mapping[str, Any]) -> list[str]:
        """Return the fields on whose values a plan depends."""
        found = []
        for path, value in fields.items():
            meaning = meaning_at(path, type(value), self._said)
            if meaning is not None and meaning.role in ("f", "type", KIND):
                if isinstance(value, list | dict):
                    raise ValueError(f"{path!r} must be a word, not {word_of(value)[:60]}")
                found.append(path)
        return found

    def _flat(self, record: dict[str, Any], prefix: str = "") -> dict[str, Any]:
        flat = {}
        is_typed = not prefix and record.get("type") in ("invoke", "ok", "fail", "info")
        for name, value in record.items():
            path = prefix + name
            if type(value) is dict:
                about = (path, is_typed, *value)
                is_opened = self._opened.get(about)
                if is_opened is None:
                    if len(self._opened) > _PLANS_MAX:
                        self._opened.clear()
                    is_opened = self._opened[about] = self._opens(path, value, is_typed=is_typed)
                if is_opened:
                    flat.update(self._flat(value, f"{path}.") or {path: None})
                    continue
            flat[path] = value
        return flat

    def _opens(self, path: str, inner: dict[str, Any], *, is_typed: bool) -> bool:
        """Whether an object holds fields of the record, and is no value."""
        if any(said.startswith(f"{path}.") for said in self._said):
            return True
        meaning = meaning_at(path, dict, self._said)
        if meaning is None:  # Jepsen's tests attach whole responses to what they have judged
            return not is_typed
        if meaning.role not in _SIDES or "." in path:
            return meaning.role == "outcome"
        if meaning.rank != SAID and meaning.role != RESULT:
            return True
        roles = (meaning_at(f"{path}.{name}", NoneType, self._said) for name in inner)
        return not inner or any(roles)


def meaning_at(path: str, kind: type, said: Mapping[str, str]) -> Meaning | None:
    """Return what the field at a path is, given what the user has `said` of some paths."""
    if path in said:
        return Meaning(said[path], SAID)
    head, _, name = path.rpartition(".")
    meaning = names.meaning_of(name, kind)
    if not head:
        return meaning
    if any(role == IGNORE and path.startswith(f"{other}.") for other, role in said.items()):
        return Meaning(IGNORE, SAID)
    side = side_of(head, said)
    if meaning is None or side is None:
        return None
    if side == "output" and name == "Ok" and kind not in (bool, NoneType):
        return Meaning("output", RARE)  # the result of a Rust program
    role = _INSIDE[side].get(meaning.role)
    return None if role is None else Meaning(role, meaning.rank)


def side_of(path: str, said: Mapping[str, str]) -> str | None:
    """Return whether the object at a path is the `input` or the `output`; None if neither."""
    meaning = meaning_at(path, dict, said)
    role = meaning.role if meaning else ""
    return "output" if role == "outcome" else _SIDES.get(role)


def _kind(path: str, value: Any, layout: Layout) -> Meaning:
    """Return whether a field such as `kind` has the type of an event, or the function."""
    word = word_of(value)
    is_known = is_invocation(word, layout) or is_outcome(word, None, layout)
    if word in dict(layout.ops) or not is_known or (type(value) is bool and path != "type"):
        return Meaning("f", RARE + (path == "type"))
    return Meaning("type", RARE)


def _from_serde(record: dict[str, Any]) -> dict[str, Any]:
    """Make a field of the tag in a request such as `{"Put": {"key": "a"}}`, an enum of Rust."""
    for name, value in record.items():
        if type(value) is dict and len(value) == 1:
            ((tag, inner),) = value.items()
            if type(inner) is dict and names.is_function(tag) and side_of(name, {}) == "input":
                return record | {name: {"f": tag, **inner}}
    return record


def _from_porcupine(record: dict[str, Any]) -> dict[str, Any]:
    """Name the parts of a `porcupine.Event`, whose kind is false for a call."""
    if type(record.get("Kind")) is not bool or not {"Value", "Id"} <= record.keys():
        return record
    kind, side = ("return", "Output") if record["Kind"] else ("call", "Input")
    return {side if name == "Value" else name: value for name, value in record.items()} | {
        "Kind": kind
    }
