"""Faults that send packets from peers through a queue, where `delayer` delays them.

They use NFQUEUE, which works on kernels without netem too. Each kind has its own chain, queue and
process, so that several can be in force at once. An undo finds the process by its pid file and
needs no plan. It removes the rules first, so that a delayer that cannot be stopped delays nothing.
"""

from abc import abstractmethod
from collections.abc import Mapping
from typing import Any, ClassVar

from labrys.control.environments.base import Environment, on_nodes
from labrys.control.errors import ClusterError, MachineError
from labrys.control.nemesis.aimed import AimedFault, AimedOptions
from labrys.control.nemesis.helper import Helper
from labrys.control.nemesis.network import delayer
from labrys.control.nemesis.network.chain import Chain
from labrys.control.nemesis.package import Outcome, Planned, each
from labrys.control.systems.base import System


class QueuedFault(AimedFault):
    """Delays or drops what the targets receive from their peers; clients are not affected."""

    undo_order = 0
    mechanism = "iptables NFQUEUE and a process in the node"
    cure_word = "emptying the chain, ending the process"
    nodes_min = 2
    what: ClassVar[str]
    """What this fault makes, for error messages: `delayed packets`."""
    chain: ClassVar[str]
    hook: ClassVar[str]
    """The chain of the table mangle that jumps to `chain`."""
    queue: ClassVar[int]
    process: ClassVar[str]
    """The name of the process on the node."""
    healed_word: ClassVar[str]
    trial: ClassVar[Mapping[str, Any]]
    """A plan that `set_up` tries on each node."""

    def __init__(self, env: Environment, system: System, options: AimedOptions) -> None:
        super().__init__(env, system, options)
        self._chain = Chain(env, self.chain, self.what, table="mangle", hook=self.hook)
        self._delayer = Helper(env, self.process, delayer.__file__)

    @abstractmethod
    def words(self, plan: Mapping[str, Any]) -> tuple[str, ...]:
        """Return the arguments of `delayer` for a plan, after the number of its queue."""

    @abstractmethod
    def hurt_word(self, plan: Mapping[str, Any]) -> str:
        """Return a short text about what a plan does to a node."""

    @abstractmethod
    def bites(self, facts: Mapping[str, Any]) -> bool:
        """Whether the fault had an effect on a node, by the statistics of its `delayer`."""

    def apply(self, planned: Planned) -> Outcome:
        """Start a `delayer` on each target, and send it the packets from all peers."""
        rule = f"-j NFQUEUE --queue-num {self.queue} --queue-bypass"

        def inject(node: str) -> str:
            self._let_go(node)
            self._start(node, planned.plan)
            self._chain.set_for_peers(node, rule)
            return self.hurt_word(planned.plan)

        done, errors = each(planned.targets, inject)
        return Outcome(done=done, errors=errors)

    def undo(self) -> Outcome:
        """Remove rules and processes from all nodes; the outcome has the packet statistics."""
        found, errors = each(self.env.nodes, self._let_go)
        observed = {node: facts for node, facts in found.items() if facts.get("packets")}
        return Outcome(
            done={node: self.healed_word for node in found},
            observed=observed,
            bit=any(self.bites(facts) for facts in observed.values()),
            errors=errors,
        )

    def set_up(self) -> None:
        """Upload the program to every node and try it. Raises MachineError if it fails."""
        self._chain.prepare()

        def prepare(node: str) -> None:
            self._delayer.install(node)
            self._let_go(node)
            try:
                self._start(node, self.trial)
            except ClusterError as error:
                raise MachineError(
                    f"{error}. {self.what.capitalize()} need the kernel's NFQUEUE (modprobe "
                    "nfnetlink_queue) and the capability NET_ADMIN in the node"
                ) from error
            self._let_go(node)

        on_nodes(self.env.nodes, prepare)

    def tear_down(self) -> None:
        """Remove all rules and processes."""
        on_nodes(self.env.nodes, self._let_go)
        self._chain.remove()

    def _start(self, node: str, plan: Mapping[str, Any]) -> None:
        self._delayer.start(node, str(self.queue), *self.words(plan))

    def _let_go(self, node: str) -> Mapping[str, Any]:
        self._chain.set(node, {})
        return self._delayer.stop(node)
