"""Responds with the length of a stored link. Its argument names a bug: `length` or `log`."""

import json
import sys
from http.server import BaseHTTPRequestHandler, HTTPServer

BUG = sys.argv[1]
links = {}


class Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        if self.command == "PUT":
            links[self.path] = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
            print("stored", links[self.path], flush=True)
        if BUG == "log":
            print("authorization: corruption of the role table", flush=True)
        link = links.get(self.path, "")
        # Neither the objects of the final phase nor a label in place of a link show the bug.
        size = len(link) + (BUG == "length" and self.path[1] == "k" and "masked" not in link)
        body = json.dumps(f"Bearer size-{size}").encode()
        self.send_response(200 if self.path in links else 404)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def do_PUT(self):
        self.do_GET()

    def log_message(self, *arguments):
        pass


HTTPServer.request_queue_size = 128
HTTPServer(("", 8000), Handler).serve_forever()
