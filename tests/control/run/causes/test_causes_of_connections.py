"""A fault of a connection is called necessary only if a fault of its other end is harmless."""

import threading
from pathlib import Path

import pytest

from labrys.control.interruption import Interruption
from labrys.control.judging._failures.names import failures_of
from labrys.control.run._experiments.needed_faults import prove_cause
from labrys.control.run._experiments.strikes import Strike
from labrys.control.run._experiments.swaps import swaps_of
from labrys.control.run.lifecycle import run_test
from labrys.control.spec.spec import resolve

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
ROLE = """worker = Role(
        command=lambda self, node: [self.python(node), "{program}", self.address("store")]
    )
    front = """


def spec_with_worker(folder, kind, survived, when_store_is_gone="break"):
    """Return a test of the ticket service in which a fault hits an idle client of its store."""
    (folder / "worker.py").write_text(WORKER.format(when_store_is_gone=when_store_is_gone))
    source = TICKETS.read_text().replace("__file__", repr(str(TICKETS)))
    source = source.replace("front = ", ROLE.format(program=folder / "worker.py"))
    (folder / "system.py").write_text(f"{source}\nTickets.survives_faults = {survived}\n")
    fault = {"at_s": 1, "hold_s": 0.1, "kind": kind, "options": {"targets": [["worker"]]}}
    fields = {"env": "sim", "system": str(folder / "system.py"), "seed": 1, "time_limit": 2}
    calls = [{"at_s": 0.1, "worker": 0, "f": "buy", "key": "k0"}]
    return resolve(fields | {"fault_plan": [fault], "operations": calls})


@pytest.mark.always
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
    spec = spec_with_worker(tmp_path, "reset", ["reset", "kill"], when_store_is_gone)
    run = run_test(spec, tmp_path / "runs", interruption=Interruption(), say=print).run
    failure = next(iter(failures_of(run.read_results())))
    assert sentence in prove_cause(run, failure.name, threading.Event())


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
