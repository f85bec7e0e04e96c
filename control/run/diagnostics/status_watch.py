"""Records the Raft status of the nodes, for the checker, the table and the lanes of the report."""

import threading
from collections import Counter
from collections.abc import Callable, Collection, Sequence
from itertools import count
from pathlib import Path
from typing import Final, TypeAlias

from msgspec.structs import replace

from labrys.checkers.checker import Evidence
from labrys.checkers.fault import FaultEvent
from labrys.checkers.run.at_rest import AtRest
from labrys.checkers.status import NO_ANSWER, Status, by_group, by_node
from labrys.control.base.own_errors.watch import report_if_own
from labrys.control.run.stage import Stage
from labrys.control.store.files.roles import RoleChange, append_roles
from labrys.control.store.files.statuses import STATUSES, append_statuses, read_statuses
from labrys.control.systems.base import ReportsStatus
from labrys.control.systems.raft_status import is_built_in
from labrys.control.systems.roles.stack import parts_of

AGAIN_S: Final = 0.1
"""How soon a new role or term is confirmed, since a leader may not last long."""
_LAST_TRIES: Final = 20
_LAST_TRIES_S: Final = 10.0
"""At rest, the limits for asking again while no node is behind."""
_PAUSE_SHARE: Final = 0.1
"""While a node is behind, each pause is this part of the wait so far."""
_FIELDS: Final = ("role", "any_term", "state_hash", "members")
_Replica: TypeAlias = tuple[str, str | None]
"""A node and one of its Raft groups."""


class StatusWatch:
    """Asks the nodes of all roles that have `poll_raft_status`.

    The checker needs each node's answers in their order. So a `poll` in the background drops the
    answers of the nodes that `ask_now` has asked meanwhile.
    """

    def __init__(self, stage: Stage, run_dir: Path, *, is_needed: bool) -> None:
        self._stage = stage
        self._run_dir = run_dir
        parts = parts_of(stage.system) if is_needed else ()
        self.parts = [part for part in parts if isinstance(part, ReportsStatus)]
        self._lock = threading.Lock()
        self._steps: Counter[str] = Counter()
        """By node: how often `ask_now` has begun or ended. It is odd in between."""
        self._last: dict[str, dict[str | None, Status]] = {}
        """By node and Raft group."""
        self._answers: dict[_Replica, Status] = {}
        """The last statuses that were no errors."""
        self._repeated: set[_Replica] = set()
        self._reported: set[str] = set()
        """The fields that any answer has had."""
        (run_dir / STATUSES).unlink(missing_ok=True)  # of a run that begins again

    def move_to(self, run_dir: Path) -> None:
        """Go on for another run, which continues this one from a snapshot."""
        append_statuses(run_dir, read_statuses(self._run_dir))
        self._run_dir = run_dir

    @property
    def has_roles(self) -> bool:
        """Whether a node has reported its role."""
        return "role" in self._reported

    @property
    def has_members(self) -> bool:
        """Whether a node has reported the members."""
        return "members" in self._reported

    def latest(self) -> dict[str, list[Status]]:
        """Return what each node said when it last answered."""
        with self._lock:
            return by_node(self._answers.values())

    def poll(self, is_over: Callable[[], bool]) -> bool:
        """Ask all nodes and store their answers. Return whether a role or term is new."""
        with self._lock:
            steps = self._steps.copy()
        statuses = self._ask([node for node in self._stage.system.nodes if steps[node] % 2 == 0])
        with self._lock:
            in_order = [each for each in statuses if steps[each.node] == self._steps[each.node]]
            return not is_over() and self._record(in_order)

    def ask_now(self, nodes: Collection[str]) -> None:
        """Ask these nodes before their state changes again, if their answers can be checked."""
        if self._reported.isdisjoint(("any_term", "state_hash")):
            return
        with self._lock:
            self._steps.update(nodes)
        for _ in range(2):  # A new role or term counts only if it is repeated.
            statuses = self._ask(nodes)
            with self._lock:
                if not self._record(statuses):
                    break
        with self._lock:
            self._steps.update(nodes)

    def _ask(self, nodes: Collection[str]) -> list[Status]:
        """Return the answers of this moment. A node that was started meanwhile has none."""
        found = []
        for part in self.parts:
            at_ns, starts = self._stage.clock_ns(), part._labrys_starts.copy()
            try:
                statuses = part._labrys_statuses([node for node in part.nodes if node in nodes])
            except Exception as error:  # The simulated clients' program may have died.
                report_if_own(error)
                continue
            # A store that a user has configured need not offer what a built-in method asks for.
            is_optional = not self._last and is_built_in(part)
            for node, its in by_node(statuses).items():
                if starts[node] == part._labrys_starts[node] and not (its[0].error and is_optional):
                    whole = self._for_each_group(its)
                    found += [replace(each, time=at_ns, starts=starts[node]) for each in whole]
        return found

    def _for_each_group(self, answer: list[Status]) -> list[Status]:
        """Return the answer of a node, with an error for each of its groups that is missing."""
        first, told = answer[0], {status.group for status in answer}
        known = [group for group in [*self._last.get(first.node, ())] if group is not None]
        if first.error is not None:
            return [replace(first, group=group) for group in known] or answer
        absent = Status(1, 0, first.node, error=NO_ANSWER)
        return [*answer, *(replace(absent, group=group) for group in known if group not in told)]

    def _record(self, statuses: list[Status]) -> bool:
        """Store what is new, and its first repetition. Return whether a role or term is new."""
        is_new, stored, lanes = False, [], []
        for status in statuses:
            node, group = replica = status.node, status.group
            last = self._last.setdefault(node, {}).get(group)
            is_same = last is not None and _without_time(last) == _without_time(status)
            if not (is_same and replica in self._repeated):
                stored.append(status)
            if not is_same and (status.role or (last and last.role)):
                lane = status.role, status.term, status.commit
                lanes.append(RoleChange(status.time, node, *lane, is_asked=True, group=group))
            self._reported.update(name for name in _FIELDS if getattr(status, name) is not None)
            if status.error is None:
                claim = status.role, status.any_term
                is_new |= last is None or (last.role, last.any_term) != claim
                self._answers[replica] = status
            self._last[node][group] = status
            (self._repeated.add if is_same else self._repeated.discard)(replica)
        append_statuses(self._run_dir, stored)
        if lanes:
            append_roles(self._run_dir, lanes)
        return is_new

    def ask_at_rest(
        self,
        faults: Sequence[FaultEvent],
        is_overdue: Callable[[float], bool],
        give_up: Callable[[], bool],
    ) -> None:
        """Wait until every voter has caught up and the members agree, and store the last answers.

        `is_overdue` gets the seconds of that wait so far. For a short time, also ask again to
        confirm new terms, to get hashes of the same index, and after errors.
        """
        stage, began_ns = self._stage, self._stage.clock_ns()
        known = by_node(read_statuses(self._run_dir))
        indexes: dict[tuple[int, str | None], int] = {}
        """By the number of a part and the Raft group: the index that its nodes have to reach."""
        for tries in count(1):
            if give_up():
                return
            is_new = self._record(statuses := self._ask(stage.system.nodes))
            for status in statuses:
                known.setdefault(status.node, []).append(status)
            owed: dict[_Replica, int] = {}
            is_divided = is_unsettled = False
            for number, part in enumerate(self.parts):
                of_part = {node: known[node] for node in part.nodes if node in known}
                for group, its in by_group(of_part).items():
                    cluster = AtRest(Evidence(faults, statuses=its))
                    if cluster.newest and cluster.newest.applied:
                        index = indexes.setdefault((number, group), cluster.newest.applied)
                        owed |= {(node, group): index for node in cluster.behind(index)}
                    answers = cluster.judged.values()
                    hashed = {each.applied for each in answers if each.state_hash is not None}
                    is_unsettled |= len(hashed) > 1 or any(each.has_raised for each in answers)
                    is_divided |= bool(cluster.dissenting())
            waited_s = (stage.clock_ns() - began_ns) / 1e9
            if owed or is_divided:
                if is_overdue(waited_s):
                    break
                stage.sleep(min(max(AGAIN_S, _PAUSE_SHARE * waited_s), _LAST_TRIES_S))
            elif tries >= _LAST_TRIES or waited_s >= _LAST_TRIES_S or not (is_new or is_unsettled):
                break
            elif is_unsettled:
                stage.sleep(AGAIN_S)
        waited_s = round(waited_s, 3)
        ends = (
            replace(it, waited_s=waited_s, owed=owed.get((it.node, it.group))) for it in statuses
        )
        append_statuses(self._run_dir, ends)


def _without_time(status: Status) -> Status:
    """The words of an error may differ each time."""
    return replace(status, time=0, error=status.error and "error")
