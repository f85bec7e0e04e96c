"""Raft: elections, replication, snapshots, and reads that a majority confirms."""

import asyncio
import contextlib
import random
import time
import zlib
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

from machine import Machine
from storage import Entry, Storage

HEARTBEAT_S = 0.1
ELECTION_S = (0.5, 1.0)
SILENCE_S = 1.0
"""After this time a leader without a majority steps down, and a snapshot counts as lost."""
BATCH = 16
SNAPSHOT_EVERY = 50

Message = dict[str, Any]
Answer = Callable[[Message], None]


@dataclass
class Progress:
    """What the leader knows of a follower."""

    next: int
    heard_at: float
    match: int = 0
    round: int = 0
    is_probing: bool = True
    """Whether the leader still looks for the place up to which their logs agree."""
    snapshot_sent_at: float | None = None


class Raft:
    def __init__(
        self,
        name: str,
        peers: list[str],
        storage: Storage,
        send: Callable[[str, Message], None],
        flaw: str | None,
    ) -> None:
        self._name = name
        self._peers = peers
        self._majority = (len(peers) + 1) // 2 + 1
        self._storage = storage
        self._transmit = send
        self._flaw = flaw
        self._role = "follower"
        self._votes: set[str] = set()
        self._followers: dict[str, Progress] = {}
        self._round = 0
        self._writes: dict[int, Answer] = {}
        self._left_to_handler: set[tuple[int, int]] = set()
        """Index and term of the writes that a handler was to apply, but which it gave up."""
        self._reads: list[tuple[int, str, Answer]] = []
        self._is_caught_up = False
        self._restore()
        self._postpone_election()

    # ---- what the server calls

    def tick(self) -> float:
        """Do what is due, and return the seconds until the next call."""
        now = time.monotonic()
        if self._role == "leader":
            if self._is_majority(lambda follower: now - follower.heard_at < SILENCE_S):
                self._broadcast()
            else:
                self._become("follower")
            return HEARTBEAT_S
        if now >= self._election_at:
            self._campaign()
        return min(HEARTBEAT_S, self._election_at - now)

    def request(self, request: Message, answer: Answer) -> None:
        """Take a client's request; `answer` is called now or later."""
        if request["op"] == "health":
            is_healthy = self._role == "leader" or self._is_caught_up
            answer({"value": None if is_healthy else "has not caught up with a leader"})
        elif request["op"] == "status":
            status = {"role": self._role, "term": self._storage.term, "applied": self._commit}
            answer({"value": status | {"state_hash": zlib.crc32(self._machine.state().encode())}})
        elif self._role != "leader":
            answer({"error": "not-leader"})
        elif request["op"] == "get":
            self._round += 1
            self._reads.append((self._round, request["key"], answer))
            self._broadcast()
            self._answer_reads()
        else:
            self._writes[self._storage.last_index + 1] = answer
            self._propose(request)

    def receive(self, message: Message) -> None:
        """Take a peer's message."""
        if message["term"] > self._storage.term:
            self._storage.save_vote(message["term"], None)
            self._is_caught_up = False
            self._become("follower")
        is_unchecked = self._flaw == "late-vote" and message["type"] == "vote"
        if message["term"] == self._storage.term or is_unchecked:
            getattr(self, f"_on_{message['type']}")(message["from"], message)
        elif message["type"] != "outdated":
            self._send(message["from"], "outdated")

    # ---- elections

    def _campaign(self) -> None:
        self._storage.save_vote(self._storage.term + 1, self._name)
        self._become("candidate")
        self._is_caught_up = False
        self._votes = set()
        self._postpone_election()
        for peer in self._peers:
            self._send(peer, "campaign", last=self._last())
        self._on_vote(self._name, {})

    def _on_campaign(self, peer: str, message: Message) -> None:
        theirs, ours = message["last"], self._last()
        is_current = theirs[1] >= ours[1] if self._flaw == "vote-by-length" else theirs >= ours
        if is_current and self._storage.vote in (None, peer):
            self._storage.save_vote(self._storage.term, peer)
            self._postpone_election()
            self._send(peer, "vote")

    def _on_vote(self, peer: str, message: Message) -> None:
        self._votes.add(peer)
        if self._role == "candidate" and len(self._votes) >= self._majority:
            self._become("leader")
            first, now = self._storage.last_index + 1, time.monotonic()
            earlier = self._followers if self._flaw == "match-not-reset" else {}
            self._followers = {peer: Progress(first, now) for peer in self._peers}
            for name, follower in earlier.items():
                self._followers[name].match = follower.match
            if self._flaw == "read-without-noop":
                self._broadcast()
            else:
                self._propose(None)

    def _on_outdated(self, peer: str, message: Message) -> None:
        """The message only carries its term."""

    def _become(self, role: str) -> None:
        if role != self._role:
            print(f"{role} in term {self._storage.term}", flush=True)
        if self._role == "leader":
            if self._flaw == "origin-skips":
                self._left_to_handler |= {(at, self._storage.term_at(at)) for at in self._writes}
            for answer in self._writes.values():
                answer({"error": "not-leader" if self._flaw == "deposed-refuses" else "deposed"})
            for _, _, answer in self._reads:
                answer({"error": "not-leader"})
            self._writes, self._reads = {}, []
            self._postpone_election()
        self._role = role

    def _postpone_election(self) -> None:
        self._election_at = time.monotonic() + random.uniform(*ELECTION_S)

    def _last(self) -> list[int]:
        return [self._storage.term_at(self._storage.last_index), self._storage.last_index]

    # ---- the leader

    def _propose(self, command: Message | None) -> None:
        entry = Entry(self._storage.last_index + 1, self._storage.term, command)
        if self._flaw == "index-reused" and command is not None:
            self._send_while_writing(entry)
        else:
            self._append([entry])
            self._broadcast()
        self._advance_commit()

    def _send_while_writing(self, entry: Entry) -> None:
        with contextlib.suppress(OSError), self._storage.appending(entry):
            self._broadcast()
        if self._storage.last_index < entry.index:
            self._writes.pop(entry.index)({"error": "deposed"})
            for follower in self._followers.values():
                follower.next = min(follower.next, entry.index)

    def _broadcast(self) -> None:
        for peer in self._peers:
            self._replicate(peer)

    def _replicate(self, peer: str) -> None:
        follower, snapshot = self._followers[peer], self._storage.snapshot
        if follower.next <= snapshot["index"]:
            follower.next, follower.is_probing = snapshot["index"] + 1, True
            if not self._awaits_snapshot(follower):
                follower.snapshot_sent_at = time.monotonic()
                self._send(peer, "snapshot", snapshot=snapshot)
        entries = [] if follower.is_probing else self._storage.entries(follower.next, BATCH)
        before = [follower.next - 1, self._storage.term_at(follower.next - 1)]
        follower.next += len(entries)
        self._send(
            peer, "append", before=before, entries=entries, commit=self._commit, round=self._round
        )

    def _awaits_snapshot(self, follower: Progress) -> bool:
        if follower.snapshot_sent_at is None:
            return False
        is_lost = time.monotonic() - follower.snapshot_sent_at > SILENCE_S
        return self._flaw == "snapshot-limbo" or not is_lost

    def _on_appended(self, peer: str, message: Message) -> None:
        if self._role != "leader":
            return
        follower = self._followers[peer]
        follower.heard_at = time.monotonic()
        follower.round = max(follower.round, message["round"])
        index = min(message["index"], self._storage.last_index)
        if message["ok"]:
            follower.match = max(follower.match, index)
            follower.next = max(follower.next, index + 1)
            follower.is_probing, follower.snapshot_sent_at = False, None
            self._advance_commit()
            if follower.next <= self._storage.last_index:
                self._replicate(peer)
        elif not self._awaits_snapshot(follower):
            follower.next, follower.is_probing = index + 1, True
            self._replicate(peer)
        self._answer_reads()

    def _advance_commit(self) -> None:
        matches = [self._storage.last_index, *(one.match for one in self._followers.values())]
        index = sorted(matches)[-self._majority]
        if index > self._commit and (self._is_own(index) or self._flaw == "commit-old-term"):
            self._commit_up_to(index)

    def _answer_reads(self) -> None:
        if not self._is_own(self._commit) and self._flaw != "read-without-noop":
            return  # the leader does not know yet what is committed
        while self._reads and (
            self._flaw == "local-read"
            or self._is_majority(lambda follower: follower.round >= self._reads[0][0])
        ):
            _, key, answer = self._reads.pop(0)
            answer(self._machine.read(key))

    def _is_own(self, index: int) -> bool:
        return self._storage.term_at(index) == self._storage.term

    def _is_majority(self, counts: Callable[[Progress], bool]) -> bool:
        return 1 + sum(map(counts, self._followers.values())) >= self._majority

    # ---- a follower

    def _on_append(self, leader: str, message: Message) -> None:
        self._become("follower")
        self._postpone_election()
        index, term = message["before"]
        is_accepted = self._has(index, term)
        if is_accepted:
            entries = [Entry(*entry) for entry in message["entries"]]
            if new := [entry for entry in entries if not self._has(entry.index, entry.term)]:
                self._append(new)
            index += len(entries)
            limit = self._storage.last_index if self._flaw == "commit-past-match" else index
            self._commit_up_to(min(message["commit"], limit))
        elif index > self._storage.last_index:
            index = self._storage.last_index
        else:
            index = min(index - 1, self._commit)
        self._is_caught_up = is_accepted and self._commit >= message["commit"]
        self._send(leader, "appended", ok=is_accepted, index=index, round=message["round"])

    def _on_snapshot(self, leader: str, message: Message) -> None:
        """Install a snapshot. The answer to the `append` behind it tells the leader."""
        known = self._storage.last_index if self._flaw == "snapshot-refused" else self._commit
        if message["snapshot"]["index"] > known:
            self._storage.save_snapshot(message["snapshot"])
            self._restore()

    def _has(self, index: int, term: int) -> bool:
        if index <= self._storage.snapshot["index"]:
            return True
        return index <= self._storage.last_index and self._storage.term_at(index) == term

    # ---- every node

    def _append(self, entries: list[Entry]) -> None:
        self._storage.append(entries)
        if self._flaw == "ack-before-flush":
            asyncio.get_running_loop().call_later(0.01, self._storage.flush)
        else:
            self._storage.flush()

    def _commit_up_to(self, index: int) -> None:
        for entry in self._storage.entries(self._commit + 1, max(0, index - self._commit)):
            self._commit = entry.index
            answer = self._writes.pop(entry.index, None)
            if entry.command is not None and (entry.index, entry.term) not in self._left_to_handler:
                remember = answer is not None or self._flaw != "retry-applied-twice"
                result = self._machine.apply(entry.command, remember=remember)
                if answer is not None:
                    answer(result)
            if entry.index - self._storage.snapshot["index"] >= SNAPSHOT_EVERY:
                state = self._machine.state()
                self._storage.save_snapshot(
                    {"index": entry.index, "term": entry.term, "state": state}
                )

    def _restore(self) -> None:
        self._machine = Machine(self._storage.snapshot["state"])
        self._commit = self._storage.snapshot["index"]

    def _send(self, peer: str, kind: str, **fields: Any) -> None:
        head = {"type": kind, "from": self._name, "term": self._storage.term}
        self._transmit(peer, head | fields)
