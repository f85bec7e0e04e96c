"""A booking service: `python app.py DB_HOST...`. It tries again when the database is silent.

POST /CUSTOMER books a seat, and GET /CUSTOMER lists the seats of the customer.
A booking may have an idempotency key, `request`. Without one, a second try is a second seat.
"""

import json
import random
import sys
import time
from contextlib import suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

from pg8000.exceptions import DatabaseError, InterfaceError
from pg8000.native import Connection, PreparedStatement

BOOK = """
    INSERT INTO bookings (customer, request) VALUES (:customer, :request)
    ON CONFLICT (request) DO NOTHING"""
BOOKED = "SELECT seat FROM bookings WHERE customer = :customer ORDER BY seat"
PATIENCE_S = 10


def connect() -> dict[str, PreparedStatement]:
    db = Connection("postgres", random.choice(sys.argv[1:]), timeout=0.5)
    if db.run("SELECT pg_is_in_recovery()") == [[True]]:
        db.close()
        raise OSError("not the primary")
    return {sql: db.prepare(sql) for sql in (BOOK, BOOKED)}


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True
    statements: dict[str, PreparedStatement] | None = None  # of this customer's connection

    def do_GET(self) -> None:
        self.answer(BOOKED)

    def do_POST(self) -> None:
        self.answer(BOOK, **json.loads(self.rfile.read(int(self.headers["Content-Length"]))))

    def answer(self, sql: str, **values: object) -> None:
        rows = self.ask(sql, customer=self.path, **values)
        body = json.dumps([seat for (seat,) in rows or ()]).encode()
        with suppress(OSError):  # the customer has given up
            self.send_response(503 if rows is None else 200)
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)

    def ask(self, sql: str, **values: object) -> list[list[int]] | None:
        until = time.monotonic() + PATIENCE_S
        while time.monotonic() < until:
            try:
                self.statements = self.statements or connect()
                return self.statements[sql].run(**values) or []
            except (OSError, InterfaceError, DatabaseError) as error:
                print(f"trying again: {self.command} {self.path} {values}: {error}", flush=True)
                self.statements = None
                time.sleep(0.2)
        return None

    def log_request(self, *args: object) -> None:
        pass


ThreadingHTTPServer(("", 8000), Handler).serve_forever()
