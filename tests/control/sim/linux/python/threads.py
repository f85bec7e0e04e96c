"""Threads, what they wait for, and clocks."""

import os
import queue
import threading
import time

from seeing import LONG_S, MOMENT_S, case, error_of, later, tried


@case
def lock_waits():
    lock = threading.Lock()
    yield tried(lock.release), lock.acquire(), lock.acquire(False), lock.acquire(timeout=MOMENT_S)
    later(lock.release)
    yield lock.acquire(timeout=LONG_S)


@case
def lock_keeps_updates():
    lock, count = threading.Lock(), [0]

    def add():
        for _ in range(5):
            with lock:
                before = count[0]
                time.sleep(0)
                count[0] = before + 1

    for thread in [later(add) for _ in range(4)]:
        thread.join()
    yield count


@case
def event_wakes_all():
    event, woken = threading.Event(), queue.SimpleQueue()
    for _ in range(3):
        later(lambda: woken.put(event.wait()))
    yield event.wait(2 * MOMENT_S), event.set(), [woken.get() for _ in range(3)]


@case
def join_runs_out():
    event = threading.Event()
    thread = later(event.wait)
    yield thread.join(MOMENT_S), thread.is_alive(), event.set(), thread.join(), thread.is_alive()


@case
def threads_have_their_own_ids_and_data():
    local, seen = threading.local(), []
    local.value = 1
    later(lambda: seen.extend([vars(local), threading.get_native_id(), os.getpid()])).join()
    yield seen[0], seen[1] != threading.get_native_id(), seen[2] == os.getpid()


@case
def main_thread_has_the_id_of_the_process():
    yield threading.get_native_id() == os.getpid()


@case
def sleep_is_never_short():
    clocks = (time.monotonic, time.perf_counter, lambda: time.clock_gettime(time.CLOCK_BOOTTIME))
    before = [clock() for clock in clocks]
    time.sleep(MOMENT_S)
    yield [clock() - then >= MOMENT_S * 0.999 for clock, then in zip(clocks, before, strict=True)]


@case
def clocks_never_go_back():
    for clock in (time.monotonic_ns, time.process_time_ns, time.thread_time_ns):
        readings = [clock() for _ in range(50)]
        yield readings == sorted(readings)


@case
def sleep_takes_no_cpu():
    before = time.process_time()
    time.sleep(0.2)
    yield time.process_time() - before < 0.1


@case
def clocks_of_the_day_agree():
    yield abs(time.time() - time.clock_gettime(time.CLOCK_REALTIME)) < 60
    yield abs(time.mktime(time.localtime()) - time.time()) < 60, time.gmtime().tm_year >= 2000


@case
def unknown_clock():
    yield error_of(time.clock_gettime, 99), error_of(time.clock_getres, 99)
