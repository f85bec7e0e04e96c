"""Reports of etcd's robustness tests: judged as if every order was tried, convicted when spoilt."""

import random
from collections.abc import Callable, Sequence
from copy import deepcopy
from pathlib import Path
from typing import Any

import msgspec
import pytest
from tests.checkers.etcd_reports import (
    COMPACTED,
    FUTURE,
    Json,
    Report,
    Store,
    events_of,
    is_explained,
    recorded,
    spoilt,
)

from labrys.checkers.checker import Limits
from labrys.checkers.etcd.checker import check_report
from labrys.checkers.etcd.report import Operation, WatchRequest, WatchResponse
from labrys.checkers.etcd.revisions import Call, Revisions
from labrys.checkers.etcd.store import Wrong
from labrys.checkers.etcd.watches import Watches
from labrys.checkers.verdict import Verdict


def judge(report: Report) -> str | None:
    """Return what is wrong with a report that was not written to files, or None."""
    watches = Watches()
    try:
        for client, watched in report.watches.items():
            for watch in watched:
                request = msgspec.convert(watch["Request"], WatchRequest)
                messages = msgspec.convert(watch["Responses"], list[WatchResponse])
                watches.see(client, ((request, message) for message in messages))
        revisions = Revisions(watches)
        calls = [
            Call(client, msgspec.convert(one, Operation))
            for client, operations in report.operations.items()
            for one in operations
        ]
        for call in sorted(calls, key=lambda call: call.operation.call):
            revisions.take(call)
        revisions.end()
    except Wrong as wrong:
        return str(wrong)
    return None


def test_the_verdict_is_that_of_trying_every_order(share: Callable[[int], range]) -> None:
    seen = {True: 0, False: 0}
    for seed in share(2_000):
        rng = random.Random(seed)
        crashed = rng.choice([0, 0.1, 0.3])
        right = recorded(
            rng, operations=rng.randint(3, 8), crashed=crashed, watches=rng.randint(0, 2)
        )
        assert judge(right) is None, seed
        report = spoilt(rng, right)
        expected = is_explained(report)
        assert (judge(report) is None) is expected, seed
        seen[expected] += 1
    assert min(seen.values()) > sum(seen.values()) / 4


def put(key: str, value: str, lease: int = 0) -> Json:
    return {
        "Type": "put-operation",
        "Put": {"Key": key, "Value": {"Value": value}, "LeaseID": lease},
    }


def delete(key: str) -> Json:
    return {"Type": "delete-operation", "Delete": {"Key": key}}


def txn(*steps: Json, unchanged: tuple[str, int] | None = None) -> Json:
    """Do something; if a key was to be unchanged since a revision and is not, read it instead."""
    conditions, otherwise = [], []
    if unchanged is not None:
        key, revision = unchanged
        conditions = [{"Key": key, "ExpectedRevision": revision}]
        otherwise = [{"Type": "range-operation", "Range": {"Start": key}}]
    done = {"OperationsOnSuccess": [*steps], "OperationsOnFailure": otherwise}
    return {"Type": "txn", "Txn": {"Conditions": conditions, **done}}


def listed(**how: int) -> Json:
    return {"Type": "range", "Range": {"Start": "a", "End": "z", **how}}


SCRIPT = {
    "empty": listed(),
    "put a": txn(put("a", "1")),  # revision 2
    "put b": txn(put("b", "2")),  # revision 3
    "grant": {"Type": "leaseGrant", "LeaseGrant": {"LeaseID": 7}},
    "put c": txn(put("c", "3", lease=7)),  # revision 4
    "change a": txn(put("a", "4"), unchanged=("a", 2)),  # revision 5
    "list": listed(),
    "first": listed(Limit=1),
    "past": listed(Revision=3),
    "too late": txn(put("a", "5"), unchanged=("a", 2)),
    "delete b": txn(delete("b")),  # revision 6
    "revoke": {"Type": "leaseRevoke", "LeaseRevoke": {"LeaseID": 7}},  # revision 7
    "compact": {"Type": "compact", "Compact": {"Revision": 4}},
    "compact again": {"Type": "compact", "Compact": {"Revision": 4}},
    "compact too early": {"Type": "compact", "Compact": {"Revision": 8}},
    "put e and d": txn(put("e", "6"), put("d", "7")),  # revision 8
    "nothing": txn(delete("b")),
    "last": listed(),
}
"""What two clients ask for in turn, by name."""


class Scripted:
    """The report of the script, in which something can be changed."""

    def __init__(self) -> None:
        self.store = Store()
        self.operations = {
            name: {
                "ClientId": number % 2,
                "Input": deepcopy(asked),
                "Call": number * 10 + 1,
                "Output": deepcopy(self.store.do(asked)),
                "Return": number * 10 + 9,
            }
            for number, (name, asked) in enumerate(SCRIPT.items())
        }
        self.messages = [self._message(revisions) for revisions in ([2, 3], [4, 5], [6, 7], [8])]
        self.messages.append(
            {"Events": None, "IsProgressNotify": True, "Revision": 8, "Time": 1_000}
        )

    def _message(self, revisions: Sequence[int]) -> Json:
        events = [event for one in revisions for event in events_of(self.store, one)]
        return {"Events": events, "Revision": revisions[-1], "Time": 900 + revisions[-1]}

    def __getitem__(self, name: str) -> Json:
        """Return the answer to an operation."""
        output: Json = self.operations[name]["Output"]
        return output

    def found(self, name: str) -> list[Json]:
        """Return what a range found."""
        kvs: list[Json] = self[name]["Range"]["KVs"]
        return kvs

    def events(self, message: int) -> list[Json]:
        """Return the events in a message."""
        events: list[Json] = self.messages[message]["Events"]
        return events

    def report(self) -> Report:
        operations: dict[int, list[Json]] = {1: [], 2: []}
        for one in self.operations.values():
            operations[one["ClientId"] + 1].append(one)
        asked = {"Key": "", "Revision": 2, "WithPrefix": True}
        return Report(operations, {3: [{"Request": asked, "Responses": self.messages}]})


def swap(one: list[Any], other: list[Any]) -> None:
    one[0], other[0] = other[0], one[0]


SPOILT: dict[str, tuple[Callable[[Scripted], Any], str]] = {
    # Reads.
    "an old list": (lambda s: s["last"].update(s["list"]), "Stale answer"),
    "an old revision": (lambda s: s["last"].update(Revision=7), "Stale answer"),
    "a future revision": (lambda s: s["last"].update(Revision=9), "Change from nowhere"),
    "another value": (lambda s: s.found("list")[0].update(Value={"Value": "9"}), "Wrong answer"),
    "another change": (lambda s: s.found("list")[0].update(ModRevision=2), "Wrong answer"),
    "another version": (lambda s: s.found("list")[0].update(Version=1), "Wrong answer"),
    "a key is missing": (lambda s: s.found("list").pop(1), "Wrong answer"),
    "the last key is missing": (lambda s: s.found("list").pop(), "Wrong answer"),
    "a removed key": (lambda s: s.found("last").append(s.found("list")[1]), "Wrong answer"),
    "a wrong order": (lambda s: s.found("list").reverse(), "Wrong answer"),
    "a wrong count": (lambda s: s["first"]["Range"].update(Count=1), "Wrong answer"),
    "beyond the limit": (lambda s: s["first"].update(s["list"]), "Wrong answer"),
    "the present as past": (lambda s: s["past"].update(s["list"]), "Wrong answer"),
    "a compacted past": (
        lambda s: s.operations["last"]["Input"]["Range"].update(Revision=3),
        "Wrong answer",
    ),
    # Transactions and leases.
    "two changes at once": (lambda s: s["change a"].update(Revision=4), "Stale answer"),
    "a change of nothing": (lambda s: s["nothing"]["Txn"]["Results"][0].update(Deleted=1), "Stale"),
    "two writes as one revision": (
        lambda s: s.operations["put b"].update(Call=10, Output=s["put a"]),
        "Revision made twice",
    ),
    "a change from nowhere": (lambda s: s.operations.pop("change a"), "Change from nowhere"),
    "a wrong refusal": (
        lambda s: s["too late"]["Txn"]["Results"][0]["KVs"].clear(),
        "Wrong answer",
    ),
    "a broken condition": (
        lambda s: s["too late"].update(s["change a"], Revision=6),
        "Stale answer",
    ),
    "an unknown lease": (lambda s: s.operations.pop("grant"), "Wrong answer"),
    "a lease that outlives its end": (lambda s: s["revoke"].update(Revision=6), "Wrong answer"),
    "an end of no lease": (
        lambda s: s.operations["revoke"]["Input"]["LeaseRevoke"].update(LeaseID=8),
        "Change from nowhere",
    ),
    # Compactions.
    "compacted twice": (lambda s: s["compact again"].update(ClientError=""), "Compacted twice"),
    "never compacted": (lambda s: s.operations.pop("compact"), "Wrong refusal"),
    "the present as future": (
        lambda s: s.operations["compact too early"]["Input"]["Compact"].update(Revision=7),
        "Wrong refusal",
    ),
    "the future as compacted": (
        lambda s: s["compact too early"].update(ClientError=COMPACTED),
        "Wrong refusal",
    ),
    "the past as future": (
        lambda s: s["compact again"].update(ClientError=FUTURE),
        "Wrong refusal",
    ),
    "compacted the future": (
        lambda s: s.operations["compact too early"].update(Output={"Revision": -1}),
        "Stale answer",
    ),
    # Watches.
    "a missing event": (lambda s: s.events(1).pop(0), "Missing event"),
    "a missing first event": (lambda s: s.events(0).pop(0), "Missing event"),
    "a missing last event": (lambda s: s.messages.pop(3), "Missing event"),
    "half a transaction": (lambda s: s.events(3).pop(), "Missing event"),
    "an event twice": (lambda s: s.events(1).insert(0, s.events(1)[0]), "Repeated event"),
    "one event for another": (lambda s: swap(s.events(3), [s.events(3)[1]]), "Repeated event"),
    "a transaction in another order": (lambda s: s.events(3).reverse(), "Events out of order"),
    "events in another order": (lambda s: s.events(1).reverse(), "Events out of order"),
    "messages in another order": (lambda s: swap(s.messages, s.messages[1:]), "Events"),
    "a split revision": (
        lambda s: s.messages.insert(4, {**s.messages[3], "Events": [s.events(3).pop()]}),
        "Split revision",
    ),
    "an event with another value": (
        lambda s: s.events(0)[0].update(Value={"Value": "9"}),
        "Wrong event",
    ),
    "an event of another key": (lambda s: s.events(0)[0].update(Key="x"), "Wrong event"),
    "a change as creation": (lambda s: s.events(1)[1].update(IsCreate=True), "Wrong event"),
    "another value before": (
        lambda s: s.events(1)[1]["PrevValue"].update(Value={"Value": "9"}),
        "Wrong event",
    ),
    "an event after its notification": (
        lambda s: s.messages.insert(3, s.messages.pop()),
        "Late event",
    ),
    "a notification that goes back": (
        lambda s: s.messages[4].update(Revision=7),
        "Progress went back",
    ),
    "an event before its cause": (lambda s: s.messages[3].update(Time=5), "Change from nowhere"),
}
"""By what was changed: how, and how the finding begins."""


def test_the_script_is_valid() -> None:
    assert judge(Scripted().report()) is None
    assert is_explained(Scripted().report())


@pytest.mark.parametrize("name", SPOILT)
def test_what_is_spoilt_is_convicted(name: str) -> None:
    change, begins = SPOILT[name]
    script = Scripted()
    change(script)
    assert not is_explained(script.report())
    assert (judge(script.report()) or "valid").startswith(begins)


def test_values_are_compared_as_they_were_recorded(tmp_path: Path) -> None:
    script = Scripted()
    script.operations["put a"]["Input"]["Txn"]["OperationsOnSuccess"][0]["Put"]["Value"] = {
        "Value": "a value of 20 letters"
    }
    for event in (script.events(0)[0], script.events(1)[1]["PrevValue"], script.found("past")[0]):
        event["Value"] = {"Hash": 0xA2E8001D}
    assert judge(script.report()) is None


def test_what_cannot_be_judged_is_unknown(tmp_path: Path) -> None:
    late = Scripted()
    for name in ("empty", "put a"):
        del late.operations[name]
    result = check_report(late.report().write(tmp_path / "late"), Limits())
    assert result.verdict is Verdict.UNKNOWN
    assert "its initial contents are unknown" in result.summary

    newer = Scripted()
    newer.operations["list"]["Input"]["Range"]["Serializable"] = True
    result = check_report(newer.report().write(tmp_path / "newer"), Limits())
    assert result.verdict is Verdict.UNKNOWN
    assert "unknown field `Serializable`" in result.summary

    blind = Report({1: [Scripted().operations["put a"]]}, {})
    result = check_report(blind.write(tmp_path / "blind"), Limits())
    assert (result.verdict, result.summary) == (Verdict.UNKNOWN, "inconclusive: no read succeeded")


def test_too_many_possible_stores_end_the_check(tmp_path: Path) -> None:
    """Without a watch, each of these writes may have been any of the changes."""
    unknown = [
        {
            "ClientId": number,
            "Input": txn(put(f"k{number}", "1")),
            "Call": 10 + number,
            "Output": {"Error": "context deadline exceeded"},
            "Return": 100,
        }
        for number in range(40)
    ]
    first = Scripted().operations["empty"]
    last = {**first, "Call": 200, "Return": 201, "Output": {"Range": {}, "Revision": 30}}
    folder = Report({1: [first, *unknown, last]}, {}).write(tmp_path)
    result = check_report(folder, Limits())
    assert result.verdict is Verdict.UNKNOWN
    assert result.hint == "record a watch of all keys, which shows which requests took effect"


def in_turn(*done: tuple[Json, Json]) -> Report:
    """Return the report of one client, given its requests and their answers."""
    operations = [
        {"Input": asked, "Call": number * 10 + 1, "Output": told, "Return": number * 10 + 9}
        for number, (asked, told) in enumerate(done)
    ]
    return Report({1: operations}, {})


def wrote(revision: int) -> Json:
    return {"Txn": {"Failure": False, "Results": [{}]}, "Revision": revision}


def saw(revision: int, **changed: int) -> Json:
    """Return the answer to a range: keys with the value "1", by the revision of their put."""
    kvs = [{"Key": key, "Value": {"Value": "1"}, "ModRevision": at} for key, at in changed.items()]
    return {"Range": {"KVs": kvs, "Count": len(kvs)}, "Revision": revision}


def compact(revision: int) -> Json:
    return {"Type": "compact", "Compact": {"Revision": revision}}


FAILED = {"Error": "context deadline exceeded"}
PUT_A, PUT_B = txn(put("a", "1")), txn(put("b", "1"))
BEGUN = [(listed(), saw(1)), (PUT_A, wrote(2)), (PUT_B, wrote(3))]
HEARSAY = [*BEGUN, (compact(3), FAILED), (compact(2), {"ClientError": COMPACTED})]
"""The refusal shows that the compaction without an answer took effect."""
GRANT = {"Type": "leaseGrant", "LeaseGrant": {"LeaseID": 7}}
LEASED = txn(put("c", "1", lease=7))
IN_TURN: dict[str, tuple[list[tuple[Json, Json]], Verdict]] = {
    "a read of the compacted revision": (
        [*HEARSAY, (listed(Revision=3), saw(3, a=2, b=3))],
        Verdict.VALID,
    ),
    "a read before it": ([*HEARSAY, (listed(Revision=2), saw(3, a=2))], Verdict.INVALID),
    "its compaction once more": ([*HEARSAY, (compact(3), {"Revision": -1})], Verdict.INVALID),
    "a refusal for a compaction that was too early": (
        [*BEGUN, (compact(9), FAILED), (compact(2), {"ClientError": COMPACTED})],
        Verdict.INVALID,
    ),
    "a refused read before it": (
        [*HEARSAY, (listed(Revision=2), {"ClientError": COMPACTED})],
        Verdict.VALID,
    ),
    "a refused read of it": (
        [*HEARSAY, (listed(Revision=3), {"ClientError": COMPACTED})],
        Verdict.INVALID,
    ),
    "a refusal of another kind": ([*BEGUN, (PUT_A, {"ClientError": "full"})], Verdict.UNKNOWN),
    "a patched answer": ([*BEGUN, (PUT_A, {"Persisted": True})], Verdict.UNKNOWN),
    "a request of another kind": ([*BEGUN, ({"Type": "move"}, FAILED)], Verdict.UNKNOWN),
    "a negative revision and limit": (
        [*BEGUN, (listed(Revision=-5, Limit=-1), saw(3, a=2, b=3))],
        Verdict.VALID,
    ),
    "a lease without an answer": ([*BEGUN, (GRANT, FAILED), (LEASED, wrote(4))], Verdict.VALID),
    "such a lease too late": ([*BEGUN, (LEASED, wrote(4)), (GRANT, FAILED)], Verdict.INVALID),
    "a condition as the only read": (
        [(txn(put("a", "1"), unchanged=("a", 0)), wrote(2))],
        Verdict.VALID,
    ),
    "no read of the new store": ([(PUT_A, FAILED), (listed(), saw(2, a=2))], Verdict.VALID),
    "a key that may be older": ([(PUT_A, FAILED), (listed(), saw(2, b=2))], Verdict.UNKNOWN),
    "revisions that may be older": ([(PUT_A, FAILED), (PUT_B, wrote(9))], Verdict.UNKNOWN),
    "a loss from a store that proved new": (
        [(PUT_A, FAILED), (listed(), saw(2, a=2)), (listed(), saw(2))],
        Verdict.INVALID,
    ),
    "equal requests without an answer": (
        [(listed(), saw(1)), *[(PUT_A, FAILED)] * 9, (listed(), saw(10, a=10))],
        Verdict.VALID,
    ),
    "one of them twice": (
        [(listed(), saw(1)), *[(PUT_A, FAILED)] * 9, (listed(), saw(11, a=11))],
        Verdict.INVALID,
    ),
}


@pytest.mark.parametrize("name", IN_TURN)
def test_refusals_and_missing_answers_prove_no_more_than_they_do(tmp_path: Path, name: str) -> None:
    done, verdict = IN_TURN[name]
    assert check_report(in_turn(*done).write(tmp_path), Limits()).verdict is verdict


@pytest.mark.parametrize(("revision", "is_right"), [(3, True), (4, False)])
def test_a_slow_read_comes_after_what_preceded_its_revision(revision: int, is_right: bool) -> None:
    report = in_turn(*BEGUN, (compact(3), {"Revision": -1}), (PUT_A, wrote(4)))
    read = {"Input": listed(Revision=2), "Call": 30, "Output": saw(revision, a=2), "Return": 99}
    report.operations[2] = [read]
    assert (judge(report) is None) is is_right
