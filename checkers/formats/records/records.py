"""What the records of a file say: function, key, values, times and outcome.

This is the same for events and for whole operations. No field that may change a verdict is dropped:
it is understood, or the record is refused with the flags that would probably do.
"""

from collections.abc import Iterable
from typing import Any, Final, NamedTuple, TypeAlias

import msgspec

from labrys.checkers.formats.event import SECOND_NS, Events, KeyNames
from labrys.checkers.formats.records import guess
from labrys.checkers.formats.records.layout import (
    IGNORE,
    Layout,
    Unclear,
    field_is,
    on_line,
    word_is,
    word_of,
)
from labrys.checkers.formats.records.names import READS, RESULT, SIGNALS, UPDATES, is_harmless
from labrys.checkers.formats.records.outcome import (
    RecordedOutcome,
    Signal,
    UnclearNo,
    UnknownWord,
    is_alarming,
    is_outcome,
    is_success,
    outcome_of,
)
from labrys.checkers.formats.records.plan import Plan, Plans
from labrys.checkers.formats.records.times import nanoseconds
from labrys.checkers.formats.text_file import LineError
from labrys.checkers.op import OpType
from labrys.checkers.text import json_text

Fields: TypeAlias = dict[str, Any]
Record: TypeAlias = tuple[Fields, Plan, int]
"""The fields of a record by their paths, the plan for them, and its line."""

MIXED_KEYS: Final = "a mix of string and non-string keys"
_OTHER_KEYS: Final = "keys that are not strings"
_EMPTY: Final = (None, "", 0)
"""What Go has in a field that nothing was put in."""
_WRITES: Final = frozenset({"write", "put", "set", "append", "enqueue", "push", "add"})
_OF_ONE_KEY: Final = frozenset({"get", "put", "write", "cas"})
_OUTCOMES_MAX: Final = 10_000


class Completion(NamedTuple):
    """How an operation ended, and what it returned."""

    type: OpType
    value: Any
    error: Any
    is_confirmed: bool
    """Whether some field says that it was answered."""


class Records:
    """The records of a text. Methods raise `ValueError` about the one that they are given."""

    def __init__(self, values: Iterable[tuple[Any, int]], layout: Layout) -> None:
        """Take JSON values, each with its line. Raises `LineError`."""
        self.layout = layout
        self.all: list[Record] = []
        plan_of, encode = Plans(layout).of, msgspec.json.Encoder().encode
        for value, line in values:
            try:
                encode(value)
                if type(value) is not dict:
                    text = json_text(value)[:80]
                    raise ValueError(f"not a history event: an event must be a map, not {text}")
                self.all.append((*plan_of(value), line))
            except UnicodeEncodeError as error:  # JSON can name it, but no text can hold it
                half = error.object[error.start : error.end]
                raise LineError(f"unpaired Unicode surrogate in a string: {half!r}", line) from None
            except ValueError as error:
                raise on_line(error, line) from None
        self.plans = list(dict.fromkeys([plan for _, plan, _ in self.all]))
        self.guesses = {"seconds"} if any(plan.has_fraction for plan in self.plans) else set()
        self._unit_ns = SECOND_NS if self.guesses else 1
        self._has_expected = any("expected" in plan.roles for plan in self.plans)
        self._has_expected |= "expected" in dict(layout.fields)
        self._keys = KeyNames()
        self._names: dict[str, str] = {}
        self._outcomes: dict[Any, RecordedOutcome] = {}
        self._confirmed: dict[str, dict[frozenset[str], Record]] = {}
        """By function: the sets of fields that said ok, each with the first such record."""
        self._with_value: set[str] = set()
        self._without_value: dict[str, Record] = {}

    def function(self, record: Record) -> str:
        """Return what was done."""
        _, plan, _ = record
        if plan.f is None:
            raise guess.about_function(record, self.all)
        return plan.f

    def assert_clear(self, record: Record) -> None:
        """Refuse two fields for one thing, and a field that looks like one that is missing."""
        fields, plan, _ = record
        for role, one, other in plan.rivals:
            if fields[one] != fields[other]:
                message = f"both {one!r} and {other!r} can be the {role}: choose one with --field"
                raise Unclear(message, field_is(role, guess.likelier(role, one, other, self.all)))
        for role, path in plan.suspects:
            if role not in SIGNALS:
                raise _unknown_field(path, role)

    def key(self, record: Record) -> str | None:
        """Return the name of the object."""
        fields, plan, _ = record
        if "key" not in plan.paths:
            return None
        key = fields[plan.paths["key"]]
        if type(key) is not str:
            self.guesses.add(_OTHER_KEYS)
            return self._keys.name(key)
        if key not in self._names:
            self._names[key] = self._keys.name(key)
        return self._names[key]

    def time(self, record: Record, role: str) -> int:
        """Return one of the times in nanoseconds."""
        fields, plan, _ = record
        time = fields[plan.paths[role]]
        unit_ns = plan.units[role] or (1 if type(time) is str else self._unit_ns)
        if type(time) is int:
            return time * unit_ns
        try:
            return nanoseconds(time, unit_ns)
        except ValueError as error:
            raise ValueError(f"{plan.paths[role]!r}: {error}") from None

    def asked(self, record: Record, f: str) -> Any:
        """Return the value that an operation was invoked with."""
        fields, plan, _ = record
        paths = plan.paths
        path = paths.get("input") or paths.get("value")
        value = fields[path] if path else None
        expected = fields[paths["expected"]] if "expected" in paths else None
        new = fields[paths["new"]] if "new" in paths else None
        if f == "cas" and not (type(value) is list and (expected is None or plan.is_ours)):
            if self._has_expected and (new is not None or value is not None):
                if expected == "" and self.layout.meaning(f, '""') == "absent":
                    expected = None
                return [expected, value if new is None else new]
            if not plan.is_ours:
                raise guess.about_cas(record)
        if f == "transfer" and type(value) is not dict and (expected, new) != (None, None):
            return {"from": expected, "to": new, "amount": value}
        if f in _WRITES and plan.is_ours and value is None and RESULT in paths:
            raise _unknown_field(paths[RESULT], "value")
        if f in _WRITES and not plan.is_ours:
            value = new if value is None else value
            if value == "" and f != "append" and self.layout.meaning(f, '""') == "absent":
                return None
            self._note_value(record, f, has_value=value is not None)
        return value

    def ending(self, record: Record, f: str, asked: Any) -> Completion:
        """Return how an operation ended that was invoked with `asked`."""
        fields, plan, _ = record
        words, error = [], None
        for role, path in plan.signals:
            if role == "error":
                error = error or fields[path]
                if path == "error" and plan.is_ours and plan.word == "ok":
                    continue  # that is for `assert_ok_without_error`, as in events like ours
            words.append((role, path, word_of(fields.get(path))))
        value = self._returned(record, f, asked, words)
        about = (f, *words)
        outcome = self._outcomes.get(about) or self._outcome(about)
        if outcome.type is not OpType.OK:
            why = next((word for role, _, word in words if role == "outcome"), None)
            return Completion(outcome.type, None, why if error is None else error, False)
        if plan.others:
            _assert_no_other_outcome(record)
        if not plan.is_ours:
            self._confirmed.setdefault(f, {}).setdefault(outcome.confirmed_by, record)
        if outcome.is_absent:
            if value not in (*_EMPTY, []):
                raise ValueError(
                    f"this {f} is recorded as having found nothing, but has the value "
                    f"{word_of(value)[:40]}"
                )
            value = None
        elif f == "contains" and (found := [word for role, _, word in words if role == "found"]):
            value = found[0] == "true"
        elif f in READS and not plan.is_ours:
            self._note_value(record, f, has_value=value is not None)
        return Completion(
            OpType.OK, value, error if plan.is_ours else None, bool(outcome.confirmed_by)
        )

    def finished(self, events: Events) -> Events:
        """Return the events with what was concluded from all records. Raises `LineError`."""
        self._assert_no_key_is_left_out()
        for f, record in self._without_value.items():
            if f not in self._with_value:
                raise on_line(guess.about_value(record, f), record[2])
        is_confirmed = any(by for one in self._confirmed.values() for by in one)
        for f, confirmed in self._confirmed.items():
            every = frozenset[str]().union(*confirmed)
            for by, record in confirmed.items():
                if by != every:
                    raise on_line(_left_out(f, min(every - by), confirmed.values()), record[2])
            if is_confirmed and not every:
                self.guesses.add(f"no outcome of {f}")
        if self._names and _OTHER_KEYS in self.guesses:
            self.guesses.add(MIXED_KEYS)
        self.guesses.update(
            f"outcome in {path}" for one in self._confirmed.values() for by in one for path in by
        )
        return events._replace(
            guesses=frozenset(self.guesses),
            fields=frozenset(path for plan in self.plans if self.layout for path in plan.fields),
            is_foreign=not all(plan.is_ours for plan in self.plans),
        )

    def _returned(
        self, record: Record, f: str, asked: Any, words: list[tuple[str, str, str]]
    ) -> Any:
        """Return the value that was answered. What is an outcome instead is added to `words`."""
        fields, plan, _ = record
        paths = plan.paths
        own = paths.get("value") or (paths.get("input") if f in READS else None)
        if own and plan.has_output and (fields[own] in _EMPTY or "value" not in paths):
            own = own if plan.is_ours else None  # it is only what was asked with
        value = fields[own] if own else None
        answers = [paths[role] for role in (RESULT, "output") if role in paths]
        if own and plan.is_return and not plan.is_whole and f not in READS:
            answers.append(own)
        for path in answers:
            answer = fields[path]
            if self._tells_outcome(record, f, path, value if asked is None else asked):
                words.append(("ok" if type(answer) is bool else "outcome", path, word_of(answer)))
            elif f not in UPDATES and not (plan.is_ours and own):
                value = answer
        if f in READS and type(value) is str and self.layout.outcomes:
            return None if self.layout.meaning(f, word_of(value)) == "absent" else value
        return value

    def _assert_no_key_is_left_out(self) -> None:
        """Refuse a whole operation without a key among others that have one.

        If such operations both read and write, they describe an object of their own. Go leaves out
        the key 0, for example.
        """
        keyed, keyless = set[str | None](), dict[str | None, int]()
        for fields, plan, line in self.all:
            if plan.is_whole and plan.get(fields, "key") is None:
                keyless.setdefault(plan.f, line)
            elif plan.is_whole:
                keyed.add(plan.f)
        if not keyed or not (READS.isdisjoint(keyless) or UPDATES.isdisjoint(keyless)):
            return
        for f, line in keyless.items():
            if f in keyed or f in _OF_ONE_KEY:
                raise LineError(f"this {f} has no key, but other operations have one", line)

    def _tells_outcome(self, record: Record, f: str, path: str, asked: Any) -> bool:
        """Whether a field such as `result` has the outcome in it, and no value."""
        fields, plan, _ = record
        answer = fields[path]
        is_result = path == plan.paths.get(RESULT)
        if type(answer) is bool:
            return f != "contains" and (f not in READS or (is_result and "value" in plan.roles))
        if type(answer) is list and f in UPDATES and answer != asked:  # as [:error :timeout]
            return any(one is False or is_alarming(word_of(one)) for one in answer[:2])
        if answer == asked or answer == "" or type(answer) in (list, dict):
            return False
        if f in UPDATES:
            if f == "cas":  # it may return the value that it found
                return "." not in path or is_result or not plan.signals
            if type(answer) is not str:
                return is_result and f in ("write", "put", "set", "enqueue", "push")
            return is_result or ("." not in path and "value" not in path.lower()[1:])
        if is_result and ("output" in plan.roles or (f in READS and asked not in _EMPTY)):
            return True
        if type(answer) is not str:
            is_explained = self.layout.meaning(f, word_of(answer)) is not None
            return is_result and "value" in plan.roles and is_explained
        if path in plan.said or not (is_result or "." not in path):
            return False
        if not is_outcome(answer, f, self.layout) or answer.isdecimal():
            return False
        if self.layout.meaning(f, answer) or (is_result and "value" in plan.roles):
            return True
        if is_success(answer) and not is_result:
            return False
        raise Unclear(
            f"{path!r} is {answer}: use --outcome to map it to an outcome, or use --field "
            f"output={path} if this {f} returned that value",
            word_is(answer, guess.meaning_of(answer, f, self.layout)),
        )

    def _outcome(self, about: tuple[Any, ...]) -> RecordedOutcome:
        f, *words = about
        if len(self._outcomes) > _OUTCOMES_MAX:
            self._outcomes.clear()
        try:
            self._outcomes[about] = outcome_of(f, [Signal(*word) for word in words], self.layout)
        except UnknownWord as error:
            raise Unclear(str(error), guess.about_word(error.signal, f, self.all)) from None
        except UnclearNo as error:
            raise Unclear(str(error), guess.about_no(error, f, self.all)) from None
        return self._outcomes[about]

    def _note_value(self, record: Record, f: str, *, has_value: bool) -> None:
        """Remember a record whose value may be in a field that was not understood."""
        if has_value:
            self._with_value.add(f)
        elif f not in self._without_value:
            plan = record[1]
            lacks_field = f in ("put", "write") and plan.roles.isdisjoint(("value", "input", "new"))
            if lacks_field or not all(map(is_harmless, plan.others)):
                self._without_value[f] = record


def process_of(record: Record) -> int | str | None:
    """Return the client of a record, if it names one. Raises `ValueError`."""
    fields, plan, _ = record
    if "process" not in plan.paths:
        return None
    process = fields[plan.paths["process"]]
    if type(process) is int or type(process) is str:
        return process
    if type(process) is float and process.is_integer():  # tables have 0.0 in a column with gaps
        return int(process)
    raise ValueError(
        f"{plan.paths['process']!r} is {word_of(process)[:40]}: a process must be a number or a "
        "name"
    )


def _assert_no_other_outcome(record: Record) -> None:
    """Refuse a record that seems to be ok, if a field without a role may say otherwise."""
    fields, plan, _ = record
    for role, path in plan.suspects:
        is_silent = fields[path] == "" or (not fields[path] and role in ("error", "unknown"))
        if role in SIGNALS and not is_silent:
            ours = role if role in ("error", "ok", "unknown", "found") else "outcome"
            raise _unknown_field(path, ours, fields[path])
    for path in plan.texts:
        if is_alarming(fields[path]):
            raise _unknown_field(path, "outcome", fields[path])


def _unknown_field(path: str, role: str, value: Any = None) -> Unclear:
    holds = "" if value is None else f" is {word_of(value)[:40]}"
    what = "holds the outcome" if role in SIGNALS else f"is the {role}"
    return Unclear(
        f"unknown field {path!r}{holds}: if it {what}, rename it to {role!r}; if not, ignore it "
        f"with {field_is(IGNORE, path).flags()}",
        field_is(role, path),
    )


def _left_out(f: str, path: str, records: Iterable[Record]) -> Unclear:
    """Return the error for an operation without the field that says `ok` in others."""
    is_flag = any(fields.get(path) in (True, "true") for fields, _, _ in records)
    role = "outcome" if not is_flag else "swapped" if f == "cas" else "ok"
    return Unclear(
        f"this {f} has no {path!r}, the field that holds the outcome in other records: declare "
        "the field with --field if a missing value means false or empty, or ignore it with "
        f"{field_is(IGNORE, path).flags()}",
        field_is(role, path),
    )
