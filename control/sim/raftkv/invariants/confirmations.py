"""Checks that a read was confirmed: a majority still followed its leader after it had begun.

Otherwise a newer leader may exist already, and have committed more (section 6.4 of the Raft
dissertation). That hardly ever happens between two messages, so it is not waited for.
"""

from collections.abc import Iterable

from labrys.control.sim.raftkv.invariants.violation import Violation
from labrys.node.raft.configuration import Configuration
from labrys.node.raft.messages import AppendReply, InstallReply, NodeId, RaftMessage


class Confirmations:
    """The newest answer of each node to the leader of each term."""

    def __init__(self) -> None:
        self._moment = 0
        """The number of answers and reads so far."""
        self._answered: dict[int, dict[NodeId, int]] = {}
        """By term and node: the moment."""

    def now(self) -> int:
        """Return the moment at which a read begins."""
        self._moment += 1
        return self._moment

    def note(self, node: NodeId, message: RaftMessage) -> None:
        """Take a message that a node sends."""
        if isinstance(message, AppendReply | InstallReply) and message.round:
            self._answered.setdefault(message.term, {})[node] = self.now()

    def check(
        self,
        node: NodeId,
        begun: int,
        leaders: dict[int, NodeId],
        configurations: Iterable[Configuration],
    ) -> None:
        """Check a read that `node` answers now."""
        known = list(configurations)
        for term in reversed(leaders):
            since = {one for one, at in self._answered.get(term, {}).items() if at > begun}
            since.add(leaders[term])
            if any(configuration.has_quorum(since) for configuration in known):
                return
        raise Violation(
            f"reads: {node} answered a read, although no leader has heard from a majority since "
            "the read began"
        )
