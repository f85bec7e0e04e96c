"""The levels up to `causal`, each decided by itself in a few passes over a history of any length.

`read-uncommitted` and `read-committed` hold if the dependencies that they heed have no cycle: a
topological sort tells. `read-atomic` and `causal` demand besides that whoever read a version had
not seen a later one (Biswas and Enea, OOPSLA 2019). What a transaction saw does not depend on the
order of versions: the writers of what it read, what came before it in its process or in time, and
for `causal` all that these saw. So every other writer of the key that it saw has to come before the
version that it read, and the level holds if these edges close no cycle either.

What was seen is a set of bits, by place in the topological order. Memory would grow with the square
of the history, so the writers are taken in blocks, and a block is followed only as far as its edges
can be on a cycle. That is not far, unless very old versions are read.
"""

from collections import defaultdict
from collections.abc import Iterator, Sequence
from itertools import accumulate, pairwise
from typing import Final

from labrys.checkers.budget import Budget
from labrys.checkers.support.graph_order import shortest_way, sort_by_predecessors
from labrys.checkers.support.pace import polled
from labrys.checkers.transactions.cycles import Cycle, name_of
from labrys.checkers.transactions.dependencies import (
    PROCESS,
    REALTIME,
    RW,
    SHIFT,
    WR,
    WW,
    Edge,
    Graph,
    Versions,
)
from labrys.checkers.transactions.levels import FORMS, PLAIN
from labrys.checkers.transactions.levels import PROCESS as PROCESS_FORM
from labrys.checkers.transactions.levels import REALTIME as REALTIME_FORM
from labrys.checkers.transactions.version_order import Inferred, Step, joined, turned

WEAK: Final = ("read-uncommitted", "read-committed", "read-atomic", "causal")
_BLOCK = 4_096
"""So many transactions have a bit at a time."""


class Precedence:
    """What has to commit before what at a level, as far as dependencies without rw tell."""

    def __init__(self, graph: Graph, level: str, budget: Budget) -> None:
        base, form = FORMS[level]
        self.graph, self.budget = graph, budget
        self.follows = _follows(graph, form, budget)
        self.following = REALTIME if form == REALTIME_FORM else PROCESS
        """The kind of the edges in `follows`."""
        self._unheeded = (WR, RW) if base == "read-uncommitted" else (RW,)
        self.earlier = earlier = [[*before] for before in polled(self.follows, budget)]
        unheeded = self._unheeded
        for node, codes in enumerate(polled(graph.successors, budget)):
            for code in codes:
                if code & 7 not in unheeded:
                    earlier[code >> SHIFT].append(node)
        self.order, self._circle = sort_by_predecessors(earlier, budget)
        """Empty if there is a cycle."""

    def cycles(self) -> list[Cycle]:
        """Return a G0 or G1c that the level forbids, if there is one."""
        if not self._circle:
            return []
        steps = self.shortened([Step(self.edge(*pair)) for pair in pairwise(self._circle)])
        edges = tuple(step.edge for step in steps)
        return [Cycle(name_of(edges) + anomaly_form({edge.kind for edge in edges}), edges)]

    def edge(self, source: int, target: int) -> Edge:
        """Return the edge that puts one node before another one; ww if the graph has none."""
        edges = self.graph.edges(source) if source < len(self.graph.successors) else ()
        kinds = [kind for node, kind in edges if node == target and kind not in self._unheeded]
        if not kinds and source in self.follows[target]:
            return Edge(source, self.following, target)
        return Edge(source, min(kinds, default=WW), target)

    def shortened(self, cycle: list[Step]) -> tuple[Step, ...]:
        """Return a cycle of transactions alone, with one step for each stretch of time."""
        first = next(n for n, step in enumerate(cycle) if step.edge.kind in (WW, WR, RW))
        kept: list[Step] = []
        for step in (*cycle[first:], *cycle[:first]):
            if step.edge.source < self.graph.size:
                kept.append(step)
            else:
                kept[-1] = kept[-1]._replace(edge=kept[-1].edge._replace(target=step.edge.target))
        return tuple(joined(kept))


def anomaly_form(kinds: set[int]) -> str:
    """Return the form of an anomaly whose proof has these kinds of edges."""
    return REALTIME_FORM if REALTIME in kinds else PROCESS_FORM if PROCESS in kinds else PLAIN


class Visibility:
    """Who saw whom, and what that says about the order of versions."""

    def __init__(self, known: Precedence, versions: Sequence[Versions], *, causal: bool) -> None:
        self._known, self._versions, self._is_causal = known, versions, causal
        self._place = place = [0] * len(known.order)
        for number, node in enumerate(known.order):
            place[node] = number
        self._reads: list[list[tuple[int, int]]] = [[] for _ in place]
        """By node: the number of a key, and the writer of the version; -1 for the initial one."""
        self._writes: list[list[int]] = [[] for _ in place]
        last_read = [0] * len(place)
        for key, (_, order, others, readers) in enumerate(polled(versions, known.budget)):
            writers = (*order, *others)
            if not writers:
                continue
            for writer in writers:
                self._writes[writer].append(key)
            for writer, who in readers.items():
                version = (key, writer)
                made = place[writer] if writer >= 0 else min(map(place.__getitem__, writers))
                is_last = known.graph.is_cumulative and writer == writers[-1]  # it missed nothing
                for reader in who:
                    self._reads[reader].append(version)
                    if place[reader] > last_read[made] and not is_last:
                        last_read[made] = place[reader]
        self._until = list(accumulate(last_read, max))
        """By place: where the last one is who read a version from there or before."""
        self._back = [0] * len(place)
        """By place: the last place from which an inferred edge leads back to it."""
        self._inferred: dict[tuple[int, int], tuple[int, int]] = {}
        """By two writers of which the first has to come first: the key, and whose read says so."""

    def refuted(self) -> tuple[Step, ...] | None:
        """Return a cycle that every order of versions leaves. Raises `BudgetSpent`."""
        known = self._known
        for start in reversed(range(0, len(known.order), _BLOCK)):
            if (missed := self._sweep(start)) is not None:
                return self._missed(*missed)
        if not any(self._back):
            return None
        for first, second in polled(self._inferred, known.budget):
            known.earlier[second].append(first)
        _, circle = sort_by_predecessors(known.earlier, known.budget)
        if not circle:
            return None
        steps = list(known.shortened([self._step(*pair) for pair in pairwise(circle)]))
        first = next(n for n, step in enumerate(steps) if step.known is not None)
        return turned((*steps[first:], *steps[:first]))

    def _horizon(self, end: int) -> int:
        """Return up to which place reads matter to the writers before `end`.

        An edge of theirs is on a cycle only if edges lead back from where it ends. These begin in
        later blocks, which have been swept.
        """
        place, reach = 0, min(end, len(self._back)) - 1
        while place <= reach:
            place, reach = reach + 1, max(reach, max(self._back[place : reach + 1]))
        return self._until[reach]

    def _sweep(self, start: int) -> tuple[int, int] | None:
        """Infer the edges from a block of writers. Return who missed whom that came later for sure.

        Where the order of versions is known, it agrees with the places.
        """
        known, place, is_causal = self._known, self._place, self._is_causal
        order, follows, reads, writes = known.order, known.follows, self._reads, self._writes
        is_cumulative = known.graph.is_cumulative
        past = [0] * len(order)  # by node: itself, and what those see that follow it
        shown: dict[tuple[int, int], int] = {}  # by version: what its readers see
        listed: dict[int, int] = defaultdict(int)  # by key: the same of its last version so far
        written: dict[int, int] = defaultdict(int)
        nodes = order[start : self._horizon(start + _BLOCK) + 1]
        for number, node in enumerate(polled(nodes, known.budget)):
            before = 0
            for other in follows[node]:
                before |= past[other]
            seen = before
            for version in reads[node]:
                seen |= shown.get(version, 0)
            for key, writer in reads[node] if seen else ():
                others = seen & written[key]
                if not others:
                    continue
                if is_cumulative or writer < 0:
                    last = start + others.bit_length() - 1
                    if writer < 0 or last > place[writer]:
                        return node, order[last]
                    continue
                others &= ~past[writer]
                while others:
                    first = order[start + others.bit_length() - 1]
                    self._infer(first, writer, key, node)
                    others &= ~past[first]
            own = 1 << number if number < _BLOCK else 0
            past[node] = (seen if is_causal else before) | own
            for key in writes[node]:
                written[key] |= own
                shows = past[node] if is_causal else own
                if is_cumulative:
                    shows = listed[key] = listed[key] | shows
                shown[key, node] = shows
        return None

    def _infer(self, first: int, second: int, key: int, reader: int) -> None:
        self._inferred[first, second] = (key, reader)
        source, target = self._place[first], self._place[second]
        if source > target and source > self._back[target]:
            self._back[target] = source

    def _step(self, first: int, second: int) -> Step:
        edge = self._known.edge(first, second)
        if edge.kind != WW:  # of registers, all ww edges are inferred
            return Step(edge)
        key, reader = self._inferred[first, second]
        otherwise = self._missed(reader, first)
        return Step(edge, Inferred(self._versions[key].key, first, second, otherwise))

    def _missed(self, reader: int, writer: int) -> tuple[Step, ...]:
        """Return the cycle of a reader that came before a writer whom it saw."""
        known, place = self._known, self._place
        steps = [Step(Edge(reader, RW, writer))]
        if writer in self._read_from(reader, {}):
            return (*steps, Step(Edge(writer, WR, reader)))
        looked_at: dict[int, int] = {}

        def earlier(node: int) -> Iterator[int]:
            if place[node] > place[writer]:
                yield from known.follows[node]
                if self._is_causal:
                    yield from self._read_from(node, looked_at)

        for source, target in pairwise(shortest_way(writer, reader, earlier)):
            kind = known.following if source in known.follows[target] else WR
            steps.append(Step(Edge(source, kind, target)))
        return known.shortened(steps)

    def _read_from(self, node: int, looked_at: dict[int, int]) -> Iterator[int]:
        """Yield whose writes a transaction read; of a list without the first ones, `looked_at`."""
        for key, writer in self._reads[node]:
            if writer >= 0 and not self._known.graph.is_cumulative:
                yield writer
            elif writer >= 0:
                order, count = self._versions[key].order, looked_at.get(key, 0)
                while count < len(order) and self._place[order[count]] <= self._place[writer]:
                    yield order[count]
                    count += 1
                looked_at[key] = count


def _follows(graph: Graph, form: str, budget: Budget) -> list[Sequence[int]]:
    """Return by node what comes right before it in its process, or in time, as `form` heeds that.

    For real-time order, extra nodes that stand for points in time are numbered after the nodes of
    the graph. Each follows the transactions that had ended by then. This keeps the number of edges
    linear in the number of transactions, however many of them run at once.
    """
    follows: list[Sequence[int]] = [()] * len(graph.successors)
    if form == PROCESS_FORM:
        for first, second in polled(graph.process_edges(), budget):
            follows[second] = (first,)
    elif form == REALTIME_FORM:
        call, ret = graph.call, graph.ret
        by_ret = sorted(range(graph.size), key=ret.__getitem__)
        ended = 0
        moment: tuple[int, ...] = ()
        for txn in polled(range(graph.size), budget):
            before = ended
            while ret[by_ret[ended]] < call[txn]:
                ended += 1
            if before < ended:
                follows.append((*moment, *by_ret[before:ended]))
                moment = (len(follows) - 1,)
            follows[txn] = moment
    return follows
