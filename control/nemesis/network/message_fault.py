"""Messages that come twice, or out of order. TCP would hide both, so only a router can do that."""

import random
from collections.abc import Mapping, Sequence
from typing import Any, ClassVar

from labrys.control.errors import UsageError
from labrys.control.nemesis.aimed import AimedOptions
from labrys.control.nemesis.network import net
from labrys.control.nemesis.network.rule_fault import AimedRuleFault


class MessageOptions(AimedOptions, frozen=True, forbid_unknown_fields=True, kw_only=True):
    """Options of `faults: {duplicate: ...}` and of `reorder`."""

    percent: tuple[float, ...] = (20.0, 50.0)
    """Percentage of messages that are affected; each fault draws one value."""
    within_ms: tuple[float, ...] = (20.0, 200.0, 1000.0)
    """The maximum delay of an affected message or its copy; each fault draws one value."""

    def check(self, nodes: Sequence[str] | None) -> None:
        """Raise UsageError for invalid values."""
        super().check(nodes)
        for name, most in (("percent", 100), ("within_ms", 60_000)):
            values = getattr(self, name)
            if not values or not all(0 < one <= most for one in values):
                raise UsageError(f"{name}: give at least one value, above 0 and at most {most}")


class MessageFault(AimedRuleFault):
    """Hits some of the messages that peers send to the targets."""

    options_type = MessageOptions
    undo_description = "removing the rule"
    undone_text = "receives as sent"
    _rule_type: ClassVar[type[net.Double | net.Shuffle]]
    _how: ClassVar[str]
    options: MessageOptions

    @classmethod
    def refusal(cls, system: type, given: Mapping[str, Any]) -> str | None:
        if not getattr(system, "_speaks_lines", False):
            return (
                "this fault only works with --system maelstrom, whose messages pass through labrys"
            )
        return super().refusal(system, given)

    def plan(self, turn: int, seed: str) -> dict[str, Any]:
        """Return the target, the percentage and the time."""
        rng, options = random.Random(f"{seed}/how/{turn}"), self.options
        how = {"percent": rng.choice(options.percent), "within_ms": rng.choice(options.within_ms)}
        return super().plan(turn, seed) | how

    def applied_text(self, plan: Mapping[str, Any]) -> str:
        percent, within_ms = plan["percent"], plan["within_ms"]
        return f"receives {percent:g} % of messages {self._how} up to {within_ms:g} ms later"

    def _rule(self, node: str, plan: Mapping[str, Any]) -> net.Rule:
        return self._rule_type(plan["percent"], plan["within_ms"])
