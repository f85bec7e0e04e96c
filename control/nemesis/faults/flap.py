"""Flapping links: packets from peers get through to some nodes, then not, several times a second.

Each target has its own random times, so a link between two targets is up only while both let
packets through.
"""

from collections.abc import Mapping, Sequence
from typing import Any

from labrys.control.errors import UsageError
from labrys.control.nemesis.aimed import AimedOptions
from labrys.control.nemesis.network import net
from labrys.control.nemesis.network.rule_fault import AimedRuleFault


class FlapOptions(AimedOptions, frozen=True, forbid_unknown_fields=True, kw_only=True):
    """Options of `faults: {flap: ...}`."""

    flap_ms: tuple[float, ...] = (100.0, 300.0, 1000.0)
    """How long a link stays up or down, on average; each fault draws one value."""

    def check(self, nodes: Sequence[str] | None) -> None:
        """Raise UsageError for invalid times."""
        super().check(nodes)
        if not self.flap_ms or not all(20 <= one <= 60_000 for one in self.flap_ms):
            raise UsageError("flap_ms: give at least one value, each from 20 to 60000")


class Flap(AimedRuleFault):
    """Repeatedly cuts the links from all peers to the targets. Clients are not affected."""

    kind = "flap"
    start_f = "start-flapping"
    stop_f = "stop-flapping"
    mechanism = "a helper process turns iptables DROP rules on and off"
    evidence = "packets dropped"
    undo_description = "stopping the helper, flushing the chain"
    options_type = FlapOptions
    _drawn_option = "flap_ms"
    undone_text = "receives from all peers"
    _net_kind = net.Flap.kind

    def plan(self, turn: int, seed: str) -> dict[str, Any]:
        """Return the target and how fast links flap."""
        return {**super().plan(turn, seed), "seed": f"{seed}/{turn}"}

    def applied_text(self, plan: Mapping[str, Any]) -> str:
        return f"links from peers go up and down every {plan['flap_ms']:g} ms"

    def _rule(self, node: str, plan: Mapping[str, Any]) -> net.Rule:
        return net.Flap(plan["flap_ms"], f"{plan['seed']}/{node}")
