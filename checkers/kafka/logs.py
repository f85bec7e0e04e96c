"""The logs that the sends and polls of a kafka history show, and where they contradict each other.

A poll counts whatever the outcome of its transaction: a consumer is given only what was committed.
A send counts if it was acknowledged, or if any message of its transaction was polled.
"""

from bisect import bisect_right
from collections.abc import Mapping, Sequence
from operator import attrgetter
from typing import Any, Final

from labrys.checkers import kinds
from labrys.checkers.by_key import Tally
from labrys.checkers.history import FOREVER, Operation
from labrys.checkers.kafka.steps import Record, Steps
from labrys.checkers.proof import Fact, began, ended
from labrys.checkers.support.pace import paced
from labrys.checkers.wording import (
    answered,
    before_it_began,
    began_at,
    by,
    client,
    unwritten,
    unwritten_kind,
)

REAL_TIME: Final = "real-time"
PER_CLIENT: Final = "per-client"
"""The levels: whether a message comes after all that were in its log when it was sent, or only
after those of the same process."""
_OFFSET: Final = attrgetter("offset")


def order_of(send: Operation, level: str | None) -> int | str | None:
    """Return the same for all sends whose messages have to keep their order."""
    return send.process if level == PER_CLIENT else None


class Logs:
    """The messages that certainly were committed, with their offsets."""

    def __init__(
        self,
        done: Sequence[Steps],
        sends: Mapping[tuple[str, Any], Record],
        tally: Tally,
        level: str | None,
    ) -> None:
        """Put the logs together; what is wrong with them is a finding."""
        self.sends = sends
        self.polls: dict[tuple[str, Any], Record] = {}
        """Where each message was polled first."""
        self.delivered: set[tuple[str, Any]] = set()
        """The messages that a successful operation polled."""
        self.by_key: dict[str, list[Record]] = {}
        """In the order of their offsets."""
        self._tally = tally
        self._level = level
        places: dict[tuple[str, Any, int | None], Record] = {}
        for steps in done:
            for record in paced(steps.polled, tally.budget):
                if self._take_poll(record):
                    places.setdefault(record[:3], record)
        self.committed = paced(filter(self._is_committed, done), tally.budget)
        """The operations whose sends took effect."""
        for steps in self.committed:
            for record in steps.sent:
                places[record[:3]] = record
        for record in paced(places.values(), tally.budget):
            if record.offset is not None:
                self.by_key.setdefault(record.key, []).append(record)
        self._places: dict[tuple[str, Any], Record] = {}
        for log in self.by_key.values():
            log.sort(key=_OFFSET)
            self._look_at_places(log)
        for steps in self.committed:
            self._look_at_sends(steps)

    def after(self, key: str, offset: int) -> Record | None:
        """Return the first message of a log behind an offset."""
        log = self.by_key.get(key, [])
        place = bisect_right(log, offset, key=_OFFSET)
        return log[place] if place < len(log) else None

    def source(self, record: Record) -> str:
        """Say who told of a message: `acknowledged by n1 at 6.450 s`."""
        if record is not self.sends[record.message]:
            return f"returned {by(record.by)}"
        return f"{'acknowledged' if record.by.is_ok else 'given its offset'} {by(record.by)}"

    def facts(self, record: Record) -> list[Fact]:
        """Return how a message was sent, and told of."""
        send = self.sends[record.message]
        verb = "sent" if record is send else "returned"
        return [began(send.by, "began to send"), ended(record.by, f"{verb} {record.name}")]

    def _take_poll(self, record: Record) -> bool:
        """Note that a message was polled; False if it cannot be in any log."""
        poll, send = record.by, self.sends.get(record.message)
        if send is None or send.by.is_fail:
            failed = None if send is None else send.by
            facts = [] if failed is None else [ended(failed, "failed: it certainly sent nothing")]
            self._tally.tell(
                "unexpected",
                unwritten("sent", answered(poll, record.name), failed),
                [poll.call, (failed or poll).call],
                [*facts, ended(poll, f"returned {record.name}")],
                moment=record.end,
                precisely=unwritten_kind(failed),
            )
            return False
        if send.by.call > record.end:
            self._tally.tell(
                "unexpected",
                before_it_began(
                    f"Read too early: {answered(poll, record.name)}", send.by, "send it"
                ),
                [poll.call, send.by.call],
                [ended(poll, f"had returned {record.name}"), began(send.by, "began to send it")],
                moment=record.end,
                precisely=kinds.TOO_EARLY,
            )
        if record.end < self.polls.setdefault(record.message, record).end:
            self.polls[record.message] = record
        if poll.is_ok:
            self.delivered.add(record.message)
        return True

    def _is_committed(self, steps: Steps) -> bool:
        return steps.operation.is_ok or any(one.message in self.polls for one in steps.sent)

    def _look_at_places(self, log: Sequence[Record]) -> None:
        """Find offsets with two values, values at two offsets, and an order against real time."""
        before: Record | None = None
        latest_by: dict[int | str | None, Record] = {}
        """Of the messages so far, the one whose send began last; see `order_of`."""
        for record in paced(log, self._tally.budget):
            if before is not None and before.offset == record.offset:
                says = (
                    f"Disagreed: {self._told(before)}, and {self._told(record)}, have the same "
                    "offset."
                )
                self._tell_of_two("disagreed", says, before, record)
            before = record
            if (other := self._places.setdefault(record.message, record)) is not record:
                says = f"Duplicate: {self._told(other)}, is also at offset {record.offset}, "
                says += f"{self.source(record)}, though it was sent once."
                self._tell_of_two("duplicated", says, other, record)
                continue
            order = order_of(self.sends[record.message].by, self._level)
            latest = latest_by.get(order)
            last = self.sends[(latest or record).message].by
            if (
                latest is not None
                and latest.offset != record.offset
                and self._known(record) < last.call
            ):
                says = (
                    f"Reordered: {latest.name} has a lower offset than {record.name}, which was "
                    "in the log "
                )
                says += f"before {client(last)} began to send the former{began_at(last)}."
                self._tell_of_two("reordered", says, record, latest)
            if self.sends[record.message].by.call >= last.call:
                latest_by[order] = record

    def _look_at_sends(self, steps: Steps) -> None:
        """Find messages of one transaction that are in a log in another order than it sent them."""
        last: dict[str, Record] = {}
        for send in steps.sent:
            record = self._places.get(send.message)
            if record is None:
                continue
            before = last.get(send.key, record)
            if _OFFSET(record) < _OFFSET(before):
                says = f"Reordered: {record.name} has a lower offset than {before.name}, though "
                says += f"{client(send.by)} sent them in the other order{began_at(send.by)}."
                self._tell_of_two("reordered", says, before, record)
            last[send.key] = record

    def _known(self, record: Record) -> int:
        """Return since which event a message has certainly been in its log."""
        send, poll = self.sends[record.message], self.polls.get(record.message)
        return min(send.end if send.by.is_ok else FOREVER, FOREVER if poll is None else poll.end)

    def _told(self, record: Record) -> str:
        return f"{record.name}, {self.source(record)}"

    def _tell_of_two(self, kind: str, says: str, one: Record, other: Record) -> None:
        ops = [each.by.call for both in (one, other) for each in (both, self.sends[both.message])]
        facts = sorted([*self.facts(one), *self.facts(other)], key=lambda fact: int(fact["event"]))
        self._tally.tell(kind, says, ops, facts, moment=max(one.end, other.end))
