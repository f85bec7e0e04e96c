"""Loss: some nodes lose a part of the packets that their peers send them."""

from collections.abc import Mapping, Sequence
from typing import Any

from labrys.control.errors import UsageError
from labrys.control.nemesis.at_event import EventFault
from labrys.control.nemesis.events.event_options import EventOptions
from labrys.control.nemesis.network import net
from labrys.control.nemesis.network.rule_fault import AimedRuleFault


class LossOptions(EventOptions, frozen=True, forbid_unknown_fields=True, kw_only=True):
    """Options of `faults: {loss: ...}`."""

    percent: tuple[float, ...] = (5.0, 20.0, 50.0)
    """Percentage of packets that are lost; each fault draws one value."""

    def check(self, nodes: Sequence[str] | None) -> None:
        """Raise UsageError for invalid percentages."""
        super().check(nodes)
        if not self.percent or not all(0 < one <= 100 for one in self.percent):
            raise UsageError("percent: give at least one value, each above 0 and at most 100")


class Loss(EventFault, AimedRuleFault):
    """Drops packets at random where they arrive, before any connection tracking.

    Only packets from peers: clients are not affected. TCP retransmits lost packets after 200 ms or
    more, so the database sees stalls, not gaps.
    """

    kind = "loss"
    start_f = "start-loss"
    stop_f = "stop-loss"
    mechanism = "iptables statistic DROP, chain LABRYS-LOSS"
    evidence = "packets dropped"
    undo_description = "flushing the chain"
    options_type = LossOptions
    _drawn_option = "percent"
    undone_text = "loses no packets"
    _net_kind = net.Lose.kind

    def applied_text(self, plan: Mapping[str, Any]) -> str:
        return f"loses {plan['percent']:g} % of packets"

    def _rule(self, node: str, plan: Mapping[str, Any]) -> net.Rule:
        return net.Lose(plan["percent"])
