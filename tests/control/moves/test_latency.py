"""The latency that moves measure."""

from labrys.control.moves.latency import Latency
from labrys.control.moves.nodes import MS_NS


def after(*writes_ms):
    latency = Latency(MS_NS)
    for taken_ms in writes_ms:
        latency.add(taken_ms * MS_NS)
    return latency


def latency_ms(*writes_ms):
    return after(*writes_ms).ns // MS_NS


def test_writes_that_waited_for_elections_do_not_count():
    assert latency_ms(4, 4, 4, 4, *[900] * 20) == 4


def test_store_that_becomes_slower_is_followed():
    assert latency_ms(4, 4, 4, 4, *[30] * 9, *[200] * 9) == 200


def test_fast_first_write_does_not_decide():
    assert latency_ms(0, 50, 50, 50) == 50


def test_slow_files_follow_a_slow_store_but_not_its_retries():
    assert after(200, 200, 200).slow_file_ns == 100 * MS_NS
    assert after(4, 200, 200).slow_file_ns == 20 * MS_NS
