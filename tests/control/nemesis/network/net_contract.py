"""What every `Net` must do, seen through the transport above it.

A bench has a `net` of the nodes n1, n2 and n3, with connections between all of them. It can `send`
a message, say how many were `received`, `sleep`, and `rest` until its transport has recovered. What
does not arrive within `silence_s` counts as lost.
"""

import socket
import time
from collections import Counter
from contextlib import suppress

from tests.control.nemesis.probes import TCP_PORT, Mesh

from labrys.control.nemesis.network.iptables import IptablesNet
from labrys.control.nemesis.network.net import Delay, Drop, Flap, Limit, Lose, Mute

FROM_N2 = Drop(frozenset({"n2"}))


class Namespaces:
    """The bench of iptables."""

    silence_s = 0.05
    port = TCP_PORT
    sleep = staticmethod(time.sleep)

    def __init__(self, env):
        self.net = IptablesNet(env)
        self._mesh = Mesh(env)
        self.rest = self._mesh.settle
        self._counts = Counter()
        for end in self._mesh.ends.values():
            end.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)

    def send(self, source, target):
        self._mesh.ends[source, target].send(b"x")

    def received(self, source, target):
        with suppress(BlockingIOError):
            self._counts[source, target] += len(self._mesh.ends[target, source].recv(99))
        return self._counts[source, target]


def send(bench, source, target, count=1):
    """Return a function that says how many of these messages are missing."""
    expected = bench.received(source, target) + count
    for _ in range(count):
        bench.send(source, target)
    return lambda: expected - bench.received(source, target)


def await_arrival(bench, missing):
    for _ in range(3000):
        if missing() <= 0:
            return
        bench.sleep(0.01)
    raise AssertionError(f"{missing()} messages did not arrive")


def impair(bench, rule):
    assert bench.net.prepare(rule.kind).keys() >= {"n1", "n2", "n3"}
    bench.net.impair("n1", rule)


def clear(bench, rule):
    """Return the counters of n1, which alone has any, and only once."""
    counters = bench.net.clear("n1", rule.kind)
    assert bench.net.clear("n1", rule.kind) == bench.net.clear("n3", rule.kind) == {}
    bench.rest()
    await_arrival(bench, send(bench, "n2", "n1"))
    bench.net.close(rule.kind)
    return counters


def assert_cut(bench):
    missing = send(bench, "n2", "n1")
    await_arrival(bench, send(bench, "n2", "n3"))
    bench.sleep(bench.silence_s)
    assert missing() == 1


def drop_cuts_only_its_peers(bench):
    impair(bench, FROM_N2)
    assert_cut(bench)
    await_arrival(bench, send(bench, "n3", "n1"))
    counters = clear(bench, FROM_N2)
    assert counters["from"] == {"n2": counters["packets"]}
    assert counters["packets"] > 0


def total_loss_delivers_nothing(bench):
    impair(bench, Lose(100))
    bench.net.clear("n1", Drop.kind)  # another kind
    assert_cut(bench)
    counters = clear(bench, Lose)
    assert counters["packets"] == sum(counters["from"].values()) >= counters["from"]["n2"] > 0


def flap_begins_with_a_cut(bench):
    impair(bench, Flap(600_000, "seed"))
    assert_cut(bench)
    counters = clear(bench, Flap)
    assert counters.keys() == {"cuts", "cut_s", "packets"}
    assert counters["packets"] >= counters["cuts"] == 1


def delayed_packets_arrive(bench):
    impair(bench, Delay(20))
    await_arrival(bench, send(bench, "n2", "n1"))
    counters = clear(bench, Delay)
    assert counters["asked_ms"] == 20
    assert counters["packets"] * counters["mean_ms"] > 0


def packets_pass_a_slow_link(bench):
    impair(bench, Limit(64))
    await_arrival(bench, send(bench, "n2", "n1", 3))
    counters = clear(bench, Limit)
    assert counters["queued"] < counters["packets"]
    assert counters["kbit_s"] > 0
    assert (counters["asked_kbit_s"], counters["dropped"]) == (64, 0)


def rule_ends_with_its_successor_and_with_prepare_and_close(bench):
    net = bench.net
    for end in (lambda _: net.impair("n1", Drop(frozenset())), net.prepare, net.close):
        impair(bench, FROM_N2)
        end(Drop.kind)
        await_arrival(bench, send(bench, "n2", "n1"))


def reset_breaks_the_connections_of_one_node(bench):
    bench.net.prepare("reset")
    assert bench.net.reset("n1").keys() == {"n2", "n3"}
    assert bench.net.reset("n1") == {}
    await_arrival(bench, send(bench, "n2", "n3"))
    bench.net.close("reset")


def mute_drops_only_its_answers(bench):
    """For a bench in which n3 has accepted its connections on `port`, and n1 has made its own."""
    net, rule = bench.net, Mute(bench.port, frozenset({"n1"}))
    net.prepare(rule.kind)
    net.impair("n1", Mute(bench.port, frozenset({"n3"})))
    for spared in (Mute(bench.port), Mute(bench.port + 1, rule.towards)):
        net.impair("n3", spared)
        await_arrival(bench, send(bench, "n3", "n1"))
    net.impair("n3", rule)
    await_arrival(bench, send(bench, "n3", "n2"))
    await_arrival(bench, send(bench, "n1", "n3"))
    assert not net.clear("n3", rule.kind).get("packets"), "nothing that it was meant for"
    net.impair("n3", rule)
    missing = send(bench, "n3", "n1", 2)
    for _ in range(2):
        await_arrival(bench, send(bench, "n1", "n3"))
        bench.sleep(bench.silence_s)
    assert missing() == 2
    assert not net.clear("n1", rule.kind).get("packets")
    counters = net.clear("n3", rule.kind)
    assert counters["packets"] == counters["from"]["n3"] > 0
    await_arrival(bench, missing)
    net.close(rule.kind)


CLAIMS = (
    drop_cuts_only_its_peers,
    total_loss_delivers_nothing,
    flap_begins_with_a_cut,
    delayed_packets_arrive,
    packets_pass_a_slow_link,
    rule_ends_with_its_successor_and_with_prepare_and_close,
    reset_breaks_the_connections_of_one_node,
)
"""In this order they can share a bench."""
