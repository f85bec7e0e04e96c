"""How much of the history the final reads of a workload need, so that a long one is not read."""

from typing import Any

from labrys.workloads import keyed_workload
from labrys.workloads.builtin import bank, compare, queue, transactions, unique_ids
from labrys.workloads.eventual import workload as eventual
from labrys.workloads.workload import Workload


def needs_only_keys(workload: Workload[Any], options: Any) -> bool:
    """Whether one operation for each key, in the order of their last use, is enough."""
    final = workload.final_generator
    if getattr(final, "func", None) is eventual.final_reads:
        return eventual.level(options) is None
    others = bank.final_reads_of_accounts, queue.drain, compare.final_ops, unique_ids.final_ops
    return final is keyed_workload.final_reads or final in others


def begins_at_checkpoint(workload: Workload[Any]) -> bool:
    """Whether the events from the last checkpoint on are enough."""
    return workload.final_generator is transactions.final_reads
