"""Does a level hold where the dependencies that were seen do not tell?

A quick search for an order of all transactions proves that it does (`schedule`). A search for an
order of versions decides it, with a proof that it does not (`version_order`). In a long history an
order of transactions is looked for again when some versions have been put in order. One that is too
long for that is looked at in parts. The levels up to `causal` need no search (`_weak_levels`).
"""

from collections.abc import Callable, Iterable, Iterator, Sequence
from functools import cached_property
from itertools import pairwise
from typing import Final

from labrys.checkers.budget import Budget, BudgetSpent
from labrys.checkers.support.pace import polled
from labrys.checkers.transactions.cycles import Cycle
from labrys.checkers.transactions.dependencies import (
    PROCESS,
    REALTIME,
    RW,
    Edge,
    Graph,
    Versions,
    realtime_edges,
)
from labrys.checkers.transactions.levels import FORMS, LEVELS, PLAIN, STRONGEST
from labrys.checkers.transactions.levels import PROCESS as PROCESS_FORM
from labrys.checkers.transactions.levels import REALTIME as REALTIME_FORM
from labrys.checkers.transactions.schedule import Schedule
from labrys.checkers.transactions.version_order import Rule, Step, refute
from labrys.checkers.transactions.weak_levels import WEAK, Precedence, Visibility, anomaly_form

SHORT_MAX = 40
"""Up to so many transactions, an order of versions is found as soon as one of transactions."""
WHOLE_MAX = 10_000
"""Up to so many transactions are looked at as a whole: memory grows with their square."""
PART = 2_000
"""So many transactions of a longer history are looked at together."""
_RULES: Final = {
    "read-atomic": Rule.ATOMIC,
    "causal": Rule.CAUSAL,
    "repeatable-read": Rule.SERIAL,
    "snapshot-isolation": Rule.SNAPSHOT,
    "serializable": Rule.SERIAL,
}
_WEAKEST_FIRST: Final = sorted(
    LEVELS,
    key=lambda level: (
        (PLAIN, PROCESS_FORM, REALTIME_FORM).index(FORMS[level][1]),
        len(LEVELS[level]),
    ),
)
_SURVEY_MOVES: Final = 5_000_000
"""For all levels that may prove the one that was asked for."""
_IDLE_MOVES: Final = 1_000_000
"""For all other levels that are not cheap, once that one is decided."""
_NAMES: Final = {
    Rule.ATOMIC: ("G-single", "causal-violation", "fractured-read"),
    Rule.CAUSAL: ("G-single", "causal-violation"),
}
"""What breaks a weak level breaks the stronger ones as well, under the name that it has there."""


class Levels:
    """What is known of a history: the anomalies in it, and the levels that it keeps."""

    def __init__(self, anomalies: set[str]) -> None:
        self.anomalies = anomalies
        self.held: set[str] = set()
        self.undecided: set[str] = set()
        """Anomalies that may be there as well: looking for them took too long."""

    def hold(self, level: str) -> None:
        """Note that a level holds, and with it all that it implies."""
        self.held.update(name for name, less in LEVELS.items() if less <= LEVELS[level])

    def is_decided(self, level: str) -> bool:
        """Whether it is known if a level holds."""
        return level in self.held or bool(LEVELS[level] & self.anomalies)


def settle(graph: Graph, wanted: str, levels: Levels, budget: Budget) -> Iterator[Cycle]:
    """Decide a level, and all others as far as that is cheap. Yield what breaks them.

    Raises `BudgetSpent` if the one that is wanted was not decided.
    """
    isolation = Isolation(graph)
    if not (levels.anomalies or isolation.is_long) and isolation.has_order(STRONGEST, budget):
        levels.hold(STRONGEST)
        return
    for level in LEVELS:
        if (
            isolation.is_ordered(level)
            and not levels.is_decided(level)
            and not LEVELS[level] & levels.undecided
            # Not all edges of a lost update are in the graph.
            and not (FORMS[level][0] in _RULES and "lost-update" in levels.anomalies)
        ):
            levels.hold(level)
    first = _provable_first(wanted) if isolation.is_long else []
    survey, idle = budget.part(_SURVEY_MOVES), budget.part(_IDLE_MOVES)
    for level in [*first, *_WEAKEST_FIRST]:
        if levels.is_decided(level):
            continue
        allowed = idle if levels.is_decided(wanted) else survey
        if level == wanted or isolation.is_cheap(level):
            allowed = budget
        try:
            allowed.spend()
            cycles = isolation.refuted(level, allowed)
        except BudgetSpent:
            if level == wanted:
                raise
            continue
        if not cycles:
            levels.hold(level)
        levels.anomalies.update(cycle.name for cycle in cycles)
        yield from cycles


def _provable_first(level: str) -> list[str]:
    """Return a level after those that imply it and are easier to prove: time tells an order."""
    strict = {base: name for name, (base, form) in FORMS.items() if form == REALTIME_FORM}
    snapshot = strict["snapshot-isolation"]
    above = [STRONGEST, snapshot, strict[FORMS[level][0]]]
    return [*(name for name in above if LEVELS[level] <= LEVELS[name]), level, snapshot]


class Isolation:
    """Decides levels of one history, of which some versions have no known order."""

    def __init__(self, graph: Graph) -> None:
        self._graph = graph
        self.is_long = graph.size > SHORT_MAX

    @cached_property
    def _versions(self) -> list[Versions]:
        return self._graph.see_versions()

    @cached_property
    def _members(self) -> list[int]:
        """Crashed transactions that nobody saw are left out: they need not have happened."""
        involved: set[int] = set()
        for one in self._versions:
            involved.update(one.order, one.others, *one.readers.values())
        return sorted(involved)

    def is_ordered(self, level: str) -> bool:
        """Whether the order of all versions is known that the level heeds: cycles tell all then."""
        rule = _RULES.get(FORMS[level][0])
        if rule is None:
            return True
        return not (self._unordered if rule is Rule.SNAPSHOT else self._is_unordered_read)

    @cached_property
    def _unordered(self) -> list[Versions]:
        return [one for one in self._versions if len(one.others) > 1]

    @cached_property
    def _is_unordered_read(self) -> bool:
        return any(not one.readers.keys().isdisjoint(one.others) for one in self._unordered)

    def is_cheap(self, level: str) -> bool:
        """Whether a level is decided without assuming anything, and of the whole history."""
        return FORMS[level][0] in WEAK

    def has_order(self, level: str, budget: Budget, inferred: Iterable[Edge] = ()) -> bool:
        """Whether a quick search found an order that proves the level. Raises `BudgetSpent`.

        `inferred` says who has to commit before whom else.
        """
        base, form = FORMS[level]
        heeded = form if form == PROCESS_FORM else PLAIN
        versions, edges = self._part(self._members, heeded, budget)
        schedule = Schedule(
            versions,
            *self._spans(self._members),
            edges=[*edges, *inferred],
            in_time=form == REALTIME_FORM,
            snapshots=_RULES[base] is not Rule.SERIAL,
        )
        return schedule.exists(budget)

    def refuted(self, level: str, budget: Budget) -> list[Cycle]:
        """Return a cycle that the level forbids, whatever the order of versions was.

        It comes once for each kind of anomaly that it is. None: the level holds. Raises
        `BudgetSpent`.
        """
        base, form = FORMS[level]
        # Of a few registers the search tells the plainest of all cycles.
        if base in WEAK and (self.is_long or self._graph.is_cumulative or base not in _RULES):
            return self._refuted_weak(level, budget)
        if self.is_long and form == REALTIME_FORM and self.has_order(level, budget):
            return []

        if len(self._members) > WHOLE_MAX:
            return self._refuted_in_part(level, budget)

        def has_order(inferred: Iterable[Edge]) -> bool:
            return self.is_long and self.has_order(level, budget, inferred)

        return self._refute(level, self._members, budget, has_order)

    def _refuted_weak(self, level: str, budget: Budget) -> list[Cycle]:
        known = Precedence(self._graph, level, budget)
        rule = _RULES.get(FORMS[level][0])
        if (cycles := known.cycles()) or rule is None:
            return cycles
        steps = Visibility(known, self._versions, causal=rule is Rule.CAUSAL).refuted()
        if steps is None:
            return []
        # Where every writer was seen directly, the same proof holds for `read-atomic`.
        is_direct = all(len(cycle) == 2 for cycle in _cycles(steps) if cycle[0].kind == RW)
        return _named(steps, Rule.ATOMIC if is_direct else rule)

    def _refuted_in_part(self, level: str, budget: Budget) -> list[Cycle]:
        """Look at parts of a history: what follows there holds for the whole."""
        inferred: list[Edge] = []
        for start in range(0, len(self._members), PART // 2):

            def is_enough(known: Iterable[Edge], start: int = start) -> bool:
                inferred.extend(Edge(one + start, kind, two + start) for one, kind, two in known)
                return True

            members = self._members[start : start + PART]
            if cycles := self._refute(level, members, budget, is_enough):
                return cycles
        if self.has_order(level, budget, inferred):
            return []
        raise BudgetSpent(
            f"{WHOLE_MAX} transactions whose writes have no known order",
            "make transactions read a key before they write it, or make the history shorter",
        )

    def _refute(
        self,
        level: str,
        members: Sequence[int],
        budget: Budget,
        has_order: Callable[[Iterable[Edge]], bool],
    ) -> list[Cycle]:
        base, form = FORMS[level]
        versions, edges = self._part(members, form, budget)
        rule, spans = _RULES[base], self._spans(members)
        steps = refute(versions, edges, members, spans, rule, budget, has_order)
        return [] if steps is None else _named(steps, rule)

    def _spans(self, members: Iterable[int]) -> tuple[list[int], list[int]]:
        """Return when transactions were called, and when they returned."""
        call, ret = self._graph.call, self._graph.ret
        return [call[txn] for txn in members], [ret[txn] for txn in members]

    def _part(
        self, members: Sequence[int], form: str, budget: Budget
    ) -> tuple[list[Versions], list[Edge]]:
        """Return versions and order of some transactions, which are numbered anew."""
        number = {txn: place for place, txn in enumerate(members)}
        number[-1] = -1

        def known(txns: Iterable[int]) -> list[int]:
            return [number[txn] for txn in txns if txn in number]

        versions = [
            Versions(
                one.key,
                known(one.order),
                known(one.others),
                {
                    number[writer]: readers
                    for writer, who in one.readers.items()
                    if writer in number and (readers := known(who))
                },
            )
            for one in polled(self._versions, budget)
        ]
        if form == REALTIME_FORM:
            pairs, kind = realtime_edges(*self._spans(members), budget), REALTIME
        elif form == PROCESS_FORM:
            pairs, kind = self._graph.process_edges(members), PROCESS
        else:
            pairs, kind = [], PROCESS
        return versions, [Edge(source, kind, target) for source, target in polled(pairs, budget)]


def _named(steps: tuple[Step, ...], rule: Rule) -> list[Cycle]:
    """Return a cycle under the names of all anomalies that it is."""
    edges, known = zip(*steps, strict=True)
    proof = _cycles(steps)
    form = anomaly_form({edge.kind for cycle in proof for edge in cycle})
    if rule in _NAMES:
        names = _NAMES[rule]
    elif any(one.kind == other.kind == RW for c in proof for one, other in pairwise((*c, c[0]))):
        names = ("G2-item",)
    else:
        names = ("G-single" if sum(edge.kind == RW for edge in edges) < 2 else "G-nonadjacent",)
    return [Cycle(name + form, edges, known) for name in names]


def _cycles(steps: tuple[Step, ...]) -> list[tuple[Edge, ...]]:
    """Return a cycle, and those that prove the orders of versions that it rests on."""
    found: dict[int, tuple[Edge, ...]] = {}
    waiting = [steps]
    while waiting:
        cycle = waiting.pop()
        if cycle and id(cycle) not in found:
            found[id(cycle)] = tuple(step.edge for step in cycle)
            waiting += [known.otherwise for _, known in cycle if known is not None]
    return list(found.values())
