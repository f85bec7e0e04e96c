"""A front end that sends requests to its back end over one connection, or that back end.

`relay_service.py HABIT BACK` is the front end. After a timeout, `reconnects` opens a new
connection, and `waits` keeps the old one. `limits` leaves the timeout to TCP_USER_TIMEOUT, and
`closes` keeps no connection. `greets` asks the back end at its start until it answers, and
`greets-once` gives up after a reset, and then sends the wrong status.
"""

import socket
import socketserver
import sys
import time
from contextlib import suppress
from http.server import BaseHTTPRequestHandler, HTTPServer


class Echo(socketserver.StreamRequestHandler):
    def handle(self):
        with suppress(OSError):
            for line in self.rfile:
                self.wfile.write(line)


class Front(BaseHTTPRequestHandler):
    link = None
    success = 200

    def do_POST(self):
        self.rfile.read(int(self.headers["Content-Length"] or 0))
        status = Front.success
        try:
            self.relay()
        except OSError as error:
            status = 503
            if Front.link and (error.errno or sys.argv[1] in ("reconnects", "closes")):
                Front.link = Front.link.close()
        with suppress(OSError):
            self.send_response_only(status)
            self.send_header("Content-Length", "0")
            self.end_headers()

    do_GET = do_POST

    def relay(self):
        if Front.link is None:
            Front.link = socket.create_connection((sys.argv[2], 8000), 0.1)
            if sys.argv[1] == "limits":
                Front.link.setsockopt(socket.IPPROTO_TCP, socket.TCP_USER_TIMEOUT, 200_000)
        Front.link.sendall(b"ping\n")
        if not Front.link.recv(4096):
            raise ConnectionResetError(104, "closed")
        if sys.argv[1] == "closes":
            Front.link = Front.link.close()


def greet():
    while True:
        try:
            with socket.create_connection((sys.argv[2], 8000), 0.1) as link:
                link.sendall(b"hello\n")
                return link.recv(4096)
        except OSError as error:
            if sys.argv[1] == "greets-once" and isinstance(error, ConnectionResetError):
                Front.success = 204
                return None
            time.sleep(0.1)


if sys.argv[1:]:
    if sys.argv[1].startswith("greets"):
        greet()
    HTTPServer(("", 8000), Front).serve_forever(poll_interval=3600)
socketserver.ThreadingTCPServer.allow_reuse_address = True
socketserver.ThreadingTCPServer(("", 8000), Echo).serve_forever(poll_interval=3600)
