"""The fault `silence`, and the option that lets a fault go without an effect."""

import json
from pathlib import Path

import pytest
from tests.control.environments.inside import run_inside
from tests.control.nemesis.test_application import played

from labrys.control.errors import UsageError
from labrys.control.nemesis.nemesis import assert_possible
from labrys.control.scenario.resolve import resolve

RELAY = {"env": "sim", "system": str(Path(__file__).with_name("relay.py")), "seed": 1}
RELAY |= {"rate": 10, "concurrency": 2, "fault_rounds": 2}

ON_REAL_NODES = f"""
sys.path.insert(0, {str(Path(__file__).parents[4])!r})
import json, threading
from labrys.control.nemesis.faults.silence import Silence, SilenceOptions
from labrys.control.nemesis.package import Planned
from tests.control.nemesis.probes import Sleepers, within

env = environment(2)
env.provision()
place = (env.address("n1"), 9003)
server = within("n1", lambda: socket.create_server(place))

def echo(link):
    while data := link.recv(9):
        link.sendall(data)

def serve():
    while True:
        threading.Thread(target=echo, args=[server.accept()[0]], daemon=True).start()

threading.Thread(target=serve, daemon=True).start()

def works(link):
    link.sendall(b"ping")
    try:
        return link.recv(9) == b"ping"
    except TimeoutError:
        return False

connect = lambda: within("n2", lambda: socket.create_connection(place, timeout=1))
links = [connect(), connect()]
assert all(map(works, links))
fault = Silence(env, Sleepers(env, leader="n1"), SilenceOptions())
fault.set_up()
applied = fault.apply(Planned(("n2",), {{"seed": "1"}}))
undone = fault.undo()
found = [sorted(map(works, links)), works(connect()), undone.observed, applied.errors]
fault.tear_down()
say(json.dumps(found))
"""


@pytest.mark.integration(needs="simulator")
@pytest.mark.parametrize(
    ("habit", "verdict"), [("waits", "invalid"), ("reconnects", "valid"), ("limits", "valid")]
)
def test_a_service_must_not_wait_until_tcp_gives_up(tmp_path, habit, verdict):
    fields = {"faults": ["silence"], "system_options": {"habit": habit}, "fault_rounds": 1}
    results = played(resolve(RELAY | fields), tmp_path).results.as_dict()
    assert results["verdict"] == verdict
    assert verdict == "valid" or results["checkers"]["liveness"]["verdict"] == "invalid"


@pytest.mark.integration(needs="netns")
def test_on_real_nodes_one_connection_stays_silent_and_new_ones_work(tmp_path):
    found = json.loads(run_inside(tmp_path, ON_REAL_NODES))
    assert found == [[False, True], True, {"n2": {"connections": {"n1": 1}}}, {}]


def test_the_simulated_raftkv_refuses_it_by_name():
    with pytest.raises(UsageError, match="--faults silence: not available"):
        assert_possible(["silence"], "sim")


@pytest.mark.integration(needs="simulator")
@pytest.mark.parametrize(
    ("others", "options", "verdict"),
    [
        ({"pause": {}}, {"optional": True}, "valid"),
        ({"pause": {}}, {}, "unknown"),
        ({}, {"optional": True}, "unknown"),
    ],
)
def test_an_optional_fault_needs_no_effect_if_another_has_one(tmp_path, others, options, verdict):
    fields = {"faults": {"silence": options, **others}, "system_options": {"habit": "closes"}}
    results = played(resolve(RELAY | fields | {"seed": 2}), tmp_path).results.as_dict()
    assert results["checkers"]["coverage"]["data"]["kinds"]["silence"]["bit"] == 0
    assert results["verdict"] == verdict
