"""The sockets of simulated programs under faults, with guests that only take notes."""

from errno import ECONNABORTED, ECONNRESET, ETIMEDOUT

import pytest
from tests.control.sim.kernel.noting import Node

from labrys.control.nemesis.network.net import Drop, Limit, Lose
from labrys.control.sim.kernel.tcp import OwnNetwork
from labrys.control.sim.simulator import World
from labrys.control.sim.slow_link import Line


@pytest.fixture
def network():
    """Two nodes; link 5 of `a` is connected to `b`."""
    network = OwnNetwork(World(1), {"a": "a", "b": "b"})
    network.by_host = {name: Node(name, network) for name in "ab"}
    network.by_host["a"].sockets.connect(5, "b", 80, 1000)
    network.world.sleep(1)
    return network


def test_total_loss_delivers_nothing_until_it_ends(network):
    a, b = network.by_host.values()
    network.loss = {"b": 1.0}
    b.events.clear()
    a.sockets.send(5, b"stream")
    a.sockets.send_datagram(80, "b", 80, b"datagram")
    a.sockets.connect(7, "b", 80, 1001)
    network.world.sleep(20)
    assert b.events == []
    assert a.events[-1] == ("connected", 7, ETIMEDOUT)
    network.loss = {}
    network.world.sleep(2)
    assert b.received() == [b"stream"]


def test_under_some_loss_a_stream_arrives_whole_and_in_order(network):
    a, b = network.by_host.values()
    network.loss = {"b": 0.5}
    sent = [bytes([number]) for number in range(100)]
    for data in sent:
        a.sockets.send(5, data)
        network.world.sleep(0.05)
    network.world.sleep(20)
    assert network.loss_counts["b"]["a"] > 0
    assert b.received() == sent


def test_a_slow_link_carries_no_more_than_its_rate(network):
    a, b = network.by_host.values()
    network.lines = {"b": Line(bits_s=8000)}
    sent = [bytes([number]) * 930 for number in range(50)]  # a second each
    for data in sent:
        a.sockets.send(5, data)
    network.world.sleep(10.5)
    assert b.received() == sent[:10]
    network.lines = {}
    network.world.sleep(3)
    assert b.received() == sent


def test_faults_spare_what_a_node_sends_to_itself(network):
    a = network.by_host["a"]
    network.loss, network.flapped = {"a": 1.0}, {"a"}
    a.sockets.send_datagram(80, "127.0.0.1", 80, b"me")
    network.world.sleep(1)
    assert a.received() == [(b"me", ("127.0.0.1", 80))]


def beat(node, world, count):
    for _ in range(count):
        node.sockets.send(5, b".")
        world.sleep(0.1)


@pytest.mark.parametrize("rule", [Lose(100), Drop(frozenset("b"))])
def test_a_stream_stalls_while_its_acknowledgements_are_lost(network, rule):
    a, b = network.by_host.values()
    network.impair("a", rule)
    beat(a, network.world, 50)
    assert 1 <= len(b.received()) <= 3
    assert network.clear("a", rule.kind)["packets"] > 0
    network.world.sleep(2)
    assert len(b.received()) == 50


def test_a_later_acknowledgement_makes_up_for_a_lost_one(network):
    a, b = network.by_host.values()
    for _ in range(10):
        network.impair("a", Lose(100))
        beat(a, network.world, 1)
        network.clear("a", Lose.kind)
        beat(a, network.world, 1)
    assert len(b.received()) == 20


def test_small_writes_that_wait_for_a_slow_link_share_a_packet(network):
    a, b = network.by_host.values()
    network.impair("b", Limit(kbit_s=1))
    beat(a, network.world, 100)
    network.world.sleep(3)
    assert b"".join(b.received()) == b"." * 100


def test_reset_aborts_at_the_target_and_resets_at_its_peer(network):
    a, b = network.by_host.values()
    network.reset("a")
    assert a.events[-1] == ("broken", 5, ECONNABORTED)
    assert b.events[-1] == ("broken", 2, ECONNRESET)


@pytest.mark.parametrize(("is_closed", "accepted"), [(True, 0), (False, 1)])
def test_a_caller_that_gave_up_during_a_partition_is_never_accepted(network, is_closed, accepted):
    a, b = network.by_host.values()
    b.events.clear()
    network.impair("b", Drop(frozenset("a")))
    a.sockets.connect(7, "b", 80, 1001)
    network.world.sleep(0.2)
    if is_closed:
        a.sockets.close(7)
    network.clear("b", Drop.kind)
    network.world.sleep(5)
    assert len(b.events) == accepted


def test_a_caller_that_gives_up_within_the_handshake_is_never_accepted(network):
    a, b = network.by_host.values()
    b.events.clear()
    a.sockets.connect(7, "b", 80, 1001)
    a.sockets.close(7)
    network.world.sleep(5)
    assert b.events == []
