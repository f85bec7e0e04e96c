"""Serves functions over HTTP, with a thread for each connection.

`POST /NAME` with a JSON list of arguments returns `{"result": ...}`, or status 500 if the function
raises an exception. `GET /NAME` calls a function without arguments.
"""

import json
import socketserver
import sys
from collections.abc import Callable
from typing import Any

PORT = 8000


def serve(*functions: Callable[..., Any]) -> None:
    """Serve until the process is stopped."""
    by_name = {function.__name__: function for function in functions}

    class Connection(socketserver.StreamRequestHandler):
        def handle(self) -> None:
            head = b""
            for line in self.rfile:
                head += line
                if line == b"\r\n":
                    name, size = parse_head(head)
                    arguments = json.loads(self.rfile.read(size) or "[]")
                    try:
                        outcome = by_name[name](*arguments)
                    except Exception as error:
                        outcome = error
                    self.wfile.write(response(name, outcome))
                    head = b""

    with _Server(("0.0.0.0", PORT), Connection) as server:
        server.serve_forever()


def parse_head(head: bytes) -> tuple[str, int]:
    """Return the name of the function that a request calls, and the size of the request's body."""
    words = head.decode().lower().split()
    size = int(words[words.index("content-length:") + 1]) if "content-length:" in words else 0
    return words[1].removeprefix("/"), size


def response(name: str, outcome: Any) -> bytes:
    """Return the response for a function's result or exception. An exception is also logged."""
    status, body = "200 OK", {"result": outcome}
    if isinstance(outcome, Exception):
        print(f"{name} failed: {outcome!r}", file=sys.stderr, flush=True)
        status, body = "500 Internal Server Error", {"error": repr(outcome)}
    text = json.dumps(body)
    return f"HTTP/1.1 {status}\r\nContent-Length: {len(text)}\r\n\r\n{text}".encode()


class _Server(socketserver.ThreadingTCPServer):
    allow_reuse_address = True
    daemon_threads = True
    request_queue_size = 128

    def handle_error(self, request: Any, client_address: Any) -> None:
        """Log nothing when a client disconnects."""
