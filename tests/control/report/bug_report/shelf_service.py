"""Stores each request body in a file. It forgets a flush or the text, as its argument says."""

import os
import sys
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path

DATA = Path("data")


def flush(path):
    descriptor = os.open(path, os.O_RDONLY)
    os.fsync(descriptor)
    os.close(descriptor)


class Handler(BaseHTTPRequestHandler):
    def do_PUT(self):
        fresh = DATA / "fresh"
        fresh.write_bytes(self.rfile.read(int(self.headers["Content-Length"])))
        if sys.argv[1] != "file":
            flush(fresh)
        fresh.replace(DATA / self.path[1:])
        if sys.argv[1] != "directory":
            flush(DATA)
        self.reply(b"")

    def do_GET(self):
        file = DATA / self.path[1:]
        self.reply(file.read_bytes() if file.exists() and sys.argv[1] != "text" else b"")

    def reply(self, body):
        self.send_response(200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


print("shelf version 1.2.3", flush=True)
HTTPServer(("0.0.0.0", 8000), Handler).serve_forever()
