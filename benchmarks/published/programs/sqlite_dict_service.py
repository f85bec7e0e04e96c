"""Usage: DATA_DIR"""

import sys
from typing import Any

from serving import serve
from sqlitedict import SqliteDict

values = SqliteDict(f"{sys.argv[1]}/values.sqlite", autocommit=True)


def get(key: str) -> Any:
    return values.get(key)


def put(key: str, value: Any) -> None:
    values[key] = value


def health() -> None:
    put("health", 1)


serve(get, put, health)
