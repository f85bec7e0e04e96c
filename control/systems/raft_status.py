"""Asks the nodes of a system that has `poll_raft_status`."""

import threading
from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from functools import partial
from itertools import chain
from typing import TYPE_CHECKING, Annotated, Final, TypeAlias, cast

import msgspec

from labrys.checkers.run.errors import is_unintended
from labrys.checkers.run.raft_status import HOOK
from labrys.checkers.status import LEADER, NO_ANSWER, Status, term_order
from labrys.control.base.own_errors.watch import report_if_own
from labrys.control.environments.base import on_nodes
from labrys.control.systems.base import ReportsStatus

if TYPE_CHECKING:
    from labrys.control.systems.process_system import ProcessSystem

GIVEN_UP_S: Final = 5.0
"""How long a user's method may take. Without a timeout it would wait for a paused node forever."""
_Index: TypeAlias = Annotated[int, msgspec.Meta(ge=0)]
_Ballot: TypeAlias = Annotated[tuple[_Index, ...], msgspec.Meta(min_length=1)]


class _Reported(msgspec.Struct, forbid_unknown_fields=True):
    role: str | None = None
    term: _Index | _Ballot | None = None
    commit: _Index | None = None
    applied: _Index | None = None
    state_hash: str | int | None = None
    members: dict[str, bool] | None = None


def is_built_in(system: ReportsStatus) -> bool:
    """Whether the system's `poll_raft_status` is a part of labrys."""
    return system.poll_raft_status.__module__.startswith("labrys.")


def statuses_of(system: "ProcessSystem", nodes: Sequence[str]) -> list[Status]:
    """Ask these nodes at once. The caller fills in `time` and `starts`."""
    if is_built_in(cast(ReportsStatus, system)):
        return [*chain(*on_nodes(nodes, partial(_statuses, system)).values())]
    found: dict[str, list[Status]] = {}

    def ask(node: str) -> None:
        found[node] = _statuses(system, node)

    threads = [threading.Thread(target=ask, args=(node,), daemon=True) for node in nodes]
    for thread in threads:
        thread.start()
    until_s = system.monotonic_s() + GIVEN_UP_S
    for thread in threads:
        thread.join(max(until_s - system.monotonic_s(), 0))
    late = f"{HOOK} did not return within {GIVEN_UP_S:g} s"
    return [*chain(*(found.get(node) or [Status(1, 0, node, error=late)] for node in nodes))]


def leading(statuses: Iterable[Status]) -> tuple[str, ...]:
    """Return the nodes that regard themselves as leader, the one of the highest term first.

    Among several Raft groups, the node that has that place in most of them comes first.
    """
    claims = [status for status in statuses if status.role == LEADER]
    claims.sort(key=lambda status: term_order(status.any_term), reverse=True)
    newest = Counter({status.group: status.node for status in reversed(claims)}.values())
    nodes = dict.fromkeys(status.node for status in claims)
    return tuple(sorted(nodes, key=lambda node: -newest[node]))


def leaders(self: "ProcessSystem") -> tuple[str, ...]:
    """The method `leaders` of a system that has only a status."""
    return leading(statuses_of(self, self.nodes))


def _statuses(system: "ProcessSystem", node: str) -> list[Status]:
    """Return the status of a node in each of its Raft groups, or one error."""
    from labrys.control.systems.user_code.own_file import in_words

    try:
        answer = cast(ReportsStatus, system).poll_raft_status(node)
    except Exception as error:  # during faults any answer is possible
        report_if_own(error)
        is_mistake = is_unintended(type(error).__name__)
        return [Status(1, 0, node, error=in_words(error), is_mistake=is_mistake)]
    found = []
    for group, its in _by_group(answer).items():
        try:
            told = msgspec.convert(its, _Reported | None, strict=False)
            if told and told.members and told.members.keys().isdisjoint(system.nodes):
                raise msgspec.ValidationError(f"name the members as labrys does, such as {node}")
        except msgspec.ValidationError as error:
            where = "" if group is None else f" for the group {group}"
            why = f"{HOOK} returned {its!r:.200}{where}: {error}"
            return [Status(1, 0, node, error=why, is_mistake=True)]
        if told is not None and told != _Reported():
            found.append(_status(node, group, told))
    return found or [Status(1, 0, node, error=NO_ANSWER)]


def _by_group(answer: object) -> dict[str | None, object]:
    """An answer has groups if it has statuses in place of the fields of one."""
    if (
        isinstance(answer, Mapping)
        and answer.keys().isdisjoint(_Reported.__struct_fields__)
        and all(its is None or isinstance(its, Mapping) for its in answer.values())
    ):
        return {str(group): its for group, its in answer.items()}
    return {None: answer}


def _status(node: str, group: str | None, told: _Reported) -> Status:
    return Status(
        1,
        0,
        node,
        role=told.role and told.role.lower(),
        term=None if isinstance(told.term, tuple) else told.term,
        ballot=told.term if isinstance(told.term, tuple) else None,
        commit=told.commit,
        applied=told.applied,
        state_hash=None if told.state_hash is None else str(told.state_hash),
        members=told.members or None,
        group=group,
    )
