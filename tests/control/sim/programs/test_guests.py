"""When a program moves from the Python guest to the native kernel."""

from types import SimpleNamespace

import pytest
from tests.control.sim.programs.simulated_program import PROGRAM, SimulatedProgram

from labrys.control.errors import ClusterError
from labrys.control.sim.programs.guest_choice import Guests

SQLITE_BESIDE_A_THREAD = """
    import sqlite3, threading, time

    def beat():
        while True:
            time.sleep({period_s})

    threading.Thread(target=beat, daemon=True).start()
    time.sleep(0.1)
    sqlite3.connect("db").execute("create table t(x)")
    print("flushed")
    """


@pytest.fixture(scope="module")
def folder(tmp_path_factory):
    """One for all tests, so that they share a zygote."""
    return tmp_path_factory.mktemp("system")


def output_on(guests, folder, program):
    with SimulatedProgram(folder, program) as simulated:
        simulated.env.begin([])
        guests._start_on_guest(simulated.machine(), [PROGRAM], {})
        simulated.world.sleep(1)
        return simulated.output()


def guests_with(obstacle):
    return Guests(SimpleNamespace(obstacle=lambda: obstacle))


def test_a_flush_in_c_code_that_holds_up_a_thread_moves_the_program(folder):
    guests = guests_with(None)
    with pytest.raises(ClusterError, match=r"program\.py:10: the program flushes in C code while"):
        output_on(guests, folder, SQLITE_BESIDE_A_THREAD.format(period_s=0.0002))
    assert guests.needs_native


def test_a_flush_in_c_code_beside_an_idle_thread_does_not(folder):
    program = SQLITE_BESIDE_A_THREAD.format(period_s=100)
    assert output_on(guests_with(None), folder, program) == ["flushed"]


def test_without_the_native_kernel_such_a_program_continues_with_a_note(folder):
    program = SQLITE_BESIDE_A_THREAD.format(period_s=0.0002)
    note, last = output_on(guests_with("no compiler"), folder, program)
    assert note.startswith("labrys: the program flushes in C code")
    assert last == "flushed"
