"""Signals, timers that send them, and other processes."""

import os
import resource
import select
import signal
import subprocess
import threading
import time
from contextlib import contextmanager
from signal import SIGALRM, SIGUSR2

from seeing import LONG_S, MOMENT_S, case, later, tried


@contextmanager
def _caught(number):
    caught = []
    before = signal.signal(number, lambda number, _: caught.append(number))
    try:
        yield caught
    finally:
        signal.signal(number, before)


@case
def signal_to_itself():
    with _caught(SIGUSR2) as caught:
        os.kill(os.getpid(), SIGUSR2)
        signal.raise_signal(SIGUSR2)
        signal.pthread_kill(threading.get_ident(), SIGUSR2)
        yield caught, os.kill(os.getpid(), 0), tried(os.kill, os.getpid(), 99)


@case
def blocked_signal_waits():
    with _caught(SIGUSR2) as caught:
        signal.pthread_sigmask(signal.SIG_BLOCK, [SIGUSR2])
        signal.raise_signal(SIGUSR2)
        signal.raise_signal(SIGUSR2)
        yield caught, signal.sigpending()
        signal.pthread_sigmask(signal.SIG_UNBLOCK, [SIGUSR2])
        yield caught


@case
def signal_is_awaited():
    with _caught(SIGUSR2):
        signal.pthread_sigmask(signal.SIG_BLOCK, [SIGUSR2])
        yield signal.sigtimedwait([SIGUSR2], MOMENT_S)
        later(os.kill, os.getpid(), SIGUSR2)
        yield getattr(signal.sigtimedwait([SIGUSR2], LONG_S), "si_signo", None)
        signal.pthread_sigmask(signal.SIG_UNBLOCK, [SIGUSR2])


@case
def signal_wakes_a_loop():
    reader, writer = os.pipe2(os.O_NONBLOCK)
    with _caught(SIGUSR2):
        signal.set_wakeup_fd(writer)
        later(os.kill, os.getpid(), SIGUSR2)
        select.select([reader], [], [], LONG_S)
        yield signal.set_wakeup_fd(-1) == writer, tried(os.read, reader, 9)


@case
def handler_interrupts_a_sleep():
    before = signal.signal(SIGUSR2, lambda *_: int("interrupted"))
    yield tried(lambda: (later(os.kill, os.getpid(), SIGUSR2), time.sleep(LONG_S), "slept")[2])
    signal.signal(SIGUSR2, before)


@case
def timer_sends_signals():
    with _caught(SIGALRM) as caught:
        signal.setitimer(signal.ITIMER_REAL, MOMENT_S, MOMENT_S)
        while len(caught) < 2:
            signal.pause()
        yield signal.setitimer(signal.ITIMER_REAL, 0)[1]


@case
def limit_of_open_files():
    before = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (900, before[1]))
    yield resource.getrlimit(resource.RLIMIT_NOFILE)[0]
    resource.setrlimit(resource.RLIMIT_NOFILE, before)


@case
def machine_describes_itself():
    yield os.uname().sysname, 0 < len(os.sched_getaffinity(0)) <= os.cpu_count()
    yield os.sysconf("SC_PAGE_SIZE"), os.sysconf("SC_PHYS_PAGES") > 0, len(os.getloadavg())


@case
def child_by_fork():
    reader, writer = os.pipe()
    if not (child := os.fork()):
        os._exit(os.write(writer, b"abc"))
    yield os.read(reader, 9), os.waitstatus_to_exitcode(os.waitpid(child, 0)[1])


@case
def shell_with_a_pipeline():
    script = "cat | tr a-z A-Z; echo $WORD >&2; exit 3"
    environ = {"WORD": "b", "PATH": os.defpath}
    done = subprocess.run(script, shell=True, input=b"a", capture_output=True, env=environ)
    yield done.stdout, done.stderr, done.returncode, tried(subprocess.run, ["./missing"])


@case
def child_is_ended():
    with subprocess.Popen(["sleep", "60"]) as child:
        yield child.poll(), child.terminate(), child.wait()


@case
def only_the_main_thread_sets_handlers():
    seen = []
    later(lambda: seen.append(tried(signal.signal, SIGUSR2, signal.SIG_DFL))).join()
    yield seen
