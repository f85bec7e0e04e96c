"""Errors that would be lost in a thread or an event are collected for the end of the run."""

import threading
from contextlib import suppress

import pytest

from labrys.control.base.own_errors.watch import ErrorWatch, mark_as_shown
from labrys.control.clients.worker import not_json
from labrys.control.errors import ClusterError, InternalError
from labrys.control.sim.simulator import World


@pytest.fixture
def watch():
    watch = ErrorWatch()
    watch.start()
    yield watch
    with suppress(InternalError):
        watch.stop()


def run_thread(target, *args):
    thread = threading.Thread(target=target, args=args)
    thread.start()
    thread.join()


def raise_in_event(error):
    def fail():
        raise error

    world = World(1)
    world.call_soon(fail)
    with suppress(type(error)):
        world.sleep(1)


def test_error_that_ends_a_thread_of_labrys_is_reported(watch):
    run_thread(World(1).pace, 0)
    with pytest.raises(InternalError, match=r"ZeroDivisionError.*simulator, line.*bug in labrys"):
        watch.stop()


def test_error_in_a_users_thread_goes_to_the_earlier_hook(monkeypatch):
    seen = []
    monkeypatch.setattr(threading, "excepthook", seen.append)
    watch = ErrorWatch()
    watch.start()
    run_thread(lambda: not_json())
    watch.stop()
    assert [each.exc_type for each in seen] == [TypeError]
    assert threading.excepthook == seen.append


def test_ignored_error_of_an_event_is_reported_without_blaming_labrys(watch):
    raise_in_event(ClusterError("n1 cannot be simulated"))
    with pytest.raises(InternalError, match=r"^n1 cannot be simulated$"):
        watch.stop()


def test_error_that_the_run_has_shown_is_not_reported_again(watch):
    error = ClusterError("n1 cannot be simulated")
    raise_in_event(error)
    mark_as_shown(ExceptionGroup("heal", [error]))
    assert watch.stop() is None
