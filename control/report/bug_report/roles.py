"""Names the nodes of a cluster by their roles, because a reader's cluster elects other leaders."""

from collections.abc import Iterable, Iterator, Sequence

from labrys.checkers.fault import FaultEvent, FaultStage
from labrys.checkers.support.fault_effects import effects_of
from labrys.control.base.node_names import role_of
from labrys.control.report.bug_report.markup import names
from labrys.control.report.data.long_logs import logs_with_all_roles
from labrys.control.report.data.roles import role_spans
from labrys.control.store.files.roles import LEADER, RoleChange, read_roles
from labrys.control.store.leaders import targeted_leader
from labrys.control.store.run_files import RunFiles, with_logs


def leader_changes(run: RunFiles, from_ns: float, until_ns: float) -> list[RoleChange]:
    """Return when nodes began or ceased to lead in a period, and those that led at its start."""
    recorded = (read_roles(run.path) or [*_logged(run)]) if run.path.is_dir() else []
    recorded = [each for each in recorded if each.group is None]  # Groups have no single leader.
    is_logged = any(each.role and not each.is_asked for each in recorded)
    changes = [*recorded, *_stops(run.faults)] if is_logged else recorded
    leading: dict[str, RoleChange] = {}
    found = []
    for change in sorted(changes, key=lambda each: each.time):
        if change.time > until_ns or (change.role == LEADER) == (change.node in leading):
            continue
        found.append(change)
        if change.role == LEADER:
            leading[change.node] = change
            continue
        began = leading.pop(change.node)
        if change.time < from_ns:
            found = [each for each in found if each not in (began, change)]
    return found


def aimed_leader(planned: FaultEvent) -> str | None:
    """Return the leader that a fault has found just before it began, if it looked for one."""
    resigning = planned.plan.get("from") if planned.kind == "leadership" else None
    return targeted_leader(planned) or resigning


class Roles:
    """Follows the steps of a report in order, and remembers whom it has called the leader."""

    def __init__(self, changes: Sequence[RoleChange], nodes: Sequence[str]) -> None:
        self._changes = changes
        self._nodes = nodes
        self._leaders: dict[str, str] = {}
        """By group of nodes, such as `db`."""
        self._claimants: list[str] = []
        self.named: list[str] = []
        """The successive leaders so far."""

    def move_to(self, at_ns: int, aimed: str | None = None) -> list[RoleChange]:
        """Go on to a moment, and return the elections for which the reader has to wait."""
        leading: dict[str, RoleChange] = {}
        for change in (each for each in self._changes if each.time <= at_ns):
            leading.pop(change.node, None)
            if change.role == LEADER:
                leading[change.node] = change
        self._claimants = [node for node in (*leading, aimed) if node and self._peers(node)]
        self._leaders = {role_of(node): node for node in self._claimants}
        elections = []
        for node in self._leaders.values():
            if (before := self._named_beside(node))[-1:] != [node]:
                self.named.append(node)
                if before:
                    elections.append(leading.get(node, RoleChange(at_ns, node)))
        return elections

    def words(self, nodes: Iterable[str]) -> str:
        """Return some nodes as `the leader (n2) and a follower (n3)`."""
        by_title: dict[str, list[str]] = {}
        for node in nodes:
            by_title.setdefault(self._title(node), []).append(node)
        parts = []
        for title, its in sorted(by_title.items(), reverse=True):
            noun = (
                f"the {title}s" if its[1:] else f"{'a' if title == 'follower' else 'the'} {title}"
            )
            parts.append(f"{noun} ({names(its)})" if title else names(its))
        return " and ".join(parts)

    def _title(self, node: str) -> str:
        leader, named = self._leaders.get(role_of(node)), self._named_beside(node)
        if node == leader:
            return "new leader" if named[1:] else "leader"
        if self._changes and node in (*named[-2 if leader else -1 :], *self._claimants):
            return "former leader"
        return "follower" if leader else ""

    def _peers(self, node: str) -> list[str]:
        return [each for each in self._nodes if each != node and role_of(each) == role_of(node)]

    def _named_beside(self, node: str) -> list[str]:
        return [each for each in self.named if role_of(each) == role_of(node)]


def _logged(run: RunFiles) -> Iterator[RoleChange]:
    """Yield the roles in the logs of raftkv, whose runs have no other record of them."""
    for log in logs_with_all_roles(with_logs(run)):
        yield from (RoleChange(span.start, log.name, span.role) for span in role_spans(log, 0))


def _stops(events: Iterable[FaultEvent]) -> Iterator[RoleChange]:
    """Yield the end of each role whose node was stopped by a fault, and so could not log it."""
    stopped: dict[int, tuple[str, ...]] = {}
    for event in events:
        if event.stage is FaultStage.PLANNED:
            if effects_of(event).keeps_process_down and event.plan.get("mode") != "rolling":
                stopped[event.id] = event.targets
        elif event.stage is FaultStage.APPLIED:
            yield from (RoleChange(event.time + 1, node) for node in stopped.pop(event.id, ()))
