"""The state that the committed log leads to, computed beside the nodes to compare with theirs.

- state machine safety: a node that has applied as much has the same state, whether it executed the
  log or started from a snapshot, and remembers the same of each session;
- exactly-once sessions: of all entries with the same command of a session, one is executed, and all
  get the same answer;
- answers: the revision in an answer is one at which its key changed.
"""

from typing import Final

import msgspec

from labrys.control.sim.raftkv.invariants.violation import Violation
from labrys.node.outcome import Outcome
from labrys.node.raft.messages import Entry, NodeId
from labrys.node.state_machine.commands import (
    Add,
    Append,
    Batch,
    Cas,
    Delete,
    Once,
    Put,
    Request,
    Txn,
    decode_request,
)
from labrys.node.state_machine.machine import Machine

HASHES_MAX: Final = 10_000
"""How many states are kept, for nodes that are behind."""
SESSIONS_EVERY: Final = 100
"""How many entries lie between two comparisons of a node's sessions, which take longer."""
_ONCE: Final = b'["once"'
_NOT_EXECUTED: Final = ("session-expired", "seq-reused", "seq-forgotten")


class Replica:
    """Executes each committed entry once, in the order of the log."""

    def __init__(self, machine: Machine) -> None:
        self._machine = machine
        self._hashes: dict[int, int] = {}
        self._answers: dict[tuple[int, int], Outcome] = {}
        """By session and sequence number: the outcome."""
        self._changed: dict[int, str] = {}
        """By revision: the key that changed."""
        self._index = 0
        """The newest executed entry."""
        self._compared: dict[NodeId, tuple[Machine, int]] = {}
        """By node: the state whose sessions were compared last, and at which index."""

    def execute(self, index: int, entry: Entry) -> Outcome:
        """Execute the committed entry at the index, and return its outcome."""
        self._index = index
        command = b"" if entry.is_configuration else entry.command
        revision = self._machine.revision
        outcome = self._machine.apply(index, command)
        has_changed = self._machine.revision != revision
        if not (has_changed or command.startswith(_ONCE)):
            return outcome
        request = decode_request(command)
        if isinstance(request, Once):
            self._check(request, outcome, has_changed=has_changed)
            request = request.command
        if has_changed:
            self._note_changes(request, outcome)
        return outcome

    def outcome_of(self, session: int, seq: int) -> Outcome | None:
        """Return the outcome of a session's command, if it is known."""
        return self._answers.get((session, seq))

    def _note_changes(self, request: Request, outcome: Outcome) -> None:
        if isinstance(request, Batch):
            for command, each in zip(request.commands, outcome.value, strict=True):
                if each.code == "ok":
                    self._note_changes(command, each)
            return
        if isinstance(request, Txn):
            keys = [*dict.fromkeys(key for word, key, _ in request.ops if word != "r")]
        else:
            assert isinstance(request, Put | Delete | Cas | Append | Add), f"{request} has no key"
            keys = [request.key]
        # A transaction has a revision for each key; the last one is in its answer.
        self._changed.update(enumerate(keys, outcome.revision - len(keys) + 1))

    def check_answer(self, node: NodeId, key: str, revision: int) -> None:
        """Check the revision in a node's answer to a read of the key."""
        changed = self._changed.get(revision)
        if changed != key:
            raise Violation(
                f"answers: {node} returned revision {revision} for the key {key}, but that "
                f"revision changed {changed or 'nothing'}"
            )

    def remember(self, index: int) -> None:
        """Record the state after the index, which is the last executed one."""
        self._hashes[index] = self._machine.state_hash
        if len(self._hashes) > HASHES_MAX:
            del self._hashes[next(iter(self._hashes))]

    def compare(self, node: NodeId, index: int, machine: Machine) -> None:
        """Check the state of a node after the index, if that state was recorded."""
        right = self._hashes.get(index)
        if right is not None and machine.state_hash != right:
            raise Violation(
                f"state machine safety: {node} has the state hash {machine.state_hash:016x} at "
                f"index {index}, but replaying the log gives {right:016x}"
            )
        if index == self._index:
            self._compare_sessions(node, machine)

    def _compare_sessions(self, node: NodeId, machine: Machine) -> None:
        """Check what a node remembers of its sessions, which its hash does not cover."""
        held, at = self._compared.get(node, (None, 0))
        if machine is held and self._index < at + SESSIONS_EVERY:
            return
        self._compared[node] = machine, self._index
        found, right = _remembered(machine), _remembered(self._machine)
        if found != right:
            what = next(each for each in {**right, **found} if found.get(each) != right.get(each))
            raise Violation(
                f"state machine safety: {node} has {found.get(what)!r:.200} for {what} at index "
                f"{self._index}, but replaying the log gives {right.get(what)!r:.200}"
            )

    def _check(self, once: Once, outcome: Outcome, *, has_changed: bool) -> None:
        name = f"command {once.seq} of session {once.session}"
        first = self._answers.get((once.session, once.seq))
        if has_changed and (first is not None or outcome.code in _NOT_EXECUTED):
            raise Violation(f"exactly-once sessions: {name} was executed twice")
        if outcome.code in _NOT_EXECUTED:
            return
        if first is not None and outcome != first:
            raise Violation(
                f"exactly-once sessions: {name} returned {outcome} on a retry, but the first "
                f"attempt returned {first}"
            )
        self._answers[once.session, once.seq] = outcome


def _remembered(machine: Machine) -> dict[str, bytes]:
    """Return the sessions and their limits in a form that a snapshot does not change."""
    sessions = machine.sessions
    facts: dict[str, object] = {
        "the clock": (sessions.now_ms, sessions.soonest_end_ms),
        "the limits": machine.session_limits,
        **{f"session {number}": each for number, each in sessions.by_id.items()},
    }
    return {what: msgspec.json.encode(fact) for what, fact in facts.items()}
