"""Bandwidth: some nodes receive packets from their peers over a slow link.

The link sends one packet after the other. Packets that would wait for more than a second are
dropped, and TCP slows down. Clients are not affected.
"""

from collections.abc import Mapping, Sequence
from typing import Any

from labrys.control.errors import UsageError
from labrys.control.nemesis.at_event import EventFault
from labrys.control.nemesis.events.event_options import EventOptions
from labrys.control.nemesis.network import net
from labrys.control.nemesis.network.rule_fault import AimedRuleFault


class BandwidthOptions(EventOptions, frozen=True, forbid_unknown_fields=True, kw_only=True):
    """Options of `faults: {bandwidth: ...}`."""

    kbit_s: tuple[float, ...] = (64.0, 256.0, 1024.0)
    """The rate of the link, for all peers together; each fault draws one value."""

    def check(self, nodes: Sequence[str] | None) -> None:
        """Raise UsageError for invalid rates."""
        super().check(nodes)
        if not self.kbit_s or not all(1 <= one <= 1e6 for one in self.kbit_s):
            raise UsageError("kbit_s: give at least one value, each from 1 to 1000000")


class Bandwidth(EventFault, AimedRuleFault):
    """Limits the rate at which the targets receive from their peers."""

    kind = "bandwidth"
    start_f = "start-slow-line"
    stop_f = "stop-slow-line"
    mechanism = "iptables NFQUEUE and a helper process that throttles packets"
    evidence = "packets that had to wait"
    undo_description = "flushing the chain, stopping the helper"
    options_type = BandwidthOptions
    _drawn_option = "kbit_s"
    undone_text = "receives at full speed"
    _net_kind = net.Limit.kind

    def applied_text(self, plan: Mapping[str, Any]) -> str:
        return f"receives at {plan['kbit_s']:g} kbit/s"

    def shows_effect(self, facts: Mapping[str, Any]) -> bool:
        """Whether packets had to wait or were dropped."""
        return bool(facts["queued"] or facts["dropped"])

    def _rule(self, node: str, plan: Mapping[str, Any]) -> net.Rule:
        return net.Limit(plan["kbit_s"])
