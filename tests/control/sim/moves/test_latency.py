"""The latency that moves measure."""

from labrys.control.sim._moves.latency import Latency
from labrys.control.sim.simulator import MS_NS


def latency_ms(*writes_ms):
    latency = Latency()
    for taken_ms in writes_ms:
        latency.add(taken_ms * MS_NS)
    return latency.ns // MS_NS


def test_writes_that_waited_for_elections_do_not_count():
    assert latency_ms(4, 4, 4, 4, *[900] * 20) == 4


def test_store_that_becomes_slower_is_followed():
    assert latency_ms(4, 4, 4, 4, *[30] * 9, *[200] * 9) == 200


def test_fast_first_write_does_not_decide():
    assert latency_ms(0, 50, 50, 50) == 50
