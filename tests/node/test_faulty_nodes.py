"""Every seeded bug is a node that works: it serves, and comes back from a kill without a crash."""

import pytest
from tests.control.sim.sim_rig import running
from tests.node.servers import cluster, wait_for

from labrys.node.bugs import BUGS

CRASHED = ("Traceback", "AssertionError", "panic")


@pytest.mark.nightly_cases("lose-tail|snapshot-torn")
@pytest.mark.parametrize("bug", sorted(BUGS))
def test_a_faulty_node_comes_back_in_the_simulation(bug):
    with running(bug=bug, no_invariants=True) as rig:
        nodes = rig.stage.env.nodes
        for number in range(8):
            rig.put("n1", f"k{number}", number)
        for node in nodes:
            rig.system.kill(node)
        rig.begin()
        rig.put("n1", "again", 1)
        for node in nodes:
            log = rig.log(node)
            assert log.count("event=boot") == 2
            assert not any(word in log for word in CRASHED), log


@pytest.mark.nightly_cases("lose-tail|snapshot-torn")
@pytest.mark.integration
@pytest.mark.parametrize("bug", ["lose-tail", "snapshot-torn", "stale-read"])
def test_a_faulty_node_comes_back_as_a_process(tmp_path, bug):
    with cluster(tmp_path, 3, "--bug", bug) as servers:
        for number in range(8):
            assert servers[0].ask("PUT", f"/v1/kv/k{number}", {"value": number})[0] == 200
        for server in servers:
            server.kill()
        for server in servers:
            server.start("--bug", bug)
        for server in servers:
            wait_for("the faulty node is back", server.is_ready)
        assert servers[0].ask("PUT", "/v1/kv/again", {"value": 1})[0] == 200
        if bug == "lose-tail":
            assert servers[0].ask("GET", "/v1/kv/k7")[0] == 404
        for server in servers:
            log = server.log.read_text()
            assert not any(word in log for word in CRASHED), log
