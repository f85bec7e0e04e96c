"""How a simulated program ended stands in its log."""

from tests.control.sim.programs.simulated_program import SimulatedProgram

from labrys.checkers.logs.marks import ENDED, read_end

ENDS = {
    "sys.exit(3)": "exit code 3",
    "os._exit(-1)": "exit code 255",
    "1 / 0": "exit code 1",
    "os.kill(os.getpid(), 9)": "signal SIGKILL",
    "ctypes.string_at(0)": "signal SIGSEGV",
    "ctypes.CDLL(None).abort()": "signal SIGABRT",
}
PROGRAM = f"import ctypes, os, sys\nexec({[*ENDS]}[int(sys.argv[1][1:]) - 1])"


def test_the_log_says_how_a_program_ended(tmp_path):
    with SimulatedProgram(tmp_path, PROGRAM, nodes=len(ENDS)) as simulated:
        simulated.start()
        simulated.world.sleep(1)
        last = [machine.log[-1][1] for machine in simulated.env.machines.values()]
    assert all(line.startswith(ENDED) for line in last)
    assert [read_end(line).how for line in last] == [*ENDS.values()]
