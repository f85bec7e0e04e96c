"""Histories that grow, judged again and again by a checker of whole histories."""

from typing import Any, Final

from labrys.checkers.checker import DataChecker, Evidence, Limits, run_checker
from labrys.checkers.history import ARGUED, History, HistoryError
from labrys.checkers.long.checkpoints import Part
from labrys.checkers.long.register import Unfit
from labrys.checkers.op import Op, OpType
from labrys.checkers.transactions.checker import Transactions
from labrys.checkers.verdict import Finding, Verdict

_EVENTS_MAX: Final = 200_000
"""So many events are held at most. A key that was not used for the longest time goes first."""
_MOVES_MAX: Final = 100_000
"""Work on one key each time: a history that is hard to judge is left to the check at the end."""
_TURN_EVENTS: Final = 100
"""`judge_in_turn` looks after so many events at the earliest."""


class ChangedKeys:
    """Takes the events of a history one by one, and judges the keys that have changed.

    A key has few operations in most workloads, so it does not matter that they are judged several
    times. Only a violation that no later event can repair counts.
    """

    def __init__(self, checker: DataChecker, *, events_max: int | None = None) -> None:
        """Judge by `checker`, without a clock: the result depends on the events alone."""
        self._checker = checker
        self._events_max = events_max or _EVENTS_MAX
        self._evidence = Evidence(limits=Limits(moves=_MOVES_MAX))
        self._events: dict[str | None, list[Op]] = {}
        """By key, the one used last at the end."""
        self._held = 0
        self._given_up: set[str | None] = set()
        """Keys of which the beginning is not known any more, or that cannot be judged."""
        self._open: dict[Any, str | None] = {}
        """The key of the operation that a process has begun."""
        self._changed: dict[str | None, None] = {}
        divisible = isinstance(checker, Transactions) and checker.is_divisible
        self._part = Part() if divisible else None
        """Transactions, which are judged together, from the last checkpoint on."""
        self._unjudged = 0
        """The number of events since the last turn."""
        self._next_turn = _TURN_EVENTS

    def see(self, op: Op) -> None:
        """Take one more event."""
        if self._part is not None:
            self._see_transaction(self._part, op)
            return
        if not op.is_client:
            return
        if op.type is OpType.INVOKE:
            key = self._open[op.process] = op.key
        else:
            key = self._open.pop(op.process, op.key)
        if key in self._given_up:
            return
        events = self._events.pop(key, None) or []
        events.append(op)
        self._events[key] = events
        self._held += 1
        if op.type is not OpType.INVOKE:
            self._changed[key] = None
        elif op.value is None and op.f in ARGUED:
            self._give_up(key)  # only the completion will say what was written
        while self._held > self._events_max:
            self._give_up(next(iter(self._events)))

    def _see_transaction(self, part: Part, op: Op) -> None:
        if None in self._given_up:
            return
        try:
            if part.see(op):
                part.go_on(op)
        except Unfit:
            self._give_up(None)
            return
        self._events[None] = part.events
        if op.is_client and op.type is not OpType.INVOKE:
            self._changed[None] = None

    def judge_in_turn(self) -> Finding | None:
        """Judge whenever most events of the changed keys are new, so that few are judged again."""
        self._unjudged += 1
        if self._unjudged < self._next_turn:
            return None
        changed = sum(len(self._events[key]) for key in self._changed)
        if 2 * changed > 3 * self._unjudged:
            self._next_turn = 2 * changed // 3
            return None
        self._unjudged, self._next_turn = 0, _TURN_EVENTS
        return self.judge()

    def judge(self) -> Finding | None:
        """Return a violation that no later event can repair, if there is one by now."""
        changed, self._changed = self._changed, {}
        for key in changed:
            try:
                history = History(self._events[key])
            except HistoryError:  # the check at the end tells what is wrong
                self._give_up(key)
                continue
            result = run_checker(self._checker, history, self._evidence)
            if result.verdict is Verdict.ERROR:
                self._give_up(key)
            if result.verdict is Verdict.INVALID:
                for finding in result.findings:
                    if self._checker.is_final(finding):
                        return finding
        return None

    def _give_up(self, key: str | None) -> None:
        self._held -= len(self._events.pop(key, ()))
        self._changed.pop(key, None)
        self._given_up.add(key)
