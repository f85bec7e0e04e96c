"""Members that exit when they are removed, and can only return empty; see `rejoins_empty`."""

from collections.abc import Collection, Iterable, Sequence
from functools import partial
from typing import Final

from labrys.checkers.logs.marks import OWN_FAULT
from labrys.control.environments.supervisor import note_fault
from labrys.control.errors import ClusterError
from labrys.control.nemesis.events.polling import poll
from labrys.control.nemesis.package import FaultPackage, each
from labrys.control.systems.base import MemberSystem

_WAITING: Final = "not a member"
"""Keeps an emptied node down. Unlike the name of a fault, no undo releases it."""
_POLL_S: Final = 0.1


class Rejoining:
    """The removed members of one cluster, on their way back."""

    def __init__(self, package: FaultPackage, system: MemberSystem) -> None:
        self._package, self._system = package, system
        self._may_exit: set[str] = set()
        """The nodes whose removal was asked for. It can happen long after its timeout."""
        self._emptied: set[str] = set()
        """The nodes that have not served since their data was deleted."""

    def expect_exit(self, nodes: Iterable[str]) -> None:
        """Let these nodes exit without a finding, unless they crash."""
        for node in {*nodes} - self._may_exit:
            self._may_exit.add(node)
            self._note(node, is_in_force=True)

    def empty(self, nodes: Iterable[str]) -> dict[str, str]:
        """Kill these removed nodes and delete their data. Return the errors by node."""
        return each([node for node in nodes if node not in self._emptied], self._empty)[1]

    def admit(self, nodes: Collection[str], timeout_s: float) -> Sequence[str]:
        """Make these nodes serve as members, one by one, and return the members.

        Raises ClusterError if a step takes longer than `timeout_s`. A later call continues there.
        """
        members = self._system.change_members(timeout_s)
        for node, error in self.empty(node for node in nodes if node not in members).items():
            raise ClusterError(f"{node}: {error}")
        waiting = [node for node in nodes if node in self._emptied]
        for node in sorted(waiting, key=lambda node: node not in members):
            members = self._system.change_members(timeout_s, add=[node])
            if not poll(self._system, partial(self._serves, node), timeout_s, _POLL_S):
                raise ClusterError(f"{node} was added, but has not joined within {timeout_s:g} s")
            self._emptied.remove(node)
            self._may_exit.discard(node)
            self._note(node, is_in_force=False)
        return members

    def _empty(self, node: str) -> None:
        self._package.down.keep(node, _WAITING)
        self._system.kill(node)
        self._system.make_newcomer(node)
        self._emptied.add(node)

    def _serves(self, node: str) -> bool:
        """Start the node, again if it has given up on peers that it could not reach."""
        is_started = self._package.down.start(node, _WAITING, self._system.start)
        return is_started and bool(self._system.is_whole(node))

    def _note(self, node: str, *, is_in_force: bool) -> None:
        package = self._package
        mark = f"{OWN_FAULT}:{package.kind}"
        note_fault(package.env, self._system.process_name, node, mark, is_in_force=is_in_force)
