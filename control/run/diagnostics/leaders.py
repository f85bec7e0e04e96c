"""Records who leads and who votes, for the roster and for the lanes of the report.

A log that `events` reads and whose lines have times says it exactly, and is read after the run.
Otherwise the system is asked once a second while the run goes on. A simulation asks in every run,
hunts included: the questions are messages too, and a seed must give the same run everywhere.
"""

import re
import threading
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from datetime import datetime
from pathlib import Path
from typing import Final, cast

from labrys.checkers.checker import Evidence
from labrys.checkers.history import FOREVER
from labrys.checkers.logs.marks import ENDED, STARTED, without_time
from labrys.checkers.run.facts.roster import Roster
from labrys.checkers.run.raft_log import Events
from labrys.control.base.own_errors.watch import report_if_own
from labrys.control.nemesis.ledger import read_ledger
from labrys.control.run.diagnostics.background import in_background
from labrys.control.run.diagnostics.status_watch import AGAIN_S, StatusWatch
from labrys.control.run.stage import Stage
from labrys.control.store.files.log_times import wall_time
from labrys.control.store.files.roles import (
    LEADER,
    RoleChange,
    append_roles,
    forget_roles,
    read_roles,
)
from labrys.control.store.run_directory import RunDirectory
from labrys.control.systems.base import KnowsLeaders, KnowsMembers
from labrys.control.systems.observed_leader import Logs
from labrys.control.systems.process_system import ProcessSystem
from labrys.control.systems.registry import SIMULATED
from labrys.control.systems.roles.stack import parts_of
from labrys.control.systems.user_code.own_file import in_words

ASK_EVERY_S: Final = 1.0
_REST: Final = 4
"""Reading logs starts processes on each node: after it comes a pause so many times as long."""
_LAST_ANSWER_S: Final = 10.0
_COMMIT_EVERY_NS: Final = 100_000_000
_BEFORE_TIME: Final = re.compile(r"^\D{0,40}")


class LeaderWatch:
    """Asks who leads, beside the run, from `begin` to `end`."""

    def __init__(self, system: str, stage: Stage, run_dir: Path) -> None:
        self._stage = stage
        self._run_dir = run_dir
        # The simulator checks raftkv's state at every step, and its log has every change of role.
        self._is_seen_inside = system == SIMULATED and not stage.is_real
        self._ended = threading.Event()
        self._thread: threading.Thread | None = None
        self._leaders: Sequence[str] = ()
        self._has_failed = False
        self._statuses = StatusWatch(stage, run_dir, is_needed=not self._is_seen_inside)
        self._naming_members = [part for part in parts_of(stage.system) if _has_own_members(part)]
        self._voters: dict[ProcessSystem, tuple[int, tuple[str, ...]]] = {}
        """By role: the last result of the user's `members`, and since when it has been the same."""
        forget_roles(run_dir)  # of a run that begins again

    def move_to(self, run_dir: Path) -> None:
        """Go on for another run, which continues this one from a snapshot."""
        if changes := read_roles(self._run_dir):
            append_roles(run_dir, changes)
        self._statuses.move_to(run_dir)
        self._run_dir = run_dir

    def begin(self) -> None:
        """Begin to ask, unless the logs will tell, or nothing can."""
        stage, system = self._stage, self._stage.system
        has_events, system._labrys_voters = system._labrys_has_events(), self._voting
        if self._statuses.parts:
            self._spawn(self._watch_statuses)
        elif self._is_seen_inside or (has_events and not stage.is_real):
            return
        elif isinstance(system, KnowsLeaders):
            self._spawn(lambda: self._watch(system.leaders, rest=0))
        elif has_events:
            logs = Logs(system)
            self._spawn(lambda: self._watch(lambda: logs.leaders([]), rest=_REST))

    def ask_now(self, nodes: Collection[str]) -> None:
        """Get the statuses of these nodes, and wait for them."""
        self._statuses.ask_now(nodes)

    def ask_at_rest(self, is_overdue: Callable[[float], bool], give_up: Callable[[], bool]) -> None:
        """Get the last statuses, after the clients have ended; see `StatusWatch.ask_at_rest`."""
        if self._statuses.parts:
            self.end()
            faults = read_ledger(RunDirectory(self._run_dir).ledger)
            self._statuses.ask_at_rest([*faults], is_overdue, give_up)

    def end(self) -> None:
        """Stop, before the nodes do."""
        self._ended.set()
        if self._thread is not None:
            self._thread.join(_LAST_ANSWER_S)

    def read_logs(self, logs: Mapping[str, Sequence[str]]) -> None:
        """Replace what was asked by what the logs say, if they say of each role when it began.

        A time outside of the run is of another zone, or of a clock that a fault has set.
        """
        stage = self._stage
        if not stage.system._labrys_has_events():
            return
        end_ns, changes = stage.clock_ns(), []
        for node, lines in logs.items():
            for change, names_role in _logged(node, lines, stage.system.events, stage.started_at):
                if 0 <= change.time <= end_ns:
                    changes.append(change)
                elif names_role and self._thread is not None:
                    return
        if any(change.role for change in changes):
            voters = [change for change in read_roles(self._run_dir) if change.voters]
            forget_roles(self._run_dir)
            append_roles(self._run_dir, [*changes, *voters])

    def _voting(self, nodes: Sequence[str]) -> Collection[str]:
        """Return the voters among the nodes of a role, or all of them if that is not clear."""
        named = sorted(self._voters.values())
        roster = Roster(Evidence(statuses=self._statuses.latest(), voters=named))
        first, *others = roster.voters(nodes, (FOREVER, FOREVER))
        return nodes if others or not first <= {*nodes} else first

    def _ask_for_voters(self) -> None:
        """Call the user's `members`, unless the statuses have them."""
        for part in () if self._statuses.has_members else self._naming_members:
            at_ns = self._stage.clock_ns()
            try:
                voters = tuple(sorted(cast(KnowsMembers, part).members() or ()))
            except Exception as error:  # during faults any answer is possible
                report_if_own(error)
                continue
            is_new = voters != self._voters.get(part, (0, ()))[1]
            if voters and is_new and not self._ended.is_set():
                self._voters = {**self._voters, part: (at_ns, voters)}
                append_roles(self._run_dir, [RoleChange(at_ns, "", voters=voters)])

    def _spawn(self, work: Callable[[], None]) -> None:
        self._thread = in_background(self._stage, work, "leaders")

    def _watch(self, ask: Callable[[], Sequence[str]], rest: int) -> None:
        stage = self._stage
        wait = self._ended.wait if stage.is_real else stage.sleep
        while not self._ended.is_set():
            asked_ns = stage.clock_ns()
            leaders = self._answer(ask, asked_ns)
            if self._ended.is_set():
                return
            self._see(leaders, asked_ns)
            self._ask_for_voters()
            wait(max(ASK_EVERY_S, rest * (stage.clock_ns() - asked_ns) / 1e9))

    def _watch_statuses(self) -> None:
        """A system whose status has no role may still have `leaders`."""
        stage, was_new = self._stage, False
        wait = self._ended.wait if stage.is_real else stage.sleep
        while not self._ended.is_set():
            is_new, asked_ns = self._statuses.poll(self._ended.is_set), stage.clock_ns()
            if self._ended.is_set():
                return
            if not self._statuses.has_roles and isinstance(system := stage.system, KnowsLeaders):
                self._see(self._answer(system.leaders, asked_ns), asked_ns)
            self._ask_for_voters()
            was_new = is_new and not was_new  # An endless election is not asked about all the time.
            wait(AGAIN_S if was_new else ASK_EVERY_S)

    def _answer(self, ask: Callable[[], Sequence[str]], at_ns: int) -> Sequence[str]:
        try:
            return [str(node) for node in ask()]
        except Exception as error:  # during faults any answer is possible
            report_if_own(error)
            if not self._has_failed and not self._ended.is_set():
                append_roles(self._run_dir, [RoleChange(at_ns, "", error=in_words(error))])
            self._has_failed = True
            return ()

    def _see(self, leaders: Sequence[str], at_ns: int) -> None:
        changes = [
            RoleChange(at_ns, node, LEADER if node in leaders else None, is_asked=True)
            for node in sorted({*leaders} ^ {*self._leaders})
        ]
        if changes:
            append_roles(self._run_dir, changes)
        self._leaders = leaders


def _has_own_members(system: ProcessSystem) -> bool:
    """Whether the user has written the method `members`. Built-in systems have a status."""
    classes = (each for each in type(system).__mro__ if not each.__module__.startswith("labrys."))
    return any("members" in vars(each) for each in classes)


def _logged(
    node: str, lines: Sequence[str], events: Events, zero: datetime
) -> Iterator[tuple[RoleChange, bool]]:
    """Yield what a log says, and whether the line named a role. Without a time it is at -1."""
    role: str | None = None
    term: int | None = None
    commit_ns = -_COMMIT_EVERY_NS
    for line in lines:
        text = without_time(line)
        if text.startswith((STARTED, ENDED)):
            role = None
            yield RoleChange(_time_ns(line, zero), node), False
            continue
        try:
            facts = dict(events(text) or {})
        except Exception:  # the checker of the log reports it
            continue
        if not facts:
            continue
        before, at_ns = (role, term), _time_ns(line, zero)
        role = str(facts["role"]) if "role" in facts else role
        term = _number(facts.get("term"), otherwise=term)
        commit = _number(facts.get("commit"), otherwise=None)
        if (role, term) != before or (commit is not None and at_ns >= commit_ns + _COMMIT_EVERY_NS):
            commit_ns = commit_ns if commit is None else at_ns
            yield RoleChange(at_ns, node, role, term, commit), "role" in facts


def _number(value: object, otherwise: int | None) -> int | None:
    text = str(value)
    return int(text) if text.isdecimal() and len(text) <= 18 else otherwise


def _time_ns(line: str, zero: datetime) -> int:
    moment = wall_time(_BEFORE_TIME.sub("", line))
    return -1 if moment is None else round((moment - zero).total_seconds() * 1e9)
