"""Keys of one run in a store that earlier runs have used."""

from types import SimpleNamespace

import pytest
from tests.workloads.stores import MemoryStore, WatchedStore, whole_run

from labrys.checkers.checker import Evidence
from labrys.checkers.history import History
from labrys.checkers.verdict import Verdict
from labrys.workloads.registry import WORKLOADS
from labrys.workloads.run_keys import RunKeys, of_run


def test_every_operation_goes_to_the_keys_of_its_run():
    store = MemoryStore()
    store.values["k"] = "old"
    kv = RunKeys(store, "run-2/")
    assert kv.get("k") is None
    kv.put("k", 1)
    kv.cas("k", 1, 2)
    assert kv.add("n", 3) == 3
    kv.append("list", "x")
    done = kv.txn([["r", "k", None], ["append", "list", "y"], ["r", "list", None]])
    assert done == [["r", "k", 2], ["append", "list", "y"], ["r", "list", ["x", "y"]]]
    kv.delete("k")
    assert store.values == {"k": "old", "run-2/n": 3, "run-2/list": ["x", "y"]}


def test_what_is_no_operation_on_a_key_passes():
    store = MemoryStore()
    RunKeys(store, "run-2/").open()
    assert store.is_open


def verdict(workload, connection, seed):
    history = History(whole_run(workload, store=connection, seconds=0.5, lost=0, seed=seed))
    return workload.checker(workload.options()).check(history, Evidence()).verdict


@pytest.mark.parametrize(
    "name", [name for name, its in WORKLOADS.items() if "request" not in its.needs]
)
def test_every_workload_is_valid_in_a_store_that_an_earlier_run_has_used(name):
    store = WatchedStore()
    for seed in (1, 2):
        assert verdict(WORKLOADS[name], RunKeys(store, f"run-{seed}/"), seed) is Verdict.VALID


@pytest.mark.parametrize("name", ["mixed", "log", "compare"])
def test_without_a_prefix_the_old_data_would_convict_a_correct_store(name):
    store = WatchedStore()
    verdicts = [verdict(WORKLOADS[name], store, seed) for seed in (1, 2)]
    assert verdicts == [Verdict.VALID, Verdict.INVALID]


def test_operations_of_the_user_that_are_named_like_those_of_a_log_are_not_changed():
    system = SimpleNamespace(data_outlives_runs=True, offers={"get", "send", "commit", "attempt"})
    own = SimpleNamespace(get=str, send=str, commit=lambda: "done", attempt=str)
    kv = of_run(system, own, "run")
    assert (kv.get("k"), kv.send("hello"), kv.commit(), kv.attempt("login")) == (
        "run/k",
        "hello",
        "done",
        "login",
    )
