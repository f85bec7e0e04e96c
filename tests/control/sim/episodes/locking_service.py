"""A back end, or with the arguments `STYLE BACK` a front end that locks a key while it calls that.

If the call fails, the style `leaks` keeps the lock. `releases` is correct, and so is `lingers`,
which keeps it for 20 s.
"""

import sys
import threading
from collections import defaultdict
from contextlib import suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.request import urlopen

locks = defaultdict(threading.Lock)


def call(lock, style, back):
    lock.acquire()
    try:
        urlopen(f"http://{back}:8000/", timeout=0.3).close()
    except Exception:
        if style != "leaks":
            threading.Timer(20 * (style == "lingers"), lock.release).start()
        return 503
    lock.release()
    return 200


class Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        self.rfile.read(int(self.headers.get("Content-Length", 0)))
        status = call(locks[self.path], *sys.argv[1:]) if sys.argv[1:] else 200
        self.wfile.write(b"HTTP/1.0 %d -\r\nContent-Length: 4\r\n\r\ntrue" % status)

    do_POST = do_GET

    def handle(self):
        with suppress(OSError, ValueError):  # The client has given up.
            super().handle()


ThreadingHTTPServer.request_queue_size = 128
ThreadingHTTPServer(("", 8000), Handler).serve_forever(poll_interval=60)
