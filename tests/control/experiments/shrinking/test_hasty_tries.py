"""Tries cut their long waits short, but a shrunk test never fails just for being slow."""

import json
from pathlib import Path

import pytest
from tests.whole_runs import labrys

pytestmark = pytest.mark.integration(needs="native")

# A job takes a number of ticks, which skipped time does not count. Jobs a and b block each other.
SERVICE = """
import sys, threading, time
from http.server import BaseHTTPRequestHandler, HTTPServer

ticks = {}

def work(key):
    for ticks[key] in range(int(sys.argv[1]), -1, -1):
        time.sleep(0.1)

class Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(200)
        self.send_header("Content-Length", "1")
        self.end_headers()
        self.wfile.write(b"0" if ticks.get(self.path) or {"/a", "/b"} <= {*ticks} else b"1")

    def do_POST(self):
        threading.Thread(target=work, args=[self.path]).start()
        self.do_GET()

HTTPServer(("", 8000), Handler).serve_forever()
"""
SYSTEM = """
from pathlib import Path
from labrys.system import JsonClient, ProcessSystem, creates, eventually

class Jobs(ProcessSystem):
    only_nodes = 1

    def command(self, node):
        return [self.python(node), Path(__file__).with_name("service.py"), "TICKS"]

    def client(self, node, access):
        return Client(self.url(node), access.timeout_s)

class Client(JsonClient):
    @creates
    def submit(self, key):
        self.call("POST", f"/{key}")

    @eventually
    def is_done(self, key):
        assert self.call("GET", f"/{key}")
"""


@pytest.mark.parametrize(("ticks", "is_misleading"), [(1, False), (4000, True)])
def test_a_slow_job_does_not_take_the_place_of_a_lost_one(
    tmp_path, monkeypatch, ticks, is_misleading
):
    monkeypatch.chdir(tmp_path)
    Path("service.py").write_text(SERVICE)
    Path("jobs.py").write_text(SYSTEM.replace("TICKS", str(ticks)))
    calls = [{"at_s": 0.1, "worker": 0, "f": "submit", "key": key} for key in ("a", "b")]
    test = {"env": "sim", "system": "./jobs.py", "seed": 1, "time_limit": 0.2, "concurrency": 1}
    Path("test.yaml").write_text(json.dumps(test | {"operations": calls}))
    assert labrys("test", "test.yaml").returncode == 1
    done = labrys("shrink", "latest", "--json", "--jobs", "1", "--tries", "1", "--time", "200")
    shrunk = json.loads(done.stdout)
    assert ("beginning again" in done.stderr) == is_misleading
    assert Path(shrunk["spec"]).read_text().count("f: submit") == 2
    assert shrunk["after"]["operations"] == 3
    assert "identical" in labrys("replay", shrunk["path"]).stdout
