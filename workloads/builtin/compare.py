"""The compare workload: statements of SQL, whose answers must be those of SQLite.

Every client has a table of its own, and a new one from time to time. The statements are such as
mean the same in every dialect: no division, no text in capitals, and an order for all rows.
"""

import re
import sqlite3
from collections.abc import Iterable
from contextlib import closing
from random import Random
from typing import Any, Final, Protocol, cast

import msgspec

from labrys.checkers.op import Op, OpType
from labrys.checkers.run.answers import Answers
from labrys.workloads.generator import (
    Generator,
    Source,
    Step,
    any_of,
    assign,
    delay,
    on_threads,
    repeat,
    template,
    until_ok,
)
from labrys.workloads.generator.context import Context
from labrys.workloads.generator.independent import independent_keys
from labrys.workloads.keyed_workload import FINAL_RETRY_S, last_used
from labrys.workloads.rows import rows_of
from labrys.workloads.run_keys import prefix_of
from labrys.workloads.store import KeyValueClient
from labrys.workloads.workload import Workload

QUERY_SHARE: Final = 0.4
_IDS: Final = 8
"""So few rows that many statements change the same ones."""

_Rows = tuple[tuple[Any, ...], ...]
_UNKNOWN_MAX: Final = 3
"""A table is replaced after this many changes of unknown outcome, because the checker has to try
them in every order."""


class SqlStore(Protocol):
    """A SQL database. List `sql` in the system's `offers`."""

    def sql(self, statement: str) -> list[list[Any]]:
        """Execute a statement as a transaction by itself, and return its rows."""


class CompareOptions(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """Options of the compare workload."""

    statements_per_table: int = 60
    """The number of statements on a table before a new table replaces it. Each table gets 90 to 100
    % of this number."""


class CompareClient(KeyValueClient):
    """Sends the statements of the history."""

    def perform(self, op: Op) -> Any:
        """Return the rows of a query, or the statement that changed something."""
        if op.f not in ("query", "execute"):
            raise ValueError(f"compare: unknown operation {op.f!r}")
        statement = op.value
        if op.key and (run := re.sub(r"\W", "", prefix_of(self.kv))):  # a table of this run alone
            statement = re.sub(rf"\b{re.escape(op.key)}\b", f"{op.key}_{run}", statement)
        rows = cast(SqlStore, self.kv).sql(statement)
        if op.f == "execute":
            return op.value
        return rows_of(rows or [], _has_no_booleans, "a query must return rows of numbers and text")


def _has_no_booleans(row: list[Any]) -> bool:
    """The checker takes true for 1, as SQLite does, but no query here selects a boolean."""
    return not any(isinstance(cell, bool) for cell in row)


class Statements(Generator, frozen=True):
    """Changes and queries of one table, until too many changes have an unknown outcome.

    A change can hide the loss of an earlier one. So after a fault or a failure all rows are read
    first. If that fails, the table is left as it is for the final reads.
    """

    table: str
    is_there: bool = False
    """Whether the table certainly exists: a database may have lost it."""
    unknown: int = 0
    """The number of changes with an unknown outcome."""
    _is_changed: bool = False
    """Whether a change was acknowledged."""
    _rows: _Rows = ()
    """What the table holds if only the acknowledged changes took effect."""
    _next_rows: _Rows = ()
    """What it holds after the change that was sent last."""
    _fault_steps: int = 0
    """The steps of the nemesis when the last operation began."""
    _is_over: bool = False

    def op(self, ctx: Context) -> Step | None:
        if self.unknown >= _UNKNOWN_MAX or self._is_over:
            return None
        if self._is_changed and (not self.is_there or ctx._fault_steps != self._fault_steps):
            return assign(ctx, _all_rows(self.table)), self
        if not self.is_there:
            return assign(ctx, _creation(self.table)), self
        if ctx.rng.random() < QUERY_SHARE:
            return assign(ctx, template("query", draw_query(ctx.rng, self.table))), self
        statement, rows = _effective_change(ctx.rng, self.table, self._rows)
        op = assign(ctx, template("execute", statement))
        return op, msgspec.structs.replace(self, _next_rows=rows)

    def update(self, ctx: Context, event: Op) -> Generator:
        if event.type is OpType.INVOKE:
            return msgspec.structs.replace(self, _fault_steps=ctx._fault_steps)
        is_ok = event.type is OpType.OK
        has_changed = is_ok and self.is_there and event.f == "execute"
        return msgspec.structs.replace(
            self,
            is_there=is_ok,
            unknown=self.unknown + (self.is_there and event.type is OpType.INFO),
            _is_changed=self._is_changed or has_changed,
            _rows=self._next_rows if has_changed else self._rows,
            _is_over=not is_ok and event.value == _all_rows(self.table).value,
        )


def draw_change(rng: Random, table: str) -> str:
    """Return a statement that changes rows."""
    where = _condition(rng)
    match rng.choice(["insert", "insert", "insert", "update", "update", "delete"]):
        case "insert":
            values = f"{rng.randrange(_IDS)}, {_number(rng)}, {_word(rng)}"
            return (
                f"INSERT INTO {table} VALUES ({values}) ON CONFLICT (id) "
                "DO UPDATE SET number = excluded.number, word = excluded.word"
            )
        case "update":
            new = rng.choice([f"number = number + {rng.randrange(1, 4)}", f"word = {_word(rng)}"])
            return f"UPDATE {table} SET {new} WHERE {where}"
        case _:
            return f"DELETE FROM {table} WHERE {where}"


def _effective_change(rng: Random, table: str, rows: _Rows) -> tuple[str, _Rows]:
    """Return a statement that changes `rows`, and the rows after it.

    Nobody could notice the loss of a statement that changes nothing.
    """
    with closing(sqlite3.connect(":memory:")) as database:
        database.execute(_creation(table).value)
        database.executemany(f"INSERT INTO {table} VALUES (?, ?, ?)", rows)
        while True:
            statement = draw_change(rng, table)
            database.execute(statement)
            if (after := tuple(database.execute(_all_rows(table).value))) != rows:
                return statement, after


def draw_query(rng: Random, table: str) -> str:
    """Return a statement that reads rows, in an order that is certain."""
    where = _condition(rng)
    return rng.choice(
        [
            f"SELECT id, number, word FROM {table} WHERE {where} ORDER BY id",
            f"SELECT count(*), count(word), sum(number), min(word) FROM {table} WHERE {where}",
            f"SELECT number, count(*) FROM {table} WHERE {where} GROUP BY number ORDER BY min(id)",
            f"SELECT id FROM {table} WHERE number NOT IN (SELECT number FROM {table} WHERE {where})"
            " ORDER BY id",
            f"SELECT a.id, b.word FROM {table} AS a LEFT JOIN {table} AS b ON b.id = a.number"
            " ORDER BY a.id",
        ]
    )


def _condition(rng: Random, depth: int = 2) -> str:
    if depth and rng.random() < 0.4:
        first, second = _condition(rng, depth - 1), _condition(rng, depth - 1)
        return rng.choice([f"NOT ({first})", f"({first} AND {second})", f"({first} OR {second})"])
    compared = rng.choice(["=", "<>", "<", ">="])
    return rng.choice(
        [
            f"id {compared} {rng.randrange(_IDS)}",
            f"number {compared} {_number(rng)}",
            f"word {compared} {_word(rng)}",
            f"number IN ({_number(rng)}, {_number(rng)})",
            rng.choice(["number IS NULL", "word IS NOT NULL"]),
        ]
    )


def _number(rng: Random) -> str:
    return rng.choice(["NULL", *map(str, range(-1, _IDS))])


def _word(rng: Random) -> str:
    return rng.choice(["NULL", "''", "'a'", "'ab'", "'b'"])


def _creation(table: str) -> Op:
    columns = "id INTEGER PRIMARY KEY, number INTEGER, word TEXT"
    return template("execute", f"CREATE TABLE IF NOT EXISTS {table} ({columns})", key=table)


def _all_rows(table: str) -> Op:
    return template("query", f"SELECT * FROM {table} ORDER BY id", key=table)


def main_ops(options: CompareOptions, concurrency: int) -> Source:
    """Return the ops of the main phase."""
    return independent_keys(Statements, threads_per_key=1, ops_per_key=options.statements_per_table)


def final_ops(options: CompareOptions, concurrency: int, recorded: Iterable[Op]) -> Source:
    """Return a query of all rows of each table, by one worker."""
    tables = last_used(recorded)

    def read(table: str) -> Source:
        ops = _creation(table), _all_rows(table)
        return [until_ok(delay(FINAL_RETRY_S, repeat(op))) for op in ops]

    return any_of(
        *[
            on_threads([thread], [read(table) for table in tables[thread::concurrency]])
            for thread in range(concurrency)
        ]
    )


def _validate(options: CompareOptions, concurrency: int) -> None:
    if options.statements_per_table < 1:
        raise ValueError(
            f"statements_per_table must be at least 1, not {options.statements_per_table}"
        )


COMPARE = Workload(
    name="compare",
    description="clients run SQL statements on small tables; the results must match SQLite's",
    model="sql",
    reads=frozenset({"query"}),
    writes=frozenset({"execute"}),
    options=CompareOptions,
    validate=_validate,
    generator=main_ops,
    final_generator=final_ops,
    client=CompareClient,
    needs=frozenset({"sql"}),
    also_checked=lambda options: [Answers()],
)
