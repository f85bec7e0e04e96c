"""Faults with target nodes: one, a minority, the leader, ... or nodes by name."""

import random
from collections.abc import Mapping, Sequence
from typing import Any, ClassVar, Final

from labrys.control.base.node_names import by_role
from labrys.control.environments.base import Environment
from labrys.control.errors import UsageError
from labrys.control.nemesis.package import (
    FaultPackage,
    Options,
    Planned,
    deal,
    leading_roles,
    only,
)
from labrys.control.nemesis.targets import nodes as targets
from labrys.control.nemesis.targets import target_words
from labrys.control.nemesis.targets.target_words import Target
from labrys.control.systems.base import System
from labrys.control.systems.roles.role import Role
from labrys.control.systems.roles.stack import Stack

GROUPS: Final = (
    ("leader",),
    ("one",),
    ("minority", targets.WITH_LEADER, targets.WITHOUT_LEADER),
    ("majority", "all", "subset"),
)
"""Each group comes up once per round. Without a majority no operation can succeed, and a history of
failures shows little: hence only one turn in four."""


class AimedOptions(Options, frozen=True, forbid_unknown_fields=True, kw_only=True):
    """Options of faults with target nodes."""

    targets: tuple[str | tuple[str, ...], ...] = targets.TARGETS
    """The targets that each fault chooses from: one, minority, leader, ..., a node, a role, or a
    target within a role such as `app.one`. Nodes in a nested list are targeted together, as in
    `[leader, [n1, n3]]`. `minority-with-leader` and `minority-without-leader` are used only if you
    name them."""

    def check(self, nodes: Sequence[str] | None) -> None:
        """Raise UsageError for an unknown target."""
        super().check(nodes)
        if not self.targets:
            raise UsageError(f"targets: give at least one of {', '.join(targets.ALL_TARGETS)}")
        for target in self.targets:
            if isinstance(target, str):
                self._check_word(target, nodes)
            elif not target:
                raise UsageError("targets: a list of nodes is empty")
            else:
                target_words.check_together(target, nodes)

    def _check_word(self, word: str, nodes: Sequence[str] | None) -> None:
        if target_words.BETWEEN in word:
            raise UsageError(
                f"{word}: only the `partition` and `answers` faults accept a target with two sides "
                "(A/B)"
            )
        target_words.check(word, nodes)


class TargetedFault(FaultPackage):
    """Draws its target from `_groups`, which a subclass sets."""

    choices = "targets"
    _groups: Sequence[Sequence[Target]]

    def plan(self, turn: int, seed: str) -> dict[str, Any]:
        """Return the target nodes; see `targets.choose`."""
        target = deal(self._groups, turn, seed)
        return self._choose(target, random.Random(f"{seed}/{turn}"))

    def _choose(self, target: Target, rng: random.Random) -> dict[str, Any]:
        return target_words.choose(target, self.env.nodes, rng)

    def settle(self, plan: Mapping[str, Any]) -> Planned:
        """Look up the leader if it is the target."""
        settled = self._with_leader(plan)
        return Planned(targets=tuple(settled["nodes"]), plan=settled)


class AimedFault(TargetedFault):
    """A fault that any node can be the target of."""

    options_type = AimedOptions
    leader_choices: ClassVar = {"targets": targets.OF_LEADER}
    _drawn_option: ClassVar[str | None] = None
    """The option of which each fault draws one value. Its plan has that value by the same name."""

    @classmethod
    def refusal(cls, system: type, given: Mapping[str, Any]) -> str | None:
        """See `FaultPackage`; also for a target that lies wholly in such roles."""
        roles: Mapping[str, Role] = system.roles if issubclass(system, Stack) else {}
        spared = {name: "runs only once" for name, role in roles.items() if role.once}
        spared |= cls.out_of_reach(system)
        for target in given.get("targets") or () if spared else ():
            words = target if isinstance(target, list | tuple) else [target]
            hit = [target_words.role_in(str(word)) for word in words]
            if hit and spared.keys() >= {*hit}:
                return f"{words[0]}: {hit[0]} {spared[hit[0]]}"
        return super().refusal(system, given)

    def __init__(self, env: Environment, system: System, options: AimedOptions) -> None:
        super().__init__(env, system, options)
        wanted = [
            target
            for target in options.targets
            if self.knows_leaders or not target_words.names_leader(target)
        ]
        named = [(target,) for target in wanted if target not in targets.ALL_TARGETS]
        usual = only(GROUPS, [target for target in wanted if isinstance(target, str)])
        leading = leading_roles(type(system))
        drawn = target_words.for_each_role(usual, env.nodes, leading)
        spared = self.spared(type(system))
        left_out = {*spared, *self.out_of_reach(type(system))}
        others = tuple(role for role in by_role(env.nodes) if role not in spared)
        useful = [
            tuple(
                others if word == "all" and spared and others else word
                for word in group
                if target_words.role_in(word) not in left_out
            )
            for group in drawn
        ]
        self._groups = [*filter(None, useful), *named] or drawn
        if not self._groups:
            most = max(map(len, by_role(env.nodes).values()))
            raise UsageError(
                f"{self.kind}: a cluster of {most} node(s) has no minority to target; use 3 nodes "
                "or more"
            )

    def plan(self, turn: int, seed: str) -> dict[str, Any]:
        """Return the target nodes, and the value that this fault draws."""
        plan = super().plan(turn, seed)
        if (name := self._drawn_option) is not None:
            plan[name] = random.Random(f"{seed}/{name}/{turn}").choice(getattr(self.options, name))
        return plan
