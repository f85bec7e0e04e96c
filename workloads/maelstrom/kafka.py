"""The kafka workload: messages are sent to logs and polled, and the polled offsets committed.

The operations are those of `checkers.kafka.steps`. A client keeps its place in each
log, and a poll without offsets goes on from there. So a list of operations never asks beyond what
a node has told, whichever sends are left out of it.
"""

from collections.abc import Iterable, Mapping
from itertools import islice
from typing import Any, Final, NamedTuple

import msgspec
from msgspec.structs import replace

from labrys.checkers.kafka.logs import PER_CLIENT
from labrys.checkers.kafka.steps import COMMIT, LAST, LIST
from labrys.checkers.op import Op, OpType
from labrys.checkers.text import json_text
from labrys.workloads.builtin.transactions import newer_more_often
from labrys.workloads.client import Client
from labrys.workloads.generator import (
    NEVER,
    PENDING,
    Generator,
    Pending,
    Source,
    Step,
    assign,
    phases,
    relay,
    template,
)
from labrys.workloads.generator.context import Context, mask_of
from labrys.workloads.keyed_workload import FINAL_RETRY_S
from labrys.workloads.lines.envelope import Messenger
from labrys.workloads.maelstrom.client import NEEDS, ask, client_of, is_list, is_whole
from labrys.workloads.maelstrom.workload import assert_at_least_one, assert_no_key, form_of_answers
from labrys.workloads.workload import Workload

_SEND_SHARE: Final = 0.5
_LIST_SHARE: Final = 0.1
"""Of the ops that are no commit; the rest are polls."""
_POLLED_MAX: Final = 3
"""How many logs one poll asks for."""
_FINAL_BATCH: Final = 8
_PAUSE_NS: Final = 50_000_000
_PATIENCE_NS: Final = 10_000_000_000
"""When no log was polled further for so long, the last polls are sent."""
_SEND_AFTER_NS: Final = 1_000_000_000
"""When no log was polled further for so long, one more message is sent to each unfinished one."""


class KafkaOptions(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """Options of the kafka workload."""

    keys: int = 10
    """How many logs are in use at a time."""
    updates_per_key: int = 16
    """A log is replaced by a new one after this number of sends."""


class _Ops(Generator, frozen=True):
    """Sends, polls and listings; a worker that polled messages commits them next. Endless."""

    updates_per_key: int
    keys: tuple[tuple[int, int], ...]
    """The logs in use, the oldest first: the number of each, and its sends so far."""
    sent: int = 0
    polled: Mapping[int | str, Mapping[str, int]] = {}
    """By process: the offsets that it still has to commit."""

    def op(self, ctx: Context) -> Step | None:
        process = ctx.free_process()
        if not isinstance(process, int):
            return PENDING, self
        op, after = self._next(ctx, process)
        return replace(op, process=process, time=ctx.time), after

    def update(self, ctx: Context, event: Op) -> Generator:
        if event.f != "poll" or event.type is not OpType.OK:
            return self
        offsets = {key: pairs[-1][0] for key, pairs in event.value[0][1].items()}
        return replace(self, polled={**self.polled, event.process: offsets}) if offsets else self

    def _next(self, ctx: Context, process: int) -> tuple[Op, "_Ops"]:
        if process in self.polled:
            others = {one: offsets for one, offsets in self.polled.items() if one != process}
            return template(COMMIT, self.polled[process]), replace(self, polled=others)
        draw = ctx.rng.random()
        if draw < _SEND_SHARE:
            return self._send(newer_more_often(ctx, len(self.keys)))
        count = ctx.rng.randint(1, _POLLED_MAX)
        places = sorted({newer_more_often(ctx, len(self.keys)) for _ in range(count)})
        keys = [str(self.keys[place][0]) for place in places]
        is_listing = draw < _SEND_SHARE + _LIST_SHARE
        return template(LIST, keys) if is_listing else _poll_of(dict.fromkeys(keys)), self

    def _send(self, place: int) -> tuple[Op, "_Ops"]:
        keys = list(self.keys)
        number, sends = keys[place]
        keys[place] = (number, sends + 1)
        if sends + 1 == self.updates_per_key:
            keys.append((1 + keys[-1][0], 0))
            del keys[place]
        send = template("send", [["send", str(number), self.sent + 1]])
        return send, replace(self, keys=tuple(keys), sent=self.sent + 1)


def _poll_of(offsets: Mapping[str, int | None], *, is_last: bool = False) -> Op:
    """Return a poll of these logs; None stands for the client's own place in one."""
    return template("poll", [["poll", None, dict(offsets), *[LAST] * is_last]])


class _Worker(NamedTuple):
    """What one thread still has to poll."""

    offsets: Mapping[str, int]
    """By log, in the order of asking."""
    failed: Op | None = None
    """The poll to repeat."""
    due: int = 0


class _FinalPolls(Generator, frozen=True):
    """Polls every log once more, from its start to its end.

    The workers begin with different logs. A node need not have new messages at once, so a worker
    puts a log aside when it gets nothing, and also takes those that others did not finish.

    If the end of a log does not come, one more message is sent to it. The offset of that message,
    or a poll that returns it, often proves the loss at once. Otherwise the last polls decide.
    """

    ends: Mapping[str, int]
    """The last acknowledged offset of each log that nobody has polled that far; NEVER during a
    send."""
    workers: tuple[_Worker, ...]
    sent: int
    """The highest message so far."""
    extended: Mapping[str, int] = {}
    """The logs that were sent one more message, with their ends before that."""
    sends_from: int = NEVER
    gives_up: int = NEVER

    def op(self, ctx: Context) -> Step | None:
        state = self if self.gives_up != NEVER else self._waiting_from(ctx.time)
        is_last = ctx.time > state.gives_up
        left = [
            thread
            for thread, (offsets, failed, _) in enumerate(self.workers)
            if any(key in self.ends for key in offsets) or (failed and not is_last)
        ]
        if not left:
            return None
        free = [thread for thread in left if ctx.free & mask_of([thread])]
        if not free:
            return PENDING, state
        thread = min(free, key=lambda thread: self.workers[thread].due)
        offsets, failed, due = self.workers[thread]
        if due > ctx.time:
            return Pending(due), state
        own = ctx.only(mask_of([thread]))
        wanted = ((key, offset) for key, offset in offsets.items() if key in self.ends)
        if is_last:
            return assign(own, _poll_of(dict(islice(wanted, _FINAL_BATCH)), is_last=True)), state
        if ctx.time > state.sends_from and failed is None:
            key = next((key for key in self.ends if key not in self.extended), None)
            if key is not None:
                send = template("send", [["send", key, self.sent + 1]])
                ends, extended = {**self.ends, key: NEVER}, {**self.extended, key: self.ends[key]}
                return assign(own, send), replace(
                    state, ends=ends, extended=extended, sent=self.sent + 1
                )
        return assign(own, failed or _poll_of(dict(islice(wanted, _FINAL_BATCH)))), state

    def update(self, ctx: Context, event: Op) -> Generator:
        thread = ctx.thread_of(event.process)
        if event.type is OpType.INVOKE or not isinstance(thread, int):
            return self
        return self._after_send(event) if event.f == "send" else self._after_poll(event, thread)

    def _after_send(self, event: Op) -> "_FinalPolls":
        ((_, key, message),) = event.value
        if event.type is not OpType.OK:
            return replace(self, ends={**self.ends, key: self.extended[key]})
        ends = {**self.ends, key: max(self.extended[key], message[0])}
        return replace(self, ends=ends, gives_up=event.time + _PATIENCE_NS)

    def _after_poll(self, event: Op, thread: int) -> "_FinalPolls":
        ((_, polled, asked, *mark),) = event.value
        before = self.workers[thread].offsets
        if event.type is not OpType.OK:
            again = _Worker(before, _poll_of(asked), event.time + _PAUSE_NS)
            return self._with(thread, _Worker({}) if mark else again)
        reached = {key: max(offset for offset, _ in pairs) for key, pairs in polled.items()}
        further = {key: last + 1 for key, last in reached.items() if last >= asked[key]}
        others = {key: at for key, at in before.items() if key not in asked and key in self.ends}
        aside = {key: at for key, at in asked.items() if key not in further}
        now = further | others | aside
        ends = {key: end for key, end in self.ends.items() if key not in asked or now[key] <= end}
        state = replace(self, ends=ends)
        if further:
            return state._waiting_from(event.time)._with(thread, _Worker(now))
        if mark:
            return state._with(thread, _Worker(others))
        return state._with(thread, _Worker(now, due=event.time + _PAUSE_NS))

    def _waiting_from(self, now: int) -> "_FinalPolls":
        return replace(self, sends_from=now + _SEND_AFTER_NS, gives_up=now + _PATIENCE_NS)

    def _with(self, thread: int, worker: _Worker) -> "_FinalPolls":
        return replace(self, workers=(*self.workers[:thread], worker, *self.workers[thread + 1 :]))


def _final_ops(options: KafkaOptions, concurrency: int, recorded: Iterable[Op]) -> Source:
    """Return the polls of all logs with an acknowledged message, then a commit and its listing.

    The commit moves a few logs far ahead. So the listing shows whether the store lists committed
    offsets or those that follow them, which is hard to tell from commits that are close together.
    """
    committed: dict[str, int] = {}
    ends: dict[str, int] = {}
    sent = 0
    for op in recorded:
        if op.f == COMMIT:
            committed |= {key: max(at, committed.get(key, at)) for key, at in op.value.items()}
        if op.f == "send" and op.type is OpType.INVOKE:
            sent = max(sent, op.value[0][2])
        if op.f == "send" and op.type is OpType.OK:
            ((_, key, (offset, _)),) = op.value
            ends[key] = max(offset, ends.get(key, offset))
    keys = list(ends)
    starts = (len(keys) * thread // concurrency for thread in range(concurrency))
    workers = (_Worker(dict.fromkeys(keys[start:] + keys[:start], 0)) for start in starts)
    polls = _FinalPolls(ends, tuple(workers), sent)
    behind = sorted(ends, key=lambda key: committed.get(key, 0) - ends[key])[:_POLLED_MAX]
    if not behind:
        return polls
    listing = relay([template(LIST, behind)], concurrency, by_all=0, pause_s=FINAL_RETRY_S)
    return phases(polls, template(COMMIT, {key: ends[key] for key in behind}), listing)


class _Consumer:
    """Performs the ops of one client."""

    def __init__(self) -> None:
        self._next: dict[str, int] = {}
        """By log: the offset that the next poll asks for."""

    def perform(self, messenger: Messenger, op: Op) -> Any:
        """Return the result of an op."""
        if op.f == "send":
            ((_, key, message),) = op.value
            answer = ask(messenger, "send", key=key, msg=message)
            offset = answer.field("offset", "a whole number, 0 or more", _is_offset)
            return [["send", key, [offset, message]]]
        if op.f == "poll":
            _, _, offsets, *mark = op.value[0]
            return [["poll", *self._poll(messenger, offsets), *mark]]
        if op.f == LIST:
            return self._resume(messenger, op.value)
        ask(messenger, COMMIT, offsets=op.value)
        return op.value

    def _poll(self, messenger: Messenger, given: Mapping[str, int | None]) -> Any:
        """Return the messages by log, and the offsets that were asked for."""
        offsets = {key: self._next.get(key, 0) if at is None else at for key, at in given.items()}
        answer = ask(messenger, "poll", offsets=offsets)
        found = answer.field("msgs", "a map from keys to lists of [offset, message]", _are_logs)
        polled = {key: pairs for key, pairs in (found or {}).items() if pairs}
        if not polled.keys() <= offsets.keys():
            raise answer.wrong('"msgs" must have messages only for the keys that were requested')
        self._next |= {key: pairs[-1][0] + 1 for key, pairs in polled.items()}
        return polled, offsets

    def _resume(self, messenger: Messenger, keys: list[str]) -> dict[str, int]:
        """Go on from the committed offsets, as a new consumer would."""
        answer = ask(messenger, LIST, keys=keys)
        found = answer.field("offsets", "a map from keys to whole numbers", _are_offsets) or {}
        self._next |= {key: max(found.get(key, 0), 0) for key in keys}
        return {key: found[key] for key in keys if key in found}


def _is_offset(value: Any) -> bool:
    return is_whole(value) and value >= 0


def _are_offsets(value: Any) -> bool:
    return value is None or (isinstance(value, dict) and all(map(is_whole, value.values())))


def _are_logs(value: Any) -> bool:
    def is_pair(one: Any) -> bool:
        return isinstance(one, list) and len(one) == 2 and _is_offset(one[0])

    return value is None or (
        isinstance(value, dict)
        and all(is_list(pairs) and all(map(is_pair, pairs or ())) for pairs in value.values())
    )


def _client(messenger: Any) -> Client:
    return client_of(_Consumer().perform)(messenger)


def _main_ops(options: KafkaOptions, concurrency: int) -> Source:
    return _Ops(options.updates_per_key, tuple((number, 0) for number in range(options.keys)))


_FORMS: Final = {
    "send": '[["send", "key", number]]',
    "poll": '[["poll", null, {"key": offset or null}]]',
    COMMIT: '{"key": offset}',
    LIST: '["key", ...]',
}


def _check_operation(op: Op) -> None:
    assert_no_key(op)
    match op.f, op.value:
        case "send", [["send", str(), int()]]:
            return
        case "poll", [["poll", None, dict(offsets)]] if all(
            isinstance(key, str) and (at is None or _is_offset(at)) for key, at in offsets.items()
        ):
            return
        case f, dict(offsets) if f == COMMIT and all(
            isinstance(key, str) and _is_offset(at) for key, at in offsets.items()
        ):
            return
        case f, list(keys) if f == LIST and all(isinstance(key, str) for key in keys):
            return
    raise ValueError(f"value {json_text(op.value)}: must be {_FORMS[op.f]}")


KAFKA: Workload[KafkaOptions] = Workload(
    name="maelstrom-kafka",
    description="messages are sent to logs, polled and committed; none may be lost or skipped",
    model="log",
    reads=frozenset({"poll", LIST}),
    writes=frozenset({"send", COMMIT}),
    options=KafkaOptions,
    validate=lambda options, concurrency: assert_at_least_one(options, "keys", "updates_per_key"),
    generator=_main_ops,
    final_generator=_final_ops,
    client=_client,
    needs=NEEDS,
    level=lambda options: PER_CLIENT,
    also_checked=form_of_answers,
    check_operation=_check_operation,
)
