"""Lost answers: requests arrive and are executed, but their clients never hear of it.

This finds clients and databases that repeat a request, and so execute it twice.
"""

from collections.abc import Mapping
from typing import Any, cast

from labrys.control.environments.base import Environment
from labrys.control.nemesis.aimed import AimedOptions
from labrys.control.nemesis.network import net
from labrys.control.nemesis.network._fault import AimedRuleFault
from labrys.control.systems.base import HasEndpoint, System


class Answers(AimedRuleFault):
    """Drops what the targets send to clients, but not what they send to peers.

    Only packets with data count: clients can still connect, and TCP confirms their requests.
    """

    kind = "answers"
    start_f = "start-losing-answers"
    stop_f = "stop-losing-answers"
    shade = "#c9b8e8"
    mechanism = "iptables DROP of data from the port for clients, chain LABRYS-ANSWERS"
    evidence = "packets dropped"
    cure_word = "emptying the chain"
    without = "clients have no network there; use --env netns or docker"
    system_capability = HasEndpoint
    nodes_min = 1
    healed_word = "answers again"
    _net_kind = net.Mute.kind

    @classmethod
    def is_offered(cls, environment: str) -> bool:
        """Whether clients reach the nodes over a network."""
        return environment != "sim"

    def __init__(self, env: Environment, system: System, options: AimedOptions) -> None:
        super().__init__(env, system, options)
        self._ports: dict[str, int] = {}
        """By node. They are asked for at the start, since a dead node may have no endpoint."""

    def set_up(self) -> None:
        """Prepare the network, and note the ports for clients."""
        super().set_up()
        system = cast(HasEndpoint, self.system)
        self._ports = {node: system.endpoint(node)[1] for node in self.env.nodes}

    def hurt_word(self, plan: Mapping[str, Any]) -> str:
        """See `AimedRuleFault`."""
        return "answers no client"

    def _rule(self, node: str, plan: Mapping[str, Any]) -> net.Rule:
        return net.Mute(self._ports[node])
