"""Faults in sessions, which keep a command that is sent again from being executed again."""

from collections.abc import Callable, Iterable, Sequence
from typing import Any

import msgspec

from labrys.node.bugs.variant import variant
from labrys.node.outcome import Outcome
from labrys.node.raft.messages import Entry
from labrys.node.service import Service
from labrys.node.state_machine.commands import Logged, Once, OpenSession
from labrys.node.state_machine.machine import Machine


class ExecuteAgain(Machine):
    """Executes a command every time that it appears in the log, including retries.

    Seen in: goraft, where a retried write becomes a second entry; stores without sessions.
    Seen by: raft (exactly-once sessions), linearizable, with clients that retry
    """

    def _once(self, once: Once) -> Outcome:
        if self.sessions.hear(once.session, once.at_ms) is None:
            return Outcome("session-expired", self.revision)
        return self._run(once.command)


class ForgetAnswers(Machine):
    """Stores sessions in snapshots, but not the results of their commands.

    After a restart or a snapshot installation, a retried command is executed again.

    Seen in: a general class of bugs; it violates section 6.3 of the Raft dissertation.
    Seen by: raft (state machine safety), with clients that retry
    """

    @classmethod
    def restored(cls, records: Iterable[bytes]) -> Machine:
        state = super().restored(records)
        for session in state.sessions.by_id.values():
            session.kept.clear()
        return state


class DuplicateSaysOk(Machine):
    """Reports success for a retried command, whatever its original result was.

    Seen in: probably eliben's part5kv, which keeps a client's last request number but not its
    result.
    Seen by: raft (exactly-once sessions), linearizable, with clients that retry
    """

    def _once(self, once: Once) -> Outcome:
        session = self.sessions.by_id.get(once.session)
        is_duplicate = session is not None and once.seq in session.kept
        outcome = super()._once(once)
        return Outcome("ok", self.revision) if is_duplicate else outcome


class ExecuteForgotten(Machine):
    """Executes a retried command again if its result has been discarded.

    Seen in: Apache Ratis, RATIS-1873: requests that came again after their entry in the retry cache
    had expired were executed twice.
    Seen by: raft (exactly-once sessions), with clients that retry
    """

    def _once(self, once: Once) -> Outcome:
        session = self.sessions.by_id.get(once.session)
        if session is not None:
            session.forgotten = -1
        return super()._once(once)


class LocalExpiry(Machine):
    """Expires sessions by each replica's own clock instead of the timestamps in the log.

    Seen in: a general class of bugs; it violates section 6.3 of the Raft dissertation.
    Seen by: raft (state machine safety), with clients that have sessions
    """

    wall_ms: Callable[[], int] | None = None
    """Set by whoever knows the time of day."""

    def _apply(self, index: int, command: Logged | None) -> Outcome:
        if self.wall_ms is not None and isinstance(command, Once | OpenSession):
            command = msgspec.structs.replace(command, at_ms=self.wall_ms())
        return super()._apply(index, command)


class _TellsTheTimeOfDay(Service):
    """Lets the store know the time of day, which a correct one never asks for."""

    def apply(self, first_index: int, entries: Sequence[Entry]) -> None:
        state: Any = self.machine
        state.wall_ms = self._wall_ms
        super().apply(first_index, entries)


BUGS = {
    "execute-again": variant("a retried command is executed again", ExecuteAgain),
    "forget-answers": variant(
        "snapshots omit the command results that are needed to deduplicate retries", ForgetAnswers
    ),
    "execute-forgotten": variant(
        "a retried command is executed again if its cached result was discarded", ExecuteForgotten
    ),
    "duplicate-says-ok": variant(
        "a retried command reports success, whatever its original result was", DuplicateSaysOk
    ),
    "local-expiry": variant(
        "sessions expire by each node's local clock instead of the log's timestamps",
        LocalExpiry,
        _TellsTheTimeOfDay,
    ),
}
