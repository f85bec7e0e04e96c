"""Whole runs of a store in the clients' memory, which lacks one piece of evidence at a time."""

import json
import socket
from contextlib import closing

import pytest
from tests.control.judging.flags import reading
from tests.control.run.rig import Rig

from labrys.checkers.long import events, long_history
from labrys.control.judging.offline.check import check_paths
from labrys.control.run import lifecycle
from labrys.control.run.diagnostics import doubts, node_probe
from labrys.control.run.steps.main_phase import MainPhase
from labrys.workloads import generator

pytestmark = pytest.mark.integration

STORE = """\
import time
from labrys.checkers.verdict import CheckResult, Verdict
from labrys.system import ClusterError, DefiniteError, ProcessSystem

DATA, HEALED = {}, []

class Client:
    def __init__(self, node): self.node = node
    def open(self): pass
    def close(self): pass
    def put(self, key, value): DATA[key] = value
    def get(self, key):
        if HEALED and (FAILS):
            raise DefiniteError("broken")
        return DATA.get(key)

class Counting:
    name = "linearizable"
    def check(self, history, evidence):
        return CheckResult(Verdict.VALID, str(len(history.operations)))

class Store(ProcessSystem):
    offers = {"get", "put"}
    healthy_within_s = 0.1
    waits = 0
    def command(self, node): return ["sleep", "100"]
    def client(self, node, access): return Client(node)
    def health(self, node): return "replaying" if HEALED and (HANGS) else None
    def await_healthy(self, *args, **more):
        self.waits += 1
        if self.waits == 2:
            HEALED.append(time.monotonic())
        return super().await_healthy(*args, **more)
    @classmethod
    def checkers(cls): return (Counting(),)
"""
REFUSES_MEMBERS = """\
    def leaders(self): return ()
    def members(self): return None
    def is_whole(self, node): return True
    def make_newcomer(self, node): pass
    def knows_removal(self, node, removed): return True
    def change_members(self, timeout_s, *, add=(), remove=()): raise ClusterError("no leader")
"""
# n2 refuses its first request, so that clients later move on from a node that fails.
GIVES_IDS = """\
    offers = {"add"}

import itertools
IDS, STARTING = itertools.count(1), {"n2"}

class Client(Client):
    def add(self, key, delta):
        if self.node in STARTING:
            STARTING.clear()
            raise DefiniteError("starting")
        self.get(key)
        return next(IDS)
"""
ECHOES = """\
    offers = {"request"}

STARTING = {"n2"}

class Client(Client):
    def request(self, body):
        if self.node in STARTING:
            STARTING.clear()
            raise DefiniteError("starting")
        self.get("echo")
        return {**body, "type": "echo_ok"}
"""
OWN_MODEL = """
from msgspec.structs import replace
from labrys.checkers.models.model import Model
from labrys.workloads.builtin import unique_ids

class Tickets(Model):
    functions = {"generate": "generate"}
    observers = frozenset(functions)
    def step(self, state, action): return state

TICKETS = replace(unique_ids.UNIQUE_IDS, name="tickets", model=Tickets)

class Client(Client):
    def get(self, key):
        if HEALED and self.node == "n2":
            raise TimeoutError
"""


def forty_operations(phase, progress):
    """However long they take."""
    ops = phase._scenario.workload.generator(phase._scenario.options, 3)
    return generator.limit(40, generator.clients(ops))


@pytest.fixture
def run(tmp_path, monkeypatch):
    rig = Rig(tmp_path / "runs", monkeypatch)
    for limit in ("SLEEPERS_TIMEOUT_S", "HEALTHY_TIMEOUT_S"):
        monkeypatch.setattr(lifecycle, limit, 0.1)
    monkeypatch.setattr(MainPhase, "_generator", forty_operations)
    # A busy machine is a doubt, and would be one here.
    monkeypatch.setattr(doubts, "_STOOD_STILL_MAX", 1)
    monkeypatch.setattr(doubts, "_SHARE_MIN", 0)

    def run(*, hangs="False", fails="False", final_s=30, more="", **fields):
        monkeypatch.setattr(lifecycle, "FINAL_TIMEOUT_S", final_s)
        file = tmp_path / "store.py"
        file.write_text(STORE.replace("HANGS", hangs).replace("FAILS", fails) + more)
        return rig.run(**{"system": str(file), "workload": "read-write", **fields})

    return run


def checked(outcome, capsys, **flags):
    code = check_paths([str(outcome.run.path)], outcome.run.path, reading(**flags), as_json=True)
    out, err = capsys.readouterr()
    return code, json.loads(out)["checkers"] if out else err


def test_a_sound_store_is_valid_until_its_run_is_cut_short(run, capsys, monkeypatch):
    outcome = run()
    checkers = outcome.results.as_dict()["checkers"]
    assert outcome.exit_code == 0, checkers
    items = checkers["evidence"]["data"]
    assert {*items} == {"whole", "ends", "keys", "nodes", "writes", "faults", "checkers"}
    assert all(item["holds"] for item in items.values())
    everything = str(items["whole"]["operations"])
    assert checkers["linearizable-2"]["summary"] == everything, "beside ours, not in its place"
    with monkeypatch.context() as patch:
        patch.setattr(long_history, "LONG_BYTES", 0)
        patch.setattr(events, "_BEGINNING_EVENTS", 4)
        code, again = checked(outcome, capsys)
    assert (code, again["linearizable-2"]["summary"]) == (0, everything)

    code, said = checked(outcome, capsys, initial="77")
    assert code == 2
    assert "--initial: only for history files, not for runs" in said

    whole = outcome.run.history.read_text()
    outcome.run.history.write_text("".join(whole.splitlines(keepends=True)[:-1]))
    assert checked(outcome, capsys)[0] == 3
    outcome.run.history.write_text(whole)
    (outcome.run.path / "results.json").unlink()
    assert checked(outcome, capsys)[0] == 3


def test_a_node_that_stays_unhealthy_is_a_finding_also_when_checked_again(run, capsys):
    outcome = run(hangs="node == 'n2'")
    assert (outcome.exit_code, outcome.results.as_dict()["errors"]) == (1, [])
    (finding,) = outcome.results.as_dict()["checkers"]["liveness"]["findings"]
    assert finding["kind"] == "not-recovered"
    assert "n2: replaying (the process is running)" in finding["message"]
    (note,) = finding["data"]["evidence"]
    assert (note["title"], note["lines"][0]) == ("What n2 waits for", "1 thread (sleep): sleeps")
    code, again = checked(outcome, capsys)
    assert (code, again["liveness"]["findings"]) == (1, [finding])


@pytest.mark.parametrize(("hangs", "code"), [("True", 1), ("False", 4)])
def test_a_refused_change_of_members_is_an_error_only_of_a_cluster_that_works(run, hangs, code):
    outcome = run(hangs=hangs, more=REFUSES_MEMBERS, faults=["membership"])
    assert outcome.exit_code == code
    assert ("could not be undone" in str(outcome.results.as_dict()["errors"])) is (code == 4)


def test_it_is_unknown_if_a_link_is_down(run, monkeypatch):
    monkeypatch.setattr(node_probe, "carries_packets", lambda address, port: False)
    outcome = run(hangs="node == 'n2'")
    assert outcome.exit_code == 3
    assert "n2 is not reached by the clients" in outcome.results.checkers["liveness"].summary


@pytest.mark.parametrize(("alone", "code"), [("", 1), ("gets only 9% of a core", 3)])
def test_probes_that_only_slow_each_other_down_excuse_no_hang(run, monkeypatch, alone, code):
    answers = {node: iter(["gets only 5% of a core", alone]) for node in ("n1", "n2", "n3")}
    monkeypatch.setattr(doubts, "run_module", lambda env, node, *_, **__: next(answers[node]))
    assert run(hangs="node == 'n2'").exit_code == code


def test_a_store_that_passes_its_health_check_but_serves_nobody_has_not_recovered(run):
    outcome = run(fails="True", final_s=1)
    assert outcome.exit_code == 1
    assert outcome.results.checkers["liveness"].data["not_recovered"] == ["n1", "n2", "n3"]


def test_a_node_that_needs_longer_than_the_others_is_asked_until_it_answers(run):
    outcome = run(fails="self.node == 'n2' and time.monotonic() < HEALED[0] + 3")
    assert outcome.exit_code == 0, outcome.results.as_dict()["checkers"]["evidence"]


@pytest.mark.parametrize(
    ("broken_s", "final_s", "exit_code"), [(1, 30, 0), (1000, 1, 3)], ids=["recovers", "does not"]
)
def test_a_node_is_asked_again_in_a_workload_without_reads(run, broken_s, final_s, exit_code):
    fails = f"self.node == 'n2' and time.monotonic() < HEALED[0] + {broken_s}"
    fields = {"workload": "unique-ids", "follow_leader": True}
    outcome = run(fails=fails, final_s=final_s, more=GIVES_IDS, **fields)
    assert outcome.exit_code == exit_code, outcome.results.as_dict()["checkers"]["evidence"]


def test_a_node_is_asked_again_for_its_echo(run):
    fails = "self.node == 'n2' and time.monotonic() < HEALED[0] + 1"
    outcome = run(fails=fails, more=ECHOES, workload="maelstrom-echo", follow_leader=True)
    assert outcome.exit_code == 0, outcome.results.as_dict()["checkers"]["evidence"]


def test_a_final_write_of_a_users_model_is_not_repeated(run):
    fields = {"workload": "tickets", "follow_leader": True}
    outcome = run(final_s=2, more=GIVES_IDS + OWN_MODEL, **fields)
    history = outcome.run.read_history()
    final = [one for one in history.operations if history.phases.of(one.call) == "final"]
    assert [one.invoke.node for one in final].count("n2") == 1


def test_an_open_port_and_a_refusal_both_show_a_link():
    with closing(socket.create_server(("127.0.0.1", 0))) as server:
        port = server.getsockname()[1]
        assert node_probe.carries_packets("127.0.0.1", port)
    assert node_probe.carries_packets("127.0.0.1", port)


@pytest.mark.parametrize(("taken_s", "is_doubted"), [(0.11, False), (20, True)])
def test_a_machine_that_stood_still_is_a_doubt(monkeypatch, taken_s, is_doubted):
    ticker, times = doubts.Ticker(), iter([0, taken_s])
    monkeypatch.setattr(doubts, "monotonic", lambda: next(times))
    ended = lifecycle.Interruption().asked
    ended.set()
    ticker._tick(ended)
    assert bool(ticker.doubts()) is is_doubted
