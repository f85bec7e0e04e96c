"""Everything you need to describe your own service or database to labrys.

See docs/promises.md and docs/own-system.md.
"""

from typing import TYPE_CHECKING, Any

from labrys.checkers.models.model import Model
from labrys.checkers.op import Op, OpType
from labrys.checkers.promises.choices import choose, new_id
from labrys.checkers.promises.results import ANY, containing
from labrys.control.environments.base import on_nodes
from labrys.control.errors import ClusterError, MachineError, UsageError
from labrys.control.systems.aim import Aim
from labrys.control.systems.base import DataFiles
from labrys.control.systems.install.as_installed import AsInstalled
from labrys.control.systems.install.packaged import PackagedSystem
from labrys.control.systems.install.packages import conda, conda_releases, debian, libraries, pypi
from labrys.control.systems.process_system import Access, ProcessSystem
from labrys.control.systems.roles.role import Role
from labrys.control.systems.user_code.own_fault import Fault
from labrys.workloads import generator
from labrys.workloads.builtin.compare import SqlStore
from labrys.workloads.builtin.log import LogStore
from labrys.workloads.builtin.messages import Broker
from labrys.workloads.client import (
    Client,
    DefiniteError,
    IndefiniteError,
    RefusedError,
    UnavailableError,
)
from labrys.workloads.promises.marks import creates, eventually, invariant, operation, query
from labrys.workloads.promises.values import other_key, result_of, unique
from labrys.workloads.store import AnsweringKeyValue, Consistency, KeyValue, WatchedKeyValue
from labrys.workloads.workload import Workload

if TYPE_CHECKING:
    from labrys.control.systems.clients.json_client import JsonClient
    from labrys.workloads.network.http_store import raise_failure

__all__ = [
    "ANY",
    "Access",
    "Aim",
    "AnsweringKeyValue",
    "AsInstalled",
    "Broker",
    "Client",
    "ClusterError",
    "Consistency",
    "DataFiles",
    "DefiniteError",
    "Fault",
    "IndefiniteError",
    "JsonClient",
    "KeyValue",
    "LogStore",
    "MachineError",
    "Model",
    "Op",
    "OpType",
    "PackagedSystem",
    "ProcessSystem",
    "RefusedError",
    "Role",
    "SqlStore",
    "UnavailableError",
    "UsageError",
    "WatchedKeyValue",
    "Workload",
    "choose",
    "conda",
    "conda_releases",
    "containing",
    "creates",
    "debian",
    "eventually",
    "generator",
    "invariant",
    "libraries",
    "new_id",
    "on_nodes",
    "operation",
    "other_key",
    "pypi",
    "query",
    "raise_failure",
    "result_of",
    "unique",
]


def __getattr__(name: str) -> Any:
    """Import what needs `requests` when it is used: many clients do without."""
    if name == "JsonClient":
        from labrys.control.systems.clients.json_client import JsonClient

        return JsonClient
    if name == "raise_failure":
        from labrys.workloads.network.http_store import raise_failure

        return raise_failure
    raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
