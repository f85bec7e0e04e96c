"""What experiments have proved about a failure: as data, as a sentence and as part of its name."""

from collections.abc import Collection, Sequence
from typing import Final, NamedTuple

import msgspec
from msgspec.structs import replace

from labrys.checkers.fault_kinds import RANKED, fault_kind
from labrys.control.base.node_names import NO_ROLE, role_of
from labrys.control.experiments.steps import listed_steps
from labrys.control.judging.failures import names
from labrys.control.spec.spec import Spec

_LOADS: Final = {
    names.ALONE: "One request at a time is enough.",
    names.OTHER_OBJECTS: "One request at a time is enough, if some are for other objects.",
    names.RACE: "It has appeared only when requests overlap.",
}


class Needs(msgspec.Struct, frozen=True):
    """A variant of a run that has fewer faults and fails in the same way."""

    kinds: tuple[str, ...]
    seed: int
    fault: int | None = None
    """The position of the only fault that is left. An excerpt may have its whole episode."""
    excerpt: int | None = None
    """If few operations are enough too: the number of that test among those of `Excerpts`."""
    also_with: tuple[str, ...] = ()
    """Other kinds of faults that have shown the failure in the place of these."""

    def applied_to(self, spec: Spec) -> Spec:
        """Return the variant of a test that lists its faults or its moves, or of its excerpt."""
        spec = replace(spec, seed=self.seed)
        if self.fault is not None and self.excerpt is None:
            spec = replace(spec, fault_plan=[spec.fault_plan[self.fault]])
        return listed_steps(spec).keeping(self.kinds)


class Trigger(NamedTuple):
    """A kind of fault that has shown a failure."""

    kind: str
    nodes: Sequence[str] = ()
    sides: str = ""
    is_own: bool = False
    """Whether the fault is from the system's file."""

    def in_words(self, *, names_nodes: bool) -> str:
        """Return it with its roles, or in a system without roles perhaps with its nodes."""
        roles = {*map(role_of, self.nodes)}
        hit = roles if roles != {NO_ROLE} else {*self.nodes} if names_nodes else set()
        noun = fault_kind(self.kind, is_own=self.is_own).noun
        if not (hit and fault_kind(self.kind).names_targets):
            return f"{noun} ({self.sides})" if self.sides and names_nodes else noun
        return f"{noun} of {' and '.join(sorted(hit))}"


class Cause(NamedTuple):
    """The result of the experiments on one failure."""

    needs: Needs
    triggers: Sequence[Sequence[Trigger]] = ()
    """The failure has appeared with one fault of each group, and not without a fault."""
    moment: str = ""
    """When a single fault has hit, in words."""
    is_complete: bool = False
    """Whether it has also passed without each group, and with every other kind in its place."""
    load: str = ""
    """If it appears without a fault: what it takes instead, if that is known; see `names`."""
    related: names.Failure | None = None
    """A related failure that a rerun has shown in its place."""
    had_faults: bool = True
    in_a_row: int = 0
    """The number of faults, if it took several that directly follow each other."""
    called: Collection[str] = ()
    """The nodes that others depend on."""

    def sentence(self) -> str:
        """Return what was proved, and no more."""
        seen_as = f" A rerun showed it as {self.related.name}." if self.related else ""
        if not self.triggers:
            first = ["This also fails without any fault."] * self.had_faults
            return " ".join([*first, *filter(None, [_LOADS.get(self.load)])]) + seen_as
        is_single = self.needs.fault is not None
        groups = [[each.in_words(names_nodes=is_single) for each in its] for its in self.triggers]
        has_choice = any(len(group) > 1 for group in groups)
        told = [_listed(group, "or") for group in groups]
        faults = ", together with ".join(told) if has_choice else _listed(told, "and")
        if self.in_a_row:
            faults += f" ({self.in_a_row} faults in a row)"
        elif is_single:
            faults += self.moment
        if self.load:
            return f"This also fails without any fault, when requests overlap, and with {faults}."
        verb = "needs" if self.is_complete and not has_choice else "happens with"
        return f"This {verb} {faults}.{seen_as}"

    def label(self) -> str:
        """Return the last part of a narrower name, which tells this cause from others."""
        if self.load or not self.triggers:
            return self.load
        order = [*RANKED, *sorted(each.kind for its in self.triggers for each in its)]
        first = {min(self._naming_kinds(its), key=order.index) for its in self.triggers}
        return names.label_of_faults(sorted(first, key=order.index))

    def _naming_kinds(self, group: Sequence[Trigger]) -> list[str]:
        """Return the kinds of a group that may name the failure.

        To its callers, a dependency that stops has lost a response. If that is enough, it depends
        on the exact moment whether a stop is enough too, and the name must not.
        """
        if all(each.kind != "answers" for each in group):
            return [each.kind for each in group]
        of_callers = (each for each in group if not each.nodes or {*each.nodes} - {*self.called})
        return ["answers", *(each.kind for each in of_callers)]


def _listed(words: Sequence[str], conjunction: str) -> str:
    *others, last = words
    return f"{', '.join(others)} {conjunction} {last}" if others else last
