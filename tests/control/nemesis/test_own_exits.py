"""Which exits a user's fault excuses."""

import os
import subprocess
from os import kill

import pytest
from tests.whole_runs import WholeRun

from labrys.control.systems.user_code.fault_limits import only_sends_requests
from labrys.system import Fault, ProcessSystem

SERVICE = """
import os, socketserver, sys, threading, time

values = {}

class Handler(socketserver.StreamRequestHandler):
    def handle(self):
        for line in self.rfile:
            key, _, value = line.strip().partition(b" ")
            if key == b"quit":
                threading.Timer(0.01, os._exit, [0]).start()
            if value:
                values[key] = value
            self.wfile.write(values.get(key, b"null") + b"\\n")

def watch():
    is_first, began = not os.path.exists("ran"), time.monotonic()
    open("ran", "w").close()
    while not os.path.exists("stop"):
        if sys.argv[1] == "exits" and is_first and time.monotonic() > began + 1.5:
            os._exit(0)
        time.sleep(0.01)
    os.remove("stop")
    os._exit(0)

threading.Thread(target=watch).start()
socketserver.ThreadingTCPServer.allow_reuse_address = True
socketserver.ThreadingTCPServer.request_queue_size = 64
socketserver.ThreadingTCPServer.handle_error = lambda *_: None
socketserver.ThreadingTCPServer(("", 8000), Handler).serve_forever()
"""

SYSTEM = """
import json, socket
from labrys.system import Fault, ProcessSystem

class Client:
    def __init__(self, *place): self.place = place
    def open(self): pass
    def close(self): pass
    def get(self, key): return self.ask(key)
    def put(self, key, value): self.ask(f"{{key}} {{json.dumps(value)}}")
    def ask(self, request):
        with socket.create_connection(*self.place) as link, link.makefile("rb") as responses:
            link.sendall(f"{{request}}\\n".encode())
            if not (response := responses.readline()):
                raise ConnectionError
            return json.loads(response)

class Store(ProcessSystem):
    only_nodes = 1
    offers = frozenset({{"get", "put"}})
    harmless_exit_codes = {codes}
    def install(self, node): self.upload(node, {{"service.py": {service!r}.encode()}})
    def command(self, node): return [self.python(node), "service.py", {habit!r}]
    def client(self, node, access): return Client(self.endpoint(node), access.timeout_s)

class Own(Fault):
    def apply(self, node):
        with self.client(node) as client:
            {action}
"""


@pytest.mark.integration(needs="simulator")
@pytest.mark.parametrize(
    ("habit", "action", "codes", "verdict"),
    [
        ("exits", "client.ask('tidy')", [], "invalid"),
        ("exits", "self.system.run(node, 'true')", [], "invalid"),
        ("plain", "client.ask('quit')", [], "invalid"),
        ("plain", "client.ask('quit')", [0], "valid"),
        ("plain", "self.system.run(node, 'touch stop')", [], "unknown"),
        ("plain", "self.system.run(node, 'touch stop')", [0], "valid"),
        ("plain", "self.system.pid, self.system.run(node, 'touch stop')", [], "valid"),
    ],
    ids=[
        *("request", "script", "fatal-request", "declared-request"),
        *("fatal-script", "declared-script", "stopping-script"),
    ],
)
def test_only_a_fault_that_is_meant_to_stop_its_node_excuses_an_exit(
    tmp_path, habit, action, codes, verdict
):
    system = tmp_path / "store.py"
    system.write_text(SYSTEM.format(service=SERVICE, habit=habit, action=action, codes=codes))
    run = WholeRun(
        tmp_path,
        *("--system", str(system), "--env", "sim", "--seed", "1", "--time-limit", "2"),
        *("--rate", "60", "--faults", "{own: {every_writes: 2}}", "--to-the-end"),
    )
    out = run.end()
    logs = run.results()["checkers"]["logs"]
    assert (logs["verdict"], bool(logs["data"]["ends"])) == (verdict, True), out


class Joins(Fault):
    def apply(self, node):
        with self.client(node) as client:
            client.call("POST", os.fspath(node))


class Spawns(Fault):
    def apply(self, node):
        subprocess.run(["true"], check=True)


class Signals(Fault):
    def apply(self, node):
        kill(int(node), 0)


class ImportsLate(Fault):
    def apply(self, node):
        from subprocess import call

        call(["true"])


@pytest.mark.parametrize("fault", [Joins, Spawns, Signals, ImportsLate])
def test_a_fault_can_reach_a_process_without_the_system(fault):
    assert only_sends_requests(fault, ProcessSystem) is (fault is Joins)
