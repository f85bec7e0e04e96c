"""Writes reports in the layout that etcd's robustness tests have today, field for field.

Operations and watches are given with only the fields that say something. Go writes every field of
an operation, and leaves out the empty ones of watches and values.
"""

import json
from collections.abc import Iterable, Iterator, Mapping, Sequence
from itertools import count
from pathlib import Path
from typing import Any

Json = dict[str, Any]

_RANGE = {"Start": "", "End": "", "Limit": 0, "KeysOnly": False}
_WATCH = {
    "Key": "",
    "Revision": 0,
    "WithPrefix": False,
    "WithProgressNotify": False,
    "WithPrevKV": False,
}
_REQUEST = dict.fromkeys(
    ["Type", "LeaseGrant", "LeaseRevoke", "Range", "Txn", "Defragment", "Compact"]
)
_ANSWER = {
    **dict.fromkeys(["Txn", "Range", "LeaseGrant", "LeaseRevoke", "Defragment", "Compact"]),
    "ClientError": "",
    "Revision": 0,
}
_ACKNOWLEDGED: Mapping[str, Json] = {
    "leaseGrant": {"LeaseGrant": {"LeaseID": 0}},
    "leaseRevoke": {"LeaseRevoke": {}},
    "defragment": {"Defragment": {}},
    "compact": {"Compact": {}},
}


def write_report(
    folder: Path, operations: Mapping[int, Sequence[Json]], watches: Mapping[int, Sequence[Json]]
) -> None:
    """Write what clients recorded, which is given by their numbers."""
    streams = count()
    for client, some in operations.items():
        _write(folder / f"client-{client}" / "operations.json", _operations(some, streams))
    for client, some in watches.items():
        _write(folder / f"client-{client}" / "watch.json", map(_watch, some))
    (folder / "traffic.json").write_text("{}")


def _write(path: Path, objects: Iterable[Json]) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    if text := "".join(json.dumps(one, indent=2) + "\n" for one in objects):
        path.write_text(text)


def _operations(operations: Iterable[Json], streams: Iterator[int]) -> Iterator[Json]:
    """Yield the operations of a client, which takes a new `ClientId` after a failed write."""
    stream = next(streams)
    for one in operations:
        answer = _answer(one["Input"]["Type"], one["Output"])
        yield {
            "ClientId": stream,
            "Input": _request(one["Input"]),
            "Call": one["Call"],
            "Output": answer,
            "Return": one["Return"],
            "Metadata": answer,
        }
        if answer["Error"] and one["Input"]["Type"] != "range":
            stream = next(streams)


def _request(asked: Json) -> Json:
    request = _REQUEST | asked
    if "Range" in asked:
        request["Range"] = _RANGE | {"Revision": 0} | asked["Range"]
    if "Txn" in asked:
        txn = asked["Txn"]
        condition = {"Key": "", "ExpectedRevision": 0, "ExpectedVersion": 0}
        request["Txn"] = {
            "Conditions": txn["Conditions"] and [condition | one for one in txn["Conditions"]],
            **{
                branch: txn[branch] and [*map(_step, txn[branch])]
                for branch in ("OperationsOnSuccess", "OperationsOnFailure")
            },
        }
    return request


def _step(step: Json) -> Json:
    return {
        "Type": step["Type"],
        "Range": _RANGE | step.get("Range", {}),
        "Put": {"Key": "", "Value": {}, "LeaseID": 0} | step.get("Put", {}),
        "Delete": {"Key": ""} | step.get("Delete", {}),
    }


def _answer(kind: str, told: Json) -> Json:
    answer = _ANSWER | {"Persisted": False, "PersistedRevision": 0, "Error": ""} | told
    if "Range" in told:
        answer["Range"] = _found(told["Range"])
    if "Txn" in told:
        results = [
            _found(one) | {"Deleted": one.get("Deleted", 0)} for one in told["Txn"]["Results"]
        ]
        answer["Txn"] = {"Failure": told["Txn"]["Failure"], "Results": results}
    return answer | _ACKNOWLEDGED.get(kind, {}) if "Revision" in told else answer


def _found(found: Json) -> Json:
    kvs = found.get("KVs")
    return {"KVs": kvs and [*map(_brief, kvs)], "Count": found.get("Count", 0)}


def _watch(watch: Json) -> Json:
    responses = [*map(_brief, watch["Responses"])]
    return {"Request": _WATCH | watch["Request"]} | ({"Responses": responses} if responses else {})


def _brief(fields: Any) -> Any:
    """Return fields without those that are empty. An object stays, even if nothing is in it."""
    if isinstance(fields, dict):
        return {name: _brief(one) for name, one in fields.items() if one or isinstance(one, dict)}
    return [*map(_brief, fields)] if isinstance(fields, list) else fields
