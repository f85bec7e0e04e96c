"""A release of PostgreSQL at its default isolation level, with a client that uses standard SQL."""

import json
from typing import Any, ClassVar

from labrys.control.systems.builtin import postgres
from labrys.control.systems.builtin.postgres_client import PostgresClient
from labrys.system import Access


class StandardSql(postgres.Postgres):
    conda_package = "postgresql"
    offers = frozenset({"get", "put", "append", "add"})
    option_defaults: ClassVar = {
        **postgres.Postgres.option_defaults,
        "isolation": "read-committed",
        "version": "17.7",
    }

    def client(self, node: str, access: Access) -> "Client":
        isolation = str(self.options["isolation"]).replace("-", " ")
        return Client(*self.endpoint(node), access.timeout_s, isolation)


class Client(PostgresClient):
    def put(self, key: str, value: Any) -> None:
        self.merge(key, value, "given.value")

    def append(self, key: str, value: Any) -> None:
        self.merge(key, [value], "kv.value || given.value")

    def add(self, key: str, delta: int) -> None:
        self.merge(key, delta, "to_jsonb(CAST(kv.value AS bigint) + CAST(given.value AS bigint))")

    def merge(self, key: str, value: Any, updated: str) -> None:
        row = f"{_literal(key)}, CAST({_literal(json.dumps(value))} AS jsonb)"
        self.sql(
            f"MERGE INTO kv USING (VALUES ({row})) AS given (key, value) ON kv.key = given.key "
            f"WHEN MATCHED THEN UPDATE SET value = {updated} "
            "WHEN NOT MATCHED THEN INSERT VALUES (given.key, given.value)"
        )


def _literal(text: str) -> str:
    return "'" + text.replace("'", "''") + "'"
