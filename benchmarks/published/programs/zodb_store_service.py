"""Usage: DATA_DIR"""

import sys
from collections.abc import Callable
from typing import Any

import ZODB
from BTrees.OOBTree import OOBTree
from persistent.mapping import PersistentMapping
from serving import serve
from ZODB.POSException import ConflictError

db = ZODB.DB(f"{sys.argv[1]}/Data.fs", pool_size=50)
with db.transaction() as connection:
    connection.root().setdefault("records", OOBTree())


def transact(work: Callable[[Any], Any]) -> Any:
    while True:
        try:
            with db.transaction() as connection:
                return work(connection.root()["records"])
        except ConflictError:
            continue


def update(key: str, change: Callable[[Any], Any]) -> None:
    def work(records: Any) -> None:
        record = records.setdefault(key, PersistentMapping())
        record["value"] = change(record.get("value"))

    transact(work)


def get(key: str) -> Any:
    return transact(lambda records: records.get(key, {}).get("value"))


def put(key: str, value: Any) -> None:
    update(key, lambda _: value)


def append(key: str, value: Any) -> None:
    update(key, lambda values: [*(values or ()), value])


def health() -> None:
    put("health", 1)


serve(get, put, append, health)
