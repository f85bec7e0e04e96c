"""A server that never recovers is invalid, and its correct twins are not convicted."""

import pytest
from tests.whole_runs import WholeRun

pytestmark = pytest.mark.integration(needs="simulator")

SERVICE = """
import http.client, os, sys, time
from http.server import BaseHTTPRequestHandler, HTTPServer

role, habit, database = sys.argv[1:]
latest, is_broken = 0.0, False

def store(method):
    global latest, is_broken
    now = time.time()
    is_behind, latest = now < latest, max(latest, now)
    is_broken |= is_behind and habit == "gives-up-on-clocks"
    if is_broken or (is_behind and habit == "waits-for-clocks"):
        return 503
    if method == "POST":
        try:
            with open("data/log", "a") as log:
                log.write("entry")
                log.flush()
                os.fsync(log.fileno())
        except OSError:
            is_broken = True  # until an operator has looked at the disk
            return 500
    return 200

def relay(method):
    global is_broken
    link = http.client.HTTPConnection(database, 8000, timeout=0.3)
    try:
        link.request(method, "/")
        status = link.getresponse().status
    except OSError:
        is_broken |= habit == "gives-up-on-timeouts"
        status = 500
    return 500 if is_broken else status

class Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response((store if role == "db" else relay)(self.command))
        self.send_header("Content-Length", "1")
        self.end_headers()
        self.wfile.write(b"1")
    do_POST = do_GET
    def log_message(self, *args): pass

HTTPServer.request_queue_size = 128
HTTPServer(("", 8000), Handler).serve_forever()
"""

SYSTEM = """
from pathlib import Path
from labrys.system import JsonClient, ProcessSystem, Role, creates, eventually

def start(self, node):
    service = str(Path(__file__).with_name("service.py"))
    return [self.python(node), service, node, self.options["habit"], self.address("db")]

class Database(ProcessSystem):
    def data_dir(self, node): return f"{self.home(node)}/data"

class Jobs(ProcessSystem):
    option_defaults = {"habit": "none"}
    db = Role(Database, port=8000, command=start)
    app = Role(port=8000, command=start)
    def client(self, node, access): return JobClient(self.url(node), access.timeout_s)

class JobClient(JsonClient):
    @creates
    def add(self, key):
        self.call("POST", f"/{key}")

    @eventually
    def is_done(self, key):
        assert self.call("GET", f"/{key}") == 1
"""


def jump(milliseconds):
    return f"kind: clock, options: {{targets: [db], modes: [jump], jump_ms: [{milliseconds}]}}"


PAUSE = "kind: pause, options: {targets: [db]}"
DISK = "kind: disk, options: {targets: [db], modes: [readonly]}"


@pytest.mark.parametrize(
    ("habit", "fault", "verdict", "cause"),
    [
        ("gives-up-on-clocks", jump(-1_000), "invalid", None),
        ("gives-up-on-clocks", jump(50_000), "invalid", None),
        ("waits-for-clocks", jump(50_000), "valid", None),
        ("waits-for-clocks", jump(3_600_000), "unknown", "excused"),
        ("gives-up-on-timeouts", PAUSE, "invalid", None),
        ("none", PAUSE, "valid", None),
        ("none", DISK, "valid", None),  # It serves again after a restart on a sound disk.
    ],
)
def test_recovery_of_an_application_and_its_database(tmp_path, habit, fault, verdict, cause):
    (tmp_path / "service.py").write_text(SERVICE)
    (tmp_path / "jobs.py").write_text(SYSTEM)
    run = WholeRun(
        tmp_path,
        *("--system", str(tmp_path / "jobs.py"), "--system-option", f"habit={habit}"),
        *("--env", "sim", "--seed", "1", "--time-limit", "3", "--rate", "10", "--concurrency", "1"),
        *("--fault-plan", f"[{{at_s: 1.5, hold_s: 0.7, {fault}}}]"),
    )
    out = run.end()
    assert run.process.returncode in (0, 1, 3), out
    results = run.results()
    liveness = results["checkers"].get("liveness", {"verdict": "valid"})
    assert (results["verdict"], liveness["verdict"]) == (verdict, verdict), out
    assert liveness.get("cause") == cause
