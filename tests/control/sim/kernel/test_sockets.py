"""The sockets of simulated programs under faults, with guests that only take notes."""

import random
from errno import EADDRINUSE, ECONNABORTED, ECONNREFUSED, ECONNRESET, ETIMEDOUT

import pytest
from tests.control.sim.kernel.noting import Node

from labrys.control.nemesis.network.net import Drop, Limit, Lose
from labrys.control.sim.kernel.tcp import OwnNetwork
from labrys.control.sim.simulator import SECOND_NS, World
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


def parts(network, size):
    a, b = network.by_host.values()
    b.events.clear()
    a.sockets.send(5, data := random.Random(size).randbytes(size))
    network.world.sleep(1)
    assert b"".join(b.received()) == data
    return tuple(map(len, b.received()))


def test_a_packet_arrives_whole_and_more_in_parts_that_differ(network):
    assert {parts(network, 1448) for _ in range(10)} == {(1448,)}
    assert len({parts(network, 5000) for _ in range(10)}) > 2


@pytest.mark.parametrize(
    ("bound", "from_outside", "from_inside"),
    [("127.0.0.1", ECONNREFUSED, 0), ("b", 0, ECONNREFUSED), ("0.0.0.0", 0, 0), ("::", 0, 0)],
)
def test_a_socket_is_reached_only_at_its_address(network, bound, from_outside, from_inside):
    a, b = network.by_host.values()
    b.sockets.listen(7, 81, bound)
    b.sockets.take(9, 81, bound)
    a.sockets.connect(11, "b", 81, 1001)
    a.sockets.send_datagram(80, "b", 81, b"far")
    b.sockets.connect(11, "127.0.0.1", 81, 1001)
    network.world.sleep(1)
    assert ("connected", 11, from_outside) in a.events
    assert ("connected", 11, from_inside) in b.events
    assert bool(b.received()) is not bool(from_outside)


@pytest.mark.parametrize("has_power", [True, False])
def test_a_sender_that_waits_for_room_is_reset_when_its_reader_dies(network, has_power):
    a, b = network.by_host.values()
    parts(network, 256 << 10)
    b.sockets.abandon(has_power=has_power)
    network.world.sleep(1)
    assert a.events[-1] == ("broken", 5, ECONNRESET)


def broken(node):
    return [event[2] for event in node.events if event[0] == "broken"]


@pytest.mark.parametrize(("cut_s", "errors"), [(2.5, []), (6, [ETIMEDOUT])])
def test_keep_alive_gives_up_on_a_peer_that_stays_silent(network, cut_s, errors):
    a, b = network.by_host.values()
    a.sockets.set_timeouts(5, 2 * SECOND_NS, SECOND_NS, 3, 0)
    network.world.sleep(20)
    network.impair("b", Drop(frozenset("a")))
    network.world.sleep(cut_s)
    network.clear("b", Drop.kind)
    network.world.sleep(20)
    assert (broken(a), broken(b)) == (errors, [])
    b.sockets.send(2, b"still there?")
    network.world.sleep(1)
    assert broken(b) == [ECONNRESET] * len(errors)


@pytest.mark.parametrize(("idle_ns", "errors"), [(0, []), (SECOND_NS, [ECONNRESET])])
def test_only_keep_alive_notices_a_power_failure_of_an_idle_peer(network, idle_ns, errors):
    a, b = network.by_host.values()
    a.sockets.set_timeouts(5, idle_ns, SECOND_NS, 3, 0)
    b.sockets.abandon(has_power=False)
    network.world.sleep(2)
    assert broken(a) == errors


@pytest.mark.parametrize("obstacle", ["cut", "full"])
@pytest.mark.parametrize(("for_s", "errors"), [(1, []), (3.1, [ETIMEDOUT])])
def test_a_user_timeout_limits_how_long_data_waits(network, obstacle, for_s, errors):
    a, b = network.by_host.values()
    a.sockets.set_timeouts(5, 0, 0, 0, 3 * SECOND_NS)
    if obstacle == "cut":
        network.impair("b", Drop(frozenset("a")))
    a.sockets.send(5, bytes(1 if obstacle == "cut" else 256 << 10))
    network.world.sleep(for_s)
    if obstacle == "cut":
        network.clear("b", Drop.kind)
    else:
        b.sockets.consumed(2, 256 << 10)
    network.world.sleep(10)
    assert broken(a) == errors


def test_a_full_backlog_lets_callers_wait_until_one_is_accepted_or_they_give_up(network):
    a, b = network.by_host.values()
    b.sockets.listen(7, 81, backlog=0)
    a.events.clear()
    for link in (7, 9, 11):
        a.sockets.connect(link, "b", 81, 1000 + link)
    network.world.sleep(2.5)
    assert [error for *_, error in a.events] == [0]
    b.sockets.accept(7)
    network.world.sleep(10)
    assert [error for *_, error in a.events] == [0, 0, ETIMEDOUT]


@pytest.mark.parametrize(
    ("has_power", "meanwhile", "after_s", "answer"),
    [
        (True, lambda caller: None, 1, -EADDRINUSE),
        (True, lambda caller: caller.close(5), 58, -EADDRINUSE),
        (True, lambda caller: caller.close(5), 60, 0),
        (True, lambda caller: caller.send(5, b"gets a reset"), 1, 0),
        (False, lambda caller: None, 1, 0),
    ],
)
def test_a_killed_server_keeps_its_port_for_a_minute(
    network, has_power, meanwhile, after_s, answer
):
    a, b = network.by_host.values()
    b.sockets.abandon(has_power=has_power)
    network.world.sleep(1)
    meanwhile(a.sockets)
    network.world.sleep(after_s)
    again = Node("b", network)
    again.sockets.bind(1, 80, "0.0.0.0", 0)
    assert again.events == [("operated", 1, answer)]


def test_a_power_failure_frees_the_ports_of_closed_connections(network):
    b = network.by_host["b"]
    b.sockets.close(2)
    b.sockets.bind(1, 80, "b", 0)
    b.sockets.abandon(has_power=False)
    b.sockets.bind(1, 80, "b", 0)
    assert [answer for *_, answer in b.events[-2:]] == [-EADDRINUSE, 0]
