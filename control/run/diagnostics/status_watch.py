"""Records the Raft status of the nodes, for the checker, the table and the lanes of the report."""

from collections.abc import Callable
from pathlib import Path
from typing import Final

from msgspec.structs import replace

from labrys.checkers.status import Status
from labrys.control.base.own_errors.watch import report_if_own
from labrys.control.run.stage import Stage
from labrys.control.store.files.roles import RoleChange, append_roles
from labrys.control.store.files.statuses import STATUSES, append_status, read_statuses
from labrys.control.systems.base import ReportsStatus
from labrys.control.systems.roles.stack import parts_of

AGAIN_S: Final = 0.1
"""How soon a new role or term is confirmed, since a leader may not last long."""
_LAST_TRIES: Final = 20


class StatusWatch:
    """Asks the nodes of all roles that have `poll_raft_status`. One thread at a time uses it."""

    def __init__(self, stage: Stage, run_dir: Path) -> None:
        self._stage = stage
        self._run_dir = run_dir
        self.parts = [part for part in parts_of(stage.system) if isinstance(part, ReportsStatus)]
        self._last: dict[str, Status] = {}
        self._is_repeated: dict[str, bool] = {}
        (run_dir / STATUSES).unlink(missing_ok=True)  # of a run that begins again

    def move_to(self, run_dir: Path) -> None:
        """Go on for another run, which continues this one from a snapshot."""
        for status in read_statuses(self._run_dir):
            append_status(run_dir, status)
        self._run_dir = run_dir

    def ask(self) -> list[Status]:
        """Return the answers of this moment. A node that was started meanwhile has none."""
        found = []
        for part in self.parts:
            at_ns, starts = self._stage.clock_ns(), part._labrys_starts.copy()
            try:
                statuses = part._labrys_statuses()
            except Exception as error:  # The simulated clients' program may have died.
                report_if_own(error)
                continue
            for node, status in statuses.items():
                if starts[node] == part._labrys_starts[node]:
                    found.append(replace(status, time=at_ns, starts=starts[node]))
        return found

    def record(self, statuses: list[Status]) -> bool:
        """Store what is new, and its first repetition. Return whether a role or term is new."""
        is_new = False
        for status in statuses:
            node, last = status.node, self._last.get(status.node)
            is_same = last is not None and _without_time(last) == _without_time(status)
            if not (is_same and self._is_repeated[node]):
                append_status(self._run_dir, status)
            if not is_same and (status.role or (last and last.role)):
                lane = status.role, status.term, status.commit
                append_roles(self._run_dir, [RoleChange(status.time, node, *lane, is_asked=True)])
            has_changed = last is None or (last.role, last.term) != (status.role, status.term)
            is_new |= has_changed and status.error is None
            self._last[node], self._is_repeated[node] = status, is_same
        return is_new

    def ask_at_rest(self, give_up: Callable[[], bool]) -> None:
        """Ask until the nodes have applied the same entries, so that their hashes are compared."""
        for _ in range(_LAST_TRIES):
            if give_up() or all(status.state_hash is None for status in self._last.values()):
                return
            self.record(statuses := self.ask())
            applied = {status.node: status.applied for status in statuses if not status.error}
            if all(len({*map(applied.get, part.nodes)} - {None}) <= 1 for part in self.parts):
                return
            self._stage.sleep(AGAIN_S)


def _without_time(status: Status) -> Status:
    """The words of an error may differ each time."""
    return replace(status, time=0, error=status.error and "error")
