"""A program that polls in a loop dozes on both guests, and other programs notice nothing."""

import sys

import pytest
from tests.control.sim.programs.simulated_program import PROGRAM, SimulatedProgram

from labrys.control.sim.native.process import NativeProcess

pytestmark = pytest.mark.integration(needs="native")

LOOP = """
    import select, socket, threading, time

    ours, theirs = socket.socketpair()
    ours.setblocking(False)

    def receive():
        try:
            return ours.recv(1)
        except BlockingIOError:
            return None

    def send():
        time.sleep(2.9873)
        sent.append(time.monotonic())
        theirs.send(b"x")

    sent, rounds = [], 0
    threading.Thread(target=send).start()
    while not ({poll}):
        rounds += 1
    print(rounds, time.monotonic() - sent[0], flush=True)
    """


@pytest.fixture(scope="module")
def folder(tmp_path_factory):
    """One for all tests, so that they share a zygote."""
    return tmp_path_factory.mktemp("system")


@pytest.fixture(params=["guest", "native"])
def numbers_of(request, folder):
    def run(program):
        with SimulatedProgram(folder, program) as simulated:
            if request.param == "guest":
                simulated.start()
            else:
                simulated.machine().start([sys.executable, "-S", PROGRAM], {}, NativeProcess)
            simulated.world.sleep(4)
            (line,) = simulated.output()
        return [float(word) for word in line.split()]

    return run


@pytest.mark.nightly_cases("native")
@pytest.mark.parametrize(
    "poll",
    [
        "select.select([ours], [], [], 0)[0]",
        "select.select([ours], [], [], 0.00001)[0]",
        "receive()",
        "time.sleep(0) or sent",
    ],
)
def test_a_loop_that_polls_takes_few_rounds_and_still_sees_its_input_at_once(numbers_of, poll):
    rounds, late_s = numbers_of(LOOP.format(poll=poll))
    assert rounds < 30_000
    assert late_s < 0.0005


def test_ticks_of_a_millisecond_are_not_stretched(numbers_of):
    rounds, _ = numbers_of(LOOP.format(poll="select.select([ours], [], [], 0.001)[0]"))
    assert rounds > 1400  # the native kernel ends each sleep a millisecond late


def test_an_event_loop_that_also_waits_computes_at_full_speed(numbers_of):
    program = """
        import select, time

        loop, began_s = select.epoll(), time.monotonic()
        for _ in range(5):
            loop.poll(0.002)
            for _ in range(8000):
                loop.poll(0)
        print(time.monotonic() - began_s, flush=True)
        """
    (taken_s,) = numbers_of(program)
    assert taken_s < 0.5
