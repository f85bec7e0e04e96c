"""The rows of a diagram: the events of a trace, the operations and the faults, in order of time."""

from bisect import bisect_left
from collections.abc import Iterable, Iterator, Mapping, Sequence
from itertools import groupby
from typing import Final, NamedTuple

import msgspec

from labrys.checkers.fault import FaultEvent
from labrys.checkers.fault_kinds import fault_kind
from labrys.checkers.history import PHASE, History
from labrys.checkers.op import Op, OpType
from labrys.checkers.text import counted
from labrys.control.nemesis.timing.moves.marks import number_of
from labrys.control.report.data.faults import fault_lives
from labrys.control.report.diagram.folding import Folding
from labrys.control.report.diagram.matching import Call, matched
from labrys.control.report.diagram.payloads import WHOLE_BYTES_MAX, Describe, Payloads, cut, whole
from labrys.control.report.labels import error_text, one_line, value_text
from labrys.control.store.files.trace import CLIENTS, Event, Kind, Message, Trace

ROWS_MAX: Final = 4000
"""If there are more rows, the page keeps the ones nearest to the finding."""
_LATE_NS: Final = 50_000_000
"""A message that takes longer gets a second row, where it arrives."""
_CLIENTS_FARTHER: Final = 4
"""Their rows count as so much farther away: they are many, and the report has them too."""
_OF_MESSAGES: Final = (Kind.SEND, Kind.ARRIVAL)
_WORDS: Final = {Kind.START: "the process starts", Kind.END: "the process has ended"}
_RANKS: Final = {"phase": 0, "invoke": 0, "op": 0, "undone": 0, "fault": 2, "end": 3, "start": 3}
"""Among rows of the same time; all others have 1. A fault may follow an event at once."""


class Focus(NamedTuple):
    """The finding that a diagram is about."""

    sentence: str = ""
    at_ns: int | None = None
    ops: frozenset[int] = frozenset()
    log_line: tuple[str, str] | None = None


class Row(msgspec.Struct, omit_defaults=True):
    """One line of the diagram. Its texts come from the run, and are never markup."""

    at_ns: int
    kind: str
    """A `Kind`, or `invoke`, `op`, `fault`, `undone`, `phase`, or `gap` for rows left out."""
    text: str
    node: str = ""
    target: str = ""
    fate: str = ""
    """Of a message that does not simply arrive: `lost`, `refused`, `late` or `open`."""
    why: str = ""
    """That in words."""
    arrived_ns: int | None = None
    whole: str = ""
    is_idle: bool = False
    """Whether it is folded at first, as a repeated message or a handshake."""
    is_evidence: bool = False
    is_handshake: bool = False
    op: int | None = None
    """The index of the invocation that it belongs to, if that is known."""
    has_other_key: bool = False
    """Whether its operation uses a key that the finding does not involve."""


class Span(msgspec.Struct):
    """A time in which a node is `down` or `held`, or a `fault` is in force."""

    kind: str
    text: str
    """The node, or the fault in words."""
    since_ns: int
    until_ns: int | None
    effect: str = ""


class Diagram(msgspec.Struct):
    """All that the script draws."""

    lanes: list[str]
    rows: list[Row]
    spans: list[Span]
    sentence: str
    focus_ns: int | None
    notes: list[str]
    nodes: Sequence[str]
    """The lanes that run a program."""


def diagram_of(
    trace: Trace,
    history: History,
    ledger: Iterable[FaultEvent],
    *,
    nodes: Sequence[str],
    focus: Focus,
    describe: Describe,
) -> Diagram:
    """Return the diagram of the span of a trace."""
    payloads = Payloads(describe)
    spans = [*_downs(trace.lives), *_faults(ledger, nodes)]
    others = (*_operations(history, trace), *_fault_rows(spans, trace.since_ns))
    rows = [row for row in others if trace.since_ns <= row.at_ns <= trace.until_ns]
    calls = [
        Call(each.invoke, None if each.completion is None else each.completion.time)
        for each in history.operations
    ]
    sent = (e.message for e in trace.events if e.kind is Kind.SEND and e.message is not None)
    rows += _merged(_events(trace, payloads, focus, dict(matched(calls, sent))))
    _relate(rows, history, focus)
    rows.sort(key=lambda row: (row.at_ns, _RANKS.get(row.kind, 1)))
    notes = []
    if len(rows) > ROWS_MAX:
        notes.append(
            f"{len(rows) - ROWS_MAX} of {len(rows)} events are left out. To see them, choose a "
            "shorter time range with --since and --until."
        )
        rows = [*_bounded(rows, focus)]
    if payloads.problem is not None:
        notes.append(
            f"describe_message failed, so some messages are not described: {payloads.problem}"
        )
    spans = [
        span
        for span in spans
        if span.since_ns <= trace.until_ns and (span.until_ns or trace.until_ns) >= trace.since_ns
    ]
    ends = {end for row in rows if row.kind in _OF_MESSAGES for end in (row.node, row.target)}
    lanes = [CLIENTS, *nodes, *sorted(ends - {CLIENTS, *nodes})]  # services are no nodes
    return Diagram(lanes, rows, spans, one_line(focus.sentence), focus.at_ns, notes, nodes)


def _relate(rows: Iterable[Row], history: History, focus: Focus) -> None:
    """Mark the rows of the finding's operations, and the rows of operations on other keys."""
    key_of = {each.invoke.index: each.invoke.key for each in history.operations}
    keys = {key_of[index] for index in focus.ops if index in key_of}
    for row in rows:
        if row.op is not None:
            row.is_evidence = row.op in focus.ops
            key = key_of.get(row.op)
            row.has_other_key = bool(keys) and None not in (key, *keys) and key not in keys


def _events(
    trace: Trace, payloads: Payloads, focus: Focus, invokes: Mapping[Message, Op]
) -> Iterator[Row]:
    folding = Folding()
    for event in trace.events:
        message = event.message
        if message is None:
            folding.see(event)
            yield _note(event, focus)
        elif event.kind is Kind.SEND:
            row = _message(event, message, payloads, is_whole=trace.is_whole)
            row.op = invokes[message].index if message in invokes else None
            row.is_idle = folding.is_idle(event, row.text, row.fate) or row.is_handshake
            yield row
        else:
            folding.see(event)
            if (taken_ns := event.at_ns - message.sent_ns) > _LATE_NS:
                row = _message(event, message, payloads, is_whole=trace.is_whole)
                row.why = f"arrives, {taken_ns / 1e9:.3f} s late"
                row.is_idle = message in folding.idle
                yield row


def _note(event: Event, focus: Focus) -> Row:
    line = event.text.partition("\n")[0]
    text = _WORDS.get(event.kind) or cut(one_line(line))
    row = Row(event.at_ns, event.kind, text, event.node)
    if event.text and text != event.text:
        row.whole = "\n".join(map(one_line, event.text[: 2 * WHOLE_BYTES_MAX].split("\n")))
    is_near = focus.at_ns is not None and 0 <= event.at_ns - focus.at_ns < _LATE_NS
    row.is_evidence = is_near and focus.log_line == (event.node, line)
    return row


def _message(event: Event, message: Message, payloads: Payloads, *, is_whole: bool) -> Row:
    line = payloads.line(message)
    row = Row(event.at_ns, event.kind, line.text, message.sender, message.target)
    row.whole, row.arrived_ns = whole(message), message.arrived_ns
    if message.refusal:
        row.fate, row.why = "refused", message.refusal
    elif message.arrived_ns is None and message.was_dropped:
        row.fate, row.why = "lost", "lost" if is_whole or message.words else "lost so far"
    elif message.arrived_ns is None:
        row.fate, row.why = "open", "in transit"
    elif (taken_ns := message.arrived_ns - message.sent_ns) > _LATE_NS:
        how = "retransmitted" if message.was_dropped else "delayed"
        row.fate, row.why = "late", f"{how}: takes {taken_ns / 1e9:.3f} s"
    row.is_handshake = line.is_handshake and not row.fate  # a handshake in trouble stays visible
    return row


def _merged(rows: Iterable[Row]) -> Iterator[Row]:
    """Count equal operations of the disk that follow each other at once."""
    for _, together in groupby(rows, lambda r: (r.kind, r.node, r.at_ns, r.text)):
        same = [*together]
        if same[0].kind == Kind.DISK and len(same) > 1:
            yield msgspec.structs.replace(same[0], text=f"{same[0].text} ({len(same)} times)")
        else:
            yield from same


def _operations(history: History, trace: Trace) -> Iterator[Row]:
    invokes: dict[int | str, Op] = {}
    for op in history.ops:
        if op.type is OpType.INVOKE:
            invokes[op.process] = op
        if not trace.since_ns <= op.time <= trace.until_ns:
            continue
        if op.is_client:
            invoke = invokes[op.process]
            kind, text = ("invoke", _asked(op)) if op is invoke else ("op", _ended(invoke, op))
            text = cut(one_line(text))
            yield Row(op.time, kind, text, CLIENTS, invoke.node or "", op=invoke.index)
        elif op.f == PHASE:
            yield Row(op.time, "phase", f"{op.value} phase")
        elif (number := number_of(op)) is not None:
            yield Row(op.time, "phase", f"move {number}")


def _asked(op: Op) -> str:
    words = (op.f, op.key, None if op.value is None else value_text(op.value))
    return f"op {op.index}, process {op.process}: {' '.join(filter(None, words))}"


def _ended(invoke: Op, op: Op) -> str:
    if op.type is not OpType.OK:
        why = f" ({error_text(op.error)})" if op.error else ""
        return f"{_asked(invoke)}: {op.type.value}{why}"
    is_news = op.value != invoke.value or op.value is None
    return f"{_asked(invoke)}{f' -> {value_text(op.value)}' * is_news}: ok"


def _downs(lives: Iterable[Event]) -> list[Span]:
    spans: list[Span] = []
    down: dict[str, Span] = {}
    for event in lives:
        if event.kind is Kind.END:
            spans.append(down.setdefault(event.node, Span("down", event.node, event.at_ns, None)))
        elif event.node in down:
            down.pop(event.node).until_ns = event.at_ns
    return spans


def _faults(ledger: Iterable[FaultEvent], nodes: Sequence[str]) -> Iterator[Span]:
    events = [*ledger]
    exact_ns = {(event.id, event.time // 1000): event.time for event in reversed(events)}
    of_threads = {event.id for event in events if event.plan.get("thread")}
    for fault in fault_lives(events, nodes):
        if fault.applied is None:
            continue
        since_ns = exact_ns[fault.id, fault.applied]
        until_ns = None if fault.undone is None else exact_ns[fault.id, fault.undone]
        words = f"{fault.kind} of {', '.join(fault.targets)}" if fault.targets else fault.kind
        text = cut(one_line(f"{words}: {fault.plan}".rstrip(": ")))
        yield Span("fault", text, since_ns, until_ns, one_line(fault.evidence[:WHOLE_BYTES_MAX]))
        effects = fault_kind(fault.kind)
        is_held = effects.halts_node and not effects.ends_process and fault.id not in of_threads
        for node in fault.targets if is_held else ():
            yield Span("held", node, since_ns, until_ns)


def _fault_rows(spans: Iterable[Span], first_ns: int) -> Iterator[Row]:
    for span in spans:
        if span.kind != "fault":
            continue
        yield Row(span.since_ns, "fault", span.text)
        if span.until_ns is not None:
            kind = "undone" if span.until_ns > span.since_ns else "fault"
            text = f"end of {span.text.partition(':')[0]}"
            yield Row(span.until_ns, kind, text, whole=span.effect)
        if span.since_ns < first_ns <= (span.until_ns or first_ns):
            yield Row(first_ns, "fault", f"since {span.since_ns / 1e9:.3f} s: {span.text}")


def _bounded(rows: Sequence[Row], focus: Focus) -> Iterator[Row]:
    """Yield the rows near the evidence and all faults, idle ones last, and a gap for the others."""
    anchors = [place for place, row in enumerate(rows) if row.is_evidence]
    anchors = anchors or [place for place, row in enumerate(rows) if row.kind == "undone"][-1:]
    at_ns = rows[-1].at_ns if focus.at_ns is None else focus.at_ns
    anchors = sorted({*anchors, bisect_left(rows, at_ns, key=lambda row: row.at_ns)})

    def rank(place: int) -> tuple[bool, bool, bool, int]:
        row, after = rows[place], bisect_left(anchors, place)
        distance = min(abs(place - each) for each in anchors[max(after - 1, 0) : after + 1])
        if CLIENTS in (row.node, row.target):
            distance *= _CLIENTS_FARTHER
        is_frame = row.kind in ("fault", "undone", "phase", Kind.START, Kind.END)
        return not row.is_evidence, not is_frame, row.is_idle, distance

    kept = {*sorted(range(len(rows)), key=rank)[:ROWS_MAX]}
    for is_kept, places in groupby(range(len(rows)), kept.__contains__):
        some = [rows[place] for place in places]
        if is_kept:
            yield from some
        else:
            nouns = {_noun(row) for row in some}
            what = counted(len(some), nouns.pop() if len(nouns) == 1 else "event")
            yield Row(some[0].at_ns, "gap", f"{what} left out")


def _noun(row: Row) -> str:
    if row.is_handshake:
        return "handshake message"
    return "repeated message" if row.is_idle else "event"
