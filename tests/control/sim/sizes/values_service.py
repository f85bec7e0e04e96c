"""`values_service.py HABIT` serves the lines `KEY` and `KEY VALUE`. The habit `plain` is right."""

import os
import socketserver
import sys
from contextlib import suppress

HABIT = sys.argv[1]
LIMIT_BYTES = 16384
values = {}


def respond(line):
    key, _, value = line.strip().partition(b" ")
    if len(value) > LIMIT_BYTES and HABIT == "refuses":
        return b"too large"
    if len(value) > LIMIT_BYTES and HABIT == "crashes":
        os._exit(1)
    if len(value) > LIMIT_BYTES and HABIT == "truncates":
        value = value[:LIMIT_BYTES] + b'"'
    if value:
        values[key] = value
    return values.get(key, b"null")


class Handler(socketserver.StreamRequestHandler):
    def handle(self):
        read = self.rfile.read1 if HABIT == "reads-once" else self.rfile.readline
        with suppress(OSError):
            while line := read():
                self.wfile.write(respond(line) + b"\n")


socketserver.ThreadingTCPServer.allow_reuse_address = True
socketserver.ThreadingTCPServer.request_queue_size = 64
socketserver.ThreadingTCPServer(("", 8000), Handler).serve_forever()
