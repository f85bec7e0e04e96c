"""What /proc shows of a process that hangs."""

import socket
import subprocess
import sys
from contextlib import ExitStack

import pytest
from tests.whole_runs import eventually

from labrys.control.run.diagnostics import node_waits

HANGS = """
import socket, sys, threading
server = socket.create_server(("127.0.0.1", 0))
print(server.getsockname()[1], flush=True)
first, second = server.accept()[0], server.accept()[0]
lock = threading.Lock()
lock.acquire()
for _ in range(2):
    threading.Thread(target=lock.acquire).start()
first.recv(1)
"""


@pytest.mark.integration
def test_threads_are_grouped_by_their_waits_and_connections_by_their_state():
    with ExitStack() as left:
        child = subprocess.Popen([sys.executable, "-c", HANGS], stdout=subprocess.PIPE)
        left.enter_context(child)
        left.callback(child.kill)
        port = int(child.stdout.readline())
        links = [left.enter_context(socket.create_connection(("127.0.0.1", port))) for _ in "abc"]
        links[1].sendall(b"unread")
        links[1].close()
        left.enter_context(socket.create_server(("127.0.0.1", 0)))  # of another process
        expected = [
            f"reads from a connection from itself to port {port}",
            "waits for a lock or a condition, without a time limit",
            f"listens on port {port}; 1 connection not accepted",
            f"2 connections from itself to port {port}",
            f"1 connection from itself to port {port}, closed by the peer, 6 bytes unread",
        ]

        def seen():
            return [line.rpartition("): ")[2] for line in node_waits.lines(child.pid, {})]

        eventually(lambda: seen() == expected, f"{expected}; at first: {seen()}")
