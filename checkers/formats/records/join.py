"""The events of several files, such as one for each client, as those of one history."""

from collections.abc import Sequence

import msgspec

from labrys.checkers.formats.event import Events
from labrys.checkers.formats.text_file import LineError
from labrys.checkers.formats.ties import Entries, by_time
from labrys.checkers.op import NEMESIS, OpType


def joined(files: Sequence[Events]) -> Events:
    """Return the events of all files by their times. Raises `LineError`.

    The lines of each file must be told from those of the others. A client keeps its number or name,
    unless an earlier file has it.
    """
    used = [events for events in files if events.ops]
    for events in used:
        _assert_timed(events, used[0])
    processes = {op.process for events in used for op in events.ops}
    fresh = 1 + max((one for one in processes if isinstance(one, int)), default=-1)
    taken: set[int | str] = set()
    entries: Entries = []
    for events in used:
        own = dict.fromkeys(op.process for op in events.ops if op.type is not OpType.INFO)
        shared = [process for process in own if process in taken and process != NEMESIS]
        numbers = {process: number for number, process in enumerate(shared, fresh)}
        fresh += len(shared)
        taken.update(own)
        entries += [
            (
                msgspec.structs.replace(op, index=-1, process=numbers.get(op.process, op.process)),
                line,
            )
            for op, line in zip(events.ops, events.lines, strict=True)
        ]
    entries = by_time(entries)
    return Events(
        [op for op, _ in entries],
        [line for _, line in entries],
        torn=any(events.torn for events in files),
        by_time=True,
        fields=frozenset[str]().union(*(events.fields for events in files)),
        is_foreign=any(events.is_foreign for events in files),
    )


def is_of_one_client(events: Events) -> bool:
    """Whether events have times, and were made one after another by the same client."""
    ops = [op for op in events.ops if op.process != NEMESIS]
    # Whole operations get a process of their own if they begin as the one before ends.
    ends = {op.time for op in ops if op.type is not OpType.INVOKE}
    clients = {op.process for op in ops if op.type is OpType.INVOKE and op.time not in ends}
    return len(clients) == 1 and all(op.time >= 0 for op in ops)


def _assert_timed(events: Events, first: Events) -> None:
    latest: dict[int | str, int] = {}
    for op, line in zip(events.ops, events.lines, strict=True):
        if op.process == NEMESIS:
            continue
        if op.time < 0:
            raise LineError("this event has no time, and --join orders files by their times", line)
        if op.time < latest.get(op.process, 0):
            raise LineError(
                f"the timestamps of process {op.process} go backwards: joined files must all use "
                "the same clock",
                line,
            )
        latest[op.process] = op.time
    if ("seconds" in events.guesses) != ("seconds" in first.guesses):
        raise LineError(
            "one file has times in fractional seconds and another does not: add a unit suffix to "
            "the names of the time fields, as in time_s or call_ns",
            events.lines[0],
        )
