"""A node that is healthy only once it has been joined. It has no data, only a status."""

import itertools
import json
import sys
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

NODE, FLAW, HOST = sys.argv[1:]
JOINS = Path("joins")
ANSWERS = itertools.count(1)


class Handler(BaseHTTPRequestHandler):
    def do_POST(self):
        with JOINS.open("a") as file:
            file.write("+")
        self.answer({})

    def do_GET(self):
        is_flawed = NODE == "n2"
        leads = NODE == "n1" or (is_flawed and FLAW == "two-leaders")
        self.answer(
            {
                "joins": JOINS.read_text() if JOINS.exists() else "",
                "role": "Leader" if leads else "Follower",
                "term": "2",
                "applied": next(ANSWERS) if FLAW == "counts-answers" else 7,
                "state_hash": "b" if is_flawed and FLAW == "states-differ" else "a",
            }
        )

    def answer(self, value):
        body = json.dumps(value).encode()
        self.send_response(200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_):
        pass


ThreadingHTTPServer((HOST, 8000), Handler).serve_forever()
