"""Faults with target nodes: one, a minority, the leader, ... or nodes by name."""

import random
from collections.abc import Mapping, Sequence
from typing import Any, ClassVar, Final

from labrys.control.choices import check_choice
from labrys.control.environments.base import Environment
from labrys.control.errors import UsageError
from labrys.control.nemesis import targets
from labrys.control.nemesis.package import FaultPackage, Options, Planned, deal
from labrys.control.systems.base import System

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
    """Targets to draw from: one, minority, leader, ..., or lists of nodes: `[leader, [n1, n3]]`.
    `minority-with-leader` and `minority-without-leader` only if you ask for them."""

    def check(self, nodes: Sequence[str] | None) -> None:
        """Raise UsageError for an unknown target."""
        super().check(nodes)
        if not self.targets:
            raise UsageError(f"targets: give at least one of {', '.join(targets.ALL_TARGETS)}")
        for target in self.targets:
            if isinstance(target, str):
                check_choice("target", target, targets.ALL_TARGETS)
            elif not target:
                raise UsageError("targets: a list of nodes is empty")
            elif nodes is not None:
                for node in target:
                    check_choice("node", node, nodes)


class TargetedFault(FaultPackage):
    """Draws its target from `_groups`, which a subclass sets."""

    choices = "targets"
    _groups: Sequence[Sequence[str | tuple[str, ...]]]

    def plan(self, turn: int, seed: str) -> dict[str, Any]:
        """Return the target nodes; see `targets.choose`."""
        target = deal(self._groups, turn, seed)
        return targets.choose(target, self.env.nodes, random.Random(f"{seed}/{turn}"))

    def settle(self, plan: Mapping[str, Any]) -> Planned:
        """Look up the leader if it is the target."""
        settled = self._with_leader(plan)
        return Planned(targets=tuple(settled["nodes"]), plan=settled)


class AimedFault(TargetedFault):
    """A fault that any node can be the target of."""

    options_type = AimedOptions
    leader_choices: ClassVar = {"targets": targets.OF_LEADER}

    def __init__(self, env: Environment, system: System, options: AimedOptions) -> None:
        super().__init__(env, system, options)
        named = [(target,) for target in options.targets if not isinstance(target, str)]
        by_name = [
            [name for name in group if name in options.targets and self._is_possible(name)]
            for group in GROUPS
        ]
        self._groups = [*filter(None, by_name), *named]
        if not self._groups:
            raise UsageError(
                f"{self.kind}: {len(env.nodes)} node(s) have no minority to target; use 3 nodes "
                "or more"
            )

    def _is_possible(self, target: str) -> bool:
        if target in targets.OF_LEADER and not self.knows_leaders:
            return False
        return not target.startswith("minority") or len(self.env.nodes) > 2
