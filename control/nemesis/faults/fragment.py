"""Short reads and writes on TCP connections.

TCP carries a stream of bytes, so a program must expect both on a healthy network too. On a local
network they are rare, which hides code that takes one `recv` for one message, or that ignores the
result of `send`.
"""

from collections.abc import Mapping
from typing import Any

from labrys.control.nemesis.aimed import AimedOptions
from labrys.control.nemesis.network import net
from labrys.control.nemesis.network.rule_fault import AimedRuleFault


class FragmentOptions(AimedOptions, frozen=True, forbid_unknown_fields=True, kw_only=True):
    """Options of `faults: {fragment: ...}`."""

    targets: tuple[str | tuple[str, ...], ...] = ("all",)
    """The same targets as for `kill`."""
    to_clients: bool = True
    """Whether the responses to labrys's clients arrive in pieces too. Turn this off if your client
    assumes that one read returns a whole response."""


class Fragment(AimedRuleFault):
    """Makes reads and non-blocking writes short on the targets' TCP connections. No data is
    lost."""

    kind = _net_kind = net.Fragment.kind
    start_f = "start-fragmenting"
    stop_f = "stop-fragmenting"
    mechanism = "delivering data in pieces, through a small send buffer"
    evidence = "packets that were split"
    undo_description = "delivering whole packets again"
    options_type = FragmentOptions
    nodes_min = 1
    undone_text = "transfers whole packets"
    options: FragmentOptions

    @classmethod
    def is_survived_by(cls, system: type) -> bool:
        """Every system promises that, because TCP never preserves the boundaries of writes."""
        return True

    def plan(self, turn: int, seed: str) -> dict[str, Any]:
        """Return the targets, and whether clients are affected."""
        return super().plan(turn, seed) | {"to_clients": self.options.to_clients}

    def applied_text(self, plan: Mapping[str, Any]) -> str:
        return "transfers data in pieces"

    def _rule(self, node: str, plan: Mapping[str, Any]) -> net.Rule:
        return net.Fragment(plan["to_clients"])
