"""Finds systems and workloads by name, including those in users' files."""

import math
import sys
from collections.abc import Iterator, Mapping
from importlib import import_module
from importlib.util import find_spec
from typing import Any, Final, NamedTuple

from labrys.checkers.models.model import Model
from labrys.control.base.choices import check_choice
from labrys.control.environments.backends import RAFTKV
from labrys.control.errors import UsageError
from labrys.control.systems.clients.promises import clients_of
from labrys.control.systems.hosting.system import faults_of_host, with_hosting
from labrys.control.systems.process_system import ProcessSystem
from labrys.control.systems.roles.stack import classes_of, stacked
from labrys.control.systems.stale_reads import asks_too_much
from labrys.control.systems.user_code import own_file
from labrys.control.systems.user_code.file_names import is_file, short_name, split
from labrys.control.systems.user_code.own_fault import Fault, name_of
from labrys.control.systems.user_code.run_code import stand_ins
from labrys.workloads.promises.workload import PromiseWorkload
from labrys.workloads.registry import WORKLOADS
from labrys.workloads.responses.choice import as_its_original
from labrys.workloads.workload import Workload

SIMULATED: Final = RAFTKV
"""The system that is simulated inside labrys, with its invariants; others run as programs."""
_BUILT_IN: Final = "labrys.control.systems.builtin"


class _Systems(Mapping[str, type[ProcessSystem]]):
    """Systems by name. Each is imported when it is used, with the libraries of its clients."""

    def __init__(self, **classes: str) -> None:
        """`classes` are their names, by those of their modules."""
        self._classes = classes

    def __getitem__(self, name: str) -> type[ProcessSystem]:
        inside = self._classes[name]
        found: type[ProcessSystem] = getattr(import_module(f"{_BUILT_IN}.{name}"), inside)
        return found

    def __iter__(self) -> Iterator[str]:
        return iter(self._classes)

    def __len__(self) -> int:
        return len(self._classes)


SYSTEMS: Final = _Systems(
    raftkv="RaftKv",
    goraft="Goraft",
    etcd="Etcd",
    consul="Consul",
    pysyncobj="PySyncObj",
    redis="Redis",
    valkey="Valkey",
    postgres="Postgres",
    patroni="Patroni",
    galera="Galera",
    mysql="MySql",
    rabbitmq="RabbitMq",
    nats="Nats",
    zookeeper="ZooKeeper",
    mongodb="MongoDb",
    dqlite="Dqlite",
    maelstrom="Maelstrom",
)

_DRIVERS: Final = {
    "galera": "pymysql",
    "mongodb": "pymongo",
    "mysql": "pymysql",
    "patroni": "pg8000",
    "postgres": "pg8000",
    "rabbitmq": "amqp",
    "zookeeper": "kazoo",
}
"""The packages of the extra `databases`, by the systems whose clients import them."""


class _Operation(NamedTuple):
    """How a built-in system is operated. A user's subclass may differ, and gets none of this."""

    hunted_faults: tuple[str, ...] = ()
    """The faults that a hunt injects although `all` leaves them out."""
    runs_alone: bool = False
    """Whether it is also operated with a single member."""
    package: str | None = None
    """Its modules `commands` and `workload` define what a user's system file would."""
    progress_within_s: float | None = None
    """The longest stall beside a healthy majority, with the timeouts that labrys gives it."""
    timeouts_max: Mapping[str, int] = {}
    """The highest values of its options for which that limit holds."""
    voters_max: float = math.inf
    """With more nodes, a majority of them may not be a majority of the voters."""

    def defined(self, module: str, name: str) -> tuple[Any, ...]:
        """Return a list from one of these modules."""
        return getattr(import_module(f"{self.package}.{module}"), name) if self.package else ()


_ELECTIONS: Final = {"election-timeout-ms": 1000}
_OPERATIONS: Final = {
    "etcd": _Operation(
        ("membership",), True, "labrys.control.systems.builtin.etcd_revisions", 30, _ELECTIONS
    ),
    "nats": _Operation(("membership",), progress_within_s=60, voters_max=5),
    "raftkv": _Operation(progress_within_s=20, timeouts_max=_ELECTIONS),
}

_ON_OWN_SOCKETS: Final = frozenset(
    {"consul", "dqlite", "etcd", "goraft", "mongodb", "nats", "pysyncobj", "raftkv"}
    | {"redis", "valkey"}
)
"""The systems whose clients wait only through `labrys.workloads.network.sockets`."""


def find_system(name: str) -> type[ProcessSystem]:
    """Return the system of that name, or from a file: PATH.py, or PATH.py:CLASS.

    Raises UsageError, also for errors in the file.
    """
    if is_file(name):
        path, inside = split(name)
        own: type = own_file.load(path).system(inside)
        hosted: type = with_hosting(own, name)
        return stacked(hosted, _built_in)
    if name in stand_ins:
        return stand_ins[name]
    if "/" in name:
        raise UsageError(f"--system {name}: your own system has to be a Python file: PATH.py")
    check_choice("system", name, SYSTEMS, where="--system", list_all=True)
    return SYSTEMS[name]


def operation_of(system: str) -> _Operation:
    """Return how the system of that name is operated."""
    return _OPERATIONS.get(system, _Operation())


def clients_may_block(system: str, workload: Workload[Any]) -> bool:
    """Whether each client needs a thread, because it runs a user's code or a third-party driver."""
    is_built_in = system in _ON_OWN_SOCKETS and WORKLOADS.get(workload.name) is workload
    return not is_built_in or "watch" in workload.needs  # etcd's watches use `requests`.


def _built_in(name: str) -> type[ProcessSystem]:
    check_choice("system", name, SYSTEMS, where="Role", list_all=True)
    return SYSTEMS[name]


def required_drivers(name: str) -> set[str]:
    """Return the drivers of the built-in systems that a system is, extends or has as roles.

    Raises UsageError if one is not installed. Checking a stored run needs none.
    """
    system = find_system(name)
    modules = {
        base.__module__ for part in (system, *classes_of(system).values()) for base in part.__mro__
    }
    used = [each for each in _DRIVERS if f"{_BUILT_IN}.{each}" in modules]
    for each in used:
        if find_spec(driver := _DRIVERS[each]) is None:
            raise UsageError(
                f"{each} needs the driver {driver}; install it with: {sys.executable} -m pip "
                f"install {driver} (or install labrys with its extra `databases`)"
            )
    return {_DRIVERS[each] for each in used}


def fetch(name: str, env: str, options: Mapping[str, Any]) -> None:
    """Download what a system needs on this machine; see `ProcessSystem.fetch`."""
    system = find_system(name)
    system.fetch(env, system.parse_options(options))


def find_workload(name: str, system: str) -> Workload[Any]:
    """Return the workload of that name, one from the system's file, or from a file: PATH.py:NAME.

    Raises UsageError.
    """
    if is_file(name):
        path, inside = split(name)
        return as_its_original(own_file.load(path).workload(inside), WORKLOADS)
    workloads = workloads_for(system)
    if name not in workloads and (meant := f"maelstrom-{name}") in workloads:
        raise UsageError(f"--workload: unknown workload {name!r}; did you mean {meant!r}?")
    check_choice("workload", name, workloads, where="--workload")
    return workloads[name]


def find_model(name: str) -> type[Model]:
    """Return the model in a file: PATH.py, or PATH.py:CLASS. Raises UsageError."""
    path, inside = split(name)
    return own_file.load(path).model(inside)


def workload_with_model(name: str) -> Workload[Any] | None:
    """Return the workload whose plain class is meant by PATH.py[:CLASS]; None for a `Model`.

    A plain class cannot judge a history without the marked methods. Raises UsageError.
    """
    path, inside = split(name)
    file = own_file.load(path)
    if inside in file.models or (file.models and not inside):
        return None
    fitting = {
        model: workload
        for workload in file.workloads.values()
        if isinstance(workload, PromiseWorkload) and (model := workload.promise.model)
        if inside in ("", model.__name__)
    }
    if len(fitting) == 1:
        return next(iter(fitting.values()))
    if not file.models:
        raise UsageError(
            f"--model {name}: must be a subclass of Model, or a class used in exactly one "
            "Workload.of(CLIENT, model=CLASS). If your client has @operation methods, pass its "
            "file as --workload FILE.py instead"
        )
    return None


def workloads_for(system: str) -> Mapping[str, Workload[Any]]:
    """Return all workloads by name, whether built in or from the system's own file.

    Raises UsageError.
    """
    if not is_file(system):
        added = operation_of(system).defined("workload", "WORKLOADS")
        return WORKLOADS | {each.name: each for each in added}
    own = own_file.load(split(system)[0]).workloads
    twice = [word for word in own if word in WORKLOADS]
    if twice:
        raise UsageError(
            f"{system}: workload {twice[0]!r}: a built-in workload already has this name; choose "
            "another name"
        )
    return WORKLOADS | {name: as_its_original(each, WORKLOADS) for name, each in own.items()}


def faults_in_file_of(system: str) -> Mapping[str, type[Fault]]:
    """Return the faults in the system's own file or package by name. Raises UsageError."""
    if not is_file(system):
        return {name_of(each): each for each in operation_of(system).defined("commands", "FAULTS")}
    return {**faults_of_host(find_system(system)), **own_file.load(split(system)[0]).faults}


def default_workload(system: str) -> str:
    """Return the workload of the system's marked client, or else the first that it supports.

    One that needs fresh reads comes last if the system allows stale ones. Returns `register` if
    there is none.
    """
    found, workloads = find_system(system), workloads_for(system)
    clients = clients_of(next(iter(classes_of(found).values()), found))
    marked = {name: w.marked for name, w in workloads.items() if isinstance(w, PromiseWorkload)}
    used = [name for name in marked if any(issubclass(each, marked[name]) for each in clients)]
    supported = [name for name, each in workloads.items() if each.needs <= {*found.offers}]
    supported.sort(key=lambda name: asks_too_much(found, workloads[name]))
    fitting = [*used, *(name for name in supported if name not in marked), *marked]
    return next(iter(fitting), next(iter(WORKLOADS)))


def assert_fits(workload: Workload[Any], wanted: frozenset[str], system: str) -> None:
    """Raise UsageError if a system does not offer the operations that a workload or `wanted`
    needs."""
    offered = frozenset(find_system(system).offers)
    missing = sorted((workload.needs | wanted) - offered)
    if missing:
        what = f"offers: {', '.join(sorted(offered))}" if offered else "offers none"
        fitting = sorted(name for name, each in WORKLOADS.items() if each.needs <= offered)
        hint = f"; supported workloads: {', '.join(fitting)}" if fitting else ""
        if own := [name for name in workloads_for(system) if name not in WORKLOADS]:
            hint += f"; its file has the workloads: {', '.join(own)}"
        elif is_file(system) and not fitting:
            hint = (
                ". To test operations of your own, mark the methods of the client with @operation "
                "and @invariant; see `labrys docs promises`"
            )
        raise UsageError(
            f"--workload {workload.name}: needs {', '.join(missing)}, which "
            f"{short_name(system)} does not support (it {what}){hint}"
        )
