"""Every `Net` keeps the contract, and a `Net` is all that the network faults need."""

from itertools import combinations, permutations
from pathlib import Path
from unittest.mock import create_autospec

import pytest
from tests.control.environments.inside import run_inside
from tests.control.nemesis.nemesis_fakes import FIVE, FakeEnvironment, FakeSystem
from tests.control.nemesis.network.net_contract import CLAIMS, mute_drops_only_its_answers
from tests.control.sim.kernel.noting import Node
from tests.control.sim.linked import Rig

from labrys.control.errors import MachineError
from labrys.control.nemesis.nemesis import build_packages
from labrys.control.nemesis.network.net import Mute, Net
from labrys.control.sim.kernel.tcp import CLIENTS, OwnNetwork
from labrys.control.sim.simulator import World

LINKS = {"n1": 11, "n2": 13, "n3": 15}
"""By peer: the socket of a guest that is connected to it."""


class Simulated:
    silence_s = 10

    def sleep(self, seconds):
        self.net.world.sleep(seconds)

    def rest(self):
        self.sleep(3)


class RaftLinks(Simulated):
    def __init__(self):
        self.net = Rig().network

    def send(self, source, target):
        self.net.processes[source].say_numbers(target, 1)

    def received(self, source, target):
        return sum(sender == source for _, sender, _ in self.net.processes[target].heard)


class KernelTcp(Simulated):
    def __init__(self):
        self.net = OwnNetwork(World(1), {node: node for node in LINKS})
        self.net.by_host = {node: Node(node, self.net) for node in LINKS}
        for source, target in permutations(LINKS, 2):
            self.net.by_host[source].sockets.connect(LINKS[target], target, 80, 1000)
        self.rest()

    def send(self, source, target):
        self.net.by_host[source].sockets.send(LINKS[target], source.encode())

    def received(self, source, target):
        return b"".join(self.net.by_host[target].received()).count(source.encode())


class KernelServer(KernelTcp):
    """One connection for each two nodes, which the later one has accepted."""

    port = 80

    def __init__(self):
        self.net = OwnNetwork(World(1), {node: node for node in LINKS})
        self.nodes = self.net.by_host = {node: Node(node, self.net) for node in LINKS}
        self.links = {}
        for source, target in combinations(LINKS, 2):
            self.nodes[source].sockets.connect(LINKS[target], target, self.port, 1000)
            self.rest()
            self.links[source, target] = LINKS[target]
            self.links[target, source] = self.nodes[target].events[-1][2]

    def send(self, source, target):
        self.nodes[source].sockets.send(self.links[source, target], source.encode())


@pytest.mark.parametrize("bench", [RaftLinks, KernelTcp])
@pytest.mark.parametrize("claim", CLAIMS)
def test_simulation(claim, bench):
    claim(bench())


@pytest.mark.integration(needs="netns")
def test_iptables(tmp_path):
    code = f"""
sys.path.insert(0, {str(Path(__file__).parents[4])!r})
from tests.control.nemesis.network.net_contract import *

env = environment(3)
env.provision()
bench = Namespaces(env)
for claim in (mute_drops_only_its_answers, *CLAIMS):
    claim(bench)
"""
    run_inside(tmp_path, code)


def test_simulation_loses_answers():
    mute_drops_only_its_answers(KernelServer())


@pytest.mark.parametrize(("towards", "heard"), [(None, []), (frozenset({"n1"}), [b"done"])])
def test_simulated_clients_connect_and_ask_but_only_their_rule_takes_the_answer(towards, heard):
    net = OwnNetwork(World(1), {name: name for name in ("n1", "n2", CLIENTS)})
    net.by_host = {name: Node(name, net) for name in net.nodes}
    server, client = net.by_host["n2"], net.by_host[CLIENTS]
    net.impair("n2", Mute(80, towards))
    client.sockets.connect(11, "n2", 80, 1000)
    net.world.sleep(1)
    client.sockets.send(11, b"do")
    server.sockets.send(2, b"done")
    net.world.sleep(5)
    assert (server.received(), client.received()) == ([b"do"], heard)
    assert bool(net.clear("n2", Mute.kind)) is (towards is None)
    net.world.sleep(2)
    assert client.received() == [b"done"]


def test_simulated_raftkv_refuses_to_lose_answers():
    with pytest.raises(MachineError, match="`answers` fault is not available"):
        RaftLinks().net.prepare("answers")


@pytest.mark.parametrize(
    ("act", "heard", "heard_later"),
    [
        (lambda sockets, link: sockets.consumed(link, 2), ["room"], ["received"]),
        (lambda sockets, link: sockets.reset(link), ["broken"], []),
        (lambda sockets, link: sockets.close(link), [], ["received", "ended"]),
        (lambda sockets, link: sockets.set_timeouts(link, 0, 0, 0, 10**9), [], []),
    ],
)
def test_what_follows_a_lost_answer_waits_only_if_it_does_on_linux(act, heard, heard_later):
    bench = KernelServer()
    events = bench.nodes["n1"].events
    bench.net.impair("n3", Mute(80, frozenset({"n1"})))
    bench.send("n3", "n1")
    act(bench.nodes["n3"].sockets, bench.links["n3", "n1"])
    for expected in (heard, heard_later):
        events.clear()
        bench.rest()
        assert [event[0] for event in events] == expected
        bench.net.clear("n3", Mute.kind)


@pytest.mark.parametrize(
    "kind", ["partition", "flap", "loss", "delay", "bandwidth", "reset", "answers"]
)
def test_environment_with_a_net_of_its_own_has_the_fault_without_a_script(kind):
    env, system = FakeEnvironment(), FakeSystem()
    system.endpoint = lambda node: (node, 80)
    net = env.network = create_autospec(Net, instance=True)
    net.is_remote = False
    net.prepare.return_value = dict.fromkeys(FIVE, "router")
    net.clear.return_value = {"packets": 2, "queued": 1, "mean_ms": 20, "asked_ms": 20}
    net.reset.return_value = {"n2": 1}

    (fault,) = build_packages([kind], env, system)
    fault.set_up()
    applied, undone = fault.apply(fault.settle(fault.plan(0, "seed"))), fault.undo()
    fault.tear_down()

    assert applied.errors == undone.errors == {}
    assert applied.took_effect or undone.took_effect
    assert {call.args[1].kind for call in net.impair.mock_calls} == {kind} - {"reset"}
    net.prepare.assert_called_once_with(kind)
    net.close.assert_called_once_with(kind)
    assert not any(env.scripts.values())
