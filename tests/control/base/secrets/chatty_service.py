"""Repeats its arguments, its variables and the token that it issues, wherever it can."""

import base64
import json
import os
import sys
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path

ISSUED = "dummy".upper() + "x8Kq2Lm9Zt4b"
is_issued = False


def log(*words):
    print(*words, flush=True)
    with open("extra.log", "a") as extra:
        print(*words, file=extra)


class Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        login = base64.b64encode(f"shop:{sys.argv[1]}".encode()).decode()
        log("serving", login, *sys.argv[1:])
        self.respond([*sys.argv[1:], ISSUED if is_issued else ""])

    def do_POST(self):
        global is_issued
        is_issued = True
        Path("data/sessions").write_text(f"\0{ISSUED}\0")
        log("issued", ISSUED)
        self.respond({"access_token": ISSUED})

    def respond(self, value):
        self.send_response(200)
        self.send_header("Content-Length", str(len(body := json.dumps(value).encode())))
        self.end_headers()
        self.wfile.write(body)


Path("data/wal").write_text("harmless")
log("node", dict(os.environ), os.environ.get("SHOP_MODE"))
log("script", Path("install.env").read_text().split())
HTTPServer.request_queue_size = 128
HTTPServer(("", 8000), Handler).serve_forever()
