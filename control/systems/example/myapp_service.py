"""Gift cards in SQLite, as an example to test. It has a bug, and needs only the standard library.

PUT /cards/ID {"amount": N} issues a card.
POST /cards/ID {"amount": N} pays with it, and returns {"balance": N} or the status 402.
GET /cards/ID returns {"balance": N, "payments": [N, ...]}.
"""

import json
import os
import sqlite3
import time
from contextlib import suppress
from http.server import BaseHTTPRequestHandler, HTTPServer

SCHEMA = """
    PRAGMA journal_mode = WAL;
    PRAGMA wal_checkpoint;  -- flushes the last commit of a process that was killed
    CREATE TABLE IF NOT EXISTS cards (id TEXT PRIMARY KEY, balance INTEGER);
    CREATE TABLE IF NOT EXISTS payments (card TEXT, amount INTEGER);
"""


def respond(db: sqlite3.Connection, method: str, card: str, amount: int) -> tuple[int, object]:
    """Carry out one request, and return the status and the body of the response."""
    if method == "PUT":
        db.execute("INSERT OR IGNORE INTO cards VALUES (?, ?)", (card, amount))
        db.commit()
    found = db.execute("SELECT balance FROM cards WHERE id = ?", (card,)).fetchone()
    if found is None:
        return 404, {"error": "no such card"}
    (balance,) = found
    if method != "POST":
        payments = db.execute("SELECT amount FROM payments WHERE card = ?", (card,))
        return 200, {"balance": balance, "payments": [paid for (paid,) in payments]}
    if amount > balance:
        return 402, {"error": "no funds"}
    db.execute("UPDATE cards SET balance = balance - ? WHERE id = ?", (amount, card))
    db.commit()  # BUG: this commits half of a payment. Delete this line to fix it.
    time.sleep(0.02)  # stands for a call to the payment provider
    db.execute("INSERT INTO payments VALUES (?, ?)", (card, amount))
    db.commit()
    return 200, {"balance": balance - amount}


class Handler(BaseHTTPRequestHandler):
    server: "Service"
    timeout = 1  # a silent client must not hold up the others for long

    def do_GET(self) -> None:
        body = json.loads(self.rfile.read(int(self.headers.get("Content-Length", 0))) or "{}")
        card = self.path.removeprefix("/cards/")
        try:
            status, response = respond(self.server.db, self.command, card, body.get("amount", 0))
        except sqlite3.Error as error:  # such as a full disk
            self.server.db.rollback()
            status, response = 500, {"error": str(error)}
        content = json.dumps(response).encode()
        self.send_response(status)
        self.send_header("Content-Length", str(len(content)))
        self.end_headers()
        self.wfile.write(content)

    do_PUT = do_POST = do_GET

    def handle(self) -> None:
        with suppress(OSError, json.JSONDecodeError):  # the client has given up
            super().handle()


class Service(HTTPServer):
    """Serves one request at a time."""

    request_queue_size = 128

    def __init__(self) -> None:
        os.makedirs("data", exist_ok=True)
        self.db = sqlite3.connect("data/cards.db")
        self.db.executescript(SCHEMA)
        super().__init__(("", 8000), Handler)


if __name__ == "__main__":
    Service().serve_forever()
