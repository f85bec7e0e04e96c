"""A server of lists that refuses all requests after a disk error, but does not exit.

That is correct if a restart cures it. With the flaw `for-good` it does not. With `later`, it gets
over disk errors, and stops at its twentieth write instead.
"""

import json
import os
import sys
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path
from typing import ClassVar

if __name__ == "__main__":
    folder, flaw = Path(sys.argv[1]), sys.argv[2]
    lists, marker = folder / "lists", folder / "stopped"
    values = json.loads(lists.read_text()) if lists.exists() else {}
    is_stopped = marker.exists()

    class Handler(BaseHTTPRequestHandler):
        def do_POST(self):
            global is_stopped
            key, *value = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
            if is_stopped and flaw == "for-good":
                marker.touch()
            if is_stopped:
                return self.send_error(503)
            if value:
                try:
                    store(values | {key: [*values.get(key, []), *value]})
                except OSError:
                    is_stopped = flaw != "later"
                    return self.send_error(503)
                is_stopped = flaw == "later" and sum(map(len, values.values())) == 20
            self.send_response(200)
            self.end_headers()
            self.wfile.write(json.dumps(values.get(key)).encode())

    def store(changed):
        with (folder / "draft").open("w") as draft:
            json.dump(changed, draft)
            draft.flush()
            os.fsync(draft)
        (folder / "draft").rename(lists)
        values.update(changed)

    HTTPServer(("", 8000), Handler).serve_forever()

from labrys.system import JsonClient, ProcessSystem


class Stopping(ProcessSystem):
    offers = frozenset({"get", "append"})
    option_defaults: ClassVar = {"flaw": "none"}

    def install(self, node):
        self.upload(node, {"server.py": Path(__file__).read_bytes()})

    def command(self, node):
        return [self.python(node), "server.py", self.data_dir(node), self.options["flaw"]]

    def data_dir(self, node):
        return f"{self.home(node)}/data"

    def client(self, node, access):
        return Client(self.url(node), access.timeout_s)


class Client(JsonClient):
    def get(self, key):
        return self.call("POST", "/", [key], refusals={503: "stopped"})

    def append(self, key, value):
        self.call("POST", "/", [key, value], refusals={503: "stopped"})
