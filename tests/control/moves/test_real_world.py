"""Threads that take turns with the player."""

import threading
import time

import pytest

from labrys.control.moves.real_world import RealWorld


@pytest.fixture
def world():
    world = RealWorld(time.monotonic_ns)
    with world.turn:
        yield world
        world.end()


def test_a_worker_keeps_its_thread_unless_that_hangs(world):
    threads, goes_on = [], threading.Event()

    def note():
        threads.append(threading.current_thread())

    def hang():
        note()
        with world.outside():
            goes_on.wait()

    world.all_of([(note, 0)])
    world.spawn(hang, 0)
    while len(threads) < 2:
        world.wait()
    world.all_of([(note, 0)])
    goes_on.set()
    assert threads[0] is threads[1] is not threads[2]


def test_work_runs_only_while_the_player_waits(world):
    done = threading.Event()
    world.spawn(done.set, 0)
    assert not done.wait(0.02)
    with world.outside():
        assert done.wait(60)


def test_calls_come_in_the_order_of_their_times(world):
    made = []
    for offset_ns in (2000, 1000):
        world.call_at(offset_ns, made.append, offset_ns)
    while len(made) < 2:
        world.wait(0)
    assert made == [1000, 2000]


def test_an_error_in_a_thread_reaches_the_player(world):
    with pytest.raises(ZeroDivisionError):
        world.all_of([(lambda: 1 / 0, 0)])
