"""What network faults share: they act through the `Net` of their environment."""

from abc import abstractmethod
from collections.abc import Callable, Iterable, Mapping
from functools import cached_property
from typing import Any, ClassVar, TypeVar

from labrys.control.nemesis.aimed import AimedFault
from labrys.control.nemesis.network.iptables import IptablesNet
from labrys.control.nemesis.network.net import Net, Rule
from labrys.control.nemesis.package import FaultPackage, Outcome, Planned, each

T = TypeVar("T")


class NetFault(FaultPackage):
    """A fault of the network."""

    undo_order = 0
    nodes_min = 2
    _net_kind: ClassVar[str]
    """What it asks of the `Net`; a subclass may have another `kind`."""

    def set_up(self) -> None:
        """Prepare the network. Raises MachineError if it cannot do this fault."""
        self._net.prepare(self._net_kind)

    def tear_down(self) -> None:
        """Remove all that this fault left in the network."""
        self._net.close(self._net_kind)

    @cached_property
    def _net(self) -> Net:
        offered = getattr(self.env, "network", None)
        return offered if isinstance(offered, Net) else IptablesNet(self.env)

    def _each(
        self, nodes: Iterable[str], action: Callable[[str], T]
    ) -> tuple[dict[str, T], dict[str, str]]:
        return each(nodes, action, in_parallel=self._net.is_remote)


class RuleFault(NetFault):
    """A fault that holds until its rules are cleared."""

    undone_text: ClassVar[str]
    """What a node does after the undo."""

    def undo(self) -> Outcome:
        """Clear the rules of all nodes; the evidence is what they counted."""
        found, errors = self._each(
            self._undone_nodes, lambda node: self._net.clear(node, self._net_kind)
        )
        observed = {node: counters for node, counters in found.items() if counters}
        return Outcome(
            done=dict.fromkeys(found, self.undone_text),
            observed=observed,
            took_effect=any(map(self.shows_effect, observed.values())),
            errors=errors,
        )

    def shows_effect(self, facts: Mapping[str, Any]) -> bool:
        """Whether the fault took effect on a node with these counters."""
        return bool(facts["packets"])


class AimedRuleFault(RuleFault, AimedFault):
    """Gives each of its targets a rule."""

    is_one_per_node: ClassVar[bool] = True

    def apply(self, planned: Planned) -> Outcome:
        """Put the rule in force on the targets."""
        plan = planned.plan
        done, errors = self._each(
            planned.targets, lambda node: self._net.impair(node, self._rule(node, plan))
        )
        return Outcome(done=dict.fromkeys(done, self.applied_text(plan)), errors=errors)

    @abstractmethod
    def applied_text(self, plan: Mapping[str, Any]) -> str:
        """Return a short text about what a plan does to a node."""

    @abstractmethod
    def _rule(self, node: str, plan: Mapping[str, Any]) -> Rule:
        """Return the rule of a plan for one target."""
