"""What `allows_stale_reads` means for the built-in workloads."""

from typing import Any

from labrys.control.systems.process_system import ProcessSystem
from labrys.workloads.builtin.set import Level
from labrys.workloads.registry import WORKLOADS
from labrys.workloads.workload import Workload


def is_eventual(system: type[ProcessSystem], workload: Workload[Any]) -> bool:
    """Whether the default level of a workload is `eventual` for this system."""
    if not system.allows_stale_reads or WORKLOADS.get(workload.name) is not workload:
        return False
    return isinstance(getattr(workload.options(), "level", None), Level)


def asks_too_much(system: type[ProcessSystem], workload: Workload[Any]) -> bool:
    """Whether a workload needs fresh reads, which the system does not promise.

    A user's workloads and Maelstrom's workloads state their own promises.
    """
    is_built_in = WORKLOADS.get(workload.name) is workload and "request" not in workload.needs
    if not (system.allows_stale_reads and is_built_in):
        return False
    if "txn" in workload.needs and "level" in workload.options.__struct_fields__:
        return system.transaction_level(system.option_defaults) is None
    return bool(workload.reads or "get" in workload.needs) and not is_eventual(system, workload)
