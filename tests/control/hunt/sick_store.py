"""A correct store of one node in the simulation, and the habits that `habit` can give it."""

from pathlib import Path

from labrys.system import JsonClient, ProcessSystem

PROGRAM = """
import json, os, sys, time
from http.server import BaseHTTPRequestHandler, HTTPServer

folder, habit = sys.argv[1:]
os.makedirs(folder, exist_ok=True)
is_restart, started_s = os.path.exists(f"{folder}/log"), time.monotonic()
log = open(f"{folder}/log", "a+", buffering=1)
log.seek(0)
data = dict(map(json.loads, log))
SILENT_S = {"slow": 20 * is_restart, "slower": 33 * is_restart, "slow-start": 20}

class Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        self.answer(200, 7 if habit == "lies" else data.get(self.path))

    def do_PUT(self):
        value = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        if habit == "verbose":
            print("about to write\\n" * 150)
        while habit == "floods" and len(data) > 1:
            print("cannot reach the registry\\n" * 100)
            time.sleep(0.001)
        if habit == "complains":
            print(f"2001-02-03 ERROR cannot report write {len(data)}\\nINFO no error so far")
        if habit == "no-writes":
            data.store(value)
        if time.monotonic() - started_s < SILENT_S.get(habit, 0):
            return self.answer(503, None)
        print(json.dumps([self.path, value]), file=log)
        data[self.path] = value
        self.answer(200, None)

    def answer(self, status, value):
        body = json.dumps({"value": value}).encode()
        self.send_response(status)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *words):
        pass

if habit == "no-start":
    sys.exit("FATAL the setting cluster-name is missing")
HTTPServer(("", 8000), Handler).serve_forever()
"""
FILE = str(Path(__file__))


class Sick(ProcessSystem):
    only_nodes = 1
    offers = frozenset({"get", "put"})
    option_defaults = {"habit": "none"}  # noqa: RUF012

    def install(self, node):
        self.upload(node, {"store.py": PROGRAM.encode()})

    def command(self, node):
        return [self.python(node), "-u", "store.py", self.data_dir(node), self.options["habit"]]

    def data_dir(self, node):
        return f"{self.home(node)}/data"

    def client(self, node, access):
        return Client(self.url(node), access.timeout_s)


class Client(JsonClient):
    def get(self, key):
        return self.call("GET", f"/{key}")["value"]

    def put(self, key, value):
        self.call("PUT", f"/{key}", value)
