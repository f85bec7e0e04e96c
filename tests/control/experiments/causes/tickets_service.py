"""A ticket service that retries without an idempotency key: `tickets_service.py [STORE]`.

Without an address it is the store. It logs in to the store with its first request.
"""

import sys
import time
from contextlib import suppress
from functools import cache
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from urllib.request import Request, urlopen

SOLD = Path("sold")


def of_store(method, path):
    with SOLD.open("a") as file:
        file.write(f"{path}\n" * (method == "POST"))
    return str(SOLD.read_text().split().count(path)).encode()


def ask(method, path):
    while True:
        request = Request(f"http://{sys.argv[1]}:8000{path}", method=method)
        with suppress(OSError), urlopen(request, timeout=5) as response:
            return response.read()
        time.sleep(0.1)


@cache
def log_in():
    ask("POST", "/k1000")


def of_front(method, path):
    if method == "POST":
        log_in()
    return ask(method, path)


class Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        body = (of_front if sys.argv[1:] else of_store)(self.command, self.path)
        with suppress(OSError):
            self.wfile.write(b"HTTP/1.0 200 OK\r\nContent-Length: %d\r\n\r\n%s" % (len(body), body))

    def do_POST(self):
        self.do_GET()


ThreadingHTTPServer(("", 8000), Handler).serve_forever()
