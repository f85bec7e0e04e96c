"""Lost answers: requests arrive and are executed, but their clients never hear of it.

This finds clients and databases that repeat a request, and so execute it twice.
"""

from typing import Final, cast

from labrys.control.environments.base import Environment
from labrys.control.nemesis.aimed import AimedFault, AimedOptions
from labrys.control.nemesis.network.chain import Chain
from labrys.control.nemesis.package import Outcome, Planned, each
from labrys.control.systems.base import HasEndpoint, System

CHAIN: Final = "LABRYS-ANSWERS"


class Answers(AimedFault):
    """Drops what the targets send to clients, but not what they send to peers.

    Only packets with data count: clients can still connect, and TCP confirms their requests.
    """

    kind = "answers"
    start_f = "start-losing-answers"
    stop_f = "stop-losing-answers"
    undo_order = 0
    shade = "#c9b8e8"
    mechanism = "iptables DROP of data from the port for clients, chain LABRYS-ANSWERS"
    evidence = "packets dropped"
    cure_word = "emptying the chain"
    without = "clients have no network there; use --env netns or docker"
    system_capability = HasEndpoint

    @classmethod
    def is_offered(cls, environment: str) -> bool:
        """Whether clients reach the nodes over a network."""
        return environment != "sim"

    def __init__(self, env: Environment, system: System, options: AimedOptions) -> None:
        super().__init__(env, system, options)
        self._chain = Chain(env, CHAIN, "lost answers", hook="OUTPUT")
        self._ports: dict[str, int] = {}
        """By node. They are asked for at the start, since a dead node may have no endpoint."""

    def apply(self, planned: Planned) -> Outcome:
        """Set the rules on the targets."""
        done, errors = each(planned.targets, self._lose)
        return Outcome(done=dict.fromkeys(done, "answers no client"), errors=errors)

    def _lose(self, node: str) -> None:
        # The last packet of everything that a program writes has the flag PSH.
        rule = f"-p tcp --sport {self._ports[node]} --tcp-flags PSH PSH -j DROP"
        peers = [peer for peer in self.env.nodes if peer != node]
        self._chain.set(node, {node: rule}, spared=peers)

    def undo(self) -> Outcome:
        """Remove the rules from all nodes; the outcome has the number of dropped packets."""
        return self._chain.heal("answers again")

    def set_up(self) -> None:
        """Create the empty chain on every node. Raises MachineError if iptables fails."""
        self._chain.prepare()
        system = cast(HasEndpoint, self.system)
        self._ports = {node: system.endpoint(node)[1] for node in self.env.nodes}

    def tear_down(self) -> None:
        """Remove the chain from every node."""
        self._chain.remove()
