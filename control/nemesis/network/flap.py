"""Flapping links: packets from peers get through to some nodes, then not, several times a second.

`flapper` runs on each target: the controller would be too slow. Each target has its own random
times, so a link between two targets is up only while both let packets through.
"""

import random
from collections.abc import Mapping, Sequence
from typing import Any, Final

from labrys.control.environments.base import Environment, on_nodes
from labrys.control.errors import UsageError
from labrys.control.nemesis.aimed import AimedFault, AimedOptions
from labrys.control.nemesis.helper import Helper
from labrys.control.nemesis.network import flapper
from labrys.control.nemesis.network.chain import Chain
from labrys.control.nemesis.package import Outcome, Planned, each
from labrys.control.systems.base import System

CHAIN: Final = "LABRYS-FLAP"


class FlapOptions(AimedOptions, frozen=True, forbid_unknown_fields=True, kw_only=True):
    """Options of `faults: {flap: ...}`."""

    flap_ms: tuple[float, ...] = (100.0, 300.0, 1000.0)
    """How long a link stays up or down, on average; each fault draws one value."""

    def check(self, nodes: Sequence[str] | None) -> None:
        """Raise UsageError for invalid times."""
        super().check(nodes)
        if not self.flap_ms or not all(20 <= one <= 60_000 for one in self.flap_ms):
            raise UsageError("flap_ms: give at least one value, each from 20 to 60000")


class Flap(AimedFault):
    """Repeatedly cuts the links from all peers to the targets. Clients are not affected."""

    kind = "flap"
    start_f = "start-flapping"
    stop_f = "stop-flapping"
    undo_order = 0
    shade = "#eab69f"
    mechanism = "iptables DROP, on and off, by a process in the node"
    evidence = "packets dropped"
    cure_word = "ending the process, emptying the chain"
    options_type = FlapOptions
    nodes_min = 2

    def __init__(self, env: Environment, system: System, options: FlapOptions) -> None:
        super().__init__(env, system, options)
        self._means_ms = options.flap_ms
        self._chain = Chain(env, CHAIN, "flapping links")
        self._flapper = Helper(env, "flapper", flapper.__file__)

    def plan(self, turn: int, seed: str) -> dict[str, Any]:
        """Return the target and how fast links flap."""
        flap_ms = random.Random(f"{seed}/flap_ms/{turn}").choice(self._means_ms)
        return {**super().plan(turn, seed), "flap_ms": flap_ms, "seed": f"{seed}/{turn}"}

    def apply(self, planned: Planned) -> Outcome:
        """Cut the links of the targets, and start the process that makes them flap."""
        plan = planned.plan

        def flap(node: str) -> str:
            self._let_go(node)
            self._chain.set_for_peers(node, "-j DROP")
            words = (self._chain.hook, self._chain.name, str(plan["flap_ms"]))
            self._flapper.start(node, self._chain.iptables, *words, f"{plan['seed']}/{node}")
            return f"links from peers go up and down every {plan['flap_ms']:g} ms"

        done, errors = each(planned.targets, flap)
        return Outcome(done=done, errors=errors)

    def undo(self) -> Outcome:
        """Stop it on all nodes; the outcome has the number of cuts and of lost packets."""
        found, errors = each(self.env.nodes, self._let_go)
        observed = {node: facts for node, facts in found.items() if facts.get("cuts")}
        return Outcome(
            done={node: "receives from all peers" for node in found},
            observed=observed,
            bit=any(facts["packets"] for facts in observed.values()),
            errors=errors,
        )

    def set_up(self) -> None:
        """Upload the flapper to every node. Raises MachineError if iptables fails."""
        self._chain.prepare()

        def prepare(node: str) -> None:
            self._flapper.install(node)
            self._let_go(node)

        on_nodes(self.env.nodes, prepare)

    def tear_down(self) -> None:
        """Remove all rules and flappers."""
        on_nodes(self.env.nodes, self._let_go)
        self._chain.remove()

    def _let_go(self, node: str) -> Mapping[str, Any]:
        """Stop it on one node: first the flapper, which would otherwise restore the rules."""
        try:
            facts = self._flapper.stop(node)
        finally:
            packets = self._chain.set(node, {})
        return {**facts, "packets": sum(packets.values())}
