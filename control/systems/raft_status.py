"""Asks the nodes of a system that has `poll_raft_status`."""

from collections.abc import Mapping, Sequence
from functools import partial
from typing import TYPE_CHECKING, Annotated, TypeAlias, cast

import msgspec

from labrys.checkers.run.raft_rules import LEADER
from labrys.checkers.run.raft_status import HOOK
from labrys.checkers.status import Status
from labrys.control.base.own_errors.watch import report_if_own
from labrys.control.environments.base import on_nodes
from labrys.control.systems.base import ReportsStatus

if TYPE_CHECKING:
    from labrys.control.systems.process_system import ProcessSystem

_Index: TypeAlias = Annotated[int, msgspec.Meta(ge=0)]


class _Reported(msgspec.Struct, forbid_unknown_fields=True):
    role: str | None = None
    term: _Index | None = None
    commit: _Index | None = None
    applied: _Index | None = None
    state_hash: str | int | None = None


def statuses_of(system: "ProcessSystem", nodes: Sequence[str]) -> dict[str, Status]:
    """Ask these nodes at once. The caller fills in `time` and `starts`."""
    return on_nodes(nodes, partial(_status, cast(ReportsStatus, system)))


def leading(statuses: Mapping[str, Status]) -> tuple[str, ...]:
    """Return the nodes that regard themselves as leader, the one of the highest term first."""
    claims = [node for node, status in statuses.items() if status.role == LEADER]
    return tuple(sorted(claims, key=lambda node: -(statuses[node].term or 0)))


def leaders(self: "ProcessSystem") -> tuple[str, ...]:
    """The method `leaders` of a system that has only a status."""
    return leading(statuses_of(self, self.nodes))


def _status(system: ReportsStatus, node: str) -> Status:
    from labrys.control.systems.user_code.own_file import in_words

    try:
        answer = system.poll_raft_status(node)
    except Exception as error:  # during faults any answer is possible
        report_if_own(error)
        return Status(1, 0, node, error=in_words(error))
    try:
        told = msgspec.convert(answer, _Reported | None, strict=False)
    except msgspec.ValidationError as error:
        return Status(1, 0, node, error=f"{HOOK} returned {answer!r:.200}: {error}")
    if told is None or told == _Reported():
        return Status(1, 0, node, error="no answer")
    role = told.role and told.role.lower()
    state_hash = None if told.state_hash is None else str(told.state_hash)
    return Status(1, 0, node, 0, role, told.term, told.commit, told.applied, state_hash)
