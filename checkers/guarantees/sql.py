"""The checker of SQL: a table must answer each query as SQLite does after the same statements.

Clients take turns on a table, so its statements have one order, in which SQLite executes them
again. The check of a table ends where the order is not certain: at a change with an unknown
outcome, which may still happen, and where two operations overlap.
"""

import sqlite3
from collections.abc import Iterator, Mapping, Sequence
from contextlib import closing
from functools import partial
from typing import Any, ClassVar, Final

from labrys.checkers.by_key import ByKey, Tally
from labrys.checkers.history import Operation
from labrys.checkers.models.effect import assert_had_effect
from labrys.checkers.models.model import wanted
from labrys.checkers.proof import ended
from labrys.checkers.text import counted
from labrys.checkers.verdict import CheckResult, Verdict
from labrys.checkers.wording import answered, shortened, shown

_STEPS_MAX: Final = 50_000_000
"""Instructions of SQLite's machine for one statement: a history may come from anywhere."""


class Sql(ByKey):
    """Does each `query` return the rows that SQLite returns after the same `execute`s?"""

    name = "sql"
    functions: ClassVar[Mapping[str, str]] = {"query": "query", "execute": "execute"}

    def assert_sound(self, operation: Operation) -> None:
        if not isinstance(operation.invoke.value, str):
            raise wanted(operation, "a statement of SQL", operation.invoke.value)
        if operation.f == "execute":
            assert_had_effect(operation)
        elif operation.is_ok and not isinstance(operation.value, list):
            raise wanted(operation, "a list of rows as its result", operation.value)

    def missing(self, operations: Sequence[Operation]) -> str | None:
        is_changed = False
        for operation in _in_order(operations):
            if operation.f == "query" and is_changed:
                return None
            is_changed = is_changed or operation.f == "execute"
        return "no query was answered after a change"

    def judge(self, operations: Sequence[Operation]) -> CheckResult:
        changes: list[str] = []
        tally = Tally()
        count = 0
        with closing(_reference()) as reference:
            for operation in _in_order(operations):
                statement = operation.invoke.value
                try:
                    rows = _rows(reference, statement)
                except sqlite3.Error as error:
                    return CheckResult(
                        Verdict.ERROR,
                        f"op {operation.call}: SQLite refuses {shortened(statement)}: {error}",
                        hint="use statements that mean the same in both",
                    )
                if operation.f == "execute":
                    changes.append(statement)
                    continue
                count += 1
                if rows != operation.value:
                    _tell(tally, operation, rows, _needed(changes, statement, rows))
                    break  # later answers may be wrong for the same reason
        wrong = tally.counts["different"]
        return CheckResult(
            Verdict.INVALID if wrong else Verdict.VALID,
            "another answer than SQLite's" if wrong else f"{counted(count, 'answer')} as SQLite's",
            findings=tally.findings(["different"]),
            data={"answers": count, "changes": len(changes), "different": wrong},
        )


def _in_order(operations: Sequence[Operation]) -> Iterator[Operation]:
    """Yield what was executed, as long as the order is certain."""
    last: Operation | None = None
    for operation in operations:
        if operation.is_fail or (operation.f == "query" and not operation.is_ok):
            continue
        if last is not None:
            if last.ret is None or operation.call < last.ret:
                return
            yield last
        last = operation
    if last is not None and last.ret is not None:
        yield last


def _reference() -> sqlite3.Connection:
    """Return an empty database in memory, from which no statement reaches a file."""
    reference = sqlite3.connect(":memory:", isolation_level=None)
    reference.setlimit(sqlite3.SQLITE_LIMIT_ATTACHED, 0)
    # No function in Python: Ctrl-C would be raised in it, and SQLite drops what is raised there.
    reference.set_progress_handler(partial(bool, 1), _STEPS_MAX)
    return reference


def _rows(reference: sqlite3.Connection, statement: str) -> list[list[Any]]:
    return [list(row) for row in reference.execute(statement)]


def _needed(changes: Sequence[str], query: str, rows: list[list[Any]]) -> list[str]:
    """Return as few of the changes as lead to the same answer, in their order."""
    needed = list(changes)
    for place in reversed(range(len(changes))):
        fewer = needed[:place] + needed[place + 1 :]
        if _answer(fewer, query) == rows:
            needed = fewer
    return needed


def _answer(changes: Sequence[str], query: str) -> list[list[Any]] | None:
    """Return the answer to `query` after `changes`; None if SQLite refuses one of them."""
    with closing(_reference()) as reference:
        try:
            for change in changes:
                reference.execute(change)
            return _rows(reference, query)
        except sqlite3.Error:
            return None


def _tell(tally: Tally, query: Operation, rows: list[list[Any]], changes: Sequence[str]) -> None:
    message = f"Different answer: {answered(query, shown(query.value))}, but SQLite {shown(rows)}."
    message += "\n" + "\n".join([*changes, query.invoke.value])
    facts = [ended(query, f"the answer is {shown(query.value)}, and SQLite's {shown(rows)}")]
    tally.tell("different", message, [query.call], facts, moment=query.ret)
