"""Is there an order of versions that a level allows? If not, with a proof.

Reads tell who saw whose version, but not which of two versions of a key came first. Either may, as
long as the dependencies that follow from it close no cycle that the level forbids:

- *serializable*: no cycle at all (Papadimitriou 1979);
- *snapshot isolation*: none without two adjacent rw edges (Cerone and Gotsman, PODC 2016). Every
  transaction stands for two nodes, and where an rw edge led, no other one leaves;
- *causal* and *read atomic*: no cycle of ww and of what is visible, and whoever read a version had
  not seen a later one (Biswas and Enea, OOPSLA 2019). What is visible is known beforehand.

So one of the two orders is often refused, and the other one follows, which refuses more. That is
polynomial: a round finds what comes after what, as one big integer for each transaction, and then
all orders that follow. The weaker levels are decided by that. For the others it is NP-complete what
remains. There an order is assumed until it leads to a contradiction; then the other one follows
from that. This is how Cobra (OSDI 2020) and PolySI (VLDB 2023) use a SAT solver. Every order that
follows remembers the cycle that the other one would have closed, so the last contradiction is a
proof that can be told.
"""

from collections import deque
from collections.abc import Callable, Iterable, Iterator, Sequence
from enum import Enum
from itertools import pairwise
from typing import Any, Final, NamedTuple

from labrys.checkers.budget import Budget, BudgetSpent
from labrys.checkers.support.pace import polled
from labrys.checkers.transactions.dependencies import (
    PROCESS,
    REALTIME,
    RW,
    WR,
    WW,
    Edge,
    Versions,
)


class Rule(Enum):
    """What a level forbids of the order of versions."""

    ATOMIC = "read-atomic"
    CAUSAL = "causal"
    SNAPSHOT = "snapshot-isolation"
    SERIAL = "serializable"


class Inferred(NamedTuple):
    """An order of two versions that follows: the other one would close a cycle."""

    key: Any
    first: int
    second: int
    otherwise: tuple["Step", ...]
    """That cycle, from the refused edge on. Empty: the order was assumed, to be refuted."""


class Step(NamedTuple):
    """An edge of a cycle, and the order of versions that it rests on, if that was inferred."""

    edge: Edge
    known: Inferred | None = None


class Unexplained(BudgetSpent):
    """No order of versions is allowed, and a limit was reached before the proof was whole."""

    def __init__(self, spent: BudgetSpent, txn: int) -> None:
        super().__init__(spent.limit, spent.hint)
        self.txn = txn
        """It is on a cycle, or behind one."""


class _Pair(NamedTuple):
    """Two versions of a key, in an order."""

    place: int
    """Of the key among those given."""
    first: int
    second: int


class _Link(NamedTuple):
    """An edge as it was added: nodes, meaning, and the number of the order that it rests on."""

    source: int
    target: int
    edge: Edge
    cause: int
    number: int = -1


class _Cause(NamedTuple):
    pair: _Pair
    closing: _Link | None
    """What the other order would have added to close a cycle; None: see `proof`."""
    links: int
    """How many links there were then: the cycle consists of those."""
    proof: tuple[Step, ...] = ()
    """How the other order was refuted, after it had been assumed."""
    rests_on: frozenset[int] = frozenset()
    """What that proof took for granted."""


class _Choice(NamedTuple):
    """An order that is assumed, and how many causes and links there were before."""

    pair: _Pair
    cause: int
    links: int
    closed: int


_ORDERED: Final = frozenset({PROCESS, REALTIME})
_PROVING: Final = {Rule.ATOMIC: _ORDERED, Rule.CAUSAL: _ORDERED | {WR}}
"""By which edges a transaction was seen, for the weaker levels."""
_MOVES_PER_LINK: Final = 5
_LOOKED_AT_MAX: Final = 5_000
"""Links that are looked at to find a plainer cycle than the first one."""
_TRIED_MAX: Final = 100
"""Cycles of which the plainest one is told."""


def refute(
    versions: Sequence[Versions],
    edges: Iterable[Edge],
    members: Sequence[int],
    spans: tuple[Sequence[int], Sequence[int]],
    rule: Rule,
    budget: Budget,
    has_order: Callable[[Iterable[Edge]], bool],
) -> tuple[Step, ...] | None:
    """Return a cycle that every order of versions leaves; None if some order is allowed.

    `edges` say in which order processes worked, or what had ended before what, as far as the level
    heeds that. Transactions are places in `members`, by which the cycle names them. `spans` say
    when each was called and when it returned: the likely order is tried first. `has_order` may find
    an order of the transactions that heeds what was inferred, before any order is assumed. Raises
    `BudgetSpent`.
    """
    search = _Search(versions, edges, members, spans, rule, budget)
    try:
        return search.run(has_order)
    except BudgetSpent as spent:
        if search.stuck is None:
            raise
        raise Unexplained(spent, search.stuck) from None


class _Search:
    def __init__(
        self,
        versions: Sequence[Versions],
        edges: Iterable[Edge],
        members: Sequence[int],
        spans: tuple[Sequence[int], Sequence[int]],
        rule: Rule,
        budget: Budget,
    ) -> None:
        self._members = members
        self._versions = versions
        self._spans = spans
        self._rule = rule
        self._budget = budget
        self._is_weak = rule in (Rule.ATOMIC, Rule.CAUSAL)
        self._edges = list(edges)
        self._arrived = len(members) if rule is Rule.SNAPSHOT else 0
        """From a transaction to its second node, where rw edges lead."""
        count = len(members) + self._arrived
        self._itself = [1 << node for node in range(count)]
        self._after = self._before = self._itself
        """By node: itself and all that come after it, or before it, as bits."""
        self._past = [0] * count
        """By node: all that came before it in its process, or in time, as bits."""
        self._order: list[int] = []
        """The nodes, those that come before others first."""
        self._closed = 0
        """How many links were heeded there."""
        self._targets: list[list[int]] = [[] for _ in range(count)]
        self._sources: list[list[int]] = [[] for _ in range(count)]
        self._links: list[_Link] = []
        self._causes: list[_Cause] = []
        self._numbers: dict[_Pair, int] = {}
        """By an order that follows or is assumed: its place in `_causes`."""
        self._choices: list[_Choice] = []
        self._conflict: list[_Link] = []
        """A cycle that is not allowed."""
        self.stuck: int | None = None
        """A transaction on or behind such a cycle, if that rests on no assumption."""
        self._seen: list[int] = []
        """For the weaker levels, by transaction: what it certainly saw."""
        self._writers = [(*one.order, *one.others) for one in versions]
        self._all = [self._bits(writers) for writers in self._writers]
        self._read = [
            every if rule is Rule.SNAPSHOT else self._bits(one.readers.keys() - {-1})
            for one, every in zip(versions, self._all, strict=True)
        ]
        """The versions of a key whose place matters."""
        self._ranks = [
            {writer: min(rank, len(one.order)) for rank, writer in enumerate(writers)}
            for one, writers in zip(versions, self._writers, strict=True)
        ]

    def run(self, has_order: Callable[[Iterable[Edge]], bool]) -> tuple[Step, ...] | None:
        holds = self._begin() and self._infer()
        if holds and not self._is_weak and has_order(self._known()):
            return None
        while True:
            if holds:
                pairs = [] if self._is_weak else list(self._open())
                if not pairs:
                    return None
                for pair in pairs:
                    state = (len(self._causes), len(self._links), self._closed)
                    self._choices.append(_Choice(pair, *state))
                    self._assume(_Cause(pair, None, 0))
            else:
                proof, used = self._proof()
                # A contradiction that does not rest on an assumption refutes what came before that.
                while self._choices and self._choices[-1].cause not in used:
                    self._choices.pop()
                if not self._choices:
                    return turned(proof)
                choice = self._choices.pop()
                self._back(choice)
                place, first, second = choice.pair
                rests_on = frozenset(number for number in used if number < choice.cause)
                self._assume(_Cause(_Pair(place, second, first), None, 0, proof, rests_on))
            holds = self._infer()

    def _bits(self, txns: Iterable[int]) -> int:
        bits = 0
        for txn in txns:
            bits |= 1 << txn
        return bits

    def _begin(self) -> bool:
        """Add what is known; whether that closes no cycle."""
        for edge in polled(self._edges, self._budget):
            self._add(edge)
        if self._edges:
            if not self._close():
                return False
            self._past = self._before
        if self._rule is Rule.ATOMIC:
            self._seen = list(self._before)
        for _, _, _, readers in self._versions:
            for writer, seen_by in readers.items():
                for reader in seen_by if writer >= 0 else ():
                    self._add(Edge(writer, WR, reader))
                    if self._seen:
                        self._seen[reader] |= 1 << writer
        if self._rule is Rule.CAUSAL:
            if not self._close():
                return False
            self._seen = self._before
        for _, order, others, _ in self._versions:
            for first, second in pairwise(order):
                self._add(Edge(first, WW, second))
            for second in others if order else ():
                self._add(Edge(order[-1], WW, second))
        return True

    def _add(self, edge: Edge, cause: int = -1) -> None:
        source, kind, target = edge
        if source == target:
            return
        nodes = [(source, target)]
        if self._arrived:
            arrived = self._arrived
            nodes = (
                [(source, target + arrived)] if kind == RW else [*nodes, (source + arrived, target)]
            )
        for one, after in nodes:
            self._links.append(_Link(one, after, edge, cause, len(self._links)))
            self._targets[one].append(after)
            self._sources[after].append(one)

    def _assume(self, cause: _Cause) -> None:
        """Put a version before another one."""
        number = self._numbers[cause.pair] = len(self._causes)
        self._causes.append(cause)
        self._add(Edge(cause.pair.first, WW, cause.pair.second), number)

    def _back(self, choice: _Choice) -> None:
        """Forget an assumption and all that was added since."""
        for cause in self._causes[choice.cause :]:
            self._numbers.pop(cause.pair, None)
        del self._causes[choice.cause :]
        for link in reversed(self._links[choice.links :]):
            self._targets[link.source].pop()
            self._sources[link.target].pop()
        del self._links[choice.links :]
        self._closed = choice.closed

    def _infer(self) -> bool:
        """Put in order all versions of which one order is refused; whether no cycle is left."""
        while self._close():
            if not all(self._follow(place) for place in range(len(self._versions))):
                return False
            if len(self._links) == self._closed:
                return True
        return False

    def _close(self) -> bool:
        """Find out what comes after and before what; whether there is no cycle."""
        self._budget.spend(1 + _MOVES_PER_LINK * len(self._links))
        missing = [len(sources) for sources in self._sources]
        ready = [node for node, count in enumerate(missing) if not count]
        before = list(self._itself)
        for node in polled(ready, self._budget):
            own = before[node]
            for target in self._targets[node]:
                before[target] |= own
                missing[target] -= 1
                if not missing[target]:
                    ready.append(target)
        if len(ready) < len(missing):
            nodes = [node for node, count in enumerate(missing) if count]
            if not self._choices:
                self.stuck = self._members[nodes[0] % len(self._members)]
            self._conflict = self._plainest(nodes)
            return False
        after = list(self._itself)
        for node in polled(reversed(ready), self._budget):
            own = after[node]
            for source in self._sources[node]:
                after[source] |= own
        self._after, self._before = after, before
        self._order, self._closed = ready, len(self._links)
        return True

    def _plainest(self, nodes: list[int]) -> list[_Link]:
        """Return a short cycle among these nodes, that rests on few inferred orders."""
        inside = set(nodes)
        open_ends = {node: sum(t in inside for t in self._targets[node]) for node in nodes}
        behind = [node for node in nodes if not open_ends[node]]
        for node in behind:  # what comes after all cycles is on none
            inside.discard(node)
            for source in self._sources[node]:
                if source in inside:
                    open_ends[source] -= 1
                    if not open_ends[source]:
                        behind.append(source)
        links = [link for link in self._links if link.source in inside and link.target in inside]
        leaving = _leaving(links)
        tries = max(_LOOKED_AT_MAX // len(links), 1 if self._choices else _TRIED_MAX)
        # Without what was added last there was no cycle.
        added = [link for link in links if link.number >= self._closed]
        added.sort(key=lambda link: not self._past[link.source] >> link.target & 1)
        found: list[list[_Link]] = []
        for link in added:
            self._budget.poll()
            if path := self._path(leaving, link.target, link.source):
                found.append([link, *path])
                if len(found) == tries:
                    break
        return min(found, key=self._weight)

    def _weight(self, cycle: list[_Link]) -> tuple[int, int, int]:
        """Return how much has to be told of a cycle: what was inferred late rests on more."""
        causes = {link.cause for link in cycle if link.cause >= 0}
        latest = max((self._causes[cause].links for cause in causes), default=0)
        return latest, len(causes), len(cycle)

    def _follow(self, place: int) -> bool:
        """Add what follows for one key; whether nobody missed what it saw."""
        readers = self._versions[place].readers
        for first in (-1, *self._writers[place]):
            self._budget.poll()
            if not self._is_weak:
                self._put_later(place, first)
            for reader in readers.get(first, ()):
                if first >= 0:
                    self._put_earlier(place, first, reader)
                elif self._is_weak and (
                    missed := self._seen[reader] & self._all[place] & ~(1 << reader)
                ):
                    other = _lowest(missed)
                    closing = _Link(reader, other, Edge(reader, RW, other), -1)
                    self._conflict = self._round(closing, self._closed, self._proving())
                    return False
        return True

    def _put_later(self, place: int, first: int) -> None:
        """Put what came after a version after all who read that one."""
        every, arrived = self._all[place], self._arrived
        later = every if first < 0 else self._later(first) & every & ~(1 << first)
        if arrived and first >= 0:
            missing = later & ~self._after[first + arrived]
            while missing:
                second = _lowest(missing)
                self._add(Edge(first, WW, second), self._cause(place, first, second))
                missing &= ~self._after[second]
        for reader in self._versions[place].readers.get(first, ()):
            missing = later & ~self._later(reader)
            while missing:
                second = _lowest(missing)
                self._add(Edge(reader, RW, second), self._cause(place, first, second))
                missing &= ~self._later(second + arrived) & ~(1 << second)

    def _put_earlier(self, place: int, second: int, reader: int) -> None:
        """Put before a version what its reader would have missed if it had come after that."""
        arrived = self._arrived
        seen = self._seen if self._is_weak else self._before
        missing = (seen[reader] & ~self._before[second]) >> arrived & self._all[place]
        missing &= ~(1 << reader) & ~(1 << second)
        while missing:
            first = missing.bit_length() - 1
            pair = _Pair(place, first, second)
            if pair not in self._numbers:
                closing = _Link(reader, first + arrived, Edge(reader, RW, first), -1)
                self._add(Edge(first, WW, second), self._number(pair, closing))
            missing &= ~(self._before[first] >> arrived) & ~(1 << first)

    def _later(self, node: int) -> int:
        """Return which transactions come after a node, by either of their nodes."""
        after = self._after[node]
        return after | after >> self._arrived

    def _cause(self, place: int, first: int, second: int) -> int:
        """Return on what it rests that a version came after another one; -1: that was seen."""
        ranks, readers = self._ranks[place], self._versions[place].readers
        if first < 0 or ranks[first] < ranks[second] or second in readers.get(first, ()):
            return -1
        pair = _Pair(place, first, second)
        if pair in self._numbers:
            return self._numbers[pair]
        source = second if self._after[first] >> second & 1 else second + self._arrived
        return self._number(pair, _Link(source, first, Edge(second, WW, first), -1))

    def _number(self, pair: _Pair, closing: _Link) -> int:
        """Note an order that follows because the other one would close a cycle."""
        self._numbers[pair] = len(self._causes)
        self._causes.append(_Cause(pair, closing, self._closed))
        return self._numbers[pair]

    def _open(self) -> Iterator[_Pair]:
        """Yield versions of which either may have come first, in the likely order."""
        times = self._times()
        for place, writers in enumerate(self._writers):
            in_time = sorted(writers, key=times.__getitem__)
            read = self._read[place]
            rest = self._all[place]
            for number, first in enumerate(polled(in_time, self._budget)):
                rest &= ~(1 << first)
                known = self._later(first) | self._before[first]
                known |= self._before[first + self._arrived]
                # The order of two that nobody read matters to snapshots only.
                missing = rest & ~known & (-1 if read >> first & 1 else read)
                if missing:
                    second = next(one for one in in_time[number:] if missing >> one & 1)
                    yield _Pair(place, first, second)

    def _known(self) -> Iterator[Edge]:
        """Yield who has to commit before somebody else begins, as far as versions tell that."""
        for link in self._links:
            if link.edge.kind == WW or (link.edge.kind == RW and not self._arrived):
                yield link.edge

    def _times(self) -> list[float]:
        """Return when transactions happened, more or less, as far as others tell that."""
        low, high = ([*times, *times] for times in self._spans)
        for node in self._order:
            for target in self._targets[node]:
                if low[node] > low[target]:
                    low[target] = low[node]
        for node in reversed(self._order):
            for source in self._sources[node]:
                if high[node] < high[source]:
                    high[source] = high[node]
        size = len(self._members)
        return [low[one] + high[one + self._arrived] for one in range(size)]

    def _proof(self) -> tuple[tuple[Step, ...], set[int]]:
        """Return the cycle of the last conflict, and the numbers of all that it rests on."""
        rounds: dict[int, list[_Link]] = {}
        leaving = self._proving()
        needed = {link.cause for link in self._conflict if link.cause >= 0}
        waiting = sorted(needed)
        while waiting:
            self._budget.poll()
            cause = waiting.pop()
            _, closing, links, _, rests_on = self._causes[cause]
            more = set(rests_on)
            if closing is not None:
                rounds[cause] = self._round(closing, links, leaving)
                more = {link.cause for link in rounds[cause] if link.cause >= 0}
            more -= needed
            needed |= more
            waiting = sorted({*waiting, *more})
        inferred: dict[int, Inferred] = {}
        members = self._members

        def steps(links: list[_Link]) -> tuple[Step, ...]:
            named = (
                Step(Edge(members[source], kind, members[target]), inferred.get(cause))
                for _, _, (source, kind, target), cause, _ in links
            )
            return tuple(joined(named))

        for cause in sorted(needed):
            place, first, second = self._causes[cause].pair
            otherwise = steps(rounds[cause]) if cause in rounds else self._causes[cause].proof
            key = self._versions[place].key
            inferred[cause] = Inferred(key, members[first], members[second], otherwise)
        return steps(self._conflict), needed

    def _proving(self) -> dict[int, list[_Link]]:
        """Return the links that lead from each node to refuse an order."""
        kinds = _PROVING.get(self._rule)
        return _leaving(link for link in self._links if kinds is None or link.edge.kind in kinds)

    def _round(self, closing: _Link, count: int, leaving: dict[int, list[_Link]]) -> list[_Link]:
        """Return the cycle that a link closes with the first `count` links."""
        reader, writer = closing.source, closing.target
        if self._rule is Rule.ATOMIC and any(
            reader in one.readers.get(writer, ()) for one in self._versions
        ):
            return [closing, _Link(writer, reader, Edge(writer, WR, reader), -1)]
        return [closing, *self._path(leaving, closing.target, closing.source, count)]

    def _path(
        self, leaving: dict[int, list[_Link]], start: int, end: int, count: int | None = None
    ) -> list[_Link]:
        """Return a short way between two nodes by the first `count` links; nothing if none."""
        past, size = self._past[end], len(self._members)
        came: dict[int, _Link] = {}
        queue = deque([start])
        while queue and end not in came:
            node = queue.popleft()
            if node != end and past >> node & 1:
                edge = Edge(node % size, self._edges[0].kind, end % size)
                came[end] = _Link(node, end, edge, -1)
                break
            for link in leaving.get(node, ()):
                if link.target not in came and (count is None or link.number < count):
                    came[link.target] = link
                    queue.append(link.target)
        path: list[_Link] = []
        while end in came and (not path or end != start):
            path.append(came[end])
            end = came[end].source
        path.reverse()
        return path


def _lowest(bits: int) -> int:
    return (bits & -bits).bit_length() - 1


def _leaving(links: Iterable[_Link]) -> dict[int, list[_Link]]:
    leaving: dict[int, list[_Link]] = {}
    for link in links:
        leaving.setdefault(link.source, []).append(link)
    return leaving


def turned(steps: tuple[Step, ...]) -> tuple[Step, ...]:
    """Return the cycle that shows best what went wrong, of the two that a pair of versions closes.

    One of them is the reason for the order that the other one rests on. That somebody missed a
    version (rw) is what people look for, and which version came first is the reason.
    """
    edge, known = steps[0]
    if edge.kind == RW or known is None or not known.otherwise:
        return steps
    refused = known.otherwise[0].edge
    if refused.kind != RW:
        return steps
    order = Inferred(known.key, known.second, known.first, (Step(edge), *steps[1:]))
    return (Step(refused, order), *known.otherwise[1:])


def joined(steps: Iterable[Step]) -> Iterator[Step]:
    """Join what came one after the other in time, or in a process, to one step."""
    last: Step | None = None
    for step in steps:
        if last is not None and last.edge.kind == step.edge.kind and step.edge.kind in _ORDERED:
            last = Step(last.edge._replace(target=step.edge.target))
            continue
        if last is not None:
            yield last
        last = step
    if last is not None:
        yield last
