"""Transactions of a kafka history that polled what cannot have been committed yet.

A message can be polled only after its transaction has committed, which is after all polls of that
transaction. So who polled a message comes after who sent it, and these orders form no cycle, by
themselves or with real time (G1c). The order of offsets adds nothing to them: Kafka does not
isolate the sends of transactions from each other.
"""

from collections.abc import Sequence
from itertools import pairwise
from typing import Final

from labrys.checkers.by_key import Tally
from labrys.checkers.history import Operation
from labrys.checkers.kafka.logs import Logs
from labrys.checkers.kafka.steps import Record, Steps
from labrys.checkers.proof import began, ended
from labrys.checkers.support.graph_order import sort_graph
from labrys.checkers.support.pace import paced
from labrys.checkers.wording import answered, began_at, client

UNCOMMITTED: Final = "uncommitted"


def look_for_cycles(done: Sequence[Steps], logs: Logs, tally: Tally) -> None:
    """Find transactions that polled their own messages, or depend on each other in a cycle."""
    readers: dict[int, dict[int, Record]] = {}
    """By the calls of who sent and who polled: one such message."""
    for steps in done:
        for record in paced(steps.polled, tally.budget):
            send = logs.sends.get(record.message)
            if send is not None and send.by is record.by:
                _tell([record], "which the same transaction had sent and not yet committed", tally)
            elif send is not None and not send.by.is_fail and send.by.call < record.end:
                readers.setdefault(send.by.call, {}).setdefault(record.by.call, record)
    order, cycle = sort_graph(readers, tally.budget)
    if cycle:
        records = [readers[sender][reader] for sender, reader in pairwise(cycle)]
        says = f"{len(records)} transactions that each polled a message sent by the previous one"
        _tell(records, f"in a cycle of {says} (G1c)", tally)
    latest: dict[int, tuple[int, Record]] = {}
    """By call: when the last of those began that a transaction depends on, and through what."""
    for sender in paced(order, tally.budget):
        since = max(sender, latest[sender][0]) if sender in latest else sender
        for reader, record in paced(readers.get(sender, {}).items(), tally.budget):
            if since > record.end:
                records = [record]
                while (call := logs.sends[records[-1].message].by.call) != since:
                    tally.budget.spend()
                    records.append(latest[call][1])
                _tell_of_future(records[::-1], logs.sends[records[-1].message].by, tally)
            elif reader not in latest or since > latest[reader][0]:
                latest[reader] = since, record


def _tell_of_future(records: Sequence[Record], send: Operation, tally: Tally) -> None:
    says = (
        f"which was produced from a read of {records[0].name}. But {client(send)} began to send "
        f"{records[0].name} only later{began_at(send)} (G1c-realtime)"
    )
    _tell(records, says, tally, send)


def _tell(records: Sequence[Record], says: str, tally: Tally, *sends: Operation) -> None:
    """Tell of polls that depend on each other; `says` what is wrong with the last one."""
    last = records[-1]
    tally.tell(
        UNCOMMITTED,
        f"Uncommitted read: {answered(last.by, last.name)}, {says}.",
        [*(send.call for send in sends), *(record.by.call for record in records)],
        [
            *(began(send, f"began to send {records[0].name}") for send in sends),
            *(ended(record.by, f"polled {record.name}") for record in records),
        ],
        moment=last.end,
    )
