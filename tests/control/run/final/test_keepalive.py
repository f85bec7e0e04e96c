"""TCP keepalive sees the time that a long wait skips, so it can end a hang."""

import pytest
from tests.whole_runs import WholeRun

pytestmark = pytest.mark.integration(needs="simulator")

SERVICE = """
import socket, sys, threading, time
from http.server import BaseHTTPRequestHandler, HTTPServer

role, idle_s, database = sys.argv[1:]
is_stuck = False

def keep_session():
    global is_stuck
    session = socket.create_connection((database, 8001))
    session.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
    session.setsockopt(socket.IPPROTO_TCP, socket.TCP_KEEPIDLE, int(idle_s))
    threading.Timer(3, lambda: globals().update(is_stuck=True)).start()
    try:
        session.recv(1)  # After a power failure, only a probe finds that its peer is gone.
    except OSError:
        is_stuck = False

class Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        self.wfile.write(b"HTTP/1.0 %d X\\r\\n\\r\\n1" % (503 if is_stuck else 200))
    do_POST = do_GET

if role == "db":
    sessions = socket.create_server(("", 8001))
    threading.Thread(target=lambda: (sessions.accept(), time.sleep(10**6))).start()
    open("data/written", "w").write("x")
else:
    threading.Thread(target=keep_session).start()
HTTPServer(("", 8000), Handler).serve_forever()
"""

SYSTEM = """
from pathlib import Path
from labrys.system import JsonClient, ProcessSystem, Role, creates, invariant

def start(self, node):
    service = str(Path(__file__).with_name("service.py"))
    return [self.python(node), service, node, self.options["idle_s"], self.address("db")]

class Database(ProcessSystem):
    def data_dir(self, node): return f"{self.home(node)}/data"

class Shop(ProcessSystem):
    option_defaults = {"idle_s": 0}
    db = Role(Database, port=8000, command=start)
    app = Role(port=8000, command=start)
    def client(self, node, access): return Orders(self.url(node), access.timeout_s)

class Orders(JsonClient):
    @creates
    def add(self, key):
        self.call("POST", f"/{key}")

    @invariant
    def is_kept(self, key):
        assert self.call("GET", f"/{key}") == 1
"""


@pytest.mark.parametrize(("idle_s", "verdict"), [(1200, "valid"), (7200, "invalid")])
def test_a_hang_until_keepalive_is_as_long_as_its_setting(tmp_path, idle_s, verdict):
    (tmp_path / "service.py").write_text(SERVICE)
    (tmp_path / "shop.py").write_text(SYSTEM)
    run = WholeRun(
        tmp_path,
        *("--system", str(tmp_path / "shop.py"), "--system-option", f"idle_s={idle_s}"),
        *("--env", "sim", "--seed", "1", "--time-limit", "4", "--rate", "20", "--concurrency", "1"),
        *("--fault-plan", "[{at_s: 1.5, hold_s: 0.2, kind: power, options: {targets: [db]}}]"),
    )
    output, results = run.end(), run.results()
    assert results["verdict"] == verdict, output
    if verdict == "valid":
        took_s = results["checkers"]["waits"]["data"]["took_s"]["recovery"]
    else:
        took_s = results["checkers"]["liveness"]["findings"][0]["data"]["ended_after_s"]
    assert idle_s - 10 <= took_s <= 1.3 * idle_s
