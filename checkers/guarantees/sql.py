"""The checker of SQL: a table must answer each query as SQLite does after the same statements.

Clients take turns on a table, so its statements have one order, in which SQLite executes them
again. The check of a table ends where the order is not certain: at a change with an unknown
outcome, which may still happen, and where two changes overlap. A query that overlaps a change is
left out, and so is one whose answer SQL leaves open. The result says how many these are.
"""

import re
import sqlite3
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from contextlib import closing, suppress
from typing import Any, ClassVar, Final

from labrys.checkers._support.pace import paced
from labrys.checkers.budget import Budget, BudgetSpent
from labrys.checkers.by_key import UNJUDGED, ByKey, Tally
from labrys.checkers.guarantees._sqlite import Reference, TooLong
from labrys.checkers.history import FOREVER, Operation
from labrys.checkers.models.effect import assert_had_effect
from labrys.checkers.models.model import wanted
from labrys.checkers.proof import ended
from labrys.checkers.text import counted
from labrys.checkers.verdict import CheckResult, Verdict
from labrys.checkers.wording import answered, shortened, shown

_REPLAYED_MAX: Final = 20_000
"""So many statements are executed again to find the changes that a wrong answer depends on."""
_LISTED_MAX: Final = 100
_TOKEN: Final = re.compile(
    r"""--[^\n]*|/\*.*?\*/|'[^']*'|"[^"]*"|`[^`]*`|\[[^\]]*\]|(\w+|[()])""", re.DOTALL
)
"""Words and parentheses, as its group; comments and what is quoted, without it."""


class Sql(ByKey):
    """Does each `query` return the rows that SQLite returns after the same `execute`s?"""

    name = "sql"
    functions: ClassVar[Mapping[str, str]] = {"query": "query", "execute": "execute"}
    _gaps: ClassVar[Mapping[str, str]] = {
        "answers": "answers were not compared (after a change with unknown outcome, beside a "
        "change, or with rows that the query leaves open)"
    }
    _essential = "answers"
    _collections = frozenset({"query"})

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

    def _judge_key(self, operations: Sequence[Operation], tally: Tally) -> CheckResult:
        changes: list[str] = []
        count = 0
        answers = sum(one.f == "query" and one.is_ok for one in operations)
        with closing(Reference(tally.budget)) as reference:
            for operation in _in_order(operations):
                statement = operation.invoke.value
                try:
                    rows = reference.rows(statement)
                except TooLong as error:
                    return CheckResult(
                        Verdict.UNKNOWN,
                        f"op {operation.call}: SQLite gave up on {shortened(statement)}: {error}",
                        hint="use statements that take less work, or smaller tables",
                    )
                except sqlite3.Error as error:
                    return CheckResult(
                        Verdict.ERROR,
                        f"op {operation.call}: SQLite refuses {shortened(statement)}: {error}",
                        hint="use statements that mean the same in both",
                    )
                if operation.f == "execute":
                    changes.append(statement)
                    continue
                is_right = _is_right(reference, statement, rows, operation.value, tally.budget)
                count += is_right is not None
                if is_right is False:
                    _tell(tally, operation, rows, _needed(changes, statement, rows, tally.budget))
                    answers = count
                    break  # later answers may be wrong for the same reason
        wrong = tally.counts["different"]
        return tally.result(
            "another answer than SQLite's" if wrong else f"{counted(count, 'answer')} as SQLite's",
            data={
                "answers": count,
                "changes": len(changes),
                "different": wrong,
                UNJUDGED: {"answers": [answers - count, answers]},
            },
        )


def _in_order(operations: Sequence[Operation]) -> Iterator[Operation]:
    """Yield the changes as long as their order is certain, and the queries between them."""
    queries: list[Operation] = []
    last: Operation | None = None
    """The change before them."""
    for operation in operations:
        if operation.is_fail or (operation.f == "query" and not operation.is_ok):
            continue
        is_beside_last = last is not None and operation.call < _ret(last)
        if operation.f == "query":
            queries += [] if is_beside_last else [operation]
            continue
        if is_beside_last:
            return
        yield from [last] if last is not None else []
        yield from (query for query in queries if _ret(query) < operation.call)
        last, queries = operation, []
    yield from [last] if last is not None and last.is_ok else []
    yield from queries


def _ret(operation: Operation) -> int:
    return FOREVER if operation.ret is None else operation.ret


def _is_right(
    reference: Reference, query: str, rows: list[list[Any]], answer: list[Any], budget: Budget
) -> bool | None:
    """Whether an answer is SQLite's `rows`; None if the query allows other rows than these."""
    if answer == rows:
        return True
    if len(answer) != len(rows):
        return False
    bag = _bag(rows, budget)
    has_same_rows = _bag(answer, budget) == bag
    if has_same_rows and "order" not in _outer_words(query):
        return True
    # Where SQLite can give other answers, by ties in the order or by a LIMIT, so can anybody.
    try:
        others = _other_answers(reference, query, len(rows[0]))
    except TooLong:
        return None
    is_open = any(one != rows if has_same_rows else _bag(one, budget) != bag for one in others)
    return None if is_open else False


def _other_answers(reference: Reference, query: str, columns: int) -> list[list[list[Any]]]:
    """Return SQLite's answers when it reads tables backwards, and when it breaks ties otherwise."""
    queries = [query] + [
        query.rstrip("; \n") + "".join(f"\n, {column + 1} {way}" for column in range(columns))
        for way in ("ASC", "DESC")
        if _outer_words(query) & {"order", "limit"} == {"order"}
    ]
    answers = []
    with reference.reading_backwards():
        for one in queries:
            with suppress(sqlite3.Error):  # then that is no other answer
                answers.append(reference.rows(one))
    return answers


def _outer_words(statement: str) -> set[str]:
    """Return the words of a statement that stand outside of all parentheses, in lower case."""
    words, depth = set(), 0
    for token in _TOKEN.findall(statement):
        depth += (token == "(") - (token == ")")
        if not depth:
            words.add(token.lower())
    return words


def _bag(rows: list[Any], budget: Budget) -> Counter[Any]:
    """Return rows without their order; 1 and 1.0 are the same, as when rows are compared."""
    return Counter(
        tuple(map(_cell, row)) if isinstance(row, list) else repr(row)
        for row in paced(rows, budget)
    )


def _cell(value: Any) -> Any:
    return (repr(value),) if isinstance(value, list | dict) else value


def _needed(changes: Sequence[str], query: str, rows: list[list[Any]], budget: Budget) -> list[str]:
    """Return fewer of the changes that lead to the same answer, in their order.

    It leaves out each half, then each quarter, and so on, within `_REPLAYED_MAX` and `budget`.
    """
    needed, size, left = list(changes), len(changes), _REPLAYED_MAX
    while size > 1:
        size = (size + 1) // 2
        for place in reversed(range(0, len(needed), size)):
            fewer = needed[:place] + needed[place + size :]
            left -= len(fewer)
            if left < 0:
                return needed
            try:
                if _answer(fewer, query, budget) == rows:
                    needed = fewer
            except BudgetSpent:
                return needed
    return needed


def _answer(changes: Sequence[str], query: str, budget: Budget) -> list[list[Any]] | None:
    """Return the answer to `query` after `changes`; None if SQLite refuses one of them."""
    with closing(Reference(budget)) as reference:
        try:
            for change in changes:
                reference.rows(change)
            return reference.rows(query)
        except (sqlite3.Error, TooLong):
            return None


def _tell(tally: Tally, query: Operation, rows: list[list[Any]], changes: Sequence[str]) -> None:
    rows = rows[:_LISTED_MAX]  # more than a sentence shows
    message = f"Different answer: {answered(query, shown(query.value))}, but SQLite {shown(rows)}."
    if len(changes) > _LISTED_MAX:
        changes = [*changes[:_LISTED_MAX], f"-- and {len(changes) - _LISTED_MAX} more changes"]
    message += "\n" + "\n".join([*changes, query.invoke.value])
    facts = [ended(query, f"the answer is {shown(query.value)}, and SQLite's {shown(rows)}")]
    tally.tell("different", message, [query.call], facts, moment=query.ret)
