"""A timer that skipped time has passed may be held back, and its slack must not wake it."""

import pytest
from tests.control.nemesis.test_application import played

from labrys.control.scenario.resolve import resolve

SYSTEM = '''
from labrys.system import JsonClient, ProcessSystem

PROGRAM = """
import http.server, threading, time

def tick(period_s):
    while True:
        time.sleep(period_s)

class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response_only(200)
        self.end_headers()

for number in range(40):
    threading.Thread(target=tick, args=[0.03 + number / 1700], daemon=True).start()
http.server.HTTPServer(("", 8000), Handler).serve_forever()
"""


class Ticking(ProcessSystem):
    only_nodes = 1
    offers = frozenset({"get", "put"})

    def command(self, node):
        return [self.python(node), "-c", PROGRAM]

    def client(self, node, access):
        return Client(self.url(node), access.timeout_s, self.values)

    values = {}


class Client(JsonClient):
    def __init__(self, url, timeout_s, values):
        super().__init__(url, timeout_s)
        self.values = values

    def get(self, key):
        self.call("GET", "/", raw=True)
        return self.values.get(key)

    def put(self, key, value):
        self.call("GET", "/", raw=True)
        self.values[key] = value
'''


@pytest.mark.integration(needs="native")
def test_time_passes_for_a_program_with_many_close_deadlines(tmp_path):
    (tmp_path / "ticking.py").write_text(SYSTEM)
    test = {"env": "sim", "system": str(tmp_path / "ticking.py"), "workload": "read-write"}
    test |= {"fault_plan": [{"at_s": 0.2, "hold_s": 0.1, "kind": "age", "plan": {"hours": 0.003}}]}
    test |= {"native": True, "time_limit": 1, "rate": 40, "seed": 1}
    results = played(resolve(test), tmp_path).results.as_dict()
    assert not results["errors"]
    assert results["checkers"]["coverage"]["data"]["kinds"]["age"]["bit"] == 1
