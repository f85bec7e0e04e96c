"""Keeps the conditions of moves in force; see `nemesis.timing.moves.conditions`."""

from collections.abc import Callable, Mapping, Sequence
from typing import Any

from labrys.checkers.fault_kinds import fault_kind
from labrys.control.moves.injector import Injector
from labrys.control.nemesis.events import events
from labrys.control.nemesis.events.background import BACKGROUND
from labrys.control.nemesis.timing.moves import conditions
from labrys.control.nemesis.timing.moves.conditions import LEADERSHIP, MEMBERSHIP, RESTART
from labrys.control.nemesis.timing.moves.moves import Condition, Move


class Held:
    """The conditions of one run."""

    def __init__(self, faults: Injector, members: Sequence[str]) -> None:
        self._faults, self._members = faults, members
        self._listed: Sequence[Condition] = ()
        """Those of the last move that has begun. Some may have been lifted."""
        self._change: Mapping[str, Any] = {}
        """What the last change of members did."""
        self.begun: list[str] = []
        """The kinds that began in the current move."""

    @property
    def kinds(self) -> set[str]:
        """The kinds of the conditions in force."""
        return {each.kind for each in self._listed} & self._faults.in_force.keys()

    def kept_by(self, move: Move) -> set[str]:
        """Return the kinds of the conditions that stay in force in the next move."""
        return {each.kind for each in move.under if each in self._listed} & self.kinds

    def begin(
        self, move: Move, nodes_of: Callable[[str], Sequence[str]], latency_s: float
    ) -> str | None:
        """Begin the new conditions of a move, and return the first node that they hit."""
        new = [each for each in move.under if each not in self._listed]
        self._listed, self.begun = move.under, [each.kind for each in new]
        for condition in new:
            kind, nodes = condition.kind, nodes_of(condition.target)
            plan = conditions.plan_of(condition, self._faults.packages[kind], nodes, move.draw)
            if fault_kind(kind).can_wait:  # the move has chosen the moment
                plan = events.without_event(plan)
            is_interrupted = kind == MEMBERSHIP and (move.until_sent or move.until_heard)
            if is_interrupted or kind in (LEADERSHIP, RESTART):
                # A graceful stop has to meet writes that are in flight.
                delay_s = round(2 * latency_s, 6) if kind == RESTART else 0
                plan |= {BACKGROUND: True, events.DELAY: delay_s}
            done = self._faults.apply(kind, plan)
            if kind == MEMBERSHIP:
                self._change = done
        return nodes_of(new[0].target)[0] if new else None

    def has_ended(self, kind: str) -> bool:
        """Whether no fault of this kind is still being applied in the background."""
        background = self._faults.background(kind)
        return background is None or background.result is not None

    def lift(self) -> None:
        """End the conditions early, because the nodes need not serve in spite of them.

        Removed members stay out, since the others do not need them.
        """
        self._faults.undo(*self.kinds - {MEMBERSHIP})

    @property
    def removed(self) -> list[str]:
        """The nodes that a condition has removed from the members."""
        if MEMBERSHIP not in self._faults.in_force:
            self._change = {}
        elif (background := self._faults.background(MEMBERSHIP)) and background.result:
            self._change = {**self._change, "observed": background.result.observed}
        observed = self._change.get("observed", {})
        left = observed.get("members") or (observed.get("steps") or [self._members])[-1]
        has_removed = not {*left}.isdisjoint(self._members)  # otherwise it was in another role
        return [node for node in self._members if node not in left and has_removed]

    @property
    def leaving(self) -> list[str]:
        """The nodes whose removal has been asked for, but is not known to be complete."""
        removed = self.removed
        return [node for node in self._change.get("nodes", ()) if node not in removed]
