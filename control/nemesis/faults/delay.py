"""Delay: packets from peers are held back on their way into some nodes."""

import random
from collections.abc import Mapping, Sequence
from typing import Any, Final

from labrys.control.errors import UsageError
from labrys.control.nemesis.at_event import EventFault
from labrys.control.nemesis.events.event_options import EventOptions
from labrys.control.nemesis.network import net
from labrys.control.nemesis.network.rule_fault import AimedRuleFault
from labrys.control.nemesis.targets import nodes as targets

_EFFECTIVE_FROM: Final = 0.5
"""The fault took effect if packets waited for at least this part of the requested delay."""


class DelayOptions(EventOptions, frozen=True, forbid_unknown_fields=True, kw_only=True):
    """Options of `faults: {delay: ...}`."""

    delay_ms: tuple[float, ...] = (20.0, 100.0, 400.0)
    """Delay of each packet; each fault draws one value."""
    jitter: float = 0.3
    """Random variation, as a fraction of the delay: 0.3 means up to 30 % longer or shorter."""
    reorder: bool = False
    """Whether jitter may change the order of packets. Otherwise each waits for those before it."""

    def check(self, nodes: Sequence[str] | None) -> None:
        """Raise UsageError for invalid delays."""
        super().check(nodes)
        if not self.delay_ms or not all(0 < one <= 60_000 for one in self.delay_ms):
            raise UsageError("delay_ms: give at least one value, each above 0 and at most 60000")
        if not 0 <= self.jitter <= 1:
            raise UsageError(
                f"jitter: must be a fraction of the delay, from 0 to 1, not {self.jitter:g}"
            )


class Delay(EventFault, AimedRuleFault):
    """Delays what peers send to the targets. Clients are not affected."""

    kind = "delay"
    start_f = "start-delay"
    stop_f = "stop-delay"
    mechanism = "iptables NFQUEUE and a helper process that delays packets"
    evidence = "how long packets were delayed"
    undo_description = "flushing the chain, stopping the helper"
    options_type = DelayOptions
    undone_text = "receives without delay"
    _net_kind = net.Delay.kind
    options: DelayOptions

    def plan(self, turn: int, seed: str) -> dict[str, Any]:
        """Return the target and the delay."""
        options = self.options
        order = "reorder" if options.reorder else "keep"
        delay_ms = random.Random(f"{seed}/delay/{turn}").choice(options.delay_ms)
        more = {"delay_ms": delay_ms, "jitter_ms": round(delay_ms * options.jitter, 3)}
        return {**super().plan(turn, seed), **more, "order": order, "seed": f"{seed}/{turn}"}

    def _with_leader(self, plan: Mapping[str, Any]) -> dict[str, Any]:
        """The `order` of this plan is that of packets, so the one of nodes is drawn again."""
        if not targets.needs_leader(plan):
            return dict(plan)
        drawn = targets.choose(plan["targets"], self.env.nodes, random.Random(plan["seed"]))
        settled = super()._with_leader({**plan, "order": drawn.get("order")})
        return settled | {"order": plan["order"]}

    def applied_text(self, plan: Mapping[str, Any]) -> str:
        return f"receives {plan['delay_ms']:g} ms late"

    def shows_effect(self, facts: Mapping[str, Any]) -> bool:
        """Whether packets were delayed for about as long as requested."""
        return bool(facts["mean_ms"] >= _EFFECTIVE_FROM * facts["asked_ms"])

    def _rule(self, node: str, plan: Mapping[str, Any]) -> net.Rule:
        may_reorder = plan.get("order") == "reorder"
        return net.Delay(plan["delay_ms"], plan["jitter_ms"], may_reorder, plan.get("seed", ""))
