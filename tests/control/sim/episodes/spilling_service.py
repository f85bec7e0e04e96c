"""Values in a log: `spilling_service.py STYLE`.

The style `ignores` overlooks the failed write of a large record. `exits` is correct.
"""

import json
import os
import sys
import zlib
from contextlib import suppress
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path

log, values, size = os.open("data/log", os.O_WRONLY | os.O_CREAT | os.O_APPEND), {}, 0
for line in Path("data/log").read_bytes().splitlines(keepends=True):
    if line[:8] != b"%08x" % zlib.crc32(line[8:]):
        break
    values.update([json.loads(line[8:])])
    size += len(line)
os.ftruncate(log, size)
os.fsync(log)


def store(record):
    left = b"%08x%s" % (zlib.crc32(record), record)
    try:
        while left:
            left = left[os.write(log, left) :]
        os.fsync(log)
    except OSError:
        if len(record) < 8192 or sys.argv[1] != "ignores":
            os._exit(1)


class Handler(BaseHTTPRequestHandler):
    timeout = 1

    def do_POST(self):
        request = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        if request[1:]:
            store(f"{json.dumps(request)}\n".encode())
            values.update([request])
        body = json.dumps(values.get(request[0])).encode()
        self.wfile.write(b"HTTP/1.0 200 OK\r\nContent-Length: %d\r\n\r\n%s" % (len(body), body))

    def handle(self):
        with suppress(OSError, ValueError, TypeError):  # The client has given up.
            super().handle()


HTTPServer.request_queue_size = 128
HTTPServer(("", 8000), Handler).serve_forever(poll_interval=60)
