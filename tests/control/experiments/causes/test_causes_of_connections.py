"""A fault of a connection is called necessary only if a fault of its other end is harmless."""

import json
import threading
from pathlib import Path

import pytest
from tests.whole_runs import labrys

from labrys.control.experiments.causes.needed_faults import prove_cause
from labrys.control.experiments.causes.strikes import Strike
from labrys.control.experiments.causes.swaps import swaps_of
from labrys.control.judging.failures.names import failures_of
from labrys.control.run.lifecycle import run_test
from labrys.control.run.options import RunOptions
from labrys.control.scenario.resolve import resolve
from labrys.control.scenario.spec_file import read_spec

TICKETS = Path(__file__).with_name("tickets.py")
WORKER = """
import socket, sys, time

def crash(message):
    raise RuntimeError(message)

while True:
    try:
        socket.create_connection((sys.argv[1], 8000)).recv(1)
    except ConnectionAbortedError:
        break
    except OSError:
        pass
    {when_store_is_gone}
crash("disconnected")
"""
IMPATIENT_WORKER = """
import contextlib, sys, time, urllib.request

with contextlib.suppress(OSError):
    while True:
        urllib.request.urlopen(f"http://{sys.argv[1]}:8000/k0", timeout=2).close()
        time.sleep(0.5)
raise RuntimeError("timed out")
"""
ROLE = """worker = Role(
        command=lambda self, node: [self.python(node), "{program}", self.address("store")]
    )
    front = """


def spec_with_worker(folder, kind, survived, worker=IMPATIENT_WORKER, hold_s=0.1, **options):
    """Return a test of the ticket service in which a fault hits a client of its store."""
    (folder / "worker.py").write_text(worker)
    source = TICKETS.read_text().replace("__file__", repr(str(TICKETS)))
    source = source.replace("front = ", ROLE.format(program=folder / "worker.py"))
    (folder / "system.py").write_text(f"{source}\nTickets.survives_faults = {survived}\n")
    options["targets"] = [["worker"]]
    fault = {"at_s": 1, "hold_s": hold_s, "kind": kind, "options": options}
    fields = {"env": "sim", "system": str(folder / "system.py"), "seed": 1}
    calls = [{"at_s": 0.1, "worker": 0, "f": "buy", "key": "k0"}]
    return resolve(fields | {"fault_plan": [fault], "operations": calls, "time_limit": hold_s + 2})


def cause_of(spec, folder):
    run = run_test(spec, folder / "runs", RunOptions(say=print)).run
    failure = next(iter(failures_of(run.read_results())))
    return prove_cause(run, failure.name, threading.Event())


@pytest.mark.integration(needs="native")
@pytest.mark.parametrize(
    ("when_store_is_gone", "sentence"),
    [
        ("break", "This happens with a connection reset of worker or a kill of store."),
        ("crash('store gone')", "This happens with a connection reset of worker."),
        ("time.sleep(1)", "This needs a connection reset of worker."),
    ],
    ids=["same crash", "other message", "reconnects"],
)
def test_a_reset_is_needed_only_if_a_kill_of_the_dependency_is_survived(
    when_store_is_gone, sentence, tmp_path
):
    worker = WORKER.format(when_store_is_gone=when_store_is_gone)
    spec = spec_with_worker(tmp_path, "reset", ["reset", "kill"], worker)
    assert sentence in cause_of(spec, tmp_path)


@pytest.mark.integration(needs="native")
def test_a_timeout_on_a_slow_connection_also_happens_with_a_pause_of_the_dependency(tmp_path):
    spec = spec_with_worker(tmp_path, "delay", ["delay", "pause"], hold_s=4, delay_ms=[4000])
    assert "or a pause of store" in cause_of(spec, tmp_path)


@pytest.mark.integration(needs="native")
@pytest.mark.parametrize(
    ("survived", "lifetime", "code"),
    [(None, "None", 0), (["reset", "kill"], "None", 1), (None, "math.inf", 1)],
)
def test_a_regression_test_with_a_reset_does_not_ask_a_cache_to_survive_a_kill(
    survived, lifetime, code, tmp_path, monkeypatch
):
    monkeypatch.chdir(tmp_path)
    service = TICKETS.with_name("tickets_service.py")
    forgetful = service.read_text().replace('Path("sold")', 'Path("sold"); SOLD.write_text("")')
    Path(service.name).write_text(forgetful)
    source = TICKETS.read_text().replace("<= 1", ">= 1").replace("math.inf", lifetime)
    Path("system.py").write_text(f"{source}\nTickets.survives_faults = {survived}\n")
    fault = {"at_s": 1, "hold_s": 0.1, "kind": "reset", "options": {"targets": [["front"]]}}
    calls = [{"at_s": 0.1, "worker": 0, "f": "buy", "key": "k0"}]
    test = {"env": "sim", "system": "./system.py", "seed": 1, "time_limit": 2, "regression": True}
    Path("test.yaml").write_text(json.dumps(test | {"fault_plan": [fault], "operations": calls}))
    done = labrys("test", "test.yaml")
    assert done.returncode == code, done.stdout + done.stderr
    assert ("it injects kill," if code else "left out the fault kill") in done.stdout
    if code:  # The kill replaced the reset, and did not come from the variation with all faults.
        (kill,) = resolve(read_spec(Path("runs/latest/test.yaml"))).fault_plan
        assert (kill.kind, kill.options["targets"]) == ("kill", [["store"]])


@pytest.mark.integration(needs="native")
@pytest.mark.parametrize(
    ("kind", "survived", "swapped"),
    [
        ("silence", ["silence", "kill", "pause"], ["pause"]),
        ("reset", ["reset", "pause"], []),
        ("pause", ["kill", "pause"], []),
    ],
)
def test_the_other_end_gets_only_a_similar_fault_that_it_should_survive(
    kind, survived, swapped, tmp_path
):
    strikes = [Strike(kind, ("worker",), 1, has_missed=False)]
    swaps = swaps_of(spec_with_worker(tmp_path, kind, survived), kind, strikes)
    assert [swap.kind for swap in swaps if swap.nodes == ("store",)] == swapped
