# Written by labrys 0.5.0.
"""A small replicated store over HTTP, as an example to test: one process of it runs on each node.

The first node is the primary. Only it accepts writes; it stores them in a file and sends them to
the other nodes, the backups. A backup forwards every request to the primary. If the primary does
not answer, the backup answers a read from its own copy, which may be old; with --strict it returns
an error.

    GET /KEY              {"value": V}; V is null if there is none
    PUT /KEY              {"value": V}
    POST /KEY             {"expect": V, "value": W}: sets W if the value is V, otherwise 409
    GET /health           200 when the primary can be reached

It needs only the standard library, so it runs wherever there is a Python.
"""

import argparse
import json
import os
import queue
import threading
import time
import urllib.error
import urllib.request
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any

PATIENCE_S = 0.5  # how long a backup waits for the primary
DIRECT = urllib.request.build_opener(urllib.request.ProxyHandler({}))  # without a proxy


class Store:
    """Values by key, in memory and in a file."""

    def __init__(self, path: str, snapshot_every: int = 100_000) -> None:
        self.path, self.snapshot_every, self.writes = path, snapshot_every, 0
        self.lock = threading.Lock()
        self.values: dict[str, Any] = {}
        if os.path.exists(path):
            with open(path) as file:
                for line in file:
                    if line.endswith("\n"):  # a torn last line was never acknowledged
                        key, value = json.loads(line)
                        self.values[key] = value
        self.file = open(path, "a")

    def set(self, key: str, value: Any) -> None:
        self.file.write(json.dumps([key, value]) + "\n")
        self.file.flush()  # survives the end of this process, but not a power failure
        self.values[key] = value
        self.writes += 1
        if self.writes >= self.snapshot_every:
            self.snapshot()

    def snapshot(self) -> None:
        """Replace the file by one that has only the newest value of each key."""
        with open(self.path + ".new", "w") as new:
            new.writelines(json.dumps(item) + "\n" for item in self.values.items())
        os.replace(self.path + ".new", self.path)
        self.file.close()
        self.file, self.writes = open(self.path, "a"), 0


class Handler(BaseHTTPRequestHandler):
    """One request: from a client, from a backup that forwards it, or a copy from the primary."""

    server: "Service"
    protocol_version = "HTTP/1.1"
    wbufsize = -1  # send the answer in one piece

    def do_GET(self) -> None:
        self.handle_request(None)

    def do_PUT(self) -> None:
        self.handle_request(self.body())

    do_POST = do_PUT

    def handle_request(self, body: Any) -> None:
        service = self.server
        if self.path.startswith("/copy/"):
            key, value = body
            service.store.values[key] = value
            self.answer(200, {})
        elif service.is_primary:
            self.answer(*self.perform(body))
        else:
            self.answer(*self.pass_on(body))

    def perform(self, body: Any) -> tuple[int, Any]:
        """Carry out a request on the primary; return status and answer."""
        store, key = self.server.store, self.path
        if key == "/health":
            return 200, {"primary": self.server.node}
        with store.lock:
            there = store.values.get(key)
            if self.command == "GET":
                return 200, {"value": there}
            if self.command == "POST" and there != body["expect"]:
                return 409, {"error": "mismatch"}
            store.set(key, body["value"])
            for copies in self.server.copies:
                copies.put([key, body["value"]])
        return 200, {}

    def pass_on(self, body: Any) -> tuple[int, Any]:
        """Forward a request to the primary; return status and answer."""
        service = self.server
        data = None if body is None else json.dumps(body).encode()
        request = urllib.request.Request(service.primary + self.path, data, method=self.command)
        try:
            with DIRECT.open(request, timeout=PATIENCE_S) as answer:
                return answer.status, json.load(answer)
        except urllib.error.HTTPError as refusal:
            with refusal:
                return refusal.code, json.load(refusal)
        except (OSError, ValueError) as error:
            service.say(f"no answer from the primary: {error}")
        if self.command != "GET":
            return 504, {"error": "unknown"}  # the primary may have done it
        if service.is_strict or self.path == "/health":
            return 503, {"error": "no-primary"}
        return 200, {"value": service.store.values.get(self.path)}  # an old answer instead of none

    def body(self) -> Any:
        return json.loads(self.rfile.read(int(self.headers["Content-Length"])))

    def answer(self, status: int, body: Any) -> None:
        data = json.dumps(body).encode()
        self.send_response(status)
        self.send_header("Content-Length", str(len(data)))
        self.end_headers()
        self.wfile.write(data)

    def log_message(self, *words: Any) -> None:
        """Log nothing for a request."""


class Service(ThreadingHTTPServer):
    """The process of one node."""

    daemon_threads = True
    request_queue_size = 128

    def __init__(
        self,
        node: str,
        nodes: dict[str, str],
        port: int,
        data: str,
        is_strict: bool,
        snapshot_every: int = 100_000,
    ) -> None:
        super().__init__((nodes[node], port), Handler)
        self.node = node
        first, *rest = nodes
        self.is_primary = node == first
        self.is_strict = is_strict
        self.primary = f"http://{nodes[first]}:{port}"
        os.makedirs(data, exist_ok=True)
        self.store = Store(os.path.join(data, "log"), snapshot_every)
        self.copies: list[queue.Queue[Any]] = []
        for name in rest if self.is_primary else ():
            copies: queue.Queue[Any] = queue.Queue()
            self.copies.append(copies)
            url = f"http://{nodes[name]}:{port}/copy/"
            threading.Thread(target=self.send, args=(url, copies), daemon=True).start()
        self.say(f"{'primary' if self.is_primary else 'backup'}, {len(self.store.values)} values")

    def send(self, url: str, copies: "queue.Queue[Any]") -> None:
        """Send writes to a backup, in order, each again until it succeeds."""
        while True:
            data = json.dumps(copies.get()).encode()
            while True:
                try:
                    request = urllib.request.Request(url, data, method="PUT")
                    DIRECT.open(request, timeout=PATIENCE_S).close()
                    break
                except OSError:
                    time.sleep(0.1)

    def say(self, text: str) -> None:
        print(f"{time.strftime('%H:%M:%S')} {self.node} {text}", flush=True)

    def handle_error(self, request: Any, client_address: Any) -> None:
        """Log nothing when a client disconnects."""


def main() -> None:
    parser = argparse.ArgumentParser(description="A small replicated store.")
    parser.add_argument("--node", required=True, help="name of this node")
    parser.add_argument("--nodes", required=True, help="n1=ADDRESS,n2=ADDRESS,...")
    parser.add_argument("--port", type=int, default=8000)
    parser.add_argument("--data", default="data", help="folder for the values")
    parser.add_argument(
        "--strict",
        nargs="?",
        const=True,
        type=lambda text: text == "True",
        help="backups never answer reads from their own copy",
    )
    parser.add_argument("--snapshot-every", type=int, default=100_000, metavar="WRITES")
    args = parser.parse_args()
    nodes = dict(item.split("=") for item in args.nodes.split(","))
    Service(
        args.node, nodes, args.port, args.data, args.strict, args.snapshot_every
    ).serve_forever()


if __name__ == "__main__":
    main()
