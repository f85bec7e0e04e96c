"""Events whose fields are not all ours: with other names, or as a call and a return with an id."""

from typing import Any, Final

import msgspec

from labrys.checkers.formats.event import Events, is_transaction
from labrys.checkers.formats.keyed import ASKING
from labrys.checkers.formats.records import guess
from labrys.checkers.formats.records.layout import USUAL, on_line, word_of
from labrys.checkers.formats.records.names import UPDATES
from labrys.checkers.formats.records.outcome import is_alarming
from labrys.checkers.formats.records.plan import Plans
from labrys.checkers.formats.records.records import Record, Records, process_of
from labrys.checkers.op import NEMESIS, Op, OpType

_usual_plans: Final = Plans(USUAL)


def events_in(records: Records) -> Events:
    """Return the events that the records are. Raises `LineError`."""
    reader = _Reader(records)
    ops = []
    for place, record in enumerate(records.all):
        try:
            ops.append(reader.op(record, place))
        except ValueError as error:
            raise on_line(error, record[2]) from None
    lines = [line for _, _, line in records.all]
    return records.finished(Events(ops, lines))


def assert_nothing_more(event: dict[str, Any]) -> None:
    """Raise `ValueError` if a field that is none of ours says something about an event."""
    fields, plan = _usual_plans.of(event)
    meant = [*plan.signals, *plan.suspects, *plan.paths.items()]
    meant += [("outcome", path) for path in plan.texts if is_alarming(fields[path])]
    for role, path in meant:
        if path not in Op.__struct_fields__ and role != "id":
            raise ValueError(f"unknown field {path!r}: if it is the {role}, rename it to {role!r}")


class _Reader:
    """Transactions are often written without what is the same for all of them, or says nothing:
    where no event names its process there was one, or one for each of those that were never
    invoked. A return need not repeat anything of its call but the id or the process."""

    def __init__(self, records: Records) -> None:
        self._records = records
        plans = records.plans
        self._lacks_process = all("process" not in plan.paths for plan in plans)
        self._lacks_function = all("f" not in plan.paths for plan in plans)
        self._has_invocations = any(plan.is_invocation for plan in plans)
        self._has_oks = any(plan.word == "ok" for plan in plans)
        self._pairs = not self._lacks_function and any(
            plan.is_return or "f" not in plan.paths or (plan.is_invocation and not plan.is_typed)
            for plan in plans
        )
        self._by_id = self._pairs and all("id" in plan.paths for plan in plans)
        self._calls: dict[Any, dict[Any, Op]] = {}
        """The invocations that are open, by their id and their client."""
        self._busy: set[int | str] = set()
        guessed = {"no process": self._lacks_process, "no f": self._lacks_function}
        records.guesses.update(name for name, holds in guessed.items() if holds)
        if self._pairs:  # a piece has returns whose calls are in another one
            records.guesses.add(f"paired from {word_of(records.all[0][0])}")

    def op(self, record: Record, place: int) -> Op:
        """Return the op of a record. Raises `ValueError`."""
        records = self._records
        fields, plan, _ = record
        paths = plan.paths
        if "type" not in paths:
            raise _without_type(record)
        if plan.is_return and self._has_oks and not records.layout.outcomes:
            raise guess.about_type(word_of(fields[paths["type"]]))  # it is not known to be ok
        client = process_of(record)
        if (plan.rivals or plan.suspects) and client != NEMESIS:
            records.assert_clear(record)
        call = self._call(record, client) if self._pairs and not plan.is_invocation else None
        f = plan.f or (call.f if call else self._function(record))
        process = call.process if call else self._process(record, client, place)
        kind, value, error = self._said(record, f, client, call)
        role = "time" if "time" in paths else "call" if plan.is_invocation else "return"
        is_timed = role in paths and (role == "time" or not plan.is_ours or plan.units[role])
        op = Op(
            kind,
            process,
            f,
            _index(record) if "index" in paths else -1,
            records.time(record, role) if is_timed else -1,
            call.key if call and not plan.get(fields, "key") else records.key(record),
            value,
            error,
            word_of(fields[paths["node"]]) if "node" in paths else None,
        )
        if self._pairs and plan.is_invocation:
            op = self._opened(op, record, client)
        return op

    def _said(
        self, record: Record, f: str, client: int | str | None, call: Op | None
    ) -> tuple[OpType, Any, Any]:
        """Return type, value and error."""
        fields, plan, _ = record
        records = self._records
        if plan.is_invocation:
            value = records.asked(record, f)
            is_void = f in ASKING and not plan.is_ours and type(value) is not list
            return OpType.INVOKE, None if is_void else value, fields.get("error") or None
        if client == NEMESIS:
            kind = OpType(fields["type"]) if plan.is_typed else OpType.INFO
            return kind, plan.get(fields, "value"), fields.get("error")
        asked = call.value if call else None
        kind, value, error, _ = records.ending(record, f, asked)
        if call and (kind is not OpType.OK or value is None or (f in UPDATES and plan.is_return)):
            return kind, None if f in ASKING else asked, error
        if kind is not OpType.OK or (value is None and f in UPDATES):
            value = plan.get(fields, "value" if "value" in plan.paths else "input")
        if f == "cas" and "expected" in plan.paths:
            value = records.asked(record, f)
        return kind, value, error

    def _function(self, record: Record) -> str:
        fields, plan, _ = record
        value = plan.get(fields, "value")
        if (self._lacks_function and type(value) is list) or (
            "f" not in plan.paths and is_transaction(value)
        ):
            return "txn"
        return self._records.function(record)

    def _process(self, record: Record, client: int | str | None, place: int) -> int | str:
        if client is not None:
            return client
        if self._lacks_process:
            return 0 if self._has_invocations and not self._by_id else place
        raise ValueError("not a history event: missing required field `process`")

    def _opened(self, call: Op, record: Record, client: int | str | None) -> Op:
        """Remember an invocation. A client that has ids can do several things at once."""
        name = self._id(record)
        if self._by_id and call.process in self._busy:
            call = msgspec.structs.replace(call, process=f"{client}, line {record[2]}")
        self._busy.add(call.process)
        calls = self._calls.setdefault(name, {})
        if self._by_id and client in calls:
            raise ValueError(f"the id {name} is already used by an operation that has not returned")
        calls[client] = call
        return call

    def _call(self, record: Record, client: int | str | None) -> Op | None:
        """Return the invocation that a record completes, if there is one."""
        name = self._id(record)
        calls = self._calls.get(name, {})
        if client is None and len(calls) == 1:
            (client,) = calls
        call = calls.pop(client, None)
        if not calls:
            self._calls.pop(name, None)
        if call is not None:
            self._busy.discard(call.process)
        elif record[1].is_return and record[1].f is None:
            raise ValueError("this return has no matching call with the same id and process")
        return call

    def _id(self, record: Record) -> str | None:
        fields, plan, _ = record
        return word_of(fields[plan.paths["id"]]) if self._by_id else None


def _index(record: Record) -> int:
    fields, plan, _ = record
    index = fields[plan.paths["index"]]
    if type(index) is int or (type(index) is float and index.is_integer()):
        return int(index)
    raise ValueError(
        f"not a history event: its index is {word_of(index)[:40]}, which is not an integer"
    )


def _without_type(record: Record) -> ValueError:
    fields, plan, _ = record
    if ("outcome", "type") in plan.signals:
        return guess.about_type(word_of(fields["type"]))
    return guess.about_shape(record)
