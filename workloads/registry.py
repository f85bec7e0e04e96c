"""All workloads by name."""

from typing import Any, Final

from labrys.workloads.builtin.append import APPEND
from labrys.workloads.builtin.bank import BANK
from labrys.workloads.builtin.bookings import BOOKINGS
from labrys.workloads.builtin.compare import COMPARE
from labrys.workloads.builtin.counter import COUNTER
from labrys.workloads.builtin.lock import LOCK
from labrys.workloads.builtin.log import LOG
from labrys.workloads.builtin.messages import MESSAGES
from labrys.workloads.builtin.mixed import MIXED
from labrys.workloads.builtin.queue import QUEUE
from labrys.workloads.builtin.read_write import READ_WRITE
from labrys.workloads.builtin.register import REGISTER
from labrys.workloads.builtin.set import SET
from labrys.workloads.builtin.transactions import LIST_APPEND, RW_REGISTER
from labrys.workloads.builtin.unique_ids import UNIQUE_IDS
from labrys.workloads.builtin.watch import WATCH
from labrys.workloads.maelstrom.registry import MAELSTROM
from labrys.workloads.responses.choice import with_responses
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
