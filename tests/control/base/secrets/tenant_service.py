"""A server that logs its arguments and headers, and never frees a key that was uploaded to."""

import json
import sys
from http.server import BaseHTTPRequestHandler, HTTPServer

holders = {}


class Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        holder = holders.get(self.path.partition("?")[0])
        print(self.headers["X-Seat"], holder, flush=True)
        body = json.dumps({"session_id": holder}).encode()
        self.send_response(200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def do_POST(self):
        holders[self.path.partition("?")[0]] = "dummy-served-4f9a".upper()
        self.do_GET()


print(*sys.argv, flush=True)
HTTPServer.request_queue_size = 128
HTTPServer(("", 8000), Handler).serve_forever()
