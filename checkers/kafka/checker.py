"""The log checker for histories of Jepsen's and Maelstrom's kafka workload.

There a poll does not say from which offset it asks, and one operation sends to and polls several
logs. So these histories have no keys to be divided by: `logs` puts all logs together,
`consumers` follows each process through them, and `_kafka_cycles` looks at transactions.

How soon a message can be polled is not promised. It is lost only if no successful operation polled
it, though one polled a later message of its log, or though a last poll asked for it. Our workload
sends those when it has waited as long as Maelstrom does.
"""

from collections import defaultdict
from collections.abc import Iterator, Sequence
from typing import Any, Final

from labrys.checkers.budget import Budget
from labrys.checkers.by_key import LOST_AT, UNJUDGED, Tally
from labrys.checkers.checker import Limits
from labrys.checkers.history import FOREVER, HistoryError, Operation
from labrys.checkers.kafka.commits import SKIPPED, look_at_listings, offsets_of
from labrys.checkers.kafka.consumers import BEGINNING, Consumer, Jump
from labrys.checkers.kafka.cycles import UNCOMMITTED, look_for_cycles
from labrys.checkers.kafka.logs import Logs
from labrys.checkers.kafka.steps import (
    COMMIT,
    IGNORED,
    LIST,
    WITH_KEYS,
    WITH_STEPS,
    Record,
    Steps,
    is_last_poll,
    keys_of,
    steps_of,
)
from labrys.checkers.models.model import known_function
from labrys.checkers.proof import began, ended
from labrys.checkers.support.pace import paced
from labrys.checkers.text import counted
from labrys.checkers.verdict import Cause, CheckResult, Verdict
from labrys.checkers.wording import answered

GAPS: Final = {
    "transactions": "operations are transactions with sends; their isolation (G0 and G1c by "
    "offset order) is not checked",
    "polls": "polls jumped to an earlier or later offset, which is allowed after a rebalance",
    "crashed": "messages were never polled, though other messages from the same crashed "
    "transaction were",
    "unread": "messages were acknowledged and never polled",
}
"""See `ByKey._gaps`."""
PROVISIONAL: Final = "provisional"
"""The field in the data of a finding that a later poll can disprove."""
_KINDS: Final = (
    "lost",
    "missed",
    "unexpected",
    "duplicated",
    "disagreed",
    "reordered",
    "not-ordered",
    SKIPPED,
    UNCOMMITTED,
)
"""What can be wrong, the worst first."""
_FUNCTIONS: Final = {f: f for f in (*WITH_STEPS, *WITH_KEYS, *IGNORED, COMMIT, LIST)}
_UNREAD_MAX: Final = 0.05
"""So many of the messages may have been sent after the last poll of their log, as in runs of
Maelstrom that end without final polls."""
_UNLIMITED: Final = Budget(Limits())


def assert_sound(operation: Operation) -> None:
    """Raise `HistoryError` for an operation that is none of this workload."""
    f = known_function(operation, _FUNCTIONS)
    if operation.key is not None:
        raise HistoryError(
            f"op {operation.call}: a Kafka history stores its keys inside the value of each "
            "operation; remove the field key, and do not pass --keyed",
            op_index=operation.call,
        )
    if f in WITH_STEPS:
        steps_of(operation, _UNLIMITED)
    elif f in WITH_KEYS:
        keys_of(operation)
    elif f in (COMMIT, LIST):
        offsets_of(operation)


def missing(operations: Sequence[Operation]) -> str | None:
    """Say what `valid` would have to rest on but is not there; None if all is."""
    done = (one for one in operations if one.f in WITH_STEPS and one.is_ok)
    if any(steps_of(one, _UNLIMITED).polled for one in done):
        return None
    return "no message was ever polled"


def judge(
    operations: Sequence[Operation], tally: Tally, *, has_notes: bool, level: str | None
) -> CheckResult:
    """Judge all logs. `has_notes`: whether the history would say where there was a rebalance."""
    budget = tally.budget
    done = paced((steps_of(one, budget) for one in operations if one.f in WITH_STEPS), budget)
    sends: dict[tuple[str, Any], Record] = {}
    for send in paced((send for steps in done for send in steps.sent), budget):
        if (other := sends.setdefault(send.message, send)) is not send:
            return CheckResult(
                Verdict.UNKNOWN,
                f"{send.name} is sent twice (by op {other.by.call} and op {send.by.call}): it "
                "is unknown which of them was polled",
                hint="make the workload send distinct values to each key",
                cause=Cause.UNSUITABLE,
            )
    logs = Logs(done, sends, tally, level)
    has_notes = has_notes or any(steps.rebalanced for steps in done)
    polls = _Polls()
    for steps, consumer in _follow(operations, done, logs, budget):
        for jump in consumer.poll(steps):
            if jump.is_allowed:
                polls.allowed.add(jump.to.by.call)
            elif jump.needs_notes and not has_notes:
                polls.doubtful.add(jump.to.by.call)
            else:
                _tell_of_jump(jump, logs, polls.lost, tally)
        if steps.is_answered and steps.operation.is_ok:
            budget.spend(len(consumer.keys))
            polls.latest |= dict.fromkeys(consumer.keys, steps.operation.call)
    _look_for_losses(done, logs, polls.lost, tally)
    _look_at_last_polls(done, logs, polls.lost, tally)
    look_at_listings(operations, logs, tally)
    look_for_cycles(done, logs, tally)
    return _result(tally, done, logs, polls)


class _Polls:
    """What the polls of all consumers have shown, besides findings."""

    def __init__(self) -> None:
        self.allowed: set[int] = set()
        """The calls of those that jumped, and may have."""
        self.doubtful: set[int] = set()
        """The calls of those that jumped, and may have if the file has left out a note."""
        self.lost: set[tuple[str, Any]] = set()
        """The messages that were passed over and never delivered."""
        self.latest: dict[str, int] = {}
        """By key: when the last one began that asked for it and was answered."""


def _follow(
    operations: Sequence[Operation], done: Sequence[Steps], logs: Logs, budget: Budget
) -> Iterator[tuple[Steps, Consumer]]:
    """Yield each operation with its consumer, which is a new one after a crash."""
    consumers: dict[int | str, Consumer] = defaultdict(lambda: Consumer(logs, budget))
    steps = iter(done)
    for operation in operations:
        if operation.f in WITH_KEYS:
            consumers[operation.invoke.process].choose_keys(operation)
        elif operation.f in WITH_STEPS:
            yield next(steps), consumers[operation.invoke.process]


def _tell_of_jump(jump: Jump, logs: Logs, lost: set[tuple[str, Any]], tally: Tally) -> None:
    start, to, over = jump.start, jump.to, jump.over
    is_first = start.offset == BEGINNING
    polled = answered(to.by, f"{to.name} {'first' if is_first else f'after offset {start.offset}'}")
    had = "went back to the beginning" if is_first else f"polled offset {start.offset}"
    first = ended(start.by, had)
    if start.is_asked:
        polled = answered(to.by, f"a poll from offset {start.offset + 1} with {to.name}")
        first = began(start.by, f"asked for offset {start.offset + 1} and what follows")
    facts = [first, ended(to.by, f"polled {to.name} next")]
    ops = [start.by.call, to.by.call]
    if over is None:
        tally.tell("not-ordered", f"Not ordered: {polled}.", ops, facts, moment=to.end)
        return
    ops.append(over.by.call)
    facts = [*logs.facts(over), *facts]
    if over.message in logs.delivered:
        says = f"Missed: {polled}, without {over.name}, which was {logs.source(over)}."
        tally.tell("missed", says, ops, facts, moment=to.end)
    elif over.message not in lost:
        lost.add(over.message)
        says = (
            f"Lost: {over.name}, {logs.source(over)}, was never returned by a successful poll; "
            f"{polled}."
        )
        tally.tell("lost", says, ops, facts, moment=over.end)


def _look_for_losses(
    done: Sequence[Steps], logs: Logs, lost: set[tuple[str, Any]], tally: Tally
) -> None:
    """Find messages that were never delivered though later ones were, besides those `lost` already.

    A consumer may begin behind what another one polled and committed before it crashed.
    """
    blind = min((steps.operation.call for steps in done if steps.is_blind), default=FOREVER)
    settled = lost | {
        one.message for steps in done if steps.operation.is_info for one in steps.polled
    }
    for log in logs.by_key.values():
        later: Record | None = None
        """Of the later messages that were delivered, the first poll."""
        for record in reversed(paced(log, tally.budget)):
            if record.message in logs.delivered:
                poll = logs.polls[record.message]
                later = poll if later is None or poll.end < later.end else later
            elif later is not None and later.end < blind and record.message not in settled:
                settled.add(record.message)
                lost.add(record.message)
                _tell_of_loss(record, later, logs, tally)


def _tell_of_loss(record: Record, later: Record, logs: Logs, tally: Tally) -> None:
    tally.tell(
        "lost",
        f"Lost: {record.name}, {logs.source(record)}, was never returned by a successful poll, "
        f"though {answered(later.by, later.name)}.",
        [record.by.call, later.by.call],
        [*logs.facts(record), ended(later.by, f"polled {later.name}")],
        moment=record.end,
        provisional=True,
    )


def _look_at_last_polls(
    done: Sequence[Steps], logs: Logs, lost: set[tuple[str, Any]], tally: Tally
) -> None:
    """Find messages at the end of a log that not even the node which acknowledged them returns."""
    in_vain: dict[tuple[str, str | None], Steps] = {}
    for steps in done:
        if steps.operation.is_ok and is_last_poll(steps.operation):
            for key in steps.asked.keys() - {record.key for record in steps.polled}:
                in_vain[key, steps.operation.invoke.node] = steps
    for send in paced(logs.sends.values() if in_vain else (), tally.budget):
        last = in_vain.get((send.key, send.by.invoke.node))
        if last is None or not send.by.is_ok or send.message in lost:
            continue
        poll, start = last.operation, last.asked[send.key]
        is_asked = send.end < poll.call and start <= (send.offset or 0)
        if is_asked and send.message not in logs.delivered:
            tally.tell(
                "lost",
                f"Lost: {send.name}, {logs.source(send)}, was never returned by a successful "
                f"poll; {answered(poll, f'the last poll from offset {start} with no messages')}.",
                [send.by.call, poll.call],
                [*logs.facts(send), ended(poll, f"polled nothing from offset {start} on")],
                moment=send.end,
                provisional=True,
            )


def _result(tally: Tally, done: Sequence[Steps], logs: Logs, shown: _Polls) -> CheckResult:
    counts = {kind: tally.counts[kind] for kind in _KINDS if tally.counts[kind]}
    sent = paced((send for steps in logs.committed for send in steps.sent), tally.budget)
    undelivered = [send for send in sent if send.message not in logs.delivered]
    unread = [send for send in undelivered if send.by.is_ok]
    is_overdue = any(send.end < shown.latest.get(send.key, -1) for send in unread)
    polls = sum(bool(steps.polled) for steps in done)
    keys = len({send.key for send in sent})
    verdict, hint = Verdict.VALID, None
    parts = [f"{counted(len(sent), 'message')} in {counted(keys, 'log')}, {counted(polls, 'poll')}"]
    if counts:
        verdict = Verdict.INVALID
        parts.insert(0, ", ".join(f"{count} {kind}" for kind, count in counts.items()))
    elif shown.doubtful:
        verdict, hint = (
            Verdict.UNKNOWN,
            "check the run's history.edn instead, which records rebalances and rewinds",
        )
        jumped = f"the poll of op {min(shown.doubtful)} jumped to an earlier or later offset"
        parts.insert(0, f"{jumped}, and this file does not record rebalances and rewinds")
    elif is_overdue or len(unread) > _UNREAD_MAX * len(sent):
        verdict, hint = Verdict.UNKNOWN, "make the workload poll every log to its end"
        parts.insert(0, "messages that were never polled may be lost or only delayed")
    several = sum(
        bool(steps.sent) and len(steps.sent) + len(steps.polled) > 1 for steps in logs.committed
    )
    return CheckResult(
        verdict,
        "; ".join(parts),
        hint=hint,
        findings=tuple(sorted(tally.findings(_KINDS), key=lambda one: one.kind != "lost")),
        data={
            "messages": len(sent),
            "logs": keys,
            "polls": polls,
            "unread": len(unread),
            **{kind.replace("-", "_"): tally.counts[kind] for kind in _KINDS},
            LOST_AT: tally.moments.get("lost", []),
            UNJUDGED: {
                "transactions": [several, len(done)],
                "polls": [len(shown.allowed), polls],
                "crashed": [len(undelivered) - len(unread), len(sent)],
                "unread": [len(unread), len(sent)],
            },
        },
        cause=Cause.UNSUITABLE if shown.doubtful else Cause.INCOMPLETE,
    )
