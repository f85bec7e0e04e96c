"""The log checker: are all answers pieces of one log, and does each group receive all of it?

A log is a sequence of messages, each at an offset that never changes; some offsets may be empty, as
in Kafka. So each read is a claim for all time: from the offset that was asked to the last one in
the answer there are these messages and no others. Whatever anybody was told about an offset is held
against that.

How soon a message can be read, or reaches a group, is not promised. That one is missing is known
only when somebody read past it, or when its group had nothing left after a later message. Hence
runs should end with a last message that everybody reads and every group receives.

Histories of Jepsen's kafka workload have other operations: see `_kafka`.
"""

from bisect import bisect_left, bisect_right
from collections import Counter
from collections.abc import Callable, Iterator, Mapping, Sequence
from functools import partial
from operator import attrgetter
from typing import Any, ClassVar, Final, NamedTuple

from labrys.checkers import kinds
from labrys.checkers.budget import Budget
from labrys.checkers.by_key import LOST_AT, ByKey, Tally
from labrys.checkers.history import FOREVER, History, Operation
from labrys.checkers.kafka import checker
from labrys.checkers.kafka.logs import PER_CLIENT, REAL_TIME, order_of
from labrys.checkers.kafka.steps import is_kafka
from labrys.checkers.models.effect import assert_had_effect
from labrys.checkers.models.model import wanted
from labrys.checkers.proof import Fact, began, ended
from labrys.checkers.support.pace import paced
from labrys.checkers.text import as_key, told
from labrys.checkers.verdict import Cause, CheckResult, Finding, Verdict
from labrys.checkers.wording import (
    answered,
    before_it_began,
    began_at,
    by,
    client,
    ended_at,
    failed_before,
    failed_writes,
    shortened,
    unwritten,
    unwritten_kind,
)

KINDS: Final = (
    "lost",
    "missed",
    "unexpected",
    "duplicated",
    "disagreed",
    "reordered",
    "not-ordered",
    "skipped",
    "redelivered",
)
"""What can be wrong, the worst first."""


class _Message(NamedTuple):
    """A value at an offset, as somebody was told."""

    offset: int
    value: Any
    send: Operation
    by: Operation
    """The first operation that told it: the send itself, a read or a poll."""

    @property
    def pair(self) -> tuple[int, Any]:
        """What identifies it."""
        return self.offset, self.value

    @property
    def known(self) -> int:
        """Since which event it has certainly been there."""
        return min(_ret(self.send), _ret(self.by))

    @property
    def name(self) -> str:
        """The value and its offset."""
        return f"{shortened(told(self.value))} (offset {self.offset})"

    @property
    def source(self) -> str:
        """Who said that it is there."""
        is_acknowledged = self.send.is_ok and self.send.value == self.offset
        return f"acknowledged {by(self.send)}" if is_acknowledged else f"returned {by(self.by)}"

    @property
    def facts(self) -> list[Fact]:
        """What happened to it until it was known."""
        facts = [began(self.send, f"began to send {told(self.value)}")]
        if self.send.is_ok:
            facts.append(ended(self.send, f"acknowledged as offset {self.send.value}"))
        if self.by is not self.send:
            facts.append(ended(self.by, f"returned {self.name}"))
        return facts


class Log(ByKey):
    """Checks that each log has all its messages in one order, and every group receives them all.

    `send` sends a value and returns its offset. `read` returns the next messages from an offset on,
    as [[offset, value], ...]. `poll` does so for a group, and returns [] only if nothing is left
    for it. `commit [group, offsets]` says that these need not be delivered to the group again.
    It also takes the operations of Jepsen's kafka workload.
    """

    name = "log"
    functions: ClassVar[Mapping[str, str]] = {
        "send": "send",
        "read": "read",
        "poll": "poll",
        "commit": "commit",
    }
    levels = (REAL_TIME, PER_CLIENT)
    repairable = frozenset({"skipped"})
    _collections = frozenset({"read", "poll"})
    _gaps = checker.GAPS

    def assert_fits(self, history: History) -> None:
        if not any(map(is_kafka, history.operations)):
            super().assert_fits(history)
            return
        for operation in history.operations:
            checker.assert_sound(operation)

    def is_final(self, finding: Finding) -> bool:
        return super().is_final(finding) and checker.PROVISIONAL not in finding.data

    def assert_sound(self, operation: Operation) -> None:
        asked, answer = operation.invoke.value, operation.value
        match operation.f:
            case "send":
                if operation.is_ok and not _is_offset(answer):
                    raise wanted(operation, "the offset as its result", answer)
                return
            case "commit":
                assert_had_effect(operation)
                if not _is_commit(asked):
                    raise wanted(operation, "[group, [offset, ...]]", asked)
                return
            case "read" if not _is_offset(asked):
                raise wanted(operation, "the offset to begin with", asked)
            case "poll" if not isinstance(asked, str):
                raise wanted(operation, "the name of a group", asked)
        if operation.is_ok and not _is_answer(answer):
            raise wanted(operation, "[[offset, value], ...] as its result", answer)

    def missing(self, operations: Sequence[Operation]) -> str | None:
        if any(map(is_kafka, operations)):
            return checker.missing(operations)
        if not any(operation.f == "send" for operation in _ok(operations)):
            return "nothing was sent"
        if not any(operation.value for operation in _answers(operations)):
            return "no message was ever read"
        return None

    def _judge_in(self, history: History) -> Callable[[Sequence[Operation], Tally], CheckResult]:
        if history.readings.get("format") == "jepsen-edn" and any(map(is_kafka, history)):
            return partial(checker.judge, has_notes=True, level=self.level)
        return self._judge_of_key()

    def _judge_key(self, operations: Sequence[Operation], tally: Tally) -> CheckResult:
        if any(map(is_kafka, operations)):
            return checker.judge(operations, tally, has_notes=False, level=self.level)
        sends: dict[Any, Operation] = {}
        for send in operations:
            if send.f == "send":
                other = sends.setdefault(as_key(send.invoke.value), send)
                if other is not send:
                    return CheckResult(
                        Verdict.UNKNOWN,
                        f"{told(as_key(send.invoke.value))} is sent twice (by op {other.call} and "
                        f"op {send.call}): it is unknown which of them was read",
                        hint="make the workload send distinct values",
                        cause=Cause.UNSUITABLE,
                    )
        messages = _told_of(operations, sends, tally)
        reads = paced((o for o in _answers(operations) if o.f == "read" and o.value), tally.budget)
        there = _look_for_gaps(reads, messages, tally)
        _look_at_places(there, tally, self.level)
        for read in reads:
            _look_at_order(read, tally)
        groups = _groups(operations, tally.budget)
        undelivered = sum(group.look(there, tally) for group in groups)
        return _result(tally, messages, len(reads), groups, undelivered)


def _result(
    tally: Tally,
    messages: Sequence[_Message],
    reads: int,
    groups: "Sequence[_Group]",
    undelivered: int,
) -> CheckResult:
    counts = {kind: tally.counts[kind] for kind in KINDS if tally.counts[kind]}
    unread = sum(message.by is message.send for message in messages)
    verdict, hint = (Verdict.INVALID if counts else Verdict.VALID), None
    parts = [", ".join(f"{count} {kind}" for kind, count in counts.items())] if counts else []
    if not counts and (unread or undelivered):
        verdict, hint = Verdict.UNKNOWN, "make the workload read and poll to the end of the log"
        parts += [f"{unread} acknowledged messages were never checked by a read"] if unread else []
        parts += [f"{undelivered} deliveries to groups are outstanding"] if undelivered else []
    parts.append(f"{len(messages)} messages, {reads} reads, {len(groups)} groups")
    return CheckResult(
        verdict,
        "; ".join(parts),
        hint=hint,
        findings=tally.findings(KINDS),
        data={
            "messages": len(messages),
            "reads": reads,
            "groups": [group.name for group in groups],
            "unread": unread,
            "undelivered": undelivered,
            **{kind.replace("-", "_"): tally.counts[kind] for kind in KINDS},
            LOST_AT: tally.moments.get("lost", []),
        },
        cause=Cause.INCOMPLETE,
    )


# --- The one log ----------------------------------------------------------------------------------


def _told_of(
    operations: Sequence[Operation], sends: Mapping[Any, Operation], tally: Tally
) -> Sequence[_Message]:
    """Return all messages by offset, as they were told first; what nobody sent is a finding."""
    messages: dict[tuple[int, Any], _Message] = {}
    done = paced(sorted(_ok(operations), key=_ret), tally.budget)
    for one in done:
        if one.f == "send":
            value = as_key(one.invoke.value)
            messages.setdefault((one.value, value), _Message(one.value, value, one, one))
    failed = failed_writes(sends.values())
    for answer in _answers(done):
        for offset, plain in paced(answer.value, tally.budget):
            value = as_key(plain)
            known = messages.get((offset, value))
            if known is not None and known.by is not known.send:
                continue
            send = sends.get(value)
            if send is None or send.is_fail or send.call > _ret(answer):
                _tell_of_unexpected(value, answer, send, failed, tally)
            else:
                messages[offset, value] = _Message(offset, value, send, answer)
    in_order = sorted(messages.values(), key=lambda message: (message.offset, message.send.call))
    return paced(in_order, tally.budget)


def _tell_of_unexpected(
    value: Any,
    answer: Operation,
    send: Operation | None,
    failed: Mapping[Any, Operation],
    tally: Tally,
) -> None:
    name = shortened(told(value))
    if send is None or send.is_fail:
        refused = failed_before(failed, value, answer)
        kind, message = unwritten_kind(refused), unwritten("sent", answered(answer, name), refused)
        facts = [ended(answer, f"returned {told(value)}, which was never sent")]
        ops = [answer.call]
        if send is not None:
            facts.insert(0, ended(send, "failed: it certainly sent nothing"))
            ops.append(send.call)
    else:
        found = f"Read too early: {answered(answer, name)}"
        kind, message = kinds.TOO_EARLY, before_it_began(found, send, "send it")
        facts = [
            ended(answer, f"had returned {told(value)}"),
            began(send, f"began to send {told(value)} only now"),
        ]
        ops = [answer.call, send.call]
    tally.tell("unexpected", message, ops, facts, moment=answer.ret, precisely=kind)


def _look_for_gaps(
    reads: Sequence[Operation], messages: Sequence[_Message], tally: Tally
) -> Sequence[_Message]:
    """Find the messages that reads passed over, and return those that are not lost.

    The reads are in order of invocation. One that ended before a message was sent says nothing
    about it: there, another message has the same offset, or a higher one too early.
    """
    having: dict[tuple[int, Any], int] = {}
    lacking: dict[tuple[int, Any], tuple[Operation, int]] = {}
    """The last read without each message, and the offset that it reached."""
    rest, offset_of = list(messages), attrgetter("offset")
    for read in reversed(reads):
        answer, last = _pairs(read), _last(read)
        for pair in answer:
            if pair[0] >= read.invoke.value:
                having[pair] = max(_ret(read), having.get(pair, -1))
        first = bisect_left(rest, read.invoke.value, key=offset_of)
        span = slice(first, bisect_right(rest, last, first, key=offset_of))
        kept = []
        for message in paced(rest[span], tally.budget):
            if message.pair in answer or _ret(read) < message.send.call:
                kept.append(message)
            else:
                lacking[message.pair] = read, last
        rest[span] = kept
    places = Counter(message.value for message in messages)
    there = []
    for message in messages:
        is_lost = False
        if message.pair in lacking and places[message.value] == 1:  # else it is a duplicate
            read, last = lacking[message.pair]
            is_lost = having.get(message.pair, -1) < max(read.call, message.send.call)
            _tell_of_gap(message, read, last, is_lost, tally)
        if not is_lost:
            there.append(message)
    return paced(there, tally.budget)


def _tell_of_gap(
    message: _Message, read: Operation, last: int, is_lost: bool, tally: Tally
) -> None:
    range_ = f"offsets {read.invoke.value} to {last}"
    if is_lost:
        sentence = f"Lost: {message.name}, {message.source}, is not in the log any more: "
        sentence += f"{answered(read, f'{range_} without it')}."
    else:
        sentence = f"Missed: {answered(read, f'{range_} without {message.name}')}, which was "
        sentence += f"{message.source}."
    facts = [*message.facts, ended(read, f"returned {range_} without {told(message.value)}")]
    ops = [message.send.call, message.by.call, read.call]
    kind = "lost" if is_lost else "missed"
    tally.tell(kind, sentence, ops, facts, moment=message.known if is_lost else read.ret)


def _look_at_places(messages: Sequence[_Message], tally: Tally, level: str | None) -> None:
    """Find values at two offsets, offsets with two values, and an order against real time."""
    by_value: dict[Any, _Message] = {}
    before: _Message | None = None
    latest_by: dict[int | str | None, _Message] = {}
    for message in messages:
        value = shortened(told(message.value))
        if before is not None and before.offset == message.offset:
            says = f"offset {message.offset} holds {shortened(told(before.value))}, "
            says += f"{before.source}, and {value}, {message.source}."
            _tell_of_two("disagreed", f"Disagreed: {says}", before, message, tally)
        before = message
        other = by_value.setdefault(message.value, message)
        if other is not message:
            says = f"{value} was sent once, but is at offset {other.offset}, {other.source}, and "
            says += f"at offset {message.offset}, {message.source}."
            _tell_of_two("duplicated", f"Duplicate: {says}", other, message, tally)
            continue
        order = order_of(message.send, level)
        latest = latest_by.get(order)
        if latest is not None and message.known < latest.send.call:
            is_same = latest.send.process == message.send.process
            who = "the same client" if is_same else client(latest.send)
            says = (
                f"{latest.name} has a lower offset than {message.name}, which was "
                f"{message.source} before "
            )
            says += f"{who} began to send {shortened(told(latest.value))}{began_at(latest.send)}."
            _tell_of_two("reordered", f"Reordered: {says}", message, latest, tally)
        if latest is None or message.send.call > latest.send.call:
            latest_by[order] = message


def _tell_of_two(kind: str, says: str, one: _Message, other: _Message, tally: Tally) -> None:
    ops = [one.send.call, one.by.call, other.send.call, other.by.call]
    facts = sorted([*one.facts, *other.facts], key=lambda fact: int(fact["event"]))
    tally.tell(kind, says, ops, facts, moment=max(one.known, other.known))


def _look_at_order(read: Operation, tally: Tally) -> None:
    """Find an offset in an answer that does not follow the one before, or what was asked."""
    top = read.invoke.value - 1
    for offset, value in read.value:
        if offset <= top:
            what = f"offset {offset} after offset {top}"
            if top < read.invoke.value:
                what = f"offset {offset} to a read that starts at offset {read.invoke.value}"
            facts = [
                began(read, f"asked for offset {read.invoke.value} and what follows"),
                ended(read, f"returned {told(as_key(value))} at {what}"),
            ]
            message = f"Not ordered: {answered(read, what)}."
            tally.tell("not-ordered", message, [read.call], facts, moment=read.ret)
            return
        top = offset


# --- Groups ---------------------------------------------------------------------------------------


class _Group:
    """What the members of a consumer group received and committed."""

    def __init__(self, name: str) -> None:
        self.name = name
        self.polls: list[Operation] = []
        self.commits: dict[int, list[Operation]] = {}
        """By offset, those that ended first at the beginning."""

    def look(self, messages: Sequence[_Message], tally: Tally) -> int:
        """Find messages that the group missed or received again; count those still to come."""
        tally.budget.spend(len(messages))
        received: dict[tuple[int, Any], Operation] = {}
        commits: dict[tuple[int, Any], Operation | None] = {}
        """For what was received again: the first commit after it was first received."""
        for poll in paced(self.polls, tally.budget):
            for pair in _pairs(poll):
                first = received.setdefault(pair, poll)
                if first is poll:
                    continue
                if pair not in commits:
                    of_offset = paced(self.commits.get(pair[0], ()), tally.budget)
                    commits[pair] = next((one for one in of_offset if one.call > _ret(first)), None)
                self._look_at_repeat(pair, first, commits[pair], poll, tally)
        undelivered = [message for message in messages if message.pair not in received]
        if not undelivered:
            return 0
        empty = max((poll for poll in self.polls if not poll.value), key=_call, default=None)
        if empty is None:
            return len(undelivered)
        before = [poll for poll in self.polls if poll.value and _ret(poll) < empty.call]
        last = max(before, key=_last, default=None)
        top = -1 if last is None else _last(last)
        skipped = [one for one in undelivered if one.offset < top]
        for message in skipped:
            assert last is not None, "there are none without it"
            self._tell_of_skipped(message, last, top, empty, tally)
        return len(undelivered) - len(skipped)

    def _look_at_repeat(
        self,
        pair: tuple[int, Any],
        first: Operation,
        commit: Operation | None,
        again: Operation,
        tally: Tally,
    ) -> None:
        """Tell of a message that was delivered again after a member had committed it."""
        if commit is None or _ret(commit) > again.call:
            return
        name = f"{shortened(told(pair[1]))} (offset {pair[0]})"
        tally.tell(
            "redelivered",
            f"Redelivered: group {self.name} received {name} again {by(again)}, though that "
            f"offset was committed {by(commit)}.",
            [first.call, commit.call, again.call],
            [
                ended(first, f"delivered {name} to group {self.name}"),
                ended(commit, f"the commit of offset {pair[0]} was acknowledged"),
                began(again, f"polled for group {self.name}"),
                ended(again, f"delivered {name} again"),
            ],
            moment=again.ret,
        )

    def _tell_of_skipped(
        self, message: _Message, later: Operation, top: int, empty: Operation, tally: Tally
    ) -> None:
        tally.tell(
            "skipped",
            f"Skipped: group {self.name} never received {message.name}, {message.source}, though "
            f"it received offset {top} and a poll found no more messages{ended_at(empty)}.",
            [message.send.call, message.by.call, later.call, empty.call],
            [
                *message.facts,
                ended(later, f"delivered offset {top} to group {self.name}"),
                ended(empty, f"nothing was left for group {self.name}"),
            ],
            moment=message.known,
        )


def _groups(operations: Sequence[Operation], budget: Budget) -> list[_Group]:
    """Return all groups, also those whose members never had an answer."""
    groups: dict[str, _Group] = {}
    for one in paced(sorted(_ok(operations), key=_ret), budget):
        if one.f == "poll":
            name = one.invoke.value
            groups.setdefault(name, _Group(name)).polls.append(one)
        elif one.f == "commit":
            name, offsets = one.invoke.value
            group = groups.setdefault(name, _Group(name))
            for offset in offsets or ():
                group.commits.setdefault(offset, []).append(one)
    for one in operations:
        if one.f == "poll" and one.invoke.value not in groups:
            groups[one.invoke.value] = _Group(one.invoke.value)
    return list(groups.values())


# --- Operations -----------------------------------------------------------------------------------


def _ok(operations: Sequence[Operation]) -> Iterator[Operation]:
    return (operation for operation in operations if operation.is_ok)


def _answers(operations: Sequence[Operation]) -> Iterator[Operation]:
    """Yield the reads and polls that succeeded."""
    return (operation for operation in _ok(operations) if operation.f in ("read", "poll"))


def _call(operation: Operation) -> int:
    return operation.call


def _ret(operation: Operation) -> int:
    return FOREVER if operation.ret is None else operation.ret


def _pairs(answer: Operation) -> dict[tuple[int, Any], None]:
    """Return offsets and values of an answer, in order."""
    return {(offset, as_key(value)): None for offset, value in answer.value}


def _last(answer: Operation) -> int:
    """Return the highest offset in an answer that is not empty."""
    offsets: list[int] = [offset for offset, _ in answer.value]
    return max(offsets)


def _is_offset(value: object) -> bool:
    return type(value) is int and value >= 0


def _is_answer(value: object) -> bool:
    return isinstance(value, list) and all(
        isinstance(one, list) and len(one) == 2 and _is_offset(one[0]) for one in value
    )


def _is_commit(value: object) -> bool:
    if not isinstance(value, list) or len(value) != 2:
        return False
    group, offsets = value
    offsets = [] if offsets is None else offsets
    return isinstance(group, str) and isinstance(offsets, list) and all(map(_is_offset, offsets))
