"""What a Python program can do, and lose, around a flush."""

import pytest
from tests.control.sim.programs.simulated_program import SimulatedProgram

from labrys.control.nemesis.disks import volume


@pytest.fixture(scope="module")
def folder(tmp_path_factory):
    """One for all tests, so that they share a zygote."""
    return tmp_path_factory.mktemp("system")


def with_data(simulated, files=None):
    machine = simulated.machine()
    machine.data_dir = f"{machine.inside}/data"
    simulated.env.upload("n1", files or {"data/log": b""})
    return machine


def lose_power(machine):
    machine.cut_power()
    machine.kill()
    return machine.restore_power(volume.LOSE, "seed")


@pytest.mark.parametrize(
    ("steps", "heard"),
    [
        ("link.send(b'done'); os.fsync(log)", True),
        ("link.send(b'done'); ctypes.CDLL(None).fsync(log)", True),
        ("threading.Timer(0.1, link.send, [b'done']).start(); os.fsync(log)", True),
        ("os.fsync(log); link.send(b'done')", False),
    ],
)
def test_an_answer_leaves_during_a_flush_unless_it_waits_for_it(folder, steps, heard):
    program = f"""
        import ctypes, os, socket, sys, threading, time

        if sys.argv[1] == "n2":
            print(socket.create_server(("", 80)).accept()[0].recv(9))
        else:
            time.sleep(1)
            link, log = socket.create_connection(("n2", 80)), os.open("data/log", os.O_WRONLY)
            os.write(log, b"entry")
            {steps}
        time.sleep(100)
        """
    with SimulatedProgram(folder, program, nodes=2) as simulated:
        machine = with_data(simulated)
        machine.spoil({"mode": "hang", "operations": ["fsync"]})
        simulated.start()
        simulated.world.sleep(3)
        assert lose_power(machine)["lost_bytes"] == len(b"entry")  # of a file that was installed
        assert simulated.output("n2") == ["b'done'"] * heard


def test_a_flush_does_not_cover_what_another_thread_writes_during_it(folder):
    program = """
        import os, threading, time

        log, go = os.open("data/log", os.O_WRONLY), threading.Event()
        threading.Thread(target=lambda: go.wait() and os.write(log, b", during")).start()
        os.write(log, b"before")
        go.set()
        os.fsync(log)
        print(open("data/log").read())
        """
    with SimulatedProgram(folder, program) as simulated:
        machine = with_data(simulated)
        simulated.start()
        simulated.world.sleep(1)
        lose_power(machine)
        assert simulated.output() == ["before, during"]
        assert (machine.home / "data/log").read_bytes() == b"before"


@pytest.mark.parametrize(
    ("cure", "left"), [("", bytes(5)), ("os.pwrite(log, b'entry', 0)", b"entry")]
)
def test_what_a_failed_flush_lost_has_to_be_written_again(folder, cure, left):
    program = f"""
        import os

        log = os.open("data/log", os.O_WRONLY)
        os.write(log, b"entry")
        try:
            os.fsync(log)
        except OSError:
            {cure}
            os.fsync(log)
        """
    with SimulatedProgram(folder, program) as simulated:
        machine = with_data(simulated)
        machine.spoil({"mode": "lost-flush"})
        simulated.start()
        simulated.world.sleep(1)
        lose_power(machine)
        assert (machine.home / "data/log").read_bytes() == left


@pytest.mark.parametrize(
    ("flush", "left"),
    [("", b"old"), ("os.fsync(os.open('data', os.O_RDONLY))", b"new"), ("os.sync()", b"new")],
)
def test_under_posix_a_rename_needs_a_flush_of_its_folder(folder, flush, left):
    program = f"""
        import os

        with open("data/next", "wb", buffering=0) as file:
            file.write(b"new")
            os.rename("data/next", "data/state")
            os.fsync(file)
        {flush}
        """
    with SimulatedProgram(folder, program) as simulated:
        machine = with_data(simulated, {"data/state": b"old"})
        machine.keep_names(volume.POSIX)
        simulated.start()
        simulated.world.sleep(1)
        lose_power(machine)
        assert (machine.home / "data/state").read_bytes() == left
