"""A given `stall_every` delays threads where they synchronize, and accuses no correct program."""

import shutil
import subprocess
import sys
from itertools import pairwise
from pathlib import Path

import pytest
from tests.control.sim.programs.simulated_program import PROGRAM, SimulatedProgram
from tests.promises import test_recipes as recipes

from labrys.control.environments.supervisor import Launch
from labrys.control.sim.native.guest import NativeGuest, schedule_of
from labrys.control.spec.spec import Spec

SOURCES = Path(__file__).with_name("races")
PYTHON = (SOURCES / "races.py").read_text()
NO_STALLS = 10**9
"""So that only the delays can provoke a race."""
SEEDS = range(8)
COMPILERS = {
    "c": ["cc", "-O2", "-w", "-pthread", SOURCES / "races.c"],
    "static c": ["cc", "-O2", "-w", "-pthread", "-static", "-s", SOURCES / "races.c"],
    "library": ["cc", "-O2", "-w", "-pthread", "-shared", "-fPIC", SOURCES / "races.c"],
    "polling": ["cc", "-O2", "-pthread", "-shared", "-fPIC", SOURCES / "polling.c"],
    "exchanges": ["cc", "-O2", "-pthread", SOURCES / "exchanges.c"],
    "crowd": ["cc", "-O2", "-w", "-pthread", SOURCES / "crowd.c"],
    "rust": ["rustc", "--edition=2024", "-O", "-Ctarget-feature=+crt-static", SOURCES / "races.rs"],
    "go": ["go", "build", "-ldflags=-s", SOURCES / "races.go"],
}
WITH_LIBRARY = "import ctypes, sys; ctypes.CDLL(sys.argv[1]).run(b'mutex', sys.argv[2].encode())"
TWICE = """
import ctypes, sys, time

library = ctypes.CDLL(sys.argv[1])
for _ in range(2):
    library.run(b"xchg", b"unlocked")
    time.sleep(5)
"""
WITH_TRACER = """
    import sys, threading

    def tracer(*_):
        return None

    sys.settrace(tracer)
    thread = threading.Thread(target=lambda: None)
    thread.start()
    thread.join()
    print(sys.gettrace() is tracer, sys.getprofile(), sys.customized, flush=True)
"""
POLLING = """
    import ctypes, sys, threading

    polls = ctypes.CDLL(sys.argv[1]).polls
    threading.Thread(target=lambda: print(polls(), flush=True)).start()
"""
SPINNING = """
    import threading, time

    is_set = False

    def wait():
        while not is_set:
            pass
        print("done", flush=True)

    threading.Thread(target=wait).start()
    time.sleep(0.05)
    is_set = True
"""


@pytest.fixture(scope="module")
def folder(tmp_path_factory):
    """One for all tests, so that they share a zygote."""
    return tmp_path_factory.mktemp("races")


@pytest.fixture(scope="module")
def compiled(folder):
    def path_of(name):
        compiler, *flags, source = COMPILERS[name]
        if not shutil.which(compiler):
            pytest.skip(f"there is no {compiler}")
        if not (path := folder / name.replace(" ", "-")).exists():
            subprocess.run([compiler, *flags, "-o", path, source], check=True)
        return str(path)

    return path_of


def run(folder, argv, seed=0, *, stall_every=NO_STALLS, program=PYTHON, files=()):
    """Return the first line that a program prints, and the digests of its system calls."""
    with SimulatedProgram(folder, program, seed=seed) as simulated:
        simulated.env.upload("n1", dict(files))
        guest = NativeGuest(Spec(seed=seed, cores=4, stall_every=stall_every), folder)
        guest.start(simulated.machine(), Launch(tuple(argv), {"PYTHONPATH": "."}))
        process = simulated.machine().process
        for _ in range(30):
            simulated.world.sleep(1)
            if simulated.output():
                return simulated.output()[0], process.marks
    raise AssertionError("the program has printed nothing")


def assert_only_the_delays_find_the_race(folder, argv_for):
    assert any(run(folder, argv_for("unlocked"), seed)[0] == "race" for seed in SEEDS)
    assert run(folder, argv_for("unlocked"), stall_every=0)[0] == "done"
    assert run(folder, argv_for("locked"))[0] == "done"


@pytest.mark.nightly_cases("[12]")
@pytest.mark.parametrize("seed", range(3))
def test_a_crowd_in_lockstep_reports_to_labrys_and_so_does_not_look_stuck(folder, compiled, seed):
    with SimulatedProgram(folder, PYTHON, seed=seed) as simulated:
        guest = NativeGuest(Spec(seed=seed, cores=4, stall_every=NO_STALLS), folder)
        machine = simulated.machine()
        (file := machine.home / "switches").write_bytes(bytes(8))
        guest.start(machine, Launch((compiled("crowd"),), {}))
        receive, counts = machine.process._receive, [0]

        def receive_and_count():
            frame = receive()
            counts.append(int.from_bytes(file.read_bytes(), "little"))
            return frame

        machine.process._receive = receive_and_count
        simulated.world.sleep(5)
    assert max(after - before for before, after in pairwise(counts)) < 25_000 < counts[-1]


def test_only_a_given_stall_every_turns_the_delays_on():
    assert not any(schedule_of(Spec(seed=seed)).races for seed in SEEDS)
    assert not schedule_of(Spec(seed=1, stall_every=0)).races
    assert schedule_of(Spec(seed=1, stall_every=5000)).races


@pytest.mark.parametrize("case", ["check_then_act", "lazy", "pool", "iteration", "inversion"])
def test_python_threads_race(folder, case):
    assert_only_the_delays_find_the_race(
        folder, lambda locking: [sys.executable, "-I", "-S", PROGRAM, case, locking]
    )


def test_threads_that_c_code_starts_race_in_python(folder):
    assert_only_the_delays_find_the_race(
        folder, lambda locking: [sys.executable, "-S", PROGRAM, "lazy", locking, "in-c"]
    )


def test_the_threads_of_an_extension_race_in_c(folder, compiled):
    assert_only_the_delays_find_the_race(
        folder, lambda locking: [sys.executable, "-c", WITH_LIBRARY, compiled("library"), locking]
    )


@pytest.mark.parametrize(
    ("name", "case"),
    [("c", "mutex"), ("c", "xchg"), ("static c", "mutex"), ("rust", ""), ("go", "")],
)
def test_compiled_threads_race(folder, compiled, name, case):
    words = [compiled(name), *case.split()]
    assert_only_the_delays_find_the_race(folder, lambda locking: [*words, locking])


def test_code_that_ran_without_delays_during_the_set_up_races_afterwards(folder, compiled):
    def outcomes(seed):
        with SimulatedProgram(folder, TWICE, seed=seed) as simulated:
            guest = NativeGuest(Spec(seed=seed, cores=4, stall_every=NO_STALLS), folder)
            guest.withhold_delays()
            argv = sys.executable, "-S", PROGRAM, compiled("library")
            guest.start(simulated.machine(), Launch(argv, {}))
            simulated.world.sleep(4)
            guest.begin_delays()
            simulated.world.sleep(30)
            return simulated.output()[:2]

    assert any(outcomes(seed) == ["done", "race"] for seed in SEEDS)


def test_processes_race_over_a_file(folder, compiled):
    assert run(folder, [compiled("c"), "processes", "unlocked"])[0] == "race"
    assert run(folder, [compiled("c"), "processes", "locked"])[0] == "done"


def test_python_threads_switch_only_where_the_interpreter_could(folder):
    argv = [sys.executable, "-S", PROGRAM, "indivisible", "unlocked"]
    assert {run(folder, argv, seed)[0] for seed in SEEDS} == {"done"}


def test_a_seed_repeats_every_system_call(folder):
    argv = [sys.executable, "-S", PROGRAM, "pool", "locked"]
    first, again, other = (run(folder, argv, seed)[1] for seed in (1, 1, 2))
    assert first == again != other


def test_a_program_keeps_its_sitecustomize_and_its_trace_function(folder):
    files = {"sitecustomize.py": b"import sys; sys.customized = 'yes'"}
    said, _ = run(folder, [sys.executable, PROGRAM], program=WITH_TRACER, files=files)
    assert said == "True None yes"


def test_a_python_thread_that_spins_lets_time_pass(folder):
    assert run(folder, [sys.executable, "-S", PROGRAM], program=SPINNING)[0] == "done"


def test_an_extension_that_polls_under_a_lock_lets_time_pass(folder, compiled):
    argv = [sys.executable, "-S", PROGRAM, compiled("polling")]
    assert 1 < int(run(folder, argv, program=POLLING)[0]) < 100_000


def test_an_emulated_exchange_has_the_effect_of_a_real_one(folder, compiled):
    real = subprocess.run([compiled("exchanges")], capture_output=True, text=True, check=True)
    assert run(folder, [compiled("exchanges")])[0] == real.stdout.strip()


SLOW_START = """
import runpy, sys, threading, time

threading.Thread(target=time.sleep, args=[1e6], daemon=True).start()
for _ in range(1000):
    with threading.Lock():
        time.sleep(0.01)
runpy.run_path(sys.argv.pop(1), run_name="__main__")
"""
SLOW_SYSTEM = """
from labrys.system import *

class Slow(ProcessSystem):
    only_nodes = 1
    def command(self, node): return [self.python(node), "-c", {start!r}, {program!r}, "provider"]
    def client(self, node, access): return Payer(self.url(node), access.timeout_s)

class Payer(JsonClient):
    @operation
    def charge(self, key): self.call("POST", f"/charge/{{key}}")
    @invariant
    def is_counted(self, key): assert self.call("GET", f"/charges/{{key}}") >= 0
"""


@pytest.mark.integration(needs="native")
def test_delays_do_not_keep_a_program_from_starting_again(tmp_path):
    system = SLOW_SYSTEM.format(start=SLOW_START, program=str(recipes.RECIPES / "programs.py"))
    (tmp_path / "slow.py").write_text(system)
    words = ("--env", "sim", "--faults", "kill", "--fault-rounds", "2", "--rate", "5")
    results, output = recipes.run(tmp_path, tmp_path / "slow.py", *words, "--stall-every", "3")
    assert results["verdict"] == "valid", output
