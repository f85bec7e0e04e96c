"""All workloads by name."""

from typing import Any, Final

from labrys.workloads._maelstrom.registry import MAELSTROM
from labrys.workloads._responses.choice import with_responses
from labrys.workloads.append import APPEND
from labrys.workloads.bank import BANK
from labrys.workloads.bookings import BOOKINGS
from labrys.workloads.compare import COMPARE
from labrys.workloads.counter import COUNTER
from labrys.workloads.lock import LOCK
from labrys.workloads.log import LOG
from labrys.workloads.messages import MESSAGES
from labrys.workloads.mixed import MIXED
from labrys.workloads.queue import QUEUE
from labrys.workloads.read_write import READ_WRITE
from labrys.workloads.register import REGISTER
from labrys.workloads.set import SET
from labrys.workloads.transactions import LIST_APPEND, RW_REGISTER
from labrys.workloads.unique_ids import UNIQUE_IDS
from labrys.workloads.watch import WATCH
from labrys.workloads.workload import Workload

WORKLOADS: Final[dict[str, Workload[Any]]] = {
    workload.name: with_responses(workload)
    for workload in (
        REGISTER,
        READ_WRITE,
        SET,
        APPEND,
        COUNTER,
        LIST_APPEND,
        RW_REGISTER,
        BANK,
        UNIQUE_IDS,
        LOCK,
        QUEUE,
        MESSAGES,
        LOG,
        WATCH,
        MIXED,
        COMPARE,
        BOOKINGS,
    )
} | {workload.name: with_responses(workload) for workload in MAELSTROM}
