"""The gates of real nodes, seen through the sockets of those nodes."""

from pathlib import Path

import pytest
from tests.control.environments.inside import run_inside

pytestmark = pytest.mark.integration(needs="netns")

BENCH = f"""
sys.path.insert(0, {str(Path(__file__).parents[4])!r})
import pathlib, tempfile
from tests.control.nemesis.network.net_contract import *
from tests.whole_runs import eventually
from labrys.control.nemesis.ledger import Ledger
from labrys.control.nemesis.network.gates import Gates

env = environment(3)
env.provision()
bench = Namespaces(env)
ports = env.run("n1", "ss -Hlntu").out
gates = bench.net = Gates(env)
gates.start()
gates.open(Ledger(pathlib.Path(env.home("n1"), "ledger"), int))
"""


def test_gates_keep_the_contract_open_no_port_and_leave_no_rule(tmp_path):
    code = """
assert env.run("n1", "ss -Hlntu").out == ports
impair(bench, FROM_N2)
assert_cut(bench)
await_arrival(bench, send(bench, "n3", "n1"))
eventually(lambda: gates._cut["n1"], "the gate has reported the cut")
assert clear(bench, FROM_N2)["from"].keys() == {"n2"}

impair(bench, Delay(50))
await_arrival(bench, send(bench, "n2", "n1"))
eventually(lambda: gates._delayed_s["n1"], "the gate has reported the delay")
assert clear(bench, Delay)["mean_ms"] > 50

total_loss_delivers_nothing(bench)
gates.tell(["n2"], "hold", True)
missing = send(bench, "n2", "n1")
gates.end()
await_arrival(bench, missing)
assert gates.failure is None
assert "LABRYS" not in env.run("n2", "iptables -t mangle -S").out
"""
    run_inside(tmp_path, BENCH + code)


def test_a_cut_link_drops_datagrams(tmp_path):
    code = '''
RECEIVE = """
import socket
own = socket.socket(type=socket.SOCK_DGRAM)
own.bind(("", 999))
print(flush=True)
print(own.recv(9).decode(), flush=True)
"""

def send_datagram(text):
    how = f"socket.socket(type=2).sendto(b'{text}', ('{env.address('n1')}', 999))"
    assert env.run("n2", f'{sys.executable} -c "import socket; {how}"').code == 0

receiver = env.link_to("n1", [sys.executable, "-c", RECEIVE])
receiver.line(time.monotonic() + 60)
gates.impair("n1", FROM_N2)
send_datagram("early")
eventually(lambda: gates._cut["n1"], "the gate has reported the cut")
gates.clear("n1", "partition")
send_datagram("late")
assert receiver.line(time.monotonic() + 60) == b"late\\n"
receiver.close()
gates.end()
'''
    run_inside(tmp_path, BENCH + code)


def test_a_gate_that_has_let_packets_through_has_failed(tmp_path):
    code = '''
FLOOD = f"""
import os, signal, socket, struct
disk = socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET)
disk.connect(chr(0) + "labrys-gate")
gate, _, _ = struct.unpack("3i", disk.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, 12))
assert gate > 0
os.kill(gate, signal.SIGSTOP)
own = socket.socket(type=socket.SOCK_DGRAM)
own.setblocking(False)
sent = 0
while sent < 60_000:
    try:
        sent += own.sendto(b"x", ("{env.address('n1')}", 999))
    except BlockingIOError:  # Packets that wait count against their socket.
        own = socket.socket(type=socket.SOCK_DGRAM)
        own.setblocking(False)
os.kill(gate, signal.SIGCONT)
"""
env.upload("n2", {"flood.py": FLOOD.encode()})
done = env.run("n2", f"{sys.executable} {env.home('n2')}/flood.py")
assert done.code == 0, done
eventually(lambda: gates.failure, "the gate has failed")
assert gates.failure.startswith("n2:") and "let packets through" in gates.failure, gates.failure
gates.end()
'''
    run_inside(tmp_path, BENCH + code)
