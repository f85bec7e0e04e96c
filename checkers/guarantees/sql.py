"""The checker of SQL: a table must answer each query as SQLite does after the same statements.

Clients take turns on a table, so its statements have one order, in which SQLite executes them
again. A change with an unknown outcome may take effect at any later time, or never. It is left out
until an answer is wrong without it; then a depth-first search tries it at every earlier place.

The check of a table ends where two successful changes overlap. A query that overlaps a successful
change is left out, and so is one whose answer SQL leaves open. The result says how many these are.
"""

import re
import sqlite3
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from contextlib import closing, suppress
from typing import Any, ClassVar, Final, NamedTuple

from labrys.checkers.budget import Budget, BudgetSpent
from labrys.checkers.by_key import UNJUDGED, ByKey, Tally
from labrys.checkers.guarantees.sqlite import Reference, TooLong
from labrys.checkers.history import FOREVER, Operation
from labrys.checkers.models.effect import assert_had_effect
from labrys.checkers.models.model import wanted
from labrys.checkers.proof import ended
from labrys.checkers.support.pace import paced
from labrys.checkers.text import counted
from labrys.checkers.verdict import Cause, CheckResult, Verdict
from labrys.checkers.wording import answered, shortened, shown

_REPLAYED_MAX: Final = 20_000
"""So many statements are executed again to find the changes that a wrong answer depends on."""
_SEARCHED_MAX: Final = 50_000
"""How often the search may go back to try a change with an unknown outcome, for one table."""
_LISTED_MAX: Final = 100
_TOKEN: Final = re.compile(
    r"""--[^\n]*|/\*.*?\*/|'[^']*'|"[^"]*"|`[^`]*`|\[[^\]]*\]|(\w+|[()])""", re.DOTALL
)
"""Words and parentheses, as its group; comments and what is quoted, without it."""


class Sql(ByKey):
    """Checks that each `query` returns the same rows as SQLite does after the same statements."""

    name = "sql"
    functions: ClassVar[Mapping[str, str]] = {"query": "query", "execute": "execute"}
    _gaps: ClassVar[Mapping[str, str]] = {
        "answers": "query results were not compared (the query overlapped a write, followed "
        "concurrent writes, or has more than one correct result)"
    }
    _essential = "answers"
    _collections = frozenset({"query"})

    def assert_sound(self, operation: Operation) -> None:
        if not isinstance(operation.invoke.value, str):
            raise wanted(operation, "an SQL statement", operation.invoke.value)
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
        return "no query succeeded after the data was changed"

    def _judge_key(self, operations: Sequence[Operation], tally: Tally) -> CheckResult:
        answers = sum(one.f == "query" and one.is_ok for one in operations)
        with closing(Reference(tally.budget)) as reference:
            replay = _Replay(operations, reference, tally.budget)
            try:
                reached = replay.search()
            except TooLong as error:
                return CheckResult(
                    Verdict.UNKNOWN,
                    f"SQLite gave up on {error}",
                    hint="use cheaper statements, or smaller tables",
                    cause=Cause.UNSUITABLE,
                )
            except sqlite3.Error as error:
                return CheckResult(
                    Verdict.UNKNOWN,
                    f"SQLite cannot roll back to try a change whose outcome is unknown: {error}",
                    hint="use statements that neither begin nor end a transaction",
                    cause=Cause.UNSUITABLE,
                )
        if reached is None:
            return CheckResult(
                Verdict.UNKNOWN,
                f"{len(replay.unknown)} changes have an unknown outcome, which are too many to "
                "try in every order",
                hint="use fewer statements for each table",
                cause=Cause.UNSUITABLE,
            )
        count, changes = reached.answers, replay.changes(reached)
        if reached.place < len(replay.steps):
            operation, rows = replay.steps[reached.place], replay.expected
            statement = operation.invoke.value
            if isinstance(rows, sqlite3.Error):
                return CheckResult(
                    Verdict.ERROR,
                    f"op {operation.call}: SQLite refuses {shortened(statement)}: {rows}",
                    hint="use statements that mean the same in SQLite and in the tested database",
                )
            unknown = sum(one.call < _ret(operation) for one in replay.unknown)
            _tell(tally, operation, rows, _needed(changes, statement, rows, tally.budget), unknown)
            answers = count = count + 1  # later answers may be wrong for the same reason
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


class _Point(NamedTuple):
    """A point of the search."""

    place: int = 0
    """The number of steps that have been executed."""
    answers: int = 0
    """The number of answers that were right."""
    applied: tuple[tuple[int, int], ...] = ()
    """For each unknown change that took effect: the place of the next step, and its own index."""


class _Replay:
    """Executes the statements of one table, and finds places for those of unknown outcome."""

    def __init__(
        self, operations: Sequence[Operation], reference: Reference, budget: Budget
    ) -> None:
        self.steps = list(_in_order(operations))
        self.unknown = [one for one in operations if one.f == "execute" and one.is_info]
        self.expected: list[list[Any]] | sqlite3.Error = []
        """SQLite's response to the step that the search could not pass."""
        self._reference = reference
        self._budget = budget
        self._furthest = _Point(-1)
        self._choices: list[tuple[_Point, list[int]]] = []
        """The saved points, each with the unknown changes that are still to be tried there."""
        self._seen: dict[tuple[int, bytes], list[set[int]]] = {}
        """By place and contents: the unknown changes that were used up to get there."""

    def search(self) -> _Point | None:
        """Return the furthest point that any order reaches, or None if the search is too long."""
        point = _Point()
        for _ in range(_SEARCHED_MAX):
            end = self._advance(point)
            if end.place == len(self.steps):
                return end
            if (other := self._go_back()) is None:
                return self._furthest
            point = other
        return None

    def changes(self, point: _Point) -> list[str]:
        """Return the changes that lead to a point."""
        operations = self.steps[: point.place]
        for place, index in reversed(point.applied):
            operations.insert(place, self.unknown[index])
        return [one.invoke.value for one in operations if one.f == "execute"]

    def _advance(self, point: _Point) -> _Point:
        """Execute steps until one is wrong, or until the search has been there before."""
        while point.place < len(self.steps) and self._is_new(point):
            step = self.steps[point.place]
            if untried := self._candidates(point):
                self._reference.save(len(self._choices))
                self._choices.append((point, untried))
            rows = self._execute(step)
            is_right: bool | None = None
            if isinstance(rows, sqlite3.Error):
                is_right = False
            elif step.f == "query":
                query = step.invoke.value
                is_right = _is_right(self._reference, query, rows, step.value, self._budget)
            if is_right is False:
                if point.place > self._furthest.place:
                    self._furthest, self.expected = point, rows
                break
            point = _Point(point.place + 1, point.answers + bool(is_right), point.applied)
        return point

    def _go_back(self) -> _Point | None:
        """Apply an unknown change at the latest point where it has not been tried yet."""
        while self._choices:
            point, untried = self._choices[-1]
            if not untried:
                self._choices.pop()
                continue
            index = untried.pop()
            self._reference.restore(len(self._choices) - 1)
            before = self._reference.fingerprint()
            self._execute(self.unknown[index])
            if self._reference.fingerprint() != before:
                return point._replace(applied=(*point.applied, (point.place, index)))
        return None

    def _candidates(self, point: _Point) -> list[int]:
        """Return the unknown changes that can take effect now, without repeated statements."""
        used, end = {index for _, index in point.applied}, _ret(self.steps[point.place])
        by_statement = {
            change.invoke.value: index
            for index, change in enumerate(self.unknown)
            if change.call < end and index not in used
        }
        return list(by_statement.values())

    def _is_new(self, point: _Point) -> bool:
        """Note a point. It is not new if its contents were reached with fewer unknown changes."""
        if not point.applied:
            return True
        used = {index for _, index in point.applied}
        earlier = self._seen.setdefault((point.place, self._reference.fingerprint()), [])
        if any(other <= used for other in earlier):
            return False
        earlier.append(used)
        return True

    def _execute(self, operation: Operation) -> list[list[Any]] | sqlite3.Error:
        statement = operation.invoke.value
        try:
            return self._reference.rows(statement)
        except TooLong as error:
            raise TooLong(f"op {operation.call}, {shortened(statement)}: {error}") from error
        except sqlite3.Error as error:
            return error


def _in_order(operations: Sequence[Operation]) -> Iterator[Operation]:
    """Yield the successful changes as long as their order is certain, and the queries between."""
    queries: list[Operation] = []
    last: Operation | None = None
    """The change before them."""
    unknown_from = min((o.call for o in operations if o.f == "execute" and o.is_info), default=None)
    for operation in operations:
        if not operation.is_ok:
            continue
        is_beside_last = last is not None and operation.call < _ret(last)
        if operation.f == "query":
            # An unknown change may take effect between two queries, so their order must be known.
            is_unordered = (
                bool(queries)
                and unknown_from is not None
                and max(operation.call, unknown_from) < _ret(queries[-1])
            )
            queries += [] if is_beside_last or is_unordered else [operation]
            continue
        if is_beside_last:
            return
        yield from [last] if last is not None else []
        yield from (query for query in queries if _ret(query) < operation.call)
        last, queries = operation, []
    yield from [last] if last is not None else []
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


def _tell(
    tally: Tally, query: Operation, rows: list[list[Any]], changes: Sequence[str], unknown: int
) -> None:
    rows = rows[:_LISTED_MAX]  # more than a sentence shows
    message = (
        f"Different answer: {answered(query, shown(query.value))}, but SQLite returned "
        f"{shown(rows)}."
    )
    if unknown:
        message += (
            f" The {counted(unknown, 'change')} with an unknown outcome cannot explain the "
            "difference."
        )
    if len(changes) > _LISTED_MAX:
        changes = [*changes[:_LISTED_MAX], f"-- and {len(changes) - _LISTED_MAX} more changes"]
    message += "\n" + "\n".join([*changes, query.invoke.value])
    facts = [ended(query, f"the result is {shown(query.value)}, but SQLite returned {shown(rows)}")]
    tally.tell("different", message, [query.call], facts, moment=query.ret)
