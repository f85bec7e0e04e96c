"""All of Maelstrom's workloads."""

from typing import Any, Final

from labrys.workloads.maelstrom.counters import G_COUNTER, PN_COUNTER
from labrys.workloads.maelstrom.echo import ECHO
from labrys.workloads.maelstrom.kafka import KAFKA
from labrys.workloads.maelstrom.lin_kv import LIN_KV
from labrys.workloads.maelstrom.sets import BROADCAST, G_SET
from labrys.workloads.maelstrom.transactions import TXN_LIST_APPEND, TXN_RW_REGISTER
from labrys.workloads.maelstrom.unique_ids import GENERATED_IDS
from labrys.workloads.workload import Workload

MAELSTROM: Final[tuple[Workload[Any], ...]] = (
    LIN_KV,  # the first one is the default
    ECHO,
    GENERATED_IDS,
    BROADCAST,
    G_SET,
    G_COUNTER,
    PN_COUNTER,
    TXN_LIST_APPEND,
    TXN_RW_REGISTER,
    KAFKA,
)
