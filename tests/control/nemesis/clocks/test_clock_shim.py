"""The clock shim itself: a preloaded process, its page, and the kernel's clocks beside it.

What a clock says lies between what it should say at two readings of the kernel's clock around it:
that holds to the nanosecond however busy the machine is.
"""

import json
import os
import platform
import subprocess
import sys
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from labrys.control.nemesis import shim
from labrys.control.nemesis.clocks import clock_page

pytestmark = pytest.mark.integration(needs="compiler")

TIMEOUT_S = 75.0

_PRELUDE = """
import asyncio, ctypes, json, os, queue, select, sys, threading, time
from labrys.control.nemesis.clocks.clock_page import change

PAGE = os.environ["LABRYS_CLOCK_PAGE"]
true_ns = ctypes.CDLL(None).labrys_true_ns
true_ns.restype = ctypes.c_int64
WALL, MONO = time.CLOCK_REALTIME, time.CLOCK_MONOTONIC

def set_clocks(**wanted):
    now_ns = true_ns(MONO)
    change(PAGE, wanted, now_ns)
    return now_ns

def say(*words):
    print(json.dumps(words), flush=True)

def wait_on_futex(op, seconds):
    # As Rust and abseil do: by syscall(2), for a time or until a deadline.
    FUTEX = 202 if os.uname().machine == "x86_64" else 98
    ns = int(seconds * 1e9)
    word, until = ctypes.c_int(0), (ctypes.c_long * 2)(ns // 10**9, ns % 10**9)
    ctypes.CDLL(None).syscall(FUTEX, ctypes.byref(word), op, 0, until, None, -1)

FUTEX_WAIT, FUTEX_WAIT_BITSET, FUTEX_CLOCK_REALTIME = 0, 9, 256
"""


def preloaded(page: Path, library: Path) -> dict[str, str]:
    return {**os.environ, "LD_PRELOAD": str(library), "LABRYS_CLOCK_PAGE": str(page)}


@pytest.fixture(scope="module")
def library(tmp_path_factory: pytest.TempPathFactory) -> Path:
    target = tmp_path_factory.mktemp("shim") / "clock_shim.so"
    target.write_bytes(shim.build())
    return target


@pytest.fixture
def page(tmp_path: Path) -> Path:
    path = tmp_path / "clock.page"
    clock_page.make(str(path))
    return path


def run(page: Path, library: Path, code: str) -> list[Any]:
    done = subprocess.run(
        [sys.executable, "-Ic", _PRELUDE + code],
        env=preloaded(page, library),
        capture_output=True,
        text=True,
        timeout=TIMEOUT_S,
    )
    assert done.returncode == 0, done.stderr
    assert done.stderr == ""
    return [json.loads(line) for line in done.stdout.splitlines()]


def test_page_that_says_nothing_changes_nothing(page: Path, library: Path) -> None:
    code = """
for clock in (WALL, MONO, time.CLOCK_BOOTTIME, time.CLOCK_MONOTONIC_RAW):
    before = true_ns(clock)
    told = time.clock_gettime_ns(clock)
    say(before <= told <= true_ns(clock))
"""
    assert run(page, library, code) == [[True]] * 4


def test_without_a_page_all_is_as_ever(tmp_path: Path, library: Path) -> None:
    (tmp_path / "garbage").write_bytes(bytes(4096))
    code = "before = true_ns(WALL); told = time.time_ns(); say(before <= told <= true_ns(WALL))"
    for name in ("absent", "garbage"):
        assert run(tmp_path / name, library, code) == [[True]]


@pytest.mark.parametrize("offset_ns", [-60_000_000_000, -1, 1, 30_000_000_000])
def test_wall_clock_is_off_by_exactly_what_was_asked(
    page: Path, library: Path, offset_ns: int
) -> None:
    code = f"""
set_clocks(wall_ns={offset_ns})
for read in (time.time_ns, lambda: time.clock_gettime_ns(WALL)):
    before = true_ns(WALL)
    told = read()
    say(before <= told - {offset_ns} <= true_ns(WALL))
libc = ctypes.CDLL(None)
libc.time.restype = ctypes.c_long
of_day = (ctypes.c_long * 2)()
before = true_ns(WALL) // 10**9
whole_s = libc.time(None)
libc.gettimeofday(of_day, None)
after = true_ns(WALL) // 10**9 + 1
for told_s in (whole_s, of_day[0]):
    say(before - 1 <= told_s - {offset_ns} / 1e9 <= after)
before = true_ns(MONO)
say(before <= time.monotonic_ns() <= true_ns(MONO))
"""
    assert run(page, library, code) == [[True]] * 5


@pytest.mark.parametrize("rate", [0.01, 0.5, 0.9, 1.1, 2, 100])
def test_clocks_run_at_exactly_the_rate_that_was_asked(
    page: Path, library: Path, rate: float
) -> None:
    code = f"""
rate = {rate}
since = set_clocks(wall_drift=rate - 1, mono_drift=rate - 1)
for _ in range(20):
    time.sleep(0.001 * rate)
    begun = true_ns(MONO)
    told = time.monotonic_ns()
    ended = true_ns(MONO)
    say(since + (begun - since) * rate - 3 <= told <= since + (ended - since) * rate + 3)
    begun, begun_wall = true_ns(MONO), true_ns(WALL)
    told = time.time_ns()
    ended, ended_wall = true_ns(MONO), true_ns(WALL)
    drifted = sorted([(begun - since) * (rate - 1), (ended - since) * (rate - 1)])
    say(begun_wall + drifted[0] - 3 <= told <= ended_wall + drifted[1] + 3)
"""
    assert run(page, library, code) == [[True]] * 40


def test_strobe_steps_to_and_fro_and_nowhere_else(page: Path, library: Path) -> None:
    code = """
since = set_clocks(strobe_ns=10**12, strobe_half_ns=2 * 10**6)
seen = set()
deadline = true_ns(MONO) + 30 * 10**9
flips = 0
while flips < 20 and true_ns(MONO) < deadline:
    begun_half = (true_ns(MONO) - since) // (2 * 10**6)
    before = true_ns(WALL)
    told = time.time_ns()
    after = true_ns(WALL)
    ended_half = (true_ns(MONO) - since) // (2 * 10**6)
    forth = told - before >= 10**12 // 2
    assert before <= told - (10**12 if forth else 0) <= after, "neither here nor there"
    if begun_half == ended_half:
        assert forth == bool(begun_half & 1), "in the other half"
        flips += forth not in seen
        seen = {forth}
say(flips)
"""
    assert run(page, library, code) == [[20]]


_SERVER = """
sys.setswitchinterval(0.0002)
for line in sys.stdin:
    steps = json.loads(line)
    told = []
    halt = threading.Event()
    behind = []

    def read(clock):
        last = time.clock_gettime_ns(clock)
        while not halt.is_set():
            now = time.clock_gettime_ns(clock)
            if now < last:
                behind.append([clock, last, now])
            last = now

    clocks = (MONO, MONO, time.CLOCK_BOOTTIME)
    threads = [threading.Thread(target=read, args=(clock,)) for clock in clocks]
    for thread in threads:
        thread.start()
    jumped = []
    for wanted in steps:
        before, true_before = time.monotonic_ns(), true_ns(MONO)
        set_clocks(**wanted)
        after, true_after = time.monotonic_ns(), true_ns(MONO)
        # Never less than before, and no more than the fastest rate and the skip allow.
        most = 100 * (true_after - true_before) + 10**7 * 100 + wanted.get("skip_ns", 0)
        jumped.append(before <= after <= before + most)
        time.sleep(0)
    halt.set()
    for thread in threads:
        thread.join()
    say(behind, jumped)
    set_clocks()
"""

_WANTED = st.fixed_dictionaries(
    {},
    optional={
        "wall_ns": st.integers(-(10**15), 10**15),
        "wall_drift": st.floats(-0.99, 10),
        "mono_drift": st.floats(-0.99, 10),
        "skip_ns": st.integers(0, 10**12),
        "strobe_ns": st.integers(-(10**12), 10**12),
        "strobe_half_ns": st.integers(0, 10**9),
    },
)


class Server:
    """A preloaded process that changes its own clocks and watches them."""

    def __init__(self, page: Path, library: Path) -> None:
        self.process = subprocess.Popen(
            [sys.executable, "-Ic", _PRELUDE + _SERVER],
            env=preloaded(page, library),
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            text=True,
        )

    def play(self, steps: list[dict[str, float]]) -> tuple[list[Any], list[bool]]:
        assert self.process.stdin is not None
        assert self.process.stdout is not None
        self.process.stdin.write(json.dumps(steps) + "\n")
        self.process.stdin.flush()
        behind, jumped = json.loads(self.process.stdout.readline())
        return behind, jumped


@pytest.fixture(scope="module")
def server(library: Path, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Server]:
    path = tmp_path_factory.mktemp("server") / "clock.page"
    clock_page.make(str(path))
    made = Server(path, library)
    try:
        yield made
    finally:
        made.process.kill()
        made.process.communicate()


@settings(max_examples=30)
@given(steps=st.lists(_WANTED, min_size=1, max_size=8))
def test_monotonic_clock_never_steps_back_whatever_is_set(
    server: Server, steps: list[dict[str, float]]
) -> None:
    """For no thread, and not for one that reads after another."""
    behind, jumped = server.play(steps)
    assert behind == []
    assert all(jumped), jumped


_WAITS = {
    "sleep": "time.sleep(SECONDS)",
    "select": "select.select([], [], [], SECONDS)",
    "poll": "select.poll().poll(SECONDS * 1000)",
    "epoll": "select.epoll().poll(SECONDS)",
    "lock": "lock = threading.Lock(); lock.acquire(); lock.acquire(timeout=SECONDS)",
    "queue": "try: queue.SimpleQueue().get(timeout=SECONDS)\nexcept queue.Empty: pass",
    "asyncio": "asyncio.run(asyncio.sleep(SECONDS))",
    "fortified-poll": "ctypes.CDLL(None).__poll_chk(None, 0, int(SECONDS * 1000), 0)",
    "futex": "wait_on_futex(FUTEX_WAIT, SECONDS)",
    "futex-deadline": "wait_on_futex(FUTEX_WAIT_BITSET, time.monotonic() + SECONDS)",
}


@pytest.mark.nightly_cases("slow")
@pytest.mark.parametrize(
    ("rate", "seconds", "least_s"),
    [(100, 2 * TIMEOUT_S, 2 * TIMEOUT_S / 100), (0.5, 0.1, 0.2)],
    ids=["fast", "slow"],
)
@pytest.mark.parametrize("wait", _WAITS)
def test_waits_last_as_long_as_the_process_thinks(
    page: Path, library: Path, wait: str, rate: float, seconds: float, least_s: float
) -> None:
    """A wait of many seconds is soon over at a hundredfold rate; in full it would be cut off."""
    # Some builds of Python wait for a lock by the wall clock.
    code = f"""
set_clocks(mono_drift={rate} - 1, wall_drift={rate} - 1)
begun, true_begun = time.monotonic(), true_ns(MONO)
{_WAITS[wait].replace("SECONDS", str(seconds))}
say(time.monotonic() - begun, (true_ns(MONO) - true_begun) / 1e9)
"""
    ((told_s, true_s),) = run(page, library, code)
    assert told_s >= seconds - 0.002, "asyncio takes what is due within its resolution"
    assert true_s >= least_s * 0.99


def test_deadline_of_a_futex_holds_after_clocks_were_set(page: Path, library: Path) -> None:
    """The undo leaves the monotonic clock ahead; a deadline by it must not wait for the kernel."""
    code = """
set_clocks(wall_ns=10**15, skip_ns=10**15)
for clock, op in ((MONO, FUTEX_WAIT_BITSET), (WALL, FUTEX_WAIT_BITSET | FUTEX_CLOCK_REALTIME)):
    begun = true_ns(MONO)
    wait_on_futex(op, time.clock_gettime(clock) + 0.1)
    say(true_ns(MONO) - begun >= 0.99 * 10**8)
"""
    assert run(page, library, code) == [[True]] * 2


@pytest.mark.parametrize("wanted", ["skip_ns=10**15", "wall_ns=-10**15", "wall_ns=10**15"])
def test_threads_and_time_outs_go_on_when_clocks_are_far_off(
    page: Path, library: Path, wanted: str
) -> None:
    """The interpreter hands its lock over by a wait with a deadline on the monotonic clock."""
    code = f"""
set_clocks({wanted})
halt = []
spinner = threading.Thread(target=lambda: [None for _ in iter(lambda: bool(halt), True)])
spinner.start()
for _ in range(5):
    time.sleep(0.001)
lock = threading.Lock()
lock.acquire()
say(lock.acquire(timeout=0.05))
halt.append(True)
spinner.join()
"""
    assert run(page, library, code) == [[False]]


def test_change_reaches_other_processes_at_once_and_nobody_without_the_shim(
    page: Path, library: Path
) -> None:
    host = time.time() - time.monotonic()
    code = """
say("ready")
sys.stdin.readline()
before = true_ns(WALL)
say(before <= time.time_ns() + 10**12 <= true_ns(WALL))
"""
    with subprocess.Popen(
        [sys.executable, "-Ic", _PRELUDE + code],
        env=preloaded(page, library),
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        text=True,
    ) as other:
        assert other.stdout is not None
        other.stdout.readline()
        clock_page.change(str(page), {"wall_ns": -(10**12)}, time.monotonic_ns())
        before = time.time()
        stranger = subprocess.run(
            [sys.executable, "-ISc", "import time; print(time.time())"],
            env={**os.environ, "LABRYS_CLOCK_PAGE": str(page)},
            capture_output=True,
            text=True,
            check=True,
        )
        assert before <= float(stranger.stdout) <= time.time()
        out, _ = other.communicate("\n", timeout=60)
    assert json.loads(out) == [True]
    assert abs((time.time() - time.monotonic()) - host) < 0.5, "the host's clock is as it was"


def test_undo_sets_the_wall_clock_right_and_lets_the_monotonic_one_go_on(
    page: Path, library: Path
) -> None:
    code = """
set_clocks(wall_ns=10**12, mono_drift=1.0)
time.sleep(0.01)
gained = time.monotonic_ns() - true_ns(MONO)
set_clocks()
before = true_ns(WALL)
told = time.time_ns()
say(before <= told <= true_ns(WALL))
kept = [time.monotonic_ns() - true_ns(MONO) for _ in range(100)]
say(gained > 0, max(kept) >= gained)
"""
    assert run(page, library, code) == [[True], [True, True]]


_AROUND_THE_LIBRARY = r"""
#define _GNU_SOURCE
#include <dlfcn.h>
#include <stdio.h>
#include <sys/time.h>
#include <time.h>
#ifdef GO /* As its runtime does it, also where the program has a C library. */
__asm__(".section .note.go.buildid, \"a\", @note; .long 4, 4, 4; .ascii \"Go\\0\\0abcd\"; .text");
#define FIND(name) \
    __typeof__(name) *name = dlsym(dlopen("linux-vdso.so.1", RTLD_NOW), "__vdso_" #name)
#else
#define FIND(name)
#endif
int main(void) {
    FIND(clock_gettime);
    FIND(gettimeofday);
    FIND(time);
    while (getchar() != EOF) {
        struct timespec wall, mono;
        struct timeval of_day;
        clock_gettime(CLOCK_REALTIME, &wall);
        clock_gettime(CLOCK_MONOTONIC, &mono);
        gettimeofday(&of_day, NULL);
        double seconds[] = {
            wall.tv_sec + wall.tv_nsec / 1e9, mono.tv_sec + mono.tv_nsec / 1e9,
            of_day.tv_sec + of_day.tv_usec / 1e6, time(NULL)};
        printf("[%f, %f, %f, %f]\n", seconds[0], seconds[1], seconds[2], seconds[3]);
        fflush(stdout);
    }
}
"""


_ONLY_FOR_TRACERS = f"""
import errno, os, runpy
write = os.pwrite

def pwrite(file, *more):
    with open(os.readlink(f"/proc/self/fd/{{file}}").replace("/mem", "/status")) as status:
        if f"TracerPid:\\t{{os.getpid()}}\\n" not in status.read():
            raise OSError(errno.EIO, "Input/output error")
    return write(file, *more)

os.pwrite = pwrite
runpy.run_module({clock_page.__name__!r}, run_name="__main__")
"""
"""Imitates a kernel with CONFIG_PROC_MEM_FORCE_PTRACE."""
_USUAL = ("-m", clock_page.__name__)
_REALTIME_COARSE = 5
"""The clock of `time()`, which is up to a tick behind the precise one."""


@pytest.mark.skipif(platform.machine() != "x86_64", reason="machine code for x86-64 only")
@pytest.mark.parametrize(
    ("flags", "start"),
    [(("-static",), _USUAL), (("-DGO",), _USUAL), (("-static",), ("-c", _ONLY_FOR_TRACERS))],
    ids=["static", "go", "strict kernel"],
)
def test_clocks_of_a_program_that_asks_no_library(page, library, tmp_path, flags, start):
    """Static binaries and Go programs ask the vDSO."""
    code = tmp_path / "code"
    code.write_bytes(shim.build_vdso())
    program = tmp_path / "program"
    words = [str(shim.compiler()), *flags, "-o", str(program), "-x", "c", "-", "-ldl"]
    subprocess.run(words, input=_AROUND_THE_LIBRARY, text=True, check=True)

    def set_clocks(**wanted):
        tool = [sys.executable, *start, "set", str(page), str(code)]
        environ = preloaded(page, library)
        done = subprocess.run([*tool, json.dumps(wanted)], env=environ, capture_output=True)
        assert done.returncode == 0, done.stderr
        said = json.loads(done.stdout)
        assert (said["processes"], said["unreachable"]) == (1, None)

    with subprocess.Popen(
        [program],
        env=preloaded(page, library),
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        text=True,
        bufsize=1,
    ) as process:

        def ahead_s():
            """Of wall clock, monotonic clock, time of day and whole seconds."""
            before = (time.time(), time.monotonic(), int(time.clock_gettime(_REALTIME_COARSE)))
            process.stdin.write("\n")
            wall, mono, of_day, whole = json.loads(process.stdout.readline())
            return wall - before[0], mono - before[1], of_day - before[0], whole - before[2]

        assert all(0 <= ahead < 10 for ahead in ahead_s())
        set_clocks(wall_ns=-(10**12), skip_ns=10**12)
        wall, mono, of_day, whole = ahead_s()
        assert -1000 <= wall <= of_day < -990
        assert -1000 <= whole < -990
        assert 1000 <= mono < 1010
        set_clocks(mono_drift=99)  # a hundred seconds in each
        begun, mono = time.monotonic(), ahead_s()[1]
        time.sleep(0.1)
        gained = ahead_s()[1] - mono
        # The time until the program answers counts too.
        assert 9.9 <= gained <= (99 + 1) * (time.monotonic() - begun)
        set_clocks()
        wall, mono, of_day, whole = ahead_s()
        assert 0 <= wall < 10, "the wall clock is right again"
        assert mono >= 1000 + gained, "and the monotonic clock did not step back"
        process.stdin.close()
        assert process.wait(10) == 0
