"""Outages, recoveries, failovers and timeouts."""

import operator
import random

import pytest

from labrys.checkers.checker import Evidence
from labrys.checkers.fault import FaultEvent, FaultStage
from labrys.checkers.history import MAIN, History, Operation
from labrys.checkers.op import Op, OpType
from labrys.checkers.run.availability import Availability
from labrys.checkers.run.facts import waits
from labrys.checkers.run.facts.timeline import Timeline, Traffic
from labrys.checkers.run.facts.times import Times
from labrys.checkers.run.perf import Perf

NODES = ("n1", "n2", "n3")
TICK_NS = 100_000_000


def fault(kind, start_s, end_s, targets=NODES, *, is_command=None, **plan):
    times = {FaultStage.PLANNED: start_s, FaultStage.APPLIED: start_s, FaultStage.UNDONE: end_s}
    return [
        FaultEvent(start_s, it, round(at * 1e9), kind, targets, plan, is_command=is_command)
        for it, at in times.items()
    ]


def measured(
    is_down,
    faults=(),
    *,
    checker=None,
    every_s=0.02,
    ok_s=0.001,
    error_s=2,
    error=OpType.INFO,
    standstills=(),
):
    """Send requests for 30 s to a store whose leader is n1."""
    evidence = Evidence(faults, leaders={each.id: "n1" for each in faults}, standstills=standstills)
    checker = checker or Availability(traffic=Traffic(roles=[NODES]))
    measure = checker.measure(evidence, History(()).phases)
    for number in range(round(30 / every_s)):
        at_s, node, f = number * every_s, NODES[number % 3], ("read", "write")[number % 2]
        outcome, took_s = (error, error_s) if is_down(at_s, node, f) else (OpType.OK, ok_s)
        invoke = Op(OpType.INVOKE, number, f, time=round(at_s * 1e9), node=node)
        end = Op(outcome, number, f, time=round((at_s + took_s) * 1e9), node=node)
        measure.see(Operation(invoke, end), MAIN)
    return measure.result().data


def between(start_s, end_s):
    return lambda at_s, node, f: start_s <= at_s < end_s


@pytest.mark.parametrize(
    ("is_down", "load", "seconds"),
    [
        pytest.param(between(4, 16), {}, (12, 12), id="a pause"),
        pytest.param(between(4, 16), {"error_s": 0.001}, (12, 12), id="quick refusals"),
        pytest.param(between(20, 99), {}, (12, 12), id="it never recovers"),
        pytest.param(lambda at, node, f: at % 10 < 2, {}, (6, 2), id="three outages"),
        pytest.param(lambda at, node, f: at < 5 and f == "write", {}, (5, 5), id="read-only"),
        pytest.param(lambda at, node, f: node != "n1", {"every_s": 1}, (0, 0), id="one serves"),
        pytest.param(between(0, 0), {"every_s": 5}, (0, 0), id="idle clients"),
        pytest.param(between(0, 0), {"ok_s": 0.4}, (0, 0), id="slow but steady"),
        pytest.param(lambda at, node, f: node == "n2", {"ok_s": 0.3}, (0, 0), id="slow majority"),
    ],
)
def test_the_time_without_service_and_the_longest_outage(is_down, load, seconds):
    data = measured(is_down, **load)
    assert (data["downtime_s"], data["longest_outage_s"]) == pytest.approx(seconds, abs=0.1)


@pytest.mark.parametrize(
    ("second", "recovery_s"),
    [
        pytest.param(fault("pause", 25, 26), 15, id="a later fault"),
        pytest.param(fault("clock", 3, 26), 15, id="a harmless fault"),
        pytest.param(fault("pause", 10, 11), 14, id="a pause in between"),
        pytest.param(fault("partition", 3, 19), 1, id="another fault explains it"),
        pytest.param(fault("kill", 12, 13), 7, id="it has to start again"),
        pytest.param(fault("disk", 3, 19)[::2], 1, id="an unconfirmed fault explains it"),
    ],
)
def test_the_slowest_recovery_counts(second, recovery_s):
    data = measured(between(4, 20), fault("kill", 4, 5) + second)
    assert data["slowest_recovery_s"] == pytest.approx(recovery_s, abs=0.1)
    assert next(it for it in data["faults"] if it["id"] == 4)["outage_s"] == pytest.approx(
        16, abs=0.1
    )


@pytest.mark.parametrize(
    ("faults", "failover_s"),
    [
        (fault("kill", 4, 9, ["n1"]), 3),
        (fault("pause", 4, 5, ["n1"]), 3),
        (fault("partition", 4, 9, grudge={"n1": ["n2", "n3"]}), 3),
        (fault("kill", 4, 9, ["n1"]) + fault("kill", 5, 7, ["n2"]), 1),
        (fault("partition", 4, 9, grudge={"n1": ["n2"]}), None),
        (fault("kill", 4, 9, ["n2"]), None),
        (fault("kill", 4, 9, ["n1", "n2"]), None),
        (fault("pause", 3, 9, ["n2"]) + fault("kill", 4, 9, ["n1"]), None),
    ],
)
def test_a_failover_needs_a_lost_leader_and_a_majority(faults, failover_s):
    assert measured(between(4, 7), faults).get("failover_s") == pytest.approx(failover_s, abs=0.1)


@pytest.mark.parametrize(
    ("is_down", "error_s", "counts"),
    [
        pytest.param(between(0, 1), 2, True, id="before the fault"),
        pytest.param(between(20, 21), 2, True, id="after the recovery"),
        pytest.param(between(4, 20), 2, False, id="the fault and its recovery"),
        pytest.param(lambda at, node, f: at > 4 and node == "n2", 2, False, id="one catches up"),
        pytest.param(between(20, 21), 0.001, False, id="refusals"),
    ],
)
def test_timeouts_count_outside_faults_and_recoveries(is_down, error_s, counts):
    data = measured(is_down, fault("kill", 4, 5), checker=Perf(timeout_s=2), error_s=error_s)
    assert data["latency_ms"]["write"]["ok"]["p99"] == 1
    assert [it["p99"] for it in data["latency_with_timeouts_ms"].values()] == [
        2000 if counts else 1
    ] * 2


@pytest.mark.parametrize(
    ("faults", "counts"),
    [
        (fault("pause", 4, 9), False),
        (fault("delay", 4, 9), True),
        (fault("disk", 4, 9, mode="slow"), True),
        (fault("disk", 4, 9, mode="eio"), False),
        (fault("compact", 4, 9, is_command=True), True),
        (fault("stop", 4, 9, command=True), False),
    ],
)
@pytest.mark.parametrize("ends_in_time", [False, True])
def test_a_fault_excuses_slow_successes_and_timeouts_alike(faults, counts, ends_in_time):
    slow = {"error_s": 1.5, "error": OpType.OK} if ends_in_time else {}
    data = measured(between(4, 7), faults, checker=Perf(timeout_s=2), **slow)
    limited = data.get("latency_with_timeouts_ms") or {"write": data["latency_ms"]["write"]["ok"]}
    assert (limited["write"]["p99"] >= 1500) is counts


def test_the_share_of_time_with_service_counts_blocked_clients():
    assert measured(between(3, 27))["time_served"] == pytest.approx(0.2, abs=0.01)


def test_a_time_in_which_labrys_stood_still_is_not_an_outage():
    data = measured(between(4, 8), standstills=[(4 * 10**9, 7 * 10**9)])
    assert data["downtime_s"] == pytest.approx(1, abs=0.1)
    assert data["standstills_ns"] == [[4 * 10**9, 7 * 10**9]]


@pytest.mark.parametrize(("asked", "downtime_s"), [(NODES, 12), ((*NODES, "n4"), 0)])
def test_refusals_are_an_outage_only_if_every_node_was_asked(asked, downtime_s):
    checker = Availability(traffic=Traffic(followers_refuse=True, client_nodes=asked))
    data = measured(between(4, 16), checker=checker, error=OpType.FAIL, error_s=0.001)
    assert data["downtime_s"] == pytest.approx(downtime_s, abs=0.1)


def test_the_time_after_the_last_request_is_neither_an_outage_nor_a_failover():
    data = measured(between(29, 99), fault("pause", 29, 60, ["n1"]), error_s=15)
    assert (data["downtime_s"], data["failover_s"]) == pytest.approx((2, 2), abs=0.1)


def test_sets_of_times_agree_with_sets_of_numbers():
    def drawn(rng):
        return [(at, at + rng.randrange(6)) for at in rng.sample(range(40), rng.randrange(8))]

    def numbers(intervals):
        return {at for each in intervals for at in range(*each)}

    for rng in map(random.Random, range(200)):
        one, other = drawn(rng), drawn(rng)
        assert numbers(Times(one).within(*other)) == numbers(one) & numbers(other)
        assert numbers(Times(one).without(Times(other))) == numbers(one) - numbers(other)
        assert Times(one).length_ns == len(numbers(one))


def ticks_without_service(requests, end_ns, ends=operator.ge):
    """The oracle looks for the end of each wait among all later requests.

    `ends` says whether a response ends a wait, given whether each is of a write.
    """
    ticks = set()
    for place, (sent_ns, _, is_write) in enumerate(requests):
        served = [
            (sent, at) for sent, at, wrote in requests[place:] if at and ends(wrote, is_write)
        ]
        failing_ns, until_ns = map(min, zip(*served, (end_ns, end_ns), strict=True))
        has_failed = failing_ns - sent_ns >= waits.FAILED_MIN_NS
        if has_failed or until_ns - sent_ns >= waits.SLOW_MIN_NS:
            ticks.update(range(sent_ns, until_ns, TICK_NS))
    return ticks


def test_waits_agree_with_their_definition():
    for seed in range(300):
        rng, found, requests = random.Random(seed), Timeline(Evidence(), Traffic()), []
        for sent_ns in sorted(rng.sample(range(0, 60 * TICK_NS, TICK_NS), rng.randrange(40))):
            took = rng.choice([None, None, 1, 1, 2, 6, 20])
            served_ns, is_write = took and sent_ns + took * TICK_NS, rng.random() < 0.6
            requests.append((sent_ns, served_ns, is_write))
            f, outcome = ("read", "write")[is_write], OpType.OK if took else OpType.INFO
            end = Op(outcome, 0, f, time=served_ns or sent_ns)
            found.see(Operation(Op(OpType.INVOKE, 0, f, time=sent_ns), end))
        found.end_ns = 80 * TICK_NS
        every = ticks_of(found.finish())
        ticks = ticks_of(waits.joined(found.reads.overlapping + found.writes.overlapping))
        assert ticks == sorted(ticks_without_service(requests, 80 * TICK_NS)), seed
        without_reads = ticks_without_service(requests, 80 * TICK_NS, ends=operator.eq)
        assert {*ticks} <= {*every} <= {*ticks} | without_reads, seed


def ticks_of(spans):
    return [tick for each in spans for tick in range(each.start_ns, each.end_ns, TICK_NS)]


def test_reads_have_outages_too():
    data = measured(lambda at_s, node, f: f == "read" and 4 <= at_s < 16, error_s=0.001)
    assert data["longest_outage_s"] == pytest.approx(12, abs=0.1)
