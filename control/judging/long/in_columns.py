"""Judges the registers of a file from columns of numbers; see live/columns.py."""

from collections.abc import Collection, Iterable, Iterator, Mapping
from typing import Final

import msgspec

from labrys.checkers.budget import Budget
from labrys.checkers.checker import DataChecker, Evidence, run_within_memory
from labrys.checkers.formats.event_lines import EventFile
from labrys.checkers.history import History, Operation
from labrys.checkers.linearizability.checker import Linearizable
from labrys.checkers.long.columns import Columns
from labrys.checkers.long.pairing import Pair, in_order, numbered, pairs
from labrys.checkers.long.register import Unfit
from labrys.checkers.models.model import Model
from labrys.checkers.op import Op
from labrys.checkers.verdict import CheckResult

_SPREAD_MIN: Final = 250_000
"""From so many operations on it pays to use all cores."""
_EXPLAINED_MAX: Final = 100_000
"""So many operations are held in memory at a time, to explain what is wrong with them."""


class InColumns(msgspec.Struct, frozen=True):
    """Registers with few values, without keeping their operations."""

    checker: DataChecker
    clients: Mapping[int, int] = {}
    is_last_resort: bool = False
    """Then it also takes what other ways judge sooner, or say more about."""

    def judge(self, events: EventFile, evidence: Evidence) -> CheckResult:
        main = self.checker
        if not isinstance(main, Linearizable):
            raise Unfit("the low-memory check supports only register histories")
        if main.how.get("nil_read") == "any" and not self.is_last_resort:
            raise Unfit("--nil-read any requires loading the full history")
        columns = _read_columns(events, main.model, any_values=self.is_last_resort)
        if not columns.is_observed():
            raise Unfit("nothing was observed")
        doubtful = _doubtful(columns, evidence)
        groups = list(_in_groups(doubtful, columns))
        if len(groups) > 1 and not self.is_last_resort:  # each would have the file read again
            raise Unfit("too many keys are not linearizable for the low-memory check")
        parts = [self._explained(main, columns, keys, events, evidence) for keys in groups]
        if len(doubtful) < len(columns.keys):
            judged = sum(part.data.get("ops", 0) for part in parts)
            parts.insert(
                0, main.proven(len(columns.keys) - len(doubtful), columns.operations - judged)
            )
        return parts[0] if len(parts) == 1 else main.together(parts)

    def _explained(
        self,
        main: Linearizable,
        columns: Columns,
        keys: Collection[str | None],
        events: EventFile,
        evidence: Evidence,
    ) -> CheckResult:
        """Read the operations of some keys again, and judge them as usual."""
        again = (one for one in pairs(numbered(events.plain())) if one[1].invoke.key in keys)
        key = next(iter(keys))
        if columns.count(key) <= _EXPLAINED_MAX:
            history = History([op for op, _ in again], monotonic=False, clients=self.clients)
            return run_within_memory(main, history, evidence)
        from labrys.checkers.formats.streaming.spool import Spool, scratch_file
        from labrys.checkers.long.stored import give_operations

        def operation(invoke: Op, completion: Op | None) -> Operation:
            return Operation(invoke, completion, self.clients.get(int(invoke.process)))

        subject = columns.subject(key)
        operations = in_order(_without_waiting(again, columns.unended()), operation)
        with scratch_file() as file:
            give_operations(subject, operations, Spool(file, list[Operation]))
            return main.check_subjects([subject], evidence)


def _read_columns(events: EventFile, model: Model, *, any_values: bool = False) -> Columns:
    columns = Columns(model)
    try:
        columns.read(events, any_values=any_values)
    except RecursionError:  # read as a whole, the file is refused with its name
        raise Unfit("its values are nested too deeply") from None
    return columns


def _doubtful(columns: Columns, evidence: Evidence) -> list[str | None]:
    """Return the keys that are not proven to be linearizable."""
    deadline, keys = Budget(evidence.limits), columns.keys

    def is_proven(place: int) -> bool:
        return columns.is_proven(keys[place], deadline.part(evidence.limits.moves))

    answers: Iterable[bool]
    if evidence.spread is None or columns.operations < _SPREAD_MIN:
        answers = map(is_proven, range(len(keys)))
    else:
        answers = evidence.spread(is_proven, len(keys))
    return [key for key, proven in zip(keys, answers, strict=True) if not proven]


def _in_groups(keys: Iterable[str | None], columns: Columns) -> Iterator[set[str | None]]:
    """Yield as many keys at a time as fit into memory, the short ones first; a long one alone."""
    group: set[str | None] = set()
    steps = 0
    for key in sorted(keys, key=columns.count):
        steps += columns.count(key)
        if group and steps > _EXPLAINED_MAX:
            yield group
            group, steps = set(), columns.count(key)
        group.add(key)
    if group:
        yield group


def _without_waiting(
    events: Iterable[tuple[Op, Pair]], unended: Collection[int]
) -> Iterator[tuple[Op, Pair]]:
    """Call an operation over that has no completion: all later ones would wait for it."""
    for op, pair in events:
        yield op, pair
        pair.is_over |= op.index in unended
