"""Usage: POSTGRES_ADDRESS"""

import json
import sys
from typing import Any

from psycopg_pool import ConnectionPool
from serving import serve

pool = ConnectionPool(f"host={sys.argv[1]} user=postgres connect_timeout=2", timeout=1, open=True)


def get(key: str) -> Any:
    with pool.connection() as db:
        row = db.execute("SELECT value FROM pairs WHERE key = %s", [key]).fetchone()
    return row and json.loads(row[0])


def put(key: str, value: Any) -> None:
    upsert = (
        "INSERT INTO pairs VALUES (%s, %s) ON CONFLICT (key) DO UPDATE SET value = EXCLUDED.value"
    )
    with pool.connection() as db:
        db.execute(upsert, [key, json.dumps(value)])


def health() -> None:
    with pool.connection() as db:
        db.execute("CREATE TABLE IF NOT EXISTS pairs (key text PRIMARY KEY, value text)")


serve(get, put, health)
