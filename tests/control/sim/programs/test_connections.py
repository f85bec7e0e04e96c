"""Connections between Python programs on two nodes."""

import pytest
from tests.control.sim.programs.simulated_program import SimulatedProgram

from labrys.control.nemesis.network.net import Drop

BEGINNING = """
        import hashlib, socket, struct, sys, time
        from socket import IPPROTO_TCP, SOL_SOCKET

        is_server = sys.argv[1] == "n2"
        if is_server:
            link = socket.create_server(("", 80)).accept()[0]
        else:
            time.sleep(1)
            link = socket.create_connection(("n2", 80))
"""


@pytest.fixture(scope="module")
def folder(tmp_path_factory):
    """One for all tests, so that they share a zygote."""
    return tmp_path_factory.mktemp("system")


def test_a_sender_waits_for_its_reader_and_both_get_parts(folder):
    program = f"""{BEGINNING}
        data, sizes = hashlib.shake_128().digest(2 << 20), set()
        if is_server:
            time.sleep(3)
            got = b""
            while more := link.recv(len(data)):
                got += more
                sizes.add(len(more))
            print(got == data, len(sizes) > 2)
        else:
            link.settimeout(9)
            left, began = bytearray(data), time.monotonic()
            while left:
                sizes.add(size := link.send(left))
                del left[:size]
            link.close()
            print(round(time.monotonic() - began), len(sizes) > 2)
        """
    with SimulatedProgram(folder, program, nodes=2) as simulated:
        simulated.start()
        simulated.world.sleep(6)
        assert (simulated.output("n1"), simulated.output("n2")) == (["3 True"], ["True True"])


@pytest.mark.parametrize(
    ("options", "call", "outcome"),
    [
        ("[]", "link.recv(1)", None),
        ("[(SOL_SOCKET, socket.SO_RCVTIMEO, struct.pack('ll', 4, 0))]", "link.recv(1)", "11 4"),
        (
            "[(SOL_SOCKET, socket.SO_SNDTIMEO, struct.pack('ll', 2, 0))]",
            "link.sendall(bytes(1 << 20))",
            "11 4",
        ),
        ("[(IPPROTO_TCP, 18, 3000)]", "time.sleep(1); link.send(b'.'); link.recv(1)", "110 4"),
        (
            "[(SOL_SOCKET, socket.SO_KEEPALIVE, 1), (IPPROTO_TCP, socket.TCP_KEEPIDLE, 2), "
            "(IPPROTO_TCP, socket.TCP_KEEPINTVL, 1), (IPPROTO_TCP, socket.TCP_KEEPCNT, 2)]",
            "link.recv(1)",
            "110 4",
        ),
    ],
)
def test_the_timeouts_of_a_socket_end_a_wait_for_a_peer_that_is_cut_off(
    folder, options, call, outcome
):
    program = f"""{BEGINNING}
        if is_server:
            time.sleep(100)
        for option in {options}:
            link.setsockopt(*option)
        began = time.monotonic()
        try:
            {call}
        except OSError as error:
            print(error.errno, round(time.monotonic() - began))
        """
    with SimulatedProgram(folder, program, nodes=2) as simulated:
        simulated.start()
        simulated.world.sleep(1.5)
        simulated.env.network.impair("n2", Drop(frozenset({"n1"})))
        simulated.world.sleep(20)
        assert simulated.output() == ([outcome] if outcome else [])
