"""Events that were not written down as they happened, in an order that can be judged.

Recorders differ. Some write an event when it happens, some both events of an operation when it is
done, some take the time first and write a little later, and some write no invocations at all.
Times say most, as far as there is one clock; the order of the lines says the rest. Where both can
be right and do not agree, the history has a `Doubt`: it is judged both ways.

The rules only go through the events from first to last, and leave it to a `Store` to keep and sort
them. So they are the same for a history in memory and for one that is too long for it.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from itertools import pairwise
from typing import Any, Final, NamedTuple

import msgspec

from labrys.checkers.formats.event import Events, is_transaction
from labrys.checkers.formats.streaming.store import IN_MEMORY, Entry, Ranked, Store, clients_of
from labrys.checkers.formats.text_file import LineError
from labrys.checkers.formats.ties import are_tied, loosened, ranked_by_time
from labrys.checkers.history import FOREVER, ORDER, UNTIMED, Doubt, History, HistoryError
from labrys.checkers.op import NEMESIS, Op, OpType

_LATE_NS: Final = 10_000_000
"""How late a thread may write down an event of which it has taken the time."""


class Arranged(NamedTuple):
    """A history, and the line of each of its events."""

    history: History
    lines: Sequence[int]


class Order(NamedTuple):
    """An order for events, and why it may not be the right one."""

    entries: Iterable[Entry]
    name: str = ""
    doubts: tuple[Doubt, ...] = ()
    clients: Mapping[int, int] = {}
    """By process that continues for another one: the first number of the client."""


def arrange(
    events: Events, readings: Mapping[str, Any] | None = None, doubts: Sequence[Doubt] = ()
) -> Arranged:
    """Return the history that recorded events are. Raises `LineError` for what is none.

    `readings` and `doubts` are what is known already of how they were read.
    """
    numbers = numbers_for_names(events.ops)
    ops = [with_number(op, numbers) for op in events.ops] if numbers else events.ops
    readings = {**(readings or {}), **({"clients": numbers} if numbers else {})}
    try:
        if events.by_time:
            doubts = (*doubts, *about_ties(list(zip(ops, events.lines, strict=True))))
        history = History(ops, torn=events.torn, readings=readings, doubts=doubts)
        return Arranged(history, events.lines)
    except HistoryError:
        pass  # they are not in order as they stand, or nothing is
    order = reordered(list(zip(ops, events.lines, strict=True)), IN_MEMORY)
    if order.name:
        readings[ORDER] = order.name
    history = _history(
        order.entries,
        torn=events.torn,
        readings=readings,
        doubts=(*doubts, *order.doubts),
        clients=order.clients,
    )
    return Arranged(history, [line for _, line in order.entries])


def numbers_for_names(ops: Iterable[Op]) -> dict[str, int]:
    """Return a number for every client that has a name.

    Whoever invokes something is a client. What a nemesis does has neither beginning nor end.
    """
    highest = -1
    named: dict[str, None] = {}
    for op in ops:
        process = op.process
        if isinstance(process, int):
            if process > highest:
                highest = process
        elif process != NEMESIS and op.type is not OpType.INFO:
            named[process] = None
    return {name: number for number, name in enumerate(named, highest + 1)}


def with_number(op: Op, numbers: Mapping[str, int]) -> Op:
    if isinstance(op.process, str) and op.process in numbers:
        return msgspec.structs.replace(op, process=numbers[op.process])
    return op


def reordered(entries: Iterable[Entry], store: Store) -> Order:
    """Return the order of events that are no history as they stand."""
    entries = _by_index(entries, store)
    if not _lack_invocations(entries):
        entries, clients = _with_fresh_processes(entries, store)
        return _by_lines_or_time(entries, clients, store)
    is_one = len({op.process for op in clients_of(entries)}) == 1
    entries, clients = _with_fresh_processes(store.keep(_with_invocations(entries)), store)
    if is_one:
        return Order(entries, clients=clients)
    return Order(store.sort(_earliest(entries)), UNTIMED, clients=clients)


def about_ties(entries: Iterable[Entry]) -> tuple[Doubt, ...]:
    """Say what is unknown of an order that was made from times."""
    if not are_tied(entries):
        return ()
    return (
        Doubt(
            "some operations began at the same moment as others ended, so their order is unknown",
            "record times in nanoseconds, or write all events to one file as they happen",
            lambda: _history(loosened(entries)),
            only_invalid=True,
        ),
    )


def _history(entries: Iterable[Entry], **how: Any) -> History:
    entries = list(entries)
    try:
        return History([op for op, _ in entries], monotonic=False, **how)
    except HistoryError as error:
        raise LineError(str(error), entries[error.position][1]) from None


def _by_index(entries: Iterable[Entry], store: Store) -> Iterable[Entry]:
    """Sort by the index that each event has; where two have one, it says nothing.

    Those that are times, say, are too large to be kept.
    """
    largest = max((op.index for op, _ in entries), default=-1)
    if largest < 0:
        return entries
    if any(op.index < 0 for op, _ in entries):
        return store.keep(_unnumbered(entries)) if _indices_rise(entries) else entries
    if largest < FOREVER and _indices_rise(entries):
        return entries
    by_index = store.sort(((entry[0].index, 0), entry) for entry in entries)
    if largest >= FOREVER:
        return store.keep(_unnumbered(by_index))
    return by_index if _indices_rise(by_index) else store.keep(_unnumbered(entries))


def _indices_rise(entries: Iterable[Entry]) -> bool:
    return all(a < b for a, b in pairwise(op.index for op, _ in entries if op.index >= 0))


def _by_lines_or_time(entries: Iterable[Entry], clients: Mapping[int, int], store: Store) -> Order:
    if not _contradict(clients_of(entries)) or any(op.time < 0 for op in clients_of(entries)):
        return Order(entries, clients=clients)
    hint = "sort the lines by time if all clocks agree, or leave the times out if they do not"
    if _is_one_clock(clients_of(entries)):
        timed = store.sort(ranked_by_time(_unnumbered(entries)))
        doubts = about_ties(timed)
        if _end_late(clients_of(entries)):
            by_lines = Doubt(
                "the line order and the timestamps disagree about the order in which operations "
                "ended",
                hint,
                lambda: _history(_unnumbered(entries), clients=clients),
                only_invalid=_are_joined(clients_of(entries)),
            )
            doubts = (by_lines, *doubts)
        return Order(timed, "time", doubts, clients)
    if _overlap(clients_of(entries)):
        return Order(entries, "lines", clients=clients)
    earliest = Doubt(
        "one client's timestamps go backwards, and in line order no two operations overlap",
        hint,
        lambda: _history(store.sort(_earliest(entries)), clients=clients),
    )
    return Order(entries, "lines", (earliest,), clients)


def _unnumbered(entries: Iterable[Entry]) -> Iterator[Entry]:
    for op, line in entries:
        yield op if op.index == -1 else msgspec.structs.replace(op, index=-1), line


def _lack_invocations(entries: Iterable[Entry]) -> bool:
    """Whether there are only the ends of transactions."""
    are_ends = all(
        op.type is not OpType.INVOKE and (op.f == "txn" or is_transaction(op.value))
        for op in clients_of(entries)
    )
    return are_ends and next(clients_of(entries), None) is not None


def _with_invocations(entries: Iterable[Entry]) -> Iterator[Entry]:
    """Put an invocation before every completion."""
    for op, line in _unnumbered(entries):
        if op.is_client:
            yield msgspec.structs.replace(op, type=OpType.INVOKE, error=None), line
        yield op, line


def _with_fresh_processes(
    entries: Iterable[Entry], store: Store
) -> tuple[Iterable[Entry], dict[int, int]]:
    """Give a new number to a client that continues after an operation of unknown outcome.

    That operation stays open for ever, and a process does one thing at a time. Also returned is
    which number each of these clients had at first.
    """
    clients: dict[int, int] = {}
    if not any(op.type is OpType.INFO for op in clients_of(entries)):
        return entries, clients

    def renumbered(fresh: int) -> Iterator[Entry]:
        numbers: dict[int, int] = {}
        crashed: set[int] = set()
        for op, line in entries:
            process = op.process
            if isinstance(process, int):
                if op.type is OpType.INVOKE and process in crashed:
                    numbers[process], clients[fresh], fresh = fresh, process, fresh + 1
                    crashed.remove(process)
                elif op.type is OpType.INFO:
                    crashed.add(process)
                if process in numbers:
                    op = msgspec.structs.replace(op, process=numbers[process])
            yield op, line

    return store.keep(renumbered(1 + max(int(op.process) for op in clients_of(entries)))), clients


def _contradict(clients: Iterable[Op]) -> bool:
    """Whether some operation ended before another began by the lines, and not by the times.

    Or the other way round. What else is out of order makes no difference.
    """
    last_end = last_call = -1
    for op in clients:
        if op.type is OpType.INVOKE:
            if op.time < last_end:
                return True
            last_call = max(last_call, op.time)
        elif op.type is not OpType.INFO:
            if op.time < last_call:
                return True
            last_end = max(last_end, op.time)
    return False


def _is_one_clock(clients: Iterable[Op]) -> bool:
    """Whether the times of every process rise."""
    latest: dict[int | str, int] = {}
    for op in clients:
        if op.time < latest.get(op.process, -1):
            return False
        latest[op.process] = op.time
    return True


def _end_late(clients: Iterable[Op]) -> bool:
    """Whether some end stands behind a much later one: no thread is that slow to write it down."""
    latest = -1
    for op in clients:
        if op.type in (OpType.OK, OpType.FAIL):
            if op.time < latest - _LATE_NS:
                return True
            latest = max(latest, op.time)
    return False


def _are_joined(clients: Iterable[Op]) -> bool:
    """Whether the lines are those of several files, one after another: they say nothing then.

    One for each client that did several things, or a few long ones, each in the order of its times.
    """
    events = files = 1
    turns = 0
    processes: set[int | str] = set()
    for a, b in pairwise(clients):
        events += 1
        turns += a.process != b.process
        files += b.time < a.time - _LATE_NS
        processes |= {a.process, b.process}
    return (turns < len(processes) and events >= 4 * len(processes)) or events >= 16 * files


def _overlap(clients: Iterable[Op]) -> bool:
    """Whether the lines show two operations under way at a time: then they were written live."""
    running: set[int | str] = set()
    for op in clients:
        if op.type is not OpType.INVOKE:
            running.discard(op.process)
        elif running:
            return True
        else:
            running.add(op.process)
    return False


def _earliest(entries: Iterable[Entry]) -> Iterator[Ranked]:
    """Let every operation begin as soon as its process was free: then hardly any comes first."""
    free: dict[int | str, int] = {}
    for place, entry in enumerate(_unnumbered(entries)):
        op = entry[0]
        if op.is_client and op.type is OpType.INVOKE:
            yield (free.get(op.process, -1), 1), entry
        else:
            free[op.process] = place
            yield (place, 0), entry
