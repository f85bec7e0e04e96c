"""Wallets in PostgreSQL, with a lock for each in Redis: `wallet_service.py BUG DB_HOST REDIS_HOST`.

A payment reads the balance under the lock, waits for a fraud check and writes the new balance. It
is tried again if a server does not respond.

With the bug `lock`, the write trusts the lock, which may have expired, instead of checking the
wallet's version. With `retry`, each attempt has a new payment id, so a payment whose response was
lost is made twice.
"""

import json
import socket
import sys
import threading
import time
import uuid
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from typing import Any

from pg8000.exceptions import DatabaseError, InterfaceError
from pg8000.native import Connection
from tiny import BUG, Response, serve

DB_HOST, REDIS_HOST = sys.argv[2:]
TIMEOUT_S = 0.5
PATIENCE_S = 5
LOCK_MS = 1000

OPEN = "INSERT INTO wallets VALUES (:wallet, :balance, 0) ON CONFLICT DO NOTHING"
READ = """
    SELECT balance, version, (SELECT balance FROM payments WHERE id = :payment)
    FROM wallets WHERE name = :wallet"""
WRITE = """
    WITH changed AS (
        UPDATE wallets SET balance = :balance, version = version + 1
        WHERE name = :wallet AND (version = :version OR :trusts_lock) RETURNING balance)
    INSERT INTO payments SELECT :payment, balance FROM changed RETURNING balance"""
UNLOCK = "if redis.call('GET', KEYS[1]) == ARGV[1] then redis.call('DEL', KEYS[1]) end"


class Connections(threading.local):
    """The connections of one thread. After an error, the next call connects again."""

    def __init__(self) -> None:
        self._statements: dict[str, Any] | None = None
        self._redis: Any = None

    def sql(self, statement: str, **values: object) -> list[list[Any]]:
        statements, self._statements = self._statements, None
        if statements is None:
            db = Connection("postgres", DB_HOST, timeout=TIMEOUT_S, ssl_context=False)
            statements = {each: db.prepare(each) for each in (OPEN, READ, WRITE)}
        rows = statements[statement].run(**values)
        self._statements = statements
        return rows

    def redis(self, *words: object) -> bytes:
        """Send a command whose reply is a single line."""
        stream, self._redis = self._redis, None
        stream = stream or socket.create_connection((REDIS_HOST, 6379), TIMEOUT_S).makefile("rwb")
        stream.write(" ".join(json.dumps(word) for word in words).encode() + b"\r\n")
        stream.flush()
        reply = stream.readline().strip()
        if not reply or reply.startswith(b"-"):
            raise ConnectionError(f"Redis replied {reply!r}")
        self._redis = stream
        return reply


servers = Connections()


@contextmanager
def locked(wallet: str) -> Iterator[None]:
    token, until = uuid.uuid4().hex, time.monotonic() + PATIENCE_S
    while servers.redis("SET", wallet, token, "NX", "PX", LOCK_MS) != b"+OK":
        if time.monotonic() > until:
            raise TimeoutError(f"{wallet} stays locked")
        time.sleep(0.02)
    try:
        yield
    finally:
        with suppress(OSError):  # The lock expires by itself.
            servers.redis("EVAL", UNLOCK, 1, wallet, token)


def pay(wallet: str, amount: int, payment: str) -> Response:
    with locked(wallet):
        ((balance, version, after_payment),) = servers.sql(READ, wallet=wallet, payment=payment)
        if after_payment is not None:
            return 200, after_payment
        if balance < amount:
            return 402, None
        time.sleep(0.02)  # the fraud check
        change = {"wallet": wallet, "balance": balance - amount, "payment": payment}
        rows = servers.sql(WRITE, **change, version=version, trusts_lock=BUG == "lock")
        return (200, rows[0][0]) if rows else (409, None)


def attempt(method: str, path: list[str], body: Any, payment: str) -> Response:
    wallet = path[0]
    if method == "POST":
        return pay(wallet, body if path[1] == "payments" else -body, payment)
    if method == "PUT":
        servers.sql(OPEN, wallet=wallet, balance=body)
        return 201, None
    rows = servers.sql(READ, wallet=wallet, payment=payment)
    return (200, rows[0][0]) if rows else (404, None)


def answer(method: str, path: list[str], body: Any) -> Response:
    payment, until = uuid.uuid4().hex, time.monotonic() + PATIENCE_S
    is_retry = False
    while time.monotonic() < until:
        try:
            status, value = attempt(method, path, body, payment)
        except (OSError, InterfaceError, DatabaseError) as error:
            print(f"trying again: {method} {'/'.join(path)}: {error}", flush=True)
            payment = uuid.uuid4().hex if BUG == "retry" else payment
            is_retry = True
            time.sleep(0.2)
        else:
            # A refusal would be a lie if an earlier attempt is still on its way to the database.
            return (503, None) if is_retry and status >= 400 else (status, value)
    return 503, None


serve(answer)
