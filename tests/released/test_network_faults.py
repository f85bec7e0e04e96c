"""Network faults as programs of earlier releases extend and use them."""

import pytest
from tests.control.nemesis.nemesis_fakes import FakeEnvironment, FakeSystem
from tests.control.sim.sim_rig import running

from labrys.control.nemesis.package import Planned

pytestmark = pytest.mark.filterwarnings("ignore::DeprecationWarning")


def test_subclass_of_a_queued_fault_has_its_own_queue_and_arguments():
    from labrys.control.nemesis.bandwidth import Bandwidth, BandwidthOptions
    from labrys.control.nemesis.queued import QueuedFault

    class Satellite(Bandwidth):
        chain, queue = "LABRYS-SKY", 300

        def words(self, plan):
            return ("600", *super().words(plan)[1:])

    env = FakeEnvironment()
    fault = Satellite(env, FakeSystem(), BandwidthOptions())
    assert isinstance(fault, QueuedFault)
    fault.set_up()
    assert fault.apply(Planned(("n2",), {"kbit_s": 64})).errors == fault.undo().errors == {}
    fault.tear_down()
    scripts = "\n".join(env.scripts["n2"])
    assert "line.py 300 600 0 64 keep" in scripts
    assert "-A LABRYS-SKY -s 10.213.0.1 -j NFQUEUE --queue-num 300" in scripts
    assert "-X LABRYS-SKY" in scripts


def test_simulated_fault_replaces_the_one_before():
    from labrys.control.sim.network_faults import SimLoss

    with running() as rig:
        fault = SimLoss(rig.stage.env, rig.system, SimLoss.options_type())
        fault.set_up()
        for node in rig.followers():
            fault.apply(Planned((node,), {"percent": 100}))
        rig.world.sleep(0.5)
        assert list(fault.undo().observed) == [node]
