"""An order in which transactions can have run: a quick proof that a long history is valid.

Transactions are taken one by one, as they were called. One may go on when what it read is there,
and may write a key when nobody is left who read the version before that. Only a transaction that
writes what it did not read takes a choice away from others: there another one is tried if it leads
nowhere. For snapshot isolation a transaction begins and commits in two steps, and keeps others from
writing its keys in between (Biswas and Enea, OOPSLA 2019).

What is found is an order, so the level holds. That nothing was found proves nothing: the search
ends after a few moves a transaction.
"""

import random
from bisect import bisect_left, insort
from collections.abc import Iterable, Sequence
from itertools import pairwise
from typing import Final, NamedTuple

from labrys.checkers.budget import Budget
from labrys.checkers.support.pace import polled
from labrys.checkers.transactions.dependencies import Edge, Versions

_MOVES_PER_TXN: Final = 4
_MOVES_MIN: Final = 20_000
_AHEAD: Final = 200
"""So many transactions after the first one that waits, those may begin that read nothing."""
_HURRIES: Final = 100
"""So many writers at most are put before one whose version was read after they had returned."""


class _Choice(NamedTuple):
    """Where several could have gone on, and what there was then."""

    done: int
    others: list[int]
    ready: list[int]
    admitted: int
    first: int
    events: int


class Schedule:
    """Looks for an order of transactions."""

    def __init__(
        self,
        versions: Sequence[Versions],
        call: Sequence[int],
        ret: Sequence[int],
        *,
        edges: Iterable[Edge] = (),
        in_time: bool,
        snapshots: bool,
    ) -> None:
        """`in_time`: no transaction begins before all committed that had returned by its call.

        `edges` say who has to commit before whom else.
        """
        self._versions, self._edges = versions, list(edges)
        self._call, self._ret = call, ret
        self._in_time, self._snapshots = in_time, snapshots

    def _begin(self, budget: Budget) -> None:
        """Set up who waits for whom, before anything has happened."""
        versions, ret, in_time, size = self._versions, self._ret, self._in_time, len(self._call)
        self._reads: list[list[tuple[int, int]]] = [[] for _ in range(size)]
        """By transaction: key and writer."""
        self._writes: list[list[int]] = [[] for _ in range(size)]
        self._followers: list[list[int]] = [[] for _ in range(size)]
        """Who waits for a transaction to commit."""
        self._missing = [0] * size
        self._left: list[dict[int, int]] = []
        """By key and writer: who has yet to read its version."""
        self._current = [-1] * len(versions)
        self._holder = [-1] * len(versions)
        self._opens = [False] * size
        """Whether it writes what it did not read, and somebody reads that."""
        for key, one in enumerate(polled(versions, budget)):
            self._add_key(key, one, budget)
        for source, _, target in polled(self._edges, budget):
            self._wait(source, target)
        if in_time:
            for one in versions:
                self._hurry(one, budget)
        self._deadline = self._deadlines(budget)
        """When a transaction had happened for certain: somebody who saw it returned."""
        self._by_ret = sorted(range(size), key=ret.__getitem__)
        self._first = 0
        """The first in `_by_ret` that has not committed."""
        self._admitted = 0
        self._stage = bytearray(size)
        """1: it began; 2: it committed."""
        self._ready = [
            one
            for one in range(size)
            if self._reads[one] and not self._missing[one] and not in_time
        ]
        self._running: list[int] = []
        self._trail: list[tuple[int, list[int]]] = []
        """Who began (with no versions) or committed (with those that it replaced)."""
        draw = random.Random(size).getrandbits
        self._names = [draw(64) for _ in range(2 * size)]
        self._events = 0
        """What was done so far, in one number."""

    def _add_key(self, key: int, versions: Versions, budget: Budget) -> None:
        _, order, others, readers = versions
        self._left.append({writer: len(who) for writer, who in readers.items()})
        for writer, who in polled(readers.items(), budget):
            for reader in who:
                self._reads[reader].append((key, writer))
                if writer >= 0:
                    self._wait(writer, reader)
        for writer in polled((*order, *others), budget):
            self._writes[writer].append(key)
            is_blind = all(key != read for read, _ in self._reads[writer])
            if is_blind and (self._snapshots or writer in readers):
                self._opens[writer] = True
        for first, second in pairwise(order):
            self._wait(first, second)
        for other in others if order else ():
            self._wait(order[-1], other)

    def _wait(self, first: int, second: int) -> None:
        if first != second:
            self._followers[first].append(second)
            self._missing[second] += 1

    def _hurry(self, versions: Versions, budget: Budget) -> None:
        """Put a writer before another one if it had returned when that one's version was read."""
        others = sorted(versions.others, key=self._ret.__getitem__)
        returns = [self._ret[other] for other in others]
        for writer in polled(others, budget):
            last = max((self._call[r] for r in versions.readers.get(writer, ())), default=-1)
            begin = bisect_left(returns, self._call[writer])
            for other in others[begin : min(bisect_left(returns, last), begin + _HURRIES)]:
                self._wait(other, writer)

    def _deadlines(self, budget: Budget) -> list[int]:
        deadline = list(self._ret)
        missing = list(self._missing)
        done = [one for one, count in enumerate(missing) if not count]
        for one in polled(done, budget):
            for follower in self._followers[one]:
                missing[follower] -= 1
                if not missing[follower]:
                    done.append(follower)
        for one in polled(reversed(done), budget):
            for follower in self._followers[one]:
                if deadline[follower] < deadline[one]:
                    deadline[one] = deadline[follower]
        return deadline

    def exists(self, budget: Budget) -> bool:
        """Whether an order was found. Raises `BudgetSpent` at the limits of the whole check."""
        self._begin(budget)
        size = len(self._call)
        moves = max(_MOVES_MIN, _MOVES_PER_TXN * size)
        choices: list[_Choice] = []
        failed: set[int] = set()
        while self._admit():
            moves -= 1
            if moves < 0:
                return False
            budget.spend()
            if len(self._ready) > _AHEAD:  # a move looks at them all
                budget.poll()
            options = self._options() if self._events not in failed else []
            if not options:
                failed.add(self._events)
                if not choices:
                    return False
                choice = choices.pop()
                options = self._back(choice)
                if len(options) == 1:
                    failed.add(choice.events)  # nothing else is left to try from there
            one, *others = options
            if others:
                choices.append(
                    _Choice(
                        len(self._trail),
                        others,
                        list(self._ready),
                        self._admitted,
                        self._first,
                        self._events,
                    )
                )
            self._go_on(one)
        return True

    def _admit(self) -> bool:
        """Let those begin whose turn it may be; whether anybody is left."""
        stage, by_ret = self._stage, self._by_ret
        while self._first < len(by_ret) and stage[by_ret[self._first]] == 2:
            self._first += 1
        if self._first == len(by_ret):
            return False
        oldest = by_ret[self._first]
        while self._admitted < len(stage) and (
            self._call[self._admitted] < self._ret[oldest]
            if self._in_time
            else self._admitted < oldest + _AHEAD
        ):
            one = self._admitted
            if not self._missing[one] and (self._in_time or not self._reads[one]):
                insort(self._ready, one)
            self._admitted += 1
        return True

    def _options(self) -> list[int]:
        """Return who can go on, the best first; only one if that takes nothing from others."""
        for one in self._running:
            if self._may_commit(one):
                return [one]
        options = []
        for one in self._ready:
            if self._snapshots:
                may = all(self._holder[key] < 0 for key in self._writes[one])
            else:
                may = self._may_commit(one)
            if may:
                if not self._opens[one]:
                    return [one]
                options.append(one)
        options.sort(key=self._deadline.__getitem__)
        return options

    def _may_commit(self, one: int) -> bool:
        """Whether nobody else is left who read what a transaction replaces."""
        own = () if self._stage[one] else self._reads[one]
        for key in self._writes[one]:
            current = self._current[key]
            left = self._left[key].get(current, 0)
            if left and left > ((key, current) in own):
                return False
        return True

    def _go_on(self, one: int) -> None:
        """Begin, or commit, or both at once."""
        if not self._stage[one]:
            self._ready.remove(one)
            self._stage[one] = 1
            self._events ^= self._names[2 * one]
            for key, writer in self._reads[one]:
                self._left[key][writer] -= 1
            self._trail.append((one, []))
            if self._snapshots and self._writes[one]:
                for key in self._writes[one]:
                    self._holder[key] = one
                self._running.append(one)
                return
        else:
            self._running.remove(one)
        self._stage[one] = 2
        self._events ^= self._names[2 * one + 1]
        self._trail.append((one, [self._current[key] for key in self._writes[one]]))
        for key in self._writes[one]:
            self._current[key] = one
            self._holder[key] = -1
        for other in self._followers[one]:
            self._missing[other] -= 1
            if not self._missing[other] and (
                other < self._admitted or (self._reads[other] and not self._in_time)
            ):
                insort(self._ready, other)

    def _back(self, choice: _Choice) -> list[int]:
        """Undo what was done since a choice, and return what else there was."""
        while len(self._trail) > choice.done:
            one, replaced = self._trail.pop()
            if self._stage[one] == 2:
                self._stage[one] = 1
                for key, current in zip(self._writes[one], replaced, strict=True):
                    self._current[key] = current
                    if self._snapshots:
                        self._holder[key] = one
                for other in self._followers[one]:
                    self._missing[other] += 1
                if self._snapshots and self._writes[one]:
                    self._running.append(one)
            else:
                self._stage[one] = 0
                for key, writer in self._reads[one]:
                    self._left[key][writer] += 1
                if self._snapshots and self._writes[one]:
                    for key in self._writes[one]:
                        self._holder[key] = -1
                    self._running.remove(one)
        self._ready = choice.ready
        self._admitted, self._first, self._events = choice.admitted, choice.first, choice.events
        return choice.others
