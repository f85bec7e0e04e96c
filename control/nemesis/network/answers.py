"""Lost answers: requests arrive and are executed, but their clients never hear of it.

This finds clients and databases that repeat a request, and so execute it twice. With roles the
client may be a node: `db/app` are the answers of `db` to `app`.
"""

import random
from collections.abc import Mapping, Sequence
from typing import Any, cast

from labrys.control.environments.base import Environment
from labrys.control.errors import UsageError
from labrys.control.nemesis._targeting import target_words
from labrys.control.nemesis._targeting.target_words import BETWEEN, Target
from labrys.control.nemesis._timing.events import EventOptions
from labrys.control.nemesis.aimed import AimedOptions
from labrys.control.nemesis.at_event import EventFault
from labrys.control.nemesis.network import net
from labrys.control.nemesis.network.rule_fault import AimedRuleFault
from labrys.control.nemesis.package import Outcome, Planned
from labrys.control.nemesis.targets import TARGETS
from labrys.control.node_names import role_of
from labrys.control.systems._roles.stack import Stack
from labrys.control.systems.base import HasEndpoint, System


class _AnswersOptions(EventOptions, frozen=True, forbid_unknown_fields=True, kw_only=True):
    """Options of `faults: {answers: ...}`."""

    targets: tuple[str | tuple[str, ...], ...] = TARGETS
    """The same targets as for `kill`. `db/app` drops only the responses from `db` to `app`."""

    def _check_word(self, word: str, nodes: Sequence[str] | None) -> None:
        if BETWEEN not in word:
            super()._check_word(word, nodes)
            return
        sides = word.split(BETWEEN)
        if len(sides) != 2 or sides[0] == sides[1]:
            raise UsageError(
                f"{word}: name two different sides, first the server and then its client, as in "
                "db/app"
            )
        target_words.check_together(sides, nodes)
        if target_words.names_leader(sides[1]):
            raise UsageError(f"{word}: only the first side (the server) may refer to the leader")


class Answers(EventFault, AimedRuleFault):
    """Drops what the targets send to clients, but not what they send to peers.

    The clients of a role that labrys does not talk to are the nodes of the other roles. Only
    packets with data count: clients can still connect, and TCP confirms their requests.
    """

    kind = "answers"
    start_f = "start-losing-answers"
    stop_f = "stop-losing-answers"
    shade = "#c9b8e8"
    mechanism = "iptables DROP of responses to clients (chain LABRYS-ANSWERS)"
    evidence = "packets dropped"
    cure_word = "flushing the chain"
    options_type = _AnswersOptions
    system_capability = HasEndpoint
    nodes_min = 1
    healed_word = "answers again"
    _net_kind = net.Mute.kind
    _hits_only_servers = True

    @classmethod
    def _out_of_reach(cls, system: type) -> Mapping[str, str]:
        silent = system.without_port if issubclass(system, Stack) else ()
        return dict.fromkeys(silent, "has no client port; set one with Role(port=...)")

    def __init__(self, env: Environment, system: System, options: AimedOptions) -> None:
        super().__init__(env, system, options)
        self._ports: dict[str, int] = {}
        """By node. They are asked for at the start, since a dead node may have no endpoint."""

    def set_up(self) -> None:
        """Prepare the network, and note the ports for clients."""
        super().set_up()
        system = cast(HasEndpoint, self.system)
        self._ports = {node: system.endpoint(node)[1] for node in self.env.nodes}

    def apply(self, planned: Planned) -> Outcome:
        """Put the rule in force on the targets."""
        outcome = super().apply(planned)
        towards = {node: self._towards(node, planned.plan) for node in outcome.done}
        said = {node: f"does not answer {', '.join(to)}" for node, to in towards.items() if to}
        return Outcome(done=outcome.done | said, errors=outcome.errors)

    def hurt_word(self, plan: Mapping[str, Any]) -> str:
        """See `AimedRuleFault`."""
        return "answers no client"

    def _choose(self, target: Target, rng: random.Random) -> dict[str, Any]:
        if not isinstance(target, str) or BETWEEN not in target:
            return super()._choose(target, rng)
        answering, asking = target.split(BETWEEN)
        return super()._choose(answering, rng) | {"towards": super()._choose(asking, rng)["nodes"]}

    def _rule(self, node: str, plan: Mapping[str, Any]) -> net.Rule:
        towards = self._towards(node, plan)
        port = (self._sighting and self._sighting.port) or self._ports[node]
        return net.Mute(port, None if towards is None else frozenset(towards))

    def _towards(self, node: str, plan: Mapping[str, Any]) -> list[str] | None:
        """Return the nodes that `node` does not answer; None: the clients."""
        if "towards" in plan:
            return [peer for peer in plan["towards"] if peer != node]
        if (seen := self._sighting) is not None and seen.port:
            return None if seen.caller is None else [seen.caller]
        others = [peer for peer in self.env.nodes if role_of(peer) != role_of(node)]
        serving = getattr(self.system, "serving", role_of(node))  # a system with roles has it
        return others if others and serving != role_of(node) else None
