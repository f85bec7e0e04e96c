"""Silent connections: a firewall or a NAT forgets one connection, while new ones work.

This finds programs that wait on a connection without a timeout, or that keep it after one.
"""

from collections.abc import Mapping
from typing import Any

from labrys.control.nemesis.aimed import AimedOptions
from labrys.control.nemesis.network import net
from labrys.control.nemesis.network.rule_fault import AimedRuleFault


class SilenceOptions(AimedOptions, frozen=True, forbid_unknown_fields=True, kw_only=True):
    """Options of `faults: {silence: ...}`."""

    targets: tuple[str | tuple[str, ...], ...] = ("one",)
    """The same targets as for `kill`. Each of them loses one connection."""


class Silence(AimedRuleFault):
    """Drops all packets of one connection between a target and a peer, for the rest of the run."""

    kind = _net_kind = net.Silence.kind
    start_f = "silence"
    stop_f = "stay-silent"
    mechanism = "iptables DROP of one connection (chain LABRYS-SILENCE)"
    evidence = "the connection that was chosen"
    undo_description = "nothing: the program has to connect again"
    options_type = SilenceOptions
    undone_text = "can open new connections"
    is_one_per_node = False

    def plan(self, turn: int, seed: str) -> dict[str, Any]:
        """Return the targets, and the seed that chooses their connections."""
        return super().plan(turn, seed) | {"seed": f"{seed}/{turn}"}

    def applied_text(self, plan: Mapping[str, Any]) -> str:
        return "has a silent connection, if it keeps any open"

    def shows_effect(self, facts: Mapping[str, Any]) -> bool:
        """Whether there was a connection. It need not carry a packet before the fault ends."""
        return bool(facts["connections"])

    def _rule(self, node: str, plan: Mapping[str, Any]) -> net.Rule:
        return net.Silence(f"{plan['seed']}/{node}")
