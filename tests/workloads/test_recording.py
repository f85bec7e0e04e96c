"""The calls of a workload's client are recorded, stored beside the history, and checked."""

import json
import random
import threading
from decimal import Decimal

import pytest
from msgspec.structs import replace
from tests.control.judging.flags import reading
from tests.workloads.stores import MemoryStore

from labrys.checkers.checker import Evidence
from labrys.checkers.history import HistoryError
from labrys.checkers.long import long_history
from labrys.checkers.op import Op, OpType
from labrys.checkers.responses.calls import Call
from labrys.checkers.responses.calls_file import read_with_calls
from labrys.checkers.verdict import Verdict
from labrys.control.clients.guarded import GuardedClient
from labrys.control.clients.interpreter import Interpreter
from labrys.control.clients.worker import ByClient
from labrys.control.judging.long.long_run import judge_long
from labrys.control.judging.offline.check import check_paths
from labrys.control.judging.offline.check_file import check_file
from labrys.control.run.lifecycle import run_test
from labrys.control.run.options import RunOptions
from labrys.control.scenario.resolve import resolve
from labrys.control.scenario.scenario import Scenario
from labrys.control.store.recorder import Recorder
from labrys.workloads.builtin.counter import COUNTER
from labrys.workloads.client import DefiniteError, RefusedError
from labrys.workloads.generator import clients, template
from labrys.workloads.registry import WORKLOADS
from labrys.workloads.responses.choice import as_its_original
from labrys.workloads.store import KeyValueClient


def client_of(name, store):
    workload = WORKLOADS[name]
    return GuardedClient(lambda: workload.client_of(workload.options(), store), lambda error: None)


def done(name, store, f, value=None, key="k"):
    worker = ByClient(lambda: client_of(name, store), WORKLOADS[name].has_no_effect)
    return worker(Op(OpType.INVOKE, 0, f, key=key, value=value))[0]


def test_completion_has_every_call_with_its_response():
    store = MemoryStore()
    store.values["k"] = [1, 2]
    assert done("queue", store, "dequeue")._calls == (
        Call("get", ["k"], "ok", [1, 2]),
        Call("cas", ["k", [1, 2], [2]], "ok"),
    )


@pytest.mark.parametrize(
    ("error", "calls"),
    [
        (KeyError("any"), (Call("add", ["k", 1], "unknown"),)),
        (RefusedError("wrong-type", found=[]), (Call("add", ["k", 1], "wrong-type", []),)),
        (DefiniteError("no-leader"), ()),
    ],
)
def test_calls_survive_an_error(error, calls):
    assert done("counter", MemoryStore(error), "add", 1)._calls == calls


@pytest.mark.parametrize(("returned", "kept"), [(Decimal(3), 3), (3.0, 3), (object, repr(object))])
def test_sum_is_recorded_as_json(returned, kept):
    store = MemoryStore()
    store.add = lambda key, delta: returned
    (call,) = done("counter", store, "add", 1)._calls
    assert repr(call.value) == repr(kept)


def test_get_that_raises_not_found_has_read_a_missing_key():
    end = done("register", MemoryStore(DefiniteError("not-found")), "read")
    assert (end.type, end.value, end._calls) == (OpType.OK, None, None)


def test_operation_past_its_deadline_keeps_its_calls_and_sends_no_more():
    store, history = MemoryStore(), []
    waits, released, is_over = (threading.Event() for _ in range(3))

    def slow_get(key):
        waits.set()
        released.wait(30)
        return [1]

    store.get = slow_get

    class Watched(GuardedClient):
        def invoke(self, op):
            try:
                return super().invoke(op)
            finally:
                is_over.set()

    queue = WORKLOADS["queue"]
    Interpreter(
        clients=lambda node: Watched(lambda: queue.client_of(queue.options(), store), print),
        nodes=["n1"],
        concurrency=1,
        nemesis=lambda op: op,
        record=lambda op: history.append(op) or op,
        clock=lambda: 100 * 10**9 if waits.is_set() else 0,
        rng=random.Random(1),
        op_timeout_s=60,
        is_read=lambda op: False,
        stop=threading.Event(),
    ).run(clients([template("dequeue", key="k")]))
    released.set()
    assert is_over.wait(30)
    assert (history[-1].type, history[-1]._calls) == (OpType.INFO, (Call("get", ["k"], "unknown"),))
    assert "cas" not in store.calls


def recorded(folder, *, wrong_sum):
    """Write the files of a counter run over three keys."""
    store, recorder = MemoryStore(), Recorder(folder / "history.jsonl")
    for number in range(30):
        f, key = ("read" if number % 5 == 4 else "add"), f"k{number % 3}"
        value = 1 if f == "add" else None
        recorder.append(Op(OpType.INVOKE, 0, f, key=key, value=value))
        end = done("counter", store, f, value, key)
        if wrong_sum and number == 20:
            end = replace(end, _calls=(replace(end._calls[0], value=0),))
        recorder.append(end)
    recorder.close()
    return folder / "history.jsonl"


@pytest.mark.integration
@pytest.mark.parametrize("long_bytes", [None, 10**9, 0], ids=["short", "portions", "one key"])
@pytest.mark.parametrize("verdict", [Verdict.VALID, Verdict.INVALID])
def test_stored_calls_are_checked(tmp_path, monkeypatch, long_bytes, verdict):
    path = recorded(tmp_path, wrong_sum=verdict is Verdict.INVALID)
    fields = {name for line in path.read_text().splitlines() for name in json.loads(line)}
    assert fields == {"index", "time", "type", "process", "f", "key", "value"}
    options = COUNTER.options()
    (responses,) = WORKLOADS["counter"].also_checked(options)
    if long_bytes is None:
        result = responses.check(long_history.stored_history(path), Evidence())
    else:
        monkeypatch.setattr(long_history, "LONG_BYTES", long_bytes)
        monkeypatch.setattr(long_history, "_PORTION_BYTES", 8_000)
        history = long_history.LongHistory(path)
        result = judge_long(COUNTER.checker(options), [responses], history, Evidence())["responses"]
    assert (result.verdict, result.data) == (verdict, {"checked": 30})


def test_calls_of_format_version_1_can_be_read(tmp_path):
    path = recorded(tmp_path, wrong_sum=False)
    path.with_name("calls.jsonl").write_text(
        '{"op":1,"calls":[["get",["k0"],"ok",[4,5]],["cas",["k0",[4,5],[5]],"unknown"]]}\n'
        '{"op":3,"calls":[]}\n{"op":5,"calls":[["ad'
    )
    assert [one.completion._calls for one in read_with_calls(path).operations[:3]] == [
        (Call("get", ["k0"], "ok", [4, 5]), Call("cas", ["k0", [4, 5], [5]], "unknown")),
        (),
        None,
    ]


@pytest.mark.parametrize(
    "line", ["nonsense", '{"op":1,"calls":[["add",[],"ok"]]}', '{"op":1,"calls":[["x",[1],"ok"]]}']
)
def test_damaged_calls_are_refused_with_their_line(tmp_path, line):
    path = recorded(tmp_path, wrong_sum=False)
    path.with_name("calls.jsonl").write_text(f"{line}\n")
    with pytest.raises(HistoryError, match=r"calls\.jsonl:1: damaged"):
        read_with_calls(path)


@pytest.mark.parametrize(
    ("flags", "verdict"),
    [
        ({"workload": "register"}, Verdict.INVALID),
        ({"model": "cas-register"}, Verdict.INVALID),
        ({"model": "cas-register", "failed_cas": "dropped"}, Verdict.VALID),
    ],
)
def test_file_is_checked_for_refusals_unless_they_are_dropped(tmp_path, flags, verdict):
    steps = [("write", 1, {}), ("cas", [1, 2], {"error": "mismatch"}), ("read", 1, {})]
    path = tmp_path / "history.jsonl"
    with path.open("w") as file:
        for f, value, error in steps:
            for end in ({"type": "invoke"}, {"type": "fail" if error else "ok", **error}):
                print(json.dumps({"process": 0, "f": f, "value": value, **end}), file=file)
    assert check_file(str(path), reading(**flags)).verdict is verdict


def test_only_a_variant_of_a_built_in_workload_inherits_its_promise():
    def names(own):
        return [one.name for one in as_its_original(own, WORKLOADS).also_checked(own.options())]

    assert names(replace(COUNTER, name="mine")) == ["responses"]
    assert names(replace(WORKLOADS["counter"], name="mine")) == ["responses"]
    assert names(replace(COUNTER, name="mine", client=KeyValueClient)) == []
    assert names(replace(COUNTER, name="mine", model="counter-bounds")) == []


@pytest.mark.parametrize(
    ("fields", "checker"),
    [
        ({"system": "etcd"}, "Responses"),
        ({"system": "galera"}, "WrongTypes"),
        ({"system": "etcd", "workload_options": {"level": "serializable"}}, "WrongTypes"),
    ],
)
def test_bank_is_checked_at_the_level_that_the_system_declares(fields, checker):
    scenario = Scenario(resolve({"env": "netns", "workload": "bank", **fields}))
    assert type(scenario.workload.also_checked(scenario.options)[-1]).__name__ == checker


@pytest.mark.integration
def test_run_whose_calls_are_gone_is_not_valid(tmp_path):
    spec = {"env": "sim", "seed": 1, "nodes": 3, "workload": "counter", "faults": []}
    outcome = run_test(resolve(spec | {"time_limit": 0.3}), tmp_path, RunOptions(draw=False))
    paths = [str(outcome.run.path)]
    assert outcome.results.checkers["responses"].verdict == "valid"
    assert check_paths(paths, tmp_path, reading(), as_json=True) == 0
    (outcome.run.path / "calls.jsonl").unlink()
    assert check_paths(paths, tmp_path, reading(), as_json=True) == 3
