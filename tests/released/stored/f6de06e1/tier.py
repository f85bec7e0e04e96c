"""Registers in a file: `tier.py PORT`. With a third word, a cache in front of the tier there."""

import json
import os
import sys
from http.client import HTTPConnection
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

port, *behind = sys.argv[1:]
cached = {}


def file_of(path):
    return Path("data", path.replace("/", "_"))


def stored(method, path, body):
    if not Path("data").is_dir() and path != "/schema":
        return 500, b"null"
    Path("data").mkdir(exist_ok=True)
    if method == "PUT":
        new = Path("data", f"new-{id(body)}")
        new.write_bytes(body)
        os.replace(new, file_of(path))
    return 200, file_of(path).read_bytes() if file_of(path).exists() else b"null"


def passed_on(method, path, body):
    host, its_port, *flaws = behind
    try:
        db = HTTPConnection(host, int(its_port), timeout=0.3)
        db.request(method, path, body)
        answer = db.getresponse()
        cached[path] = answer.read()
        return answer.status, cached[path]
    except OSError:
        return (200, cached.get(path, b"null")) if flaws and method == "GET" else (503, b"null")


class Handler(BaseHTTPRequestHandler):
    def answer(self):
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        status, said = (passed_on if behind else stored)(self.command, self.path, body)
        self.send_response(status)
        self.send_header("Content-Length", str(len(said)))
        self.end_headers()
        self.wfile.write(said)

    do_GET = do_PUT = answer

    def log_request(self, *args):
        pass


print(json.dumps({"listens": port}), flush=True)
ThreadingHTTPServer(("", int(port)), Handler).serve_forever()
