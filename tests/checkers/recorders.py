"""Random histories of registers with their right verdicts, as recorders with habits write them."""

import csv
import io
import json
import random
from itertools import count
from typing import Any, NamedTuple

from tests.checkers.generate import mutated, simulated
from tests.checkers.oracle import Act, is_linearizable

from labrys.checkers.verdict import Verdict

HABITS = (
    "named clients", "times", "indices", "indices that begin anew", "logged when done",
    "value in the ok", "other value in the ok", "OK as the answer", "extra fields",
    "continues after info", "no info", "keys in values", "remarks", "failures", "torn",
    "EDN", "table", "whole operations",
)  # fmt: skip
Event = dict[str, Any]


class Recorded(NamedTuple):
    events: list[Event]
    habits: frozenset[str]
    verdict: Verdict

    def lines(self) -> list[bytes]:
        if "EDN" in self.habits:
            return [_as_edn(event).encode() for event in self.events]
        if "table" in self.habits:
            return _as_table(self.events)
        lines = [json.dumps(event).encode() + b"\n" for event in self.events]
        return [*lines, b'{"type": "inv'] if "torn" in self.habits else lines


def recorded(rng: random.Random) -> Recorded:
    """Return up to 9 operations on each of up to 3 keys; more than half of them are invalid."""
    habits = {habit for habit in HABITS if rng.random() < 0.16}
    if "logged when done" in habits and ("indices that begin anew" in habits or rng.random() < 0.8):
        habits.add("times")
    elif "logged when done" in habits:  # something has to tell the order
        habits.add("indices")
    if "whole operations" in habits:
        habits &= {"whole operations", "named clients", "continues after info", "failures", "table"}
    if "keys in values" in habits:
        habits -= {"value in the ok", "other value in the ok"}
    values = rng.choice([None, None, 3])
    keys = rng.choice([[None], ["a"], ["a", "b"], ["a", "b", "c"]])
    keys = [key or "a" for key in keys] if "keys in values" in habits else keys
    acts = {key: _acts(rng, values, may_be_wrong=rng.random() < 1.2 / len(keys)) for key in keys}
    is_valid = all(is_linearizable(None, some) for some in acts.values())
    events = _written_down(rng, _events(rng, acts, habits), habits)
    return Recorded(events, frozenset(habits), Verdict.VALID if is_valid else Verdict.INVALID)


def _acts(rng: random.Random, values: int | None, *, may_be_wrong: bool) -> list[Act]:
    while True:
        acts = simulated(
            rng, 9, rng.randint(1, 3), values=values, crash_rate=0.15, mix=(3, 3, 1), smart=1
        )
        if any(act.f == "read" for act in acts):
            return mutated(rng, acts, values or 4) if may_be_wrong else acts


def _events(rng: random.Random, acts: dict[Any, list[Act]], habits: set[str]) -> list[Event]:
    """Return the events in the order in which they happened, each with the number of its act."""
    moments = []
    numbers = count()
    for key, some in acts.items():
        start = rng.random() * 5
        failed = [Act("failed", 7, 2, 3)] if "failures" in habits else []
        for act in [*some, *failed]:
            number, end = next(numbers), act.call + 0.5 if act.ret is None else act.ret
            moments += [(start + act.call, number, key, act, True)]
            moments += [(start + end, number, key, act, False)]
    events: list[Event] = []
    fresh, free, process_of = count(), [], {}
    for _, number, key, act, is_call in sorted(moments, key=lambda moment: moment[:2]):
        if is_call:
            process_of[number] = free.pop(rng.randrange(len(free))) if free else next(fresh)
        elif act.ret is None and "no info" in habits:
            continue
        elif act.ret is not None or "continues after info" in habits:
            free.append(process_of[number])
        events.append(_event(act, key, habits, is_call=is_call, is_first=number == 0))
        events[-1] |= {"process": process_of[number], "act": number}
    return events


def _event(act: Act, key: Any, habits: set[str], *, is_call: bool, is_first: bool) -> Event:
    outcome = "info" if act.ret is None else "fail" if act.f == "failed" else "ok"
    value = None if is_call and act.f == "read" else act.value
    if act.f == "write" and outcome == "ok":
        if "value in the ok" in habits:
            value = None if is_call else value
        elif "other value in the ok" in habits and is_first:
            value = 99 if is_call else value
        elif "OK as the answer" in habits and not is_call:
            return {"type": "ok", "f": "write", "value": "OK"} | _key(key, habits)
    value = [key, value] if "keys in values" in habits else value
    f = "write" if act.f == "failed" else act.f
    return {"type": "invoke" if is_call else outcome, "f": f, "value": value} | _key(key, habits)


def _key(key: Any, habits: set[str]) -> Event:
    return {} if key is None or "keys in values" in habits else {"key": key}


def _written_down(rng: random.Random, events: list[Event], habits: set[str]) -> list[Event]:
    if "remarks" in habits:
        remark = {"type": "info", "process": "nemesis", "f": "cut", "value": {"n1": ["n2"]}}
        events.insert(rng.randrange(len(events)), remark | {"act": -1})
    if "whole operations" in habits:
        events = _as_whole(events)
    named = {n: f"c{n}" for n in range(9) if "named clients" in habits and rng.random() < 0.6}
    for place, event in enumerate(events):
        event["process"] = named.get(event["process"], event["process"])
        if "times" in habits:
            event["time"] = 1_000 * place
        if "indices" in habits:
            event["index"] = place
        if "extra fields" in habits and rng.random() < 0.5:
            event["host"] = "alpha"
    if "logged when done" in habits:
        done_at = {
            event["act"]: len(events) if event["type"] == "invoke" else place
            for place, event in enumerate(events)
        }
        events.sort(key=lambda event: done_at[event["act"]])
    anew = rng.randrange(2, len(events) + 1)
    for place, event in enumerate(events):
        del event["act"]
        if "indices that begin anew" in habits:
            event["index"] = place % anew
    return events


def _as_whole(events: list[Event]) -> list[Event]:
    calls, records = {}, []
    for place, event in enumerate(events):
        if event["type"] == "invoke":
            calls[event["act"]] = place
            continue
        status = {"ok": "ok", "fail": "aborted", "info": "timeout"}[event.pop("type")]
        records.append(event | {"call": calls[event["act"]], "return": place, "status": status})
    return records


def _as_edn(event: Event) -> str:
    words = {"type", "f"}
    fields = (
        f":{name} {f':{value}' if name in words else json.dumps(value)}"
        for name, value in event.items()
    )
    return f"{{{', '.join(fields)}}}\n".replace("null", "nil").replace('": ', '" ')


def _as_table(events: list[Event]) -> list[bytes]:
    text = io.StringIO()
    table = csv.DictWriter(text, list(dict.fromkeys(name for event in events for name in event)))
    table.writeheader()
    for event in events:
        table.writerow(event | {"value": json.dumps(event["value"])})
    return text.getvalue().encode().splitlines(keepends=True)
