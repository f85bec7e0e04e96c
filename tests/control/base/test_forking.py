"""The pool of forked workers, and everything that it serves."""

import ctypes
import faulthandler
import itertools
import os
import resource
import signal
import subprocess
import sys
import threading
import time
import warnings
from contextlib import closing

import pytest
from tests.whole_runs import eventually

from labrys.control.base.forking import (
    Child,
    Died,
    Pool,
    _is_running,
    apart,
    forked_map,
    forking,
    spread,
)
from labrys.control.base.temporary import temporary_folder
from labrys.control.errors import InternalError, MachineError, UsageError

pytestmark = pytest.mark.integration


def test_only_the_warning_of_a_fork_is_silenced() -> None:
    with forking():
        warnings.warn(
            "This process (pid=1) is multi-threaded, use of fork() may lead to deadlocks in the "
            "child.", DeprecationWarning, stacklevel=1,
        )  # fmt: skip
        with pytest.raises(DeprecationWarning, match="another"):
            warnings.warn("another", DeprecationWarning, stacklevel=1)


def killed():
    os.kill(os.getpid(), signal.SIGKILL)


def segfault():
    faulthandler.disable()
    resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
    ctypes.string_at(0)


@pytest.fixture
def two_cores(monkeypatch):
    monkeypatch.setattr(os, "sched_getaffinity", lambda pid: {0, 1})


@pytest.mark.parametrize("jobs", [1, 3])
def test_workers_are_reused_and_end_with_the_map(jobs):
    pids = set(forked_map(lambda _: os.getpid(), range(20), jobs=jobs))
    assert len(pids) == jobs
    assert not any(map(_is_running, pids))


def test_ordered_results_wait_for_a_slow_one(tmp_path):
    def work(item):
        (tmp_path / str(item)).touch()
        eventually(lambda: item > 0 or (tmp_path / "3").exists(), "the last item")
        return item

    assert list(forked_map(work, range(4), jobs=2)) == [0, 1, 2, 3]


def test_unordered_results_pass_an_endless_one():
    results = forked_map(lambda n: n or signal.pause(), itertools.count(), jobs=2, ordered=False)
    with closing(results):
        assert list(itertools.islice(results, 3)) == [1, 2, 3]


@pytest.mark.parametrize(
    ("die", "code", "how"),
    [
        (killed, -9, "signal SIGKILL"),
        (segfault, -11, "signal SIGSEGV"),
        (lambda: signal.raise_signal(40), -40, "signal 40"),
        (lambda: os._exit(0), 0, "exit code 0"),
        (lambda: sys.exit(3), 3, "exit code 3"),
    ],
)
def test_a_death_is_a_result(die, code, how):
    (died,) = forked_map(lambda _: die(), ["item"], jobs=1)
    assert (died, str(died)) == (Died("item", code), how)


@pytest.mark.parametrize("jobs", [1, 2])
@pytest.mark.parametrize("deadly", [{0}, {3}, {0, 1, 2, 3}])
def test_a_dead_worker_is_replaced(jobs, deadly):
    results = forked_map(lambda n: killed() if n in deadly else n, range(4), jobs=jobs)
    assert list(results) == [Died(n, -9) if n in deadly else n for n in range(4)]


def test_no_item_is_blamed_for_the_death_of_an_idle_worker():
    results = forked_map(lambda _: os.getpid(), range(2), jobs=1)
    first = next(results)
    os.kill(first, signal.SIGKILL)
    os.waitid(os.P_PID, first, os.WEXITED | os.WNOWAIT)
    assert [type(result) for result in results] == [int]


def test_a_death_is_seen_while_a_child_of_the_worker_holds_its_pipe():
    read, write = os.pipe()

    def work(_):
        if os.fork() == 0:
            os.close(write)
            os.read(read, 1)
        killed()

    with open(read), open(write, "w"):
        assert list(forked_map(work, [0], jobs=1)) == [Died(0, -9)]


def test_a_worker_whose_parent_is_gone_already_ends_at_once(monkeypatch):
    monkeypatch.setattr(os, "getppid", lambda: 0)
    assert list(forked_map(str, [0], jobs=1)) == [Died(0, 1)]


def test_an_exception_is_raised_in_its_turn_with_its_traceback():
    def refuse(item):
        if item:
            raise UsageError("no")

    results = forked_map(refuse, range(2), jobs=2)
    assert next(results) is None
    with pytest.raises(UsageError, match="no") as raised:
        next(results)
    assert "in refuse" in str(raised.value.__cause__)


class Unreadable(Exception):
    """With a value that no pickler takes: Dask teaches a process to pickle any class of error."""

    def __init__(self, text):
        super().__init__(text)
        self.lock = threading.Lock()


def test_what_cannot_be_pickled_is_an_error():
    def fail():
        raise Unreadable("ab")

    with pytest.raises(TypeError, match="cannot pickle"):
        apart(threading.Lock)
    with pytest.raises(InternalError, match="Unreadable: ab"):
        apart(fail)


@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM, signal.SIGHUP])
def test_a_signal_to_the_whole_group_is_left_to_the_parent(number):
    assert list(forked_map(signal.raise_signal, [number], jobs=1)) == [None]


def test_a_stop_ends_endless_work_with_its_programs_and_folders(tmp_path):
    note = tmp_path / "note"

    def work(item):
        if item == "endless":
            with temporary_folder("test") as folder:
                program = subprocess.Popen(["sleep", "inf"], start_new_session=True)
                note.symlink_to(folder / str(program.pid))
                program.wait()
        eventually(note.is_symlink, "the program")
        return item

    stop = threading.Event()
    for result in forked_map(work, ["short", "endless"], jobs=2, stop=stop):
        assert result == "short"
        stop.set()
    assert not note.readlink().parent.exists()
    eventually(lambda: not _is_running(int(note.readlink().name)), "the end of the program")


def test_the_folder_of_a_killed_grandchild_is_removed(monkeypatch):
    def hold(pipe, interruption):
        if os.fork() == 0:
            with temporary_folder("test") as folder:
                slow_to_free = b"x" * 100_000_000
                pipe.send((folder, len(slow_to_free)))
                signal.pause()
        signal.pause()

    monkeypatch.setattr("labrys.control.base.forking._GONE_WITHIN_S", 60)
    child = Child(hold)
    folder, _ = child.answer(None)
    child.kill()
    assert not folder.exists()


def test_the_folder_of_a_dead_worker_is_removed_when_its_child_lets_go(monkeypatch):
    def die(pipe, interruption):
        with temporary_folder("test") as folder:
            pipe.send(folder)
            if os.fork() == 0:
                time.sleep(0.2)
            os._exit(1)

    monkeypatch.setattr("labrys.control.base.forking._GONE_WITHIN_S", 60)
    child = Child(die)
    folder = child.answer(None)
    child.join()
    assert not folder.exists()


def test_a_pool_keeps_its_workers_but_no_work_of_an_abandoned_map():
    with closing(Pool(lambda n: os.getpid() if n else signal.pause(), 2)) as pool:
        with closing(pool.map([1, 0])) as results:
            first = next(results)
        assert first in list(pool.map([1, 1]))


def test_workers_can_stay_on_cores_of_their_own():
    with closing(Pool(os.sched_getaffinity, 2, on_own_cores=True)) as pool:
        (one,), (other,) = pool.map([0, 0])
    assert {one, other} == set(sorted(os.sched_getaffinity(0))[:2])


@pytest.mark.parametrize("count", [0, 1, 2, 101])
def test_spread_calls_come_in_order(two_cores, count):
    assert list(spread(lambda n: -n, count)) == [-n for n in range(count)]


def test_workers_that_share_the_cores_spread_no_further(two_cores):
    def processes(_):
        return len(set(spread(lambda _: os.getpid(), 2)))

    assert list(forked_map(processes, [0], jobs=2)) == [1]
    assert list(forked_map(processes, [0], jobs=1)) == [2]


def test_a_death_in_a_check_is_an_error(two_cores):
    with pytest.raises(MemoryError, match="SIGKILL"):
        apart(killed)
    with pytest.raises(MemoryError, match="SIGKILL"):
        list(spread(lambda _: killed(), 2))
    with pytest.raises(MachineError, match="died: signal SIGSEGV"):
        list(spread(lambda _: segfault(), 2))
