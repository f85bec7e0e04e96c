"""The file of a small database of one's own."""

import sys

SERVER = """\
import http.server, os, sys
print("booting", flush=True)
class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(int(sys.argv[3]))
        self.end_headers()
    def log_message(self, *words): pass
print("listening", flush=True)
http.server.ThreadingHTTPServer((sys.argv[1], int(sys.argv[2])), Handler).serve_forever()
"""
DB = f"""\
import threading
from labrys.control.systems.process_system import ProcessSystem
from labrys.workloads.client import DefiniteError

VALUES, LOCK = {{}}, threading.Lock()

class Client:
    def open(self): pass
    def close(self): pass
    def get(self, key):
        with LOCK:
            return VALUES.get(key)
    def put(self, key, value):
        with LOCK:
            VALUES[key] = value
    def cas(self, key, expect, value):
        with LOCK:
            if VALUES.get(key) != expect:
                raise DefiniteError("mismatch")
            VALUES[key] = value

class Db(ProcessSystem):
    offers = {{"get", "put", "cas"}}
    port = 8123
    health_path = "/"
    def install(self, node):
        self.upload(node, {{"server.py": {SERVER!r}.encode()}})
    def command(self, node):
        return [{sys.executable!r}, "server.py", self.address(node), self.port, 200]
    def client(self, node, access):
        return Client()
"""
_CHECKED_FILE = """\
import pathlib
data = pathlib.Path("data")
if not (data / "log").exists():
    (data / "log").write_bytes(b"x" * 100)
if (data / "log").read_bytes().strip(b"x"):
    sys.exit("the log is damaged")
class Handler("""
ON_DISK = (
    ("class Handler(", _CHECKED_FILE.replace("\n", "\\n").replace('"', '\\"')),
    (
        "    def client(",
        "    def data_dir(self, node): return self.home(node) + '/data'\n    def client(",
    ),
)
"""Changes to `DB`: each node has a file, and refuses to start when it is damaged."""
