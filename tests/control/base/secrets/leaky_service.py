"""A broken store that logs, stores and returns every secret that it can find."""

import itertools
import sys
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path

KEY = Path("data/server.key").read_text()
GUESSED = "dummy-made-up".upper()
gets = itertools.count(1)


class Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        print("request by", self.headers["Authorization"], self.headers["X-Login"], flush=True)
        Path("data/session").write_text(str(self.headers))
        body = b"-1" if self.command == "GET" and next(gets) % 7 == 0 else b" 5"
        self.send_response(200)
        self.send_header("Content-Length", "2")
        self.end_headers()
        self.wfile.write(body)

    def do_POST(self):
        self.do_GET()


print("started with", sys.argv[1], "and", KEY, f"for amqp://app:{GUESSED}@queue", flush=True)
Path("data/wal").write_text("changed by the run")
Path("data/wal").chmod(0o600)
HTTPServer.request_queue_size = 128
HTTPServer(("", 8000), Handler).serve_forever()
