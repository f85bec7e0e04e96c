"""Partitions: each node drops what arrives from the peers it holds a grudge against."""

import random
from collections.abc import Callable, Mapping, Sequence
from typing import Any, ClassVar, Final

from labrys.control.choices import check_choice
from labrys.control.environments.base import Environment
from labrys.control.errors import UsageError
from labrys.control.nemesis import targets
from labrys.control.nemesis.network import grudge as grudges
from labrys.control.nemesis.network import net
from labrys.control.nemesis.network._fault import RuleFault
from labrys.control.nemesis.network.grudge import Grudge
from labrys.control.nemesis.package import Options, Outcome, Planned, deal, only
from labrys.control.systems.base import System

RANDOM_SHAPES: Final[Mapping[str, Callable[[Sequence[str], random.Random], Grudge]]] = {
    "halves": lambda nodes, rng: grudges.halves(nodes),
    "random-halves": grudges.random_halves,
    "minority": grudges.minority,
    "isolate-one": grudges.isolate_one,
    "majorities-ring": grudges.majorities_ring,
    "bridge": grudges.bridge,
    "one-way": grudges.one_way,
}
"""Shapes that are drawn from the random stream alone."""

LEADER_SHAPES: Final[Mapping[str, Callable[[Sequence[str], str], Grudge]]] = {
    "isolate-leader": grudges.isolate,
    "leader-deaf": grudges.deaf,
    "leader-mute": grudges.mute,
}
"""Shapes around the current leader."""

GROUPS: Final = (
    ("isolate-leader",),
    ("halves", "random-halves", "minority"),
    ("isolate-one",),
    ("majorities-ring",),
    ("bridge",),
    ("one-way", "leader-deaf", "leader-mute"),
)
"""Each group comes up once per round: six faults, a minute at the default interval."""

SHAPES: Final = tuple(shape for group in GROUPS for shape in group)


class PartitionOptions(Options, frozen=True, forbid_unknown_fields=True, kw_only=True):
    """Options of `faults: {partition: ...}`."""

    shapes: tuple[str, ...] = SHAPES
    """Shapes of partitions, e.g. halves or isolate-leader; each group of shapes comes up in
    turn."""

    def check(self, nodes: Sequence[str] | None) -> None:
        """Raise UsageError for a shape that does not exist."""
        super().check(nodes)
        if not self.shapes:
            raise UsageError(f"shapes: give at least one of {', '.join(SHAPES)}")
        for shape in self.shapes:
            check_choice("partition shape", shape, SHAPES)


class Partition(RuleFault):
    """Cuts the network between nodes."""

    kind = "partition"
    start_f = "start-partition"
    stop_f = "stop-partition"
    shade = "#e9a0a0"
    mechanism = "iptables DROP by source, chain LABRYS"
    evidence = "packets dropped"
    cure_word = "emptying the chain"
    options_type = PartitionOptions
    choices = "shapes"
    leader_choices: ClassVar = {"shapes": frozenset(LEADER_SHAPES)}
    healed_word = "receives from all peers"
    _net_kind = net.Drop.kind

    def __init__(self, env: Environment, system: System, options: PartitionOptions) -> None:
        super().__init__(env, system, options)
        shapes = options.shapes if self.knows_leaders else {*options.shapes} - {*LEADER_SHAPES}
        self._groups = only(GROUPS, shapes)
        self.backends: dict[str, str] = {}
        """By node: what drops the packets, such as a version of iptables. Known after `set_up`."""

    def plan(self, turn: int, seed: str) -> dict[str, Any]:
        """Return `{"shape":..., "grudge":...}`, or with a `fallback` for shapes around a leader."""
        shape = deal(self._groups, turn, seed)
        rng = random.Random(f"{seed}/{turn}")
        if shape in LEADER_SHAPES:
            return {"shape": shape, **targets.choose(targets.LEADER, self.env.nodes, rng)}
        return {
            "shape": shape,
            "grudge": grudges.to_json(RANDOM_SHAPES[shape](self.env.nodes, rng)),
        }

    def settle(self, plan: Mapping[str, Any]) -> Planned:
        """Look up the leader if the shape needs it, and compute the grudge."""
        settled = dict(plan)
        if targets.needs_leader(plan):
            settled = self._with_leader(plan)
            grudge = LEADER_SHAPES[plan["shape"]](self.env.nodes, settled["nodes"][0])
            settled["grudge"] = grudges.to_json(grudge)
        settled["mechanism"] = ", ".join(sorted(set(self.backends.values())))
        cut_off = grudges.cut_off(self.env.nodes, grudges.from_json(settled["grudge"]))
        return Planned(targets=cut_off, plan=settled)

    def apply(self, planned: Planned) -> Outcome:
        """Give every node its rule; nodes without a grudge get an empty one."""
        grudge = grudges.from_json(planned.plan["grudge"])
        rules = {node: net.Drop(grudge.get(node, frozenset())) for node in self.env.nodes}
        _, errors = self._each(rules, lambda node: self._net.impair(node, rules[node]))
        done = {
            node: f"drops packets from {', '.join(sorted(drops))}"
            for node, drops in grudge.items()
            if node not in errors
        }
        return Outcome(done=done, errors=errors)

    def set_up(self) -> None:
        """Prepare the network. Raises MachineError if it cannot drop packets."""
        self.backends = self._net.prepare(self._net_kind)
