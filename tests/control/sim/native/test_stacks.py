"""What a simulated node says when it is inspected, on both guests."""

import subprocess
import sys
from pathlib import Path

import pytest
from tests.control.sim.native.cpython_layout import measure
from tests.control.sim.programs.simulated_program import PROGRAM, SimulatedProgram

from labrys.control.environments.supervisor import Launch
from labrys.control.sim.native.guest import NativeGuest
from labrys.control.sim.native.stacks import cpython
from labrys.control.spec.spec import Spec
from labrys.control.systems.install import packages

STUCK = """\
    import socket, sys, threading, time

    lock = threading.RLock()

    def wait_for_lock():
        with lock:
            pass

    def wait_for_bytes():
        connection.recv(1)

    if sys.argv[1] == "n2":
        listener = socket.create_server(("", 8000))
        time.sleep(1000)
    time.sleep(0.3)
    connection = socket.create_connection(("10.0.0.2", 8000))
    lock.acquire()
    threading.Thread(target=wait_for_lock).start()
    wait_for_bytes()
    """
STUCK_IN_A_CONSTRUCTOR = """\
    import threading, time

    class Größe:
        def __init__(self, waits):
            if waits:
                threading.Event().wait()

    def 眠る():
        yield time.sleep(1000)

    def construct():
        for number in range(100):  # until the call is specialized
            Größe(number == 99)

    threading.Thread(target=lambda: [*眠る()]).start()
    construct()
    """
STUCK_IN_C = """\
#include <pthread.h>
#include <unistd.h>
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static inline void take(void) { pthread_mutex_lock(&lock); }
static void *second(void *nothing) {
    take();
    return nothing;
}
int main(void) {
    pthread_t thread;
    take();
    pthread_create(&thread, 0, second, 0);
    for (;;) usleep(100000);
}
"""


@pytest.fixture(scope="module")
def folder(tmp_path_factory):
    """One for all tests, so that they share a zygote."""
    return tmp_path_factory.mktemp("system")


def native(folder):
    return NativeGuest(Spec(seed=1, stall_every=0), folder)


def calls(thread):
    return [f"{frame.function} {frame.place.rpartition('/')[2]}" for frame in thread.frames]


@pytest.mark.parametrize("is_native", [False, True])
def test_python_threads_have_their_frames_and_say_what_they_wait_for(folder, is_native):
    with SimulatedProgram(folder, STUCK, nodes=2) as simulated:
        assert simulated.machine().inspect().state == "is down"
        if is_native:
            for name, machine in simulated.env.machines.items():
                native(folder).start_python(machine, ["-S", PROGRAM, name], {})
        else:
            simulated.start()
        assert simulated.machine().inspect().state == "is starting"
        simulated.world.sleep(2)
        simulated.machine("n2").pause()
        found, other = (simulated.machine(node).inspect() for node in ("n1", "n2"))
    first, second = found.threads
    assert calls(first) == ["wait_for_bytes program.py:10", "<module> program.py:19"]
    assert first.doing.endswith(" on connection to n2:8000")
    assert calls(second)[0] == "wait_for_lock program.py:6"
    assert second.doing == (
        "waits in futex" if is_native else "waits for a lock that MainThread holds"
    )
    assert other.state == "is paused"
    assert "for at most 998." in other.threads[0].doing
    assert other.connections == (
        "listener on port 8000: 1 not accepted",
        "connection from n1 to port 8000",
    )


def threads_on(python, folder):
    with SimulatedProgram(folder, STUCK_IN_A_CONSTRUCTOR) as simulated:
        native(folder).start(simulated.machine(), Launch((str(python), "-S", PROGRAM), {}, None))
        simulated.world.sleep(10)
        return simulated.machine().inspect().threads


def assert_python_frames(threads, version):
    first, second = threads
    assert [(each.function, each.file, each.is_library) for each in first.frames[:2]] == [
        ("Condition.wait", f"python{version}/threading.py", True),
        ("Event.wait", f"python{version}/threading.py", True),
    ]
    assert [(each.function, each.place, each.is_library) for each in first.frames[2:]] == [
        ("Größe.__init__", "program.py:6", False),
        ("construct", "program.py:13", False),
        ("<module>", "program.py:16", False),
    ]
    assert calls(second)[:2] == ["眠る program.py:9", "<lambda> program.py:15"]
    assert second.frames[-1].function == "Thread._bootstrap"


def assert_c_frames(threads):
    assert len(threads) == 2
    for thread in threads:
        assert thread.frames
        assert not [each for each in thread.frames if each.file.endswith(".py")]


def test_the_table_has_the_layout_of_this_python():
    version = f"{sys.version_info.major}.{sys.version_info.minor}{sys.abiflags}"
    if sys.abiflags:
        pytest.skip(f"the frames of Python {version} are not read")
    assert cpython.LAYOUTS.get(version) == cpython.Layout(**measure())


@pytest.mark.parametrize(
    ("paths", "version"),
    [
        (["/usr/bin/python3.11", "/usr/lib/libc.so.6", "[heap]", ""], "3.11"),
        (["/usr/bin/python3.12 (deleted)"], "3.12"),
        (["/usr/bin/uwsgi", "/usr/local/lib/libpython3.13.so.1.0"], "3.13"),
        (["/venv/bin/python", "/lib/math.cpython-314-x86_64-linux-musl.so"], "3.14"),
        (["/opt/python3.12/bin/server"], None),
        (["/usr/bin/python3.99"], None),
        (["/usr/bin/python3.11d"], None),
        (["/usr/bin/python3.13", "/usr/lib/libpython3.13t.so.1.0"], None),
        (["/usr/bin/python3.13", "/lib/math.cpython-313d-x86_64-linux-gnu.so"], None),
    ],
)
def test_mapped_files_name_the_version_of_python(paths, version):
    assert cpython.layout_of(paths) is cpython.LAYOUTS.get(version)


def test_the_python_of_the_distribution_has_its_frames(folder):
    python = Path("/usr/bin/python3").resolve()
    version = python.name.removeprefix("python")
    if version not in cpython.LAYOUTS or python.samefile(sys.executable):
        pytest.skip("needs a /usr/bin/python3 of a known version that does not run the tests")
    assert_python_frames(threads_on(python, folder), version)


def conda_python(requirement):
    if packages.found_conda_tool() is None:
        pytest.skip("needs micromamba or conda")
    return packages.conda(requirement, "") / "bin/python"


@pytest.mark.nightly
@pytest.mark.parametrize("version", cpython.LAYOUTS)
def test_each_known_python_has_its_frames(folder, version):
    assert_python_frames(threads_on(conda_python(f"python={version}"), folder), version)


@pytest.mark.nightly
@pytest.mark.parametrize("requirement", ["python=3.10", "python-freethreading=3.13"])
def test_an_unknown_python_has_its_c_frames(folder, requirement):
    assert_c_frames(threads_on(conda_python(requirement), folder))


def test_tasks_of_asyncio_say_what_they_await(folder):
    program = """\
        import asyncio

        async def inner():
            await asyncio.Event().wait()

        async def main():
            await asyncio.create_task(inner(), name="stuck")

        asyncio.run(main())
        """
    with SimulatedProgram(folder, program) as simulated:
        simulated.start()
        simulated.world.sleep(1)
        threads = {thread.name: thread for thread in simulated.machine().inspect().threads}
    assert threads["MainThread"].doing == "waits in select"
    assert calls(threads["task stuck"])[1:] == ["inner program.py:4"]


def test_an_optimized_program_has_functions_and_lines_and_does_not_notice(folder):
    (folder / "stuck.c").write_text(STUCK_IN_C)
    subprocess.run(
        ["cc", "-O2", "-g", "-pthread", "-o", "stuck", "stuck.c"], cwd=folder, check=True
    )

    def run(*, inspects):
        with SimulatedProgram(folder, "") as simulated:
            machine = simulated.machine()
            native(folder).start(machine, Launch(("/dev/shm/system/stuck",), {}, None))
            process = machine.process
            simulated.world.sleep(1)
            found = machine.inspect() if inspects else None
            simulated.world.sleep(1)
        return found, process.marks

    found, marks = run(inspects=True)
    assert marks == run(inspects=False)[1] != []
    first, second = found.threads
    assert "main stuck.c:13" in calls(first)
    assert second.doing == "waits in futex"
    at = calls(second).index("take stuck.c:4")
    assert calls(second)[at + 1] == "second stuck.c:6"
