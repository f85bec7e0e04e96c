"""An origin of documents, or a mirror that keeps them. Usage: origin | ORIGIN_ADDRESS FIXED"""

import io
import json
import shutil
import sys
import urllib.request
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

SIZE, kept = 60_000, {}


def fetch(path):
    copy = io.BytesIO()
    with urllib.request.urlopen(f"http://{sys.argv[1]}:8000{path}", timeout=2) as response:
        shutil.copyfileobj(response, copy)  # The bug: an early close raises no error.
        if sys.argv[2] == "True" and copy.tell() != int(response.headers["Content-Length"]):
            raise OSError("incomplete")
    return copy.getvalue()


class Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        status, body = 200, b"x" * SIZE
        if sys.argv[1] != "origin":
            try:
                if self.path not in kept:
                    kept[self.path] = fetch(self.path)
                body = json.dumps({"size": len(kept[self.path])}).encode()
            except Exception:
                status, body = 503, b"{}"
        self.wfile.write(
            b"HTTP/1.0 %d -\r\nContent-Length: %d\r\n\r\n%s" % (status, len(body), body)
        )


ThreadingHTTPServer.request_queue_size = 128
ThreadingHTTPServer.handle_error = lambda *_: None
ThreadingHTTPServer(("", 8000), Handler).serve_forever()
