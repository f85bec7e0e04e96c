"""What the services in this folder share: a JSON server, and a dictionary that survives a kill."""

import json
import os
import sys
from collections.abc import Callable
from contextlib import suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any
from urllib.parse import unquote

BUG = sys.argv[1]

Response = tuple[int, Any]
"""A status and a JSON value."""


class Store(dict[str, Any]):
    """A dictionary whose commits are appended to a file."""

    def __init__(self) -> None:
        self._file = os.open("store.jsonl", os.O_WRONLY | os.O_APPEND | os.O_CREAT, 0o644)
        with open("store.jsonl") as lines:
            for line in lines:
                self.update(json.loads(line))

    def commit(self, changes: dict[str, Any]) -> None:
        """Store all of the changes or none."""
        os.write(self._file, json.dumps(changes).encode() + b"\n")
        self.update(changes)


def serve(answer: Callable[[str, list[str], Any], Response]) -> None:
    """Call `answer` for each request, with the method, the path after its first part, and the body.

    Each connection has its own thread.
    """

    class Handler(BaseHTTPRequestHandler):
        protocol_version = "HTTP/1.1"
        wbufsize = -1

        def do_GET(self) -> None:
            body = json.loads(self.rfile.read(int(self.headers["Content-Length"] or 0)) or "null")
            status, value = answer(self.command, unquote(self.path).split("/")[2:], body)
            content = json.dumps(value).encode()
            self.send_response(status)
            self.send_header("Content-Length", str(len(content)))
            self.end_headers()
            self.wfile.write(content)

        do_PUT = do_POST = do_DELETE = do_GET

        def handle(self) -> None:
            with suppress(OSError):  # The client has given up.
                super().handle()

        def finish(self) -> None:
            with suppress(OSError):
                super().finish()

        def log_message(self, *args: object) -> None:
            pass

    ThreadingHTTPServer.request_queue_size = 128
    ThreadingHTTPServer(("", 8000), Handler).serve_forever()
