"""Members that labrys no longer uses do what they did."""

import pickle

import pytest
from tests.control.sim.own.simulated_program import SimulatedProgram
from tests.control.sim.sim_rig import running

from labrys.checkers.linearizability.headline import Headline
from labrys.control.sim.raftkv.link import Link
from labrys.control.sim.slow_link import Line
from labrys.node.raft.messages import encode_message

pytestmark = pytest.mark.filterwarnings("ignore::DeprecationWarning")


def test_a_headline_is_unpacked_into_three_and_keeps_its_kind():
    headline = pickle.loads(pickle.dumps(Headline("so", (1,), 2, "stale")))._replace(moment=3)
    assert ([*headline], headline.kind) == (["so", (1,), 3], "stale")


def test_the_simulation_of_raftkv_is_called_as_in_the_first_release(monkeypatch):
    with running() as rig:
        rig.stage.has_not_recovered()
        assert "violation" not in rig.log("n1")
        sent = []
        monkeypatch.setattr(Link, "send", lambda link, message: sent.append(message))
        rig.stage.has_not_recovered()
        assert "liveness" in rig.log("n1")
        network = rig.stage.env.network
        network.lines = {node: Line(8000) for node in rig.system.nodes}
        by_size = network.queued_ns("n1", message_bytes=len(encode_message(sent[0])))
        assert (
            network.queued_ns("n2", sent[0]) == network.queued_ns("n3", message=sent[0]) == by_size
        )
        rig.machine("n1").has_exited()
        assert rig.system.state("n1") == "dead"


@pytest.mark.integration(needs="simulator")
def test_the_sockets_of_a_program_are_reached_by_its_machine(tmp_path):
    program = "import socket; s = socket.socket(2, 2); s.bind(('', 9)); print(s.recv(9))"
    with SimulatedProgram(tmp_path, program) as simulated:
        simulated.start()
        simulated.world.sleep(1)
        machine = simulated.env.own_machines["n1"]
        assert ([*machine.process.takers], machine.connections()) == ([9], ())
        assert machine.network.resent_ns("n1", "n1") == 0
        machine.take_datagram(9, b"hi", ("10.0.0.2", 9))
        simulated.world.sleep(1)
        assert simulated.output() == ["b'hi'"]
