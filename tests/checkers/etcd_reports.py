"""Small reports as etcd's robustness tests write them, from a store that answers rightly.

And a judge of them that tries every order: slow, and obviously right.
"""

import json
import math
import random
from collections.abc import Mapping, Sequence
from copy import deepcopy
from pathlib import Path
from typing import Any, NamedTuple

from tests.checkers.etcd_layout import write_report

KEYS = ("a", "b", "c")
COMPACTED = "mvcc: required revision has been compacted"
FUTURE = "mvcc: required revision is a future revision"
NOT_TOLD = -1
"""The revision in the answer to a compaction."""
Json = dict[str, Any]


class Store:
    """What etcd holds, and what it answers."""

    def __init__(self) -> None:
        self.revision = 1
        self.keys: dict[str, tuple[str, int, int, int]] = {}
        """Value, revision, version, lease."""
        self.leases: frozenset[int] = frozenset()
        self.compacted = -1
        self.changes: tuple[Mapping[str, Any], ...] = ({},)
        """The keys after each revision."""
        self.orders: tuple[tuple[str, ...], ...] = ((),)
        """The keys that each revision changed, in order."""

    def copy(self) -> "Store":
        other = Store()
        other.__dict__.update(self.__dict__)
        return other

    def do(self, request: Json) -> Json | None:
        """Return the answer; None if a client is told of an error."""
        kind = request["Type"]
        before = self.keys
        order = sorted(before)
        answer: Json = {}
        if kind == "range":
            asked = request["Range"]
            revision = max(0, asked.get("Revision", 0)) or self.revision
            if revision > self.revision or revision < self.compacted:
                return None
            answer = {"Range": found(self.changes[revision - 1], asked)}
        elif kind == "txn":
            txn = self._txn(request["Txn"])
            if txn is None:
                return None
            answer = {"Txn": txn}
            steps = request["Txn"]["OperationsOn" + ("Failure" if txn["Failure"] else "Success")]
            order = [
                one[what]["Key"] for one in steps or () for what in one.keys() & {"Put", "Delete"}
            ]
        elif kind == "leaseGrant":
            self.leases |= {request["LeaseGrant"]["LeaseID"]}
        elif kind == "leaseRevoke":
            lease = request["LeaseRevoke"]["LeaseID"]
            if lease not in self.leases:
                return None
            self.leases -= {lease}
            self.keys = {key: one for key, one in self.keys.items() if one[3] != lease}
        elif kind == "compact":
            wanted = request["Compact"]["Revision"]
            if wanted > self.revision:
                return {"ClientError": FUTURE}
            if wanted <= self.compacted:
                return {"ClientError": COMPACTED}
            self.compacted = wanted
            return {"Revision": NOT_TOLD}
        elif kind == "defragment":
            return {"Revision": NOT_TOLD}
        if self.keys != before:
            self.revision += 1
            self.changes = (*self.changes, self.keys)
            changed = tuple(key for key in order if before.get(key) != self.keys.get(key))
            self.orders = (*self.orders, changed)
        return answer | {"Revision": self.revision}

    def _txn(self, txn: Json) -> Json | None:
        holds = all(
            self.keys.get(one["Key"], ("", 0, 0))[1] == one["ExpectedRevision"]
            for one in txn["Conditions"] or ()
        )
        keys = dict(self.keys)
        results = []
        for step in txn["OperationsOnSuccess" if holds else "OperationsOnFailure"] or ():
            result: Json = {}
            if step["Type"] == "range-operation":
                result = found(keys, step["Range"])
            elif step["Type"] == "put-operation":
                put = step["Put"]
                if put.get("LeaseID", 0) not in self.leases | {0}:
                    return None
                version = keys.get(put["Key"], ("", 0, 0))[2] + 1
                new = (put["Value"]["Value"], self.revision + 1, version, put.get("LeaseID", 0))
                keys[put["Key"]] = new
            else:
                result = {"Deleted": int(keys.pop(step["Delete"]["Key"], None) is not None)}
            results.append(result)
        self.keys = keys
        return {"Failure": not holds, "Results": results}


def found(keys: Mapping[str, Any], asked: Json) -> Json:
    """Return what a range finds."""
    start, end = asked["Start"], asked.get("End", "")
    names = sorted(key for key in keys if (start <= key < end if end else key == start))
    kvs = [key_value(name, keys[name]) for name in names[: asked.get("Limit") or None]]
    if asked.get("KeysOnly"):
        kvs = [one | {"Value": {}} for one in kvs]
    return {"KVs": kvs, "Count": len(names)}


def key_value(key: str, stored: tuple[str, int, int, int]) -> Json:
    value, revision, version, _ = stored
    return {"Key": key, "Value": {"Value": value}, "ModRevision": revision, "Version": version}


def events_of(store: Store, revision: int) -> list[Json]:
    """Return what watchers are to be told of a revision."""
    before, now = store.changes[revision - 2], store.changes[revision - 1]
    return [
        {
            "Type": "put-operation" if key in now else "delete-operation",
            "Key": key,
            "Value": {"Value": now[key][0]} if key in now else {},
            "Revision": revision,
            "IsCreate": key not in before,
        }
        | ({"PrevValue": _previous(key, before[key])} if key in before else {})
        for key in store.orders[revision - 1]
    ]


def _previous(key: str, stored: tuple[str, int, int, int]) -> Json:
    told = key_value(key, stored)
    del told["Key"]
    return told


class Report(NamedTuple):
    """What the clients of a run recorded, by client."""

    operations: dict[int, list[Json]]
    watches: dict[int, list[Json]]

    def write(self, folder: Path, *, year: int = 2026) -> Path:
        """Write it as etcd's tests do today, or did at the end of June 2023 or in 2024."""
        write_report(folder, self.operations, self.watches)
        if year < 2025:
            (folder / "traffic.json").unlink()
            for path in folder.glob("client-*/*.json"):
                objects = json.loads("[" + path.read_text().replace("}\n{", "},{") + "]")
                if year == 2023 and path.name == "operations.json":
                    objects.sort(key=lambda one: bool(one["Output"]["Error"]))
                lines = (json.dumps(_aged(one, year), separators=(",", ":")) for one in objects)
                path.write_text("".join(line + "\n" for line in lines))
        return folder


def _aged(fields: Any, year: int) -> Any:
    """Return fields without those that came later, and with those that are left out today."""
    if isinstance(fields, list):
        return [_aged(one, year) for one in fields]
    if not isinstance(fields, dict):
        return fields
    later = {"Metadata", "KeysOnly", "Version", "ExpectedVersion"}
    if "Request" in fields:
        fields = {"Responses": []} | fields
    if "Time" in fields:
        fields = {"Events": None, "IsProgressNotify": False} | fields
    if {"Type", "Key"} <= fields.keys():
        fields = {"IsCreate": False, "PrevValue": None} | fields
    if isinstance(fields.get("Value"), dict):
        fields = fields | {"Value": {"Value": "", "Hash": 0} | fields["Value"]}
    if year == 2023:
        later |= {"IsCreate", "PrevValue", "WithPrevKV", "Persisted", "PersistedRevision", "Error"}
        if "Persisted" in fields:
            fields = fields | {"PartialResponse": False, "Err": {} if fields["Error"] else None}
    return {name: _aged(one, year) for name, one in fields.items() if name not in later}


class _Watcher:
    """Is told of the changes of some keys, a few at a time."""

    def __init__(self, request: Json) -> None:
        self.told: Json = {"Request": request, "Responses": []}
        self._next = request["Revision"]

    def tell(self, store: Store, until: int, time: int, *, notify: bool) -> None:
        """Send what it was not told yet, up to a revision."""
        self._next = max(2, self._next or store.revision)
        events = [
            event
            for revision in range(self._next, until + 1)
            for event in events_of(store, revision)
            if matches(self.told["Request"], event["Key"])
        ]
        if events:
            message = {"Events": events, "IsProgressNotify": False, "Revision": store.revision}
            self.told["Responses"].append(message | {"Time": time})
            self._next = max(until + 1, self._next)
        elif notify and until == store.revision >= self._next - 1:
            self._next = until + 1
            message = {"Events": None, "IsProgressNotify": True, "Revision": until}
            self.told["Responses"].append(message | {"Time": time})


def matches(request: Json, key: str) -> bool:
    """Whether a watch asks for a key."""
    asked: str = request["Key"]
    return key.startswith(asked) if request["WithPrefix"] else key == asked


def recorded(
    rng: random.Random, *, operations: int, clients: int = 3, crashed: float = 0.1, watches: int = 1
) -> Report:
    """Return the report of a run in which all is right. It begins with a read of the new store."""
    store = Store()
    asked = {"Type": "range", "Range": {"Start": "a", "End": "z"}}
    first = {"ClientId": 0, "Input": asked, "Call": 1, "Output": store.do(asked), "Return": 2}
    report = Report({client: [] for client in range(1, clients + 1)}, {})
    report.operations[1].append(first)
    watchers = [_Watcher(_watch_request(rng)) for _ in range(watches)]
    report.watches.update({clients + n: [one.told] for n, one in enumerate(watchers, 1)})
    busy: dict[int, Json] = {}
    late: list[Json] = []
    leases: list[int] = []
    left = operations - 1
    time = 2
    while left or busy:
        time += 1
        client = rng.randint(1, clients)
        operation = busy.get(client)
        if operation is None:
            if left:
                left -= 1
                asked = _request(rng, store, leases, time)
                busy[client] = {"ClientId": client, "Input": asked, "Call": time}
        elif "Output" in operation:
            if asked := operation["Input"].get("LeaseGrant"):
                leases.append(asked["LeaseID"])
            report.operations[client].append(operation | {"Return": time})
            del busy[client]
        elif rng.random() < crashed:
            if rng.random() < 0.7 and "LeaseGrant" not in operation["Input"]:
                late.append(operation["Input"])
            operation["Output"] = {"Error": "context deadline exceeded"}
        else:
            operation["Output"] = store.do(operation["Input"]) or {"Error": "refused"}
        if late and rng.random() < 0.3:
            store.do(late.pop(rng.randrange(len(late))))
        for watcher in watchers:
            if rng.random() < 0.2:
                until = store.revision - (rng.random() < 0.3)
                watcher.tell(store, until, time, notify=rng.random() < 0.3)
    return report


def _watch_request(rng: random.Random) -> Json:
    with_prefix = rng.random() < 0.7
    key = "" if with_prefix and rng.random() < 0.7 else rng.choice(KEYS)
    revision = rng.choice([-4, 0, 1, 2, 2, 3, 5])
    return {"Key": key, "Revision": revision, "WithPrefix": with_prefix, "WithPrevKV": True}


def _request(rng: random.Random, store: Store, leases: Sequence[int], number: int) -> Json:
    """Return a request. Half of the values are used again and again."""
    key = rng.choice(KEYS)
    there = store.keys.get(key, ("", 0))[1]
    at = {"Start": key, "End": "", "Limit": 0}
    listed = {"Start": "a", "End": "z", "Limit": rng.choice([0, 0, 1])}
    other = {"Key": rng.choice([one for one in KEYS if one != key]), "Value": {"Value": "x"}}
    put = {"Key": key, "Value": {"Value": rng.choice(["x", str(number)])}, "LeaseID": 0}
    if leases and rng.random() < 0.5:
        put["LeaseID"] = rng.choice(leases)
    write = rng.choice(
        [
            {"Type": "put-operation", "Put": put},
            {"Type": "put-operation", "Put": put},
            {"Type": "delete-operation", "Delete": {"Key": key}},
        ]
    )
    read = {"Type": "range-operation", "Range": rng.choice([at, listed])}
    condition = {"Key": key, "ExpectedRevision": rng.choice([there, there, 0])}
    kind = rng.choices(
        ["range", "old", "put", "txn", "grant", "revoke", "compact", "defragment"],
        [6, 2, 5, 6, 1, 1, 3, 0.3],
    )[0]
    if kind == "old":
        revision = rng.randint(1, store.revision)
        return {"Type": "range", "Range": {**rng.choice([at, listed]), "Revision": revision}}
    if kind == "put":
        txn = {"Conditions": None, "OperationsOnSuccess": [write], "OperationsOnFailure": None}
        return {"Type": "txn", "Txn": txn}
    if kind == "txn":
        then = rng.choice(
            [
                [write],
                [write, read],
                [read, write],
                [write, {"Type": "put-operation", "Put": other}],
            ]
        )
        txn = {"Conditions": [condition], "OperationsOnSuccess": then}
        return {"Type": "txn", "Txn": txn | {"OperationsOnFailure": rng.choice([None, [read]])}}
    if kind == "grant":
        return {"Type": "leaseGrant", "LeaseGrant": {"LeaseID": number}}
    if kind == "revoke" and leases:
        return {"Type": "leaseRevoke", "LeaseRevoke": {"LeaseID": rng.choice(leases)}}
    if kind == "compact":
        return {"Type": "compact", "Compact": {"Revision": rng.randint(1, store.revision + 1)}}
    if kind == "defragment":
        return {"Type": "defragment", "Defragment": {}}
    return {"Type": "range", "Range": rng.choice([at, listed, listed | {"KeysOnly": True}])}


def is_explained(report: Report) -> bool:
    """Whether some order of the requests explains all answers and watches: tries each."""
    calls = [
        (one["Call"], math.inf if "Error" in one["Output"] else one["Return"], one)
        for operations in report.operations.values()
        for one in operations
    ]
    known = [
        (0, message["Time"], message["Revision"])
        for watches in report.watches.values()
        for watch in watches
        for message in watch["Responses"]
    ]
    return _search(Store(), [*known, *calls], report)


def _search(store: Store, left: list[tuple[int, float, Any]], report: Report) -> bool:
    if all(end == math.inf for _, end, _ in left) and _watches_fit(store, report):
        return True
    soonest = min((end for _, end, _ in left), default=math.inf)
    for place, (call, end, what) in enumerate(left):
        if call > soonest:
            continue
        after = store.copy()
        if isinstance(what, int):
            is_right = store.revision >= what
        else:
            answer = after.do(what["Input"])
            is_right = end == math.inf or _bare(answer) == _bare(what["Output"])
        if not is_right:
            continue
        has_changed = after.__dict__ != store.__dict__
        if end == math.inf and not has_changed:
            continue
        if _search(after, left[:place] + left[place + 1 :], report):
            return True
        if not has_changed:
            return False  # it can always come first
    return False


def _bare(told: Any) -> Any:
    """Return an answer without the fields that say nothing."""
    if isinstance(told, dict):
        return {name: _bare(value) for name, value in told.items() if value}
    return [_bare(one) for one in told] if isinstance(told, list) else told


def _watches_fit(store: Store, report: Report) -> bool:
    return all(
        _watch_fits(store, watch) for watches in report.watches.values() for watch in watches
    )


def _watch_fits(store: Store, watch: Json) -> bool:
    """Whether a watch was told of all changes in order, whole revisions at a time."""
    at = watch["Request"]["Revision"]
    at = max(at, 1) - 1 if at else -1
    for message in watch["Responses"]:
        events = message["Events"] or []
        until = events[-1]["Revision"] if events else message["Revision"]
        if at < 0:
            at = events[0]["Revision"] - 1 if events else until
        if until > store.revision or until < at:
            return False
        due = [
            event
            for revision in range(max(2, at + 1), until + 1)
            for event in events_of(store, revision)
            if matches(watch["Request"], event["Key"])
        ]
        if due != events:
            return False
        at = max(at, until)
    return True


def spoilt(rng: random.Random, report: Report) -> Report:
    """Return a report with one thing changed, which may still be right."""
    report = deepcopy(report)
    operations = [one for some in report.operations.values() for one in some][1:]
    answered = [one for one in operations if one["Output"].get("Revision", NOT_TOLD) != NOT_TOLD]
    if not answered:
        return report
    messages = [m for some in report.watches.values() for one in some for m in one["Responses"]]
    events = [event for message in messages for event in message["Events"] or ()]
    if events and rng.random() < 0.4:
        _spoil_watch(rng, rng.choice(messages), rng.choice(events))
        return report
    compactions = [one for one in operations if one["Input"]["Type"] == "compact"]
    if compactions and rng.random() < 0.5:
        answers = [{"Revision": NOT_TOLD}, {"ClientError": COMPACTED}, {"ClientError": FUTURE}]
        rng.choice(compactions)["Output"] = rng.choice(answers)
        return report
    one, other = rng.choice(answered), rng.choice(operations)
    output = one["Output"]
    results = [output["Range"]] if "Range" in output else output.get("Txn", {}).get("Results", [])
    found = [key_value for result in results for key_value in result.get("KVs", ())]
    kind = rng.choice(["revision", "answer", "gone", "value", "time", "failure", "count"])
    if kind == "revision":
        output["Revision"] += rng.choice([-1, 1])
    elif kind == "answer" and one["Input"]["Type"] == other["Input"]["Type"] == "range":
        one["Output"] = other["Output"]
    elif kind == "gone":
        for some in report.operations.values():
            if other in some:
                some.remove(other)
    elif kind == "value" and found:
        key_value = rng.choice(found)
        field = rng.choice(["ModRevision", "Version", "Value"])
        key_value[field] = {"Value": "x"} if field == "Value" else key_value[field] + 1
    elif kind == "time":
        one["Return"] = rng.randint(one["Call"] + 1, one["Return"])
    elif kind == "failure" and "Txn" in output:
        output["Txn"]["Failure"] ^= True
    elif kind == "count" and results:
        result = rng.choice(results)
        for field in result.keys() & {"Count", "Deleted"}:
            result[field] = 1 - result[field]
    return report


def _spoil_watch(rng: random.Random, message: Json, event: Json) -> None:
    told = message["Events"] or []
    kind = rng.choice(["time", "gone", "twice", "order", "value", "revision", "created", "before"])
    if kind == "time":
        message["Time"] = rng.randint(1, message["Time"])
    elif kind == "gone" and len(told) > 1:
        told.remove(rng.choice(told))
    elif kind == "twice" and told:
        told.append(told[-1])
    elif kind == "order":
        told.reverse()
    elif kind == "value":
        event["Value"] = {"Value": "x"}
    elif kind == "revision":
        event["Revision"] += rng.choice([-1, 1])
    elif kind == "created":
        event["IsCreate"] ^= True
    elif kind == "before" and event.get("PrevValue"):
        event["PrevValue"]["ModRevision"] += 1
