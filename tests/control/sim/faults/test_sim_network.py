"""Links between simulated nodes: in order or broken, and every fault bites and heals."""

import pytest
from tests.control.sim.linked import ADDRESSES, Process, Rig
from tests.control.sim.sim_rig import running

from labrys.control.sim.network import Flapper
from labrys.control.sim.raftkv.network import STALL_NS
from labrys.control.sim.simulator import MS_NS, SECOND_NS
from labrys.control.sim.slow_link import HEADERS_BYTES, Line
from labrys.node.raft.messages import TimeoutNow, encode_message


@pytest.fixture
def rig() -> Rig:
    return Rig()


def test_messages_arrive_in_order_and_soon(rig: Rig) -> None:
    assert all(rig.n1.say_numbers("n2", 200))
    rig.world.sleep(0.1)
    assert rig.n2.numbers() == list(range(200))
    assert not rig.n3.heard
    assert not rig.n1.links.send("n4", TimeoutNow(1))


def test_a_short_cut_holds_messages_back_and_a_long_one_breaks_the_link(rig: Rig) -> None:
    rig.network.grudge = {"n2": frozenset({"n1"})}
    rig.n1.say_numbers("n2", 3)
    rig.world.sleep(0.1)
    assert not rig.n2.heard
    rig.network.grudge = {}
    rig.world.sleep(1)
    assert rig.n2.numbers() == [0, 1, 2]
    assert not rig.n1.lost

    rig.network.grudge = {"n2": frozenset({"n1"})}
    rig.n1.say_numbers("n2", 3)
    rig.world.sleep(STALL_NS / SECOND_NS + 0.1)
    assert rig.n1.lost == ["n2"]
    assert not rig.n1.links.send("n2", TimeoutNow(9))
    assert rig.network.cut_counts["n2"]["n1"] > 1
    rig.network.grudge = {}
    rig.world.sleep(1)
    rig.n1.say_numbers("n2", 1)
    rig.world.sleep(0.1)
    assert rig.n2.numbers() == [0, 1, 2, 0]


def test_a_one_way_cut_lets_data_through_but_no_acknowledgement(rig: Rig) -> None:
    rig.network.grudge = {"n1": frozenset({"n2"})}
    rig.n1.say_numbers("n2", 2)
    rig.n2.say_numbers("n1", 2)
    rig.n3.say_numbers("n1", 1)
    rig.world.sleep(0.1)
    assert rig.n2.numbers() == [0, 1]
    assert [sender for _, sender, _ in rig.n1.heard] == ["n3"]
    rig.world.sleep(1)
    assert "n2" in rig.n1.lost
    assert "n1" in rig.n2.lost


def test_a_peer_that_dies_is_lost_at_once_and_found_again(rig: Rig) -> None:
    rig.n2.die()
    rig.world.sleep(0.05)
    assert rig.n1.lost.count("n2") == 2  # the link to it, and the one from it
    again = Process(rig.network, "n2")
    again.links.update(ADDRESSES)
    rig.world.sleep(0.5)
    rig.n1.say_numbers("n2", 1)
    rig.world.sleep(0.05)
    assert again.numbers() == [0]


def test_a_reset_breaks_both_directions_and_peers_connect_again(rig: Rig) -> None:
    assert rig.network.reset("n1") == {"n2": 2, "n3": 2}
    rig.world.sleep(0.01)
    assert {*rig.n1.lost} == {"n2", "n3"}
    assert {*rig.n2.lost} == {"n1"}
    rig.world.sleep(0.5)
    rig.n2.say_numbers("n1", 1)
    rig.world.sleep(0.05)
    assert rig.n1.numbers() == [0]


def test_delay_is_felt_by_the_target_alone_and_keeps_the_order(rig: Rig) -> None:
    began_ms = rig.world.now_ns // MS_NS
    rig.network.delay = {"n2": (100 * MS_NS, 50 * MS_NS)}
    rig.n1.say_numbers("n2", 50)
    rig.n2.say_numbers("n1", 50)
    rig.world.sleep(0.5)
    assert rig.n2.numbers() == list(range(50))
    assert min(at for at, _, _ in rig.n2.heard) - began_ms >= 50
    assert max(at for at, _, _ in rig.n1.heard) - began_ms < 10
    count, held_ns = rig.network.held["n2"]
    assert count == 50
    assert 80 * MS_NS < held_ns / count < 120 * MS_NS


def test_loss_is_seen_as_late_arrival(rig: Rig) -> None:
    began_ms = rig.world.now_ns // MS_NS
    rig.network.loss = {"n2": 0.05}
    rig.n1.say_numbers("n2", 100)
    rig.world.sleep(2)
    assert rig.n2.numbers() == list(range(100))
    assert not rig.n1.lost
    assert max(at for at, _, _ in rig.n2.heard) - began_ms >= 200
    assert rig.network.loss_counts["n2"]["n1"] > 2


def test_a_packet_that_is_lost_again_and_again_breaks_the_link(rig: Rig) -> None:
    rig.network.loss = {"n2": 1.0}
    rig.n1.say_numbers("n2", 3)
    rig.world.sleep(0.9)
    assert not rig.n1.lost
    rig.world.sleep(0.2)
    assert rig.n1.lost == ["n2"]
    rig.network.loss = {}
    rig.world.sleep(1)
    assert all(rig.n1.say_numbers("n2", 1))
    rig.world.sleep(0.1)
    assert rig.n2.numbers() == [0]


def test_a_slow_line_takes_messages_one_after_the_other(rig: Rig) -> None:
    begun_ns = rig.world.now_ns
    size_bytes = len(encode_message(TimeoutNow(1))) + HEADERS_BYTES
    rig.network.lines = {"n2": Line(8 * size_bytes * 100)}  # a hundred messages in a second
    rig.n1.say_numbers("n2", 10)
    rig.n3.say_numbers("n2", 10)
    rig.n2.say_numbers("n1", 10)
    rig.world.sleep(0.5)
    assert [number for _, sender, number in rig.n2.heard if sender == "n1"] == list(range(10))
    assert [number for _, sender, number in rig.n2.heard if sender == "n3"] == list(range(10))
    last_ms = rig.n2.heard[-1][0] - begun_ns // MS_NS
    assert 200 <= last_ms <= 210
    assert max(at for at, _, _ in rig.n1.heard) - begun_ns // MS_NS < 10
    facts = rig.network.lines["n2"].facts()
    assert (facts["packets"], facts["queued"], facts["dropped"]) == (20, 19, 0)
    assert facts["kbit_s"] == pytest.approx(facts["asked_kbit_s"], rel=0.01)


def test_what_a_line_has_no_room_for_breaks_the_link(rig: Rig) -> None:
    size_bytes = len(encode_message(TimeoutNow(1))) + HEADERS_BYTES
    rig.network.lines = {"n2": Line(8 * size_bytes * 100)}
    rig.n1.say_numbers("n2", 110)
    assert rig.network.lines["n2"].dropped > 0
    rig.world.sleep(2)
    assert rig.n2.numbers() == list(range(len(rig.n2.heard)))
    assert 95 <= len(rig.n2.heard) <= 101
    assert rig.n1.lost == ["n2"]
    # By now there is another one, and the line is free.
    assert all(rig.n1.say_numbers("n2", 3))
    rig.world.sleep(0.1)
    assert rig.n2.numbers()[-3:] == [0, 1, 2]


@pytest.mark.parametrize("seed", range(5))
def test_links_that_flap_hold_messages_back_in_their_order(rig: Rig, seed: int) -> None:
    network = rig.network
    flapper = Flapper(network, "n2", 100.0, f"{seed}")
    assert network.flapped == {"n2"}
    rig.n1.say_numbers("n2", 5)
    rig.n1.say_numbers("n3", 5)
    rig.world.sleep(0.04)
    assert rig.n2.numbers() == []
    assert rig.n3.numbers() == list(range(5))
    rig.world.sleep(2)
    # Unless each attempt met with a cut, for as long as TCP waits.
    assert rig.n2.numbers() == ([] if rig.n1.lost[:1] == ["n2"] else list(range(5)))
    facts = flapper.end()
    assert not network.flapped
    assert 8 <= facts["cuts"] <= 13
    assert 0.7 < facts["cut_s"] < 1.4
    assert network.flap_counts["n2"]["n1"] >= 1
    rig.world.sleep(2)
    assert not network.flapped, "it has ended"
    rig.n1.say_numbers("n2", 3)
    rig.world.sleep(0.1)
    assert rig.n2.numbers()[-3:] == [0, 1, 2]


def test_a_stranger_is_answered_until_it_goes(rig: Rig) -> None:
    for process in (rig.n1, rig.n2):
        process.links.update({node: ADDRESSES[node] for node in ("n1", "n2")})
    rig.world.sleep(2)
    # n3 does not know that it was removed, and connects again.
    rig.network.reset("n3")
    rig.world.sleep(1)
    rig.n3.say_numbers("n1", 1)
    rig.world.sleep(0.05)
    assert rig.n1.heard[-1][1] == "n3"
    assert rig.n1.links.send("n3", TimeoutNow(5))
    rig.n3.die()
    rig.world.sleep(1)
    assert not rig.n1.links.send("n3", TimeoutNow(6))


def test_a_peer_that_is_no_member_any_more_is_answered_as_long_as_it_speaks(rig: Rig) -> None:
    """Found by a hunt: who caught up read of a time when its leader was no member."""
    rig.n3.links.update({node: ADDRESSES[node] for node in ("n2", "n3")})
    rig.world.sleep(3)
    assert rig.n3.links.send("n1", TimeoutNow(5))
    rig.n1.die()
    rig.world.sleep(1)
    assert not rig.n3.links.send("n1", TimeoutNow(6))


# ---- as faults ----------------------------------------------------------------------------------


def test_flapping_links_are_seen_to_bite_and_heal() -> None:
    with running(faults=["flap"]) as cluster:
        leader = cluster.leader()
        done = cluster.fault(leader, flap_ms=300.0, seed="s")
        assert done.took_effect is None
        cluster.world.sleep(4)
        undone = cluster.package.undo()
        assert undone.took_effect
        assert undone.observed[leader]["cuts"] >= 3
        assert undone.observed[leader]["packets"] > 0
        assert cluster.package.undo().observed == {}
        cluster.begin()


def test_a_slow_line_is_seen_to_bite_and_heals() -> None:
    with running(faults=["bandwidth"]) as cluster:
        follower = cluster.followers()[0]
        cluster.fault(follower, kbit_s=64.0)
        for _ in range(10):
            cluster.put(cluster.leader(), "k", "x" * 2000)
        undone = cluster.package.undo()
        assert undone.took_effect
        assert undone.done[follower] == "receives at full speed"
        assert undone.observed[follower]["kbit_s"] == pytest.approx(64, rel=0.01)
        cluster.begin()
        assert cluster.get(follower, "k") == "x" * 2000
